// The estimates for reasoning and hosted tools, where the server cannot count them.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createClient } from '@fastpaca/fastpaca';
import { FastpacaSession } from '@fastpaca/fastpaca/openai-agents';

const client = createClient({ baseUrl: process.env.FASTPACA_URL });
const long = ' word'.repeat(1000);
const reply = (text, providerData) => ({ type: 'message', role: 'assistant', status: 'completed', content: [{ type: 'output_text', text, providerData }] });

test('each form of reasoning counts once, and its item is restored exactly', async () => {
  const raw = [{ type: 'reasoning_text', text: long }];
  const extra_content = { google: { thought_signature: 'E'.repeat(4700) } };
  for (const items of [
    [{ type: 'reasoning', content: [{ type: 'input_text', text: long }], rawContent: raw }],
    [{ type: 'reasoning', content: [], rawContent: raw }, reply('Yes.', { reasoning: long, reasoning_content: long, reasoning_details: [{ text: long }] })],
    [{ type: 'function_call', callId: 'c', name: 'read', arguments: '{}', providerData: { extra_content } }],
    [reply(' это'.repeat(500), { reasoning_content: ' как'.repeat(500) })],
  ]) {
    const session = new FastpacaSession({ client });
    await session.addItems(items);
    assert.deepEqual(await session.getItems(), items);
    const { messages } = await client.conversation(await session.getSessionId()).page({ view: 'log' });
    const tokens = messages.reduce((sum, message) => sum + message.token_count, 0);
    assert.ok(tokens >= 1000 && tokens < 1100, `${tokens} tokens for ${JSON.stringify(items).slice(0, 100)}`);
  }
});

test('the synchronous filter counts encrypted reasoning and hosted tools', () => {
  for (const load of [
    { type: 'reasoning', content: [], providerData: { encrypted_content: 'g'.repeat(7100) } },
    { type: 'hosted_tool_call', name: 'file_search_call', providerData: { type: 'file_search_call', results: [{ text: long }] } },
  ]) {
    const step = callId => [load, { type: 'function_call', callId, name: 'read', arguments: '{}' }, { type: 'function_call_result', callId, output: 'OK' }];
    const modelData = { input: [{ role: 'user', content: 'Go.' }, ...['a', 'b', 'c'].flatMap(step)] };
    const { input } = new FastpacaSession({ client, budgetTokens: 2500 }).inputFilter({ modelData });
    assert.equal(input.filter(item => item === load).length, 2);
  }
});
