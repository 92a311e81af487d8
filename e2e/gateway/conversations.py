"""Holds a long conversation with the package openai. Half of the turns stream."""

import json
import os

import openai

client = openai.OpenAI(
    base_url=os.environ["FASTPACA_URL"] + "/v1", api_key=os.environ["FASTPACA_API_KEY"]
)
schema = {"type": "object", "properties": {"n": {"type": "number"}}}
tools = [{"type": "function", "name": "lookup", "parameters": schema}]


def ask(items, stream, **continues):
    while True:
        response = client.responses.create(
            model="gpt-5", input=items, tools=tools, stream=stream, **continues
        )
        if stream:
            response = list(response)[-1].response
        items = [
            {
                "type": "function_call_output",
                "call_id": c.call_id,
                "output": f"found {json.loads(c.arguments)['n']}",
            }
            for c in response.output
            if c.type == "function_call"
        ]
        if not items:
            return response
        continues = {"previous_response_id": response.id}


for n in range(1, int(os.environ["TURNS"]) + 1):
    last = ask(f"question {n}", n % 8 < 4, conversation="python")
    assert last.output_text == f"reply to question {n}", last

try:
    ask("break", True, conversation="python")
    raise AssertionError("a broken stream must raise")
except openai.APIError as error:
    assert "nothing was stored" in error.message, error

assert client.responses.retrieve(last.id).output_text == last.output_text
inputs = list(client.responses.input_items.list(last.id, limit=100))
assert inputs[-1].content[0].text == "question 1", inputs[-1]
extra = ask("one more", False, previous_response_id=last.id)
client.responses.delete(extra.id)
