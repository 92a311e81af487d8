// The functions for the AI SDK do not read or convert again what they hold.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { tool } from 'ai';
import { z } from 'zod';
import { createClient } from '@fastpaca/fastpaca';
import { loadChat, saveChat } from '@fastpaca/fastpaca/ai';
import { Page, backEnd, call, words } from './rig.js';

const baseUrl = process.env.FASTPACA_URL;
const other = { client: createClient({ baseUrl, windowCacheBytes: 0 }) };
const say = (role, text) => ({ id: crypto.randomUUID(), role, parts: [{ type: 'text', text }] });
const storedTexts = async id => (await loadChat(id, other)).map(({ parts }) => parts[0].text);

/** Stores and loads a chat. `responses` are those of the client's later requests. */
async function setUp() {
  const id = crypto.randomUUID();
  await saveChat({ id, messages: [say('user', 'FIRST'), say('assistant', 'One.')] }, other);
  const responses = [];
  const watch = async (url, init) => {
    const response = await fetch(url, init);
    responses.push(await response.clone().text());
    return response;
  };
  const options = { client: createClient({ baseUrl, fetch: watch }) };
  const loaded = await loadChat(id, options);
  responses.length = 0;
  const save = messages => saveChat({ id, messages }, options);
  return { id, loaded, responses, save, context: other.client.conversation(id) };
}

test('a save reads only the end of a chat that was just loaded', async () => {
  const { id, loaded, responses, save } = await setUp();
  await save([...loaded, say('user', 'Next')]);
  assert.doesNotMatch(responses.join(), /FIRST/);
  assert.deepEqual(await storedTexts(id), ['FIRST', 'One.', 'Next']);
});

test('a loaded message that is changed in place is stored', async () => {
  const { id, loaded, save } = await setUp();
  loaded[0].parts[0].text = 'Changed';
  await save(loaded);
  assert.deepEqual(await storedTexts(id), ['Changed', 'One.']);
});

test("a save notices another client's edit", async () => {
  const { id, loaded, save, context } = await setUp();
  await context.putMessage(loaded[0].id, { ...loaded[0], parts: [{ type: 'text', text: 'Edited' }] });
  await save(loaded);
  assert.deepEqual(await storedTexts(id), ['FIRST', 'One.']);
});

test('a save does not continue a later chat with the same id and version', async () => {
  const { id, loaded, save, context } = await setUp();
  await context.purge();
  await saveChat({ id, messages: [say('user', 'Anew'), say('assistant', 'Two.')] }, other);
  await assert.rejects(save([...loaded, say('user', 'Next')]), /share no id/);
  assert.deepEqual(await storedTexts(id), ['Anew', 'Two.']);
});

test('a reply converts an earlier result once, and again after its edit', async () => {
  const id = crypto.randomUUID();
  const result = output => ({ type: 'tool-stock', toolCallId: 'old', state: 'output-available', input: {}, output });
  const reply = { id: 'a1', role: 'assistant', parts: [result('OLD')] };
  await saveChat({ id, messages: [say('user', 'q1'), reply] }, other);
  const converted = [];
  const stock = tool({
    inputSchema: z.object({}),
    async execute(_, { toolCallId }) {
      if (toolCallId === 'c3') await other.client.conversation(id).putMessage('a1', { ...reply, parts: [result('EDITED')] });
      return 'new';
    },
    toModelOutput({ output }) {
      converted.push(output);
      return { type: 'text', value: output };
    },
  });
  const script = function* (_, n) {
    if (n <= 3) yield call('stock', {}, `c${n}`);
    else yield* words('Done.');
  };
  const { handle, calls, errors } = backEnd(script, { tools: { stock } });
  await (await Page.load(id, handle)).sendMessage({ text: 'q2' });
  assert.deepEqual(errors, []);
  assert.deepEqual(calls.map(prompt => /OLD|EDITED/.exec(JSON.stringify(prompt))[0]), ['OLD', 'OLD', 'OLD', 'EDITED']);
  assert.deepEqual(converted.filter(output => output !== 'new'), ['OLD', 'EDITED']);
});
