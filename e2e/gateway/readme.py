"""Holds a long conversation with tools through one of README's two examples.

Usage: readme.py gateway|client TURNS

The example runs once for each model call. Only its message changes, and its call gets a tool.
"""

import functools
import json
import os
import re
import sys
from pathlib import Path
from typing import Any

import fastpaca
import openai

TOOLS = [{"type": "function", "function": {"name": "lookup", "parameters": {"type": "object"}}}]

# The examples create their clients in each run, which would take most of this test's time.
openai.OpenAI = functools.cache(openai.OpenAI)
fastpaca.Client = functools.cache(fastpaca.Client)


def replace_once(pattern: str, replacement: str, source: str) -> str:
    changed, count = re.subn(pattern, replacement, source)
    assert count == 1, f"the example has {pattern} {count} times:\n{source}"
    return changed


def example(way: str) -> str:
    """Returns the example as a program that reads `message`, and sets `completion`."""
    readme = Path(os.environ["README"]).read_text()
    through_gateway, with_client = re.findall(r"```python\n(.*?)```", readme, re.DOTALL)
    if way == "client":
        # The request stays the same, but the SDK spends no time on the types of many messages.
        untyped = r'messages=[], extra_body={"messages": \1}'
        source = replace_once(r'messages=(window\["messages"\])', untyped, with_client)
    else:
        source = replace_once("http://localhost:4000", os.environ["FASTPACA_ADDR"], through_gateway)
        source = replace_once(r"\nclient\.chat", "\ncompletion = client.chat", source)
    assert not re.search("budget|policy|estimator|Settings", source), "the example has a setting"
    source = replace_once(r'\{"role": "user", .*?\}', "message", source)
    # OpenAI accepts tools in Chat Completions only without reasoning.
    return replace_once("model=", 'tools=TOOLS, reasoning_effort="none", model=', source)


def send(program: str, message: dict[str, str]) -> Any:
    variables: dict[str, Any] = {"message": message, "TOOLS": TOOLS}
    exec(program, variables)
    return variables["completion"].choices[0].message


def converse(program: str, turns: int) -> None:
    for turn in range(1, turns + 1):
        reply = send(program, {"role": "user", "content": f"question-{turn:04d}"})
        for call in reply.tool_calls or []:
            arguments = json.loads(call.function.arguments)
            if arguments.get("crashes"):
                continue  # the application dies before it has stored the result
            output = f"result-{turn:04d}" + " saw" * arguments["words"]
            send(program, {"role": "tool", "tool_call_id": call.id, "content": output})


converse(example(sys.argv[1]), int(sys.argv[2]))
