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

for (const [title, owned] of [['with an owner', { owner: { user: 'u7' } }], ['without an owner', {}]]) {
  /** Plays three exchanges with loadChat and saveChat. `responses` are those of the client's later requests. */
  async function warmChat() {
    const id = crypto.randomUUID();
    const responses = [];
    const watch = async (url, init) => {
      const response = await fetch(url, init);
      responses.push(await response.clone().text());
      return response;
    };
    const client = createClient({ baseUrl, fetch: watch, windowCacheBytes: 1 << 20 });
    const options = { client, ...owned, includeSystem: true };
    const load = () => loadChat(id, options);
    const save = messages => saveChat({ id, messages }, options);
    for (const question of ['FIRST', 'q2', 'q3']) await save([...(await load()), say('user', question), say('assistant', 'a')]);
    responses.length = 0;
    return { id, client, responses, load, save, context: other.client.conversation(id) };
  }

  test(`a load reads only what the last save has appended, ${title}`, async () => {
    const { id, responses, load } = await warmChat();
    assert.deepEqual(await load(), await loadChat(id, other));
    assert.doesNotMatch(responses.join(), /FIRST/);
  });

  test(`one load's objects do not change another's, ${title}`, async () => {
    const { id, load } = await warmChat();
    for (const message of await load()) message.parts[0].text = 'Changed';
    assert.deepEqual(await load(), await loadChat(id, other));
  });

  test(`a load has every change since the last one, ${title}`, async () => {
    const edited = message => ({ ...message, parts: [{ type: 'text', text: 'Edited' }] });
    const changes = [
      ({ context }, [first]) => context.purgeMessage(first.id),
      ({ context }, [first]) => context.remove(first.id),
      ({ context }, [first]) => context.putMessage(first.id, edited(first)),
      ({ context }) => context.append(say('user', 'Other tab')),
      ({ save }, [first, ...rest]) => save([edited(first), ...rest, say('user', 'q4')]),
      ({ save }, messages) => save([...messages.slice(0, 2), say('user', 'Edited')]),
      // The upsert of the last message replaces an earlier one, instead of appending it.
      ({ save }, messages) => save([...messages, edited(messages[0])]),
    ];
    for (const change of changes) {
      const chat = await warmChat();
      await change(chat, await chat.load());
      assert.deepEqual(await chat.load(), await loadChat(chat.id, other), String(change));
    }
  });

  test(`a load does not show an earlier chat with the same id, version and last message, ${title}`, async () => {
    const id = crypto.randomUUID();
    const last = say('assistant', 'Same');
    // An import keeps the times of its messages.
    const sameTimes = async (url, init) => {
      const response = await fetch(url, init);
      const text = (await response.text()).replaceAll(/"inserted_at":"[^"]*"/g, '"inserted_at":"2026-01-01T00:00:00Z"');
      return new Response(text, response);
    };
    const options = { client: createClient({ baseUrl, fetch: sameTimes }), ...owned, includeSystem: true };
    await saveChat({ id, messages: [say('user', 'SECRET'), last] }, { ...other, ...owned });
    for (let n = 0; n < 2; n++) await loadChat(id, options);
    await other.client.conversation(id).purge();
    await saveChat({ id, messages: [say('user', 'Anew'), last] }, { ...other, ...owned });
    assert.equal((await loadChat(id, options))[0].parts[0].text, 'Anew');
  });

  test(`a purge through the client drops the chat, ${title}`, async () => {
    const { id, client, load } = await warmChat();
    const held = () => JSON.stringify([...client.transport.windows.windows.values()]);
    const [first] = await load();
    assert.match(held(), /FIRST/);
    await client.conversation(id).purgeMessage(first.id);
    assert.doesNotMatch(held(), /FIRST/);
  });
}

test('another user does not get a chat that the client holds', async () => {
  const id = crypto.randomUUID();
  const client = createClient({ baseUrl });
  await saveChat({ id, messages: [say('user', 'SECRET')] }, { client, owner: { user: 'u7' } });
  await loadChat(id, { client, owner: { user: 'u7' } });
  await assert.rejects(loadChat(id, { client, owner: { user: 'u8' } }), { code: 'context_not_found' });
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
