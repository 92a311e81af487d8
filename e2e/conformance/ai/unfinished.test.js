// A step that was cut off at any point is sent to OpenAI as its content, whoever has stored it. So are earlier replies.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createOpenAI } from '@ai-sdk/openai';
import { convertToModelMessages, streamText } from 'ai';
import { answerChat, loadChat, saveChat } from '@fastpaca/fastpaca/ai';
import { Page, backEnd, client, words } from './rig.js';

const itemEvents = (item, output_index) => [
  { type: 'response.output_item.added', output_index, item },
  ...(item.type === 'message' ? [{ type: 'response.output_text.delta', item_id: item.id, delta: 'Partial' }] : []),
  { type: 'response.output_item.done', output_index, item },
];
const EVENTS = [
  { type: 'web_search_call', id: 'ws_1', status: 'completed', action: { type: 'search', query: 'stock' } },
  { type: 'reasoning', id: 'rs_1' },
  { type: 'message', id: 'msg_1' },
].flatMap(itemEvents);
const COMPLETED = { type: 'response.completed', response: { usage: { input_tokens: 1, output_tokens: 1 } } };
const FAILED = { type: 'error', sequence_number: 9, error: { type: 'server_error', code: 'server_error', message: 'failed' } };

/** Returns a function that calls a provider with these events, and the inputs that the provider gets. */
function provider(events) {
  const inputs = [];
  const fetch = async (_, { body }) => {
    inputs.push(JSON.stringify(JSON.parse(body).input));
    return new Response(events.map(event => `data: ${JSON.stringify(event)}\n\n`).join(''));
  };
  const openai = createOpenAI({ apiKey: 'mock', fetch });
  return { inputs, ask: args => streamText({ model: openai('gpt-5'), tools: { web_search: openai.tools.webSearch() }, onError: () => {}, ...args }) };
}

async function turn(id, events) {
  const { inputs, ask } = provider(events);
  const page = new Page(id, async request => answerChat(await request.json(), ({ args }) => ask(args), { client }));
  await page.sendMessage({ text: 'Go.' });
  return { input: inputs[0], messages: page.messages };
}

for (const [name, end] of [['ends early', []], ['fails', [FAILED]]]) {
  test(`a stream that ${name}`, async () => {
    for (let count = 1; count <= EVENTS.length; count++) {
      const id = crypto.randomUUID();
      const { messages } = await turn(id, [...EVENTS.slice(0, count), ...end]);
      assert.doesNotMatch(JSON.stringify(await loadChat(id, { client })), /itemId/, `${count} events`);
      await saveChat({ id: `${id}-saved`, messages }, { client });
      // As older clients have stored it.
      const older = JSON.parse(JSON.stringify(messages).replaceAll('"streaming"', '"done"'));
      await client.conversation(`${id}-older`).append(older, { create: true, record: { sent: [] } });
      for (const chat of [id, `${id}-saved`, `${id}-older`]) {
        const { input } = await turn(chat, [COMPLETED]);
        assert.doesNotMatch(input, /item_reference|"id":/, `${count} events in ${chat}: ${input}`);
        assert.equal(input.includes('Partial'), count >= EVENTS.length - 1);
      }
    }
  });
}

test('an earlier reply needs no storage at the provider, and is stored as it came', async t => {
  const warnings = [];
  globalThis.AI_SDK_LOG_WARNINGS = logged => warnings.push(...logged.warnings);
  t.after(() => { globalThis.AI_SDK_LOG_WARNINGS = false; });
  for (const encrypted_content of [undefined, 'sealed']) {
    const id = crypto.randomUUID();
    const [added, done] = itemEvents({ type: 'reasoning', id: 'rs_1', encrypted_content }, 0);
    const paragraphs = [0, 1].flatMap(summary_index => ['added', 'done'].map(event => ({ type: `response.reasoning_summary_part.${event}`, item_id: 'rs_1', summary_index })));
    await turn(id, [added, ...paragraphs, done, ...itemEvents({ type: 'message', id: 'msg_1' }, 1), COMPLETED]);
    const { input } = await turn(id, [COMPLETED]);
    assert.deepEqual(input.match(/item_reference|"id":|sealed|Partial/g), encrypted_content ? ['sealed', 'Partial'] : ['Partial']);
    assert.match(JSON.stringify(await loadChat(id, { client })), /rs_1.*rs_1.*msg_1/);
  }
  assert.deepEqual(warnings, []);
});

test('only the step with a compaction keeps its ids', async () => {
  const withId = (itemId, part) => ({ ...part, providerMetadata: { openai: { itemId } } });
  const start = { type: 'step-start' };
  const text = { type: 'text', text: 'Done.' };
  const parts = [start, withId('cmp_1', { type: 'custom', kind: 'openai.compaction' }), withId('msg_1', text), start, withId('msg_2', text)];
  await client.conversation('compacted').append([{ role: 'user', content: 'Go.' }, { id: 'a1', role: 'assistant', parts }], { create: true });
  const { handle, calls } = backEnd(() => words('Yes.'));
  await new Page('compacted', handle).sendMessage({ text: 'Sure?' });
  assert.deepEqual(JSON.stringify(calls).match(/(cmp|msg)_\d/g), ['cmp_1', 'msg_1']);
});

test('a finished step with a hosted tool keeps its references', async () => {
  await turn('finished', [...EVENTS, COMPLETED]);
  assert.match((await turn('finished', [COMPLETED])).input, /"id":"ws_1".*"id":"rs_1".*"id":"msg_1"/);
});

test("a route of the application's own loads a stopped text without its references", async () => {
  await saveChat({ id: 'own-stop', messages: (await turn('cut', EVENTS.slice(0, -1))).messages }, { client });
  const { inputs, ask } = provider([COMPLETED]);
  await ask({ messages: await convertToModelMessages(await loadChat('own-stop', { client })) }).consumeStream();
  assert.deepEqual(inputs[0].match(/item_reference|Partial/g), ['Partial']);
});
