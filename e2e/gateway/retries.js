// Holds a conversation by previous_response_id with OpenAI's SDK: node retries.js URL CONTEXT WAY. The
// proxy at URL drops responses, so the SDK retries. The fourth question needs a tool.
import assert from 'node:assert/strict';
import OpenAI from 'openai';

const [url, conversation, way] = process.argv.slice(2);
const client = new OpenAI({ baseURL: `${url}/v1`, apiKey: process.env.FASTPACA_API_KEY });
const parameters = { type: 'object', properties: { n: { type: 'number' } }, required: ['n'], additionalProperties: false };
const tools = [{ type: 'function', name: 'lookup', parameters, strict: true }];

let continues = { conversation };
async function send(input) {
  const request = { model: 'gpt-5', instructions: 'Answer briefly.', tools, input, ...continues };
  let response;
  if (way === 'stream') {
    let shown = '';
    response = await client.responses.stream(request).on('response.output_text.delta', e => { shown += e.delta; }).finalResponse();
    assert.equal(shown, response.output_text);
  } else {
    response = await client.responses.create(request);
  }
  assert.equal((await client.responses.retrieve(response.id)).output_text, response.output_text);
  continues = { previous_response_id: response.id };
  return response;
}

for (let n = 3; n <= 5; n++) {
  let response = await send(`question ${n}`);
  if (n === 4) {
    const call = response.output.find(item => item.type === 'function_call');
    response = await send([{ type: 'function_call_output', call_id: call.call_id, output: `found ${JSON.parse(call.arguments).n}` }]);
  }
  assert.equal(response.output_text, `reply to question ${n}`);
}
