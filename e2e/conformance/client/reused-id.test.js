// A chat is purged after the check of its owner, and another chat gets its id.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createClient } from '@fastpaca/fastpaca';
import { FastpacaSaver } from '@fastpaca/fastpaca/langgraph';
import { AIMessage } from '@langchain/core/messages';
import { chatGraph } from '../langgraph/rig.js';

const baseUrl = process.env.FASTPACA_URL;
const client = createClient({ baseUrl, apiKey: 'secret', onWarning: assert.fail });
const ann = { user: 'ann' };
const message = { id: 'm', role: 'user', content: 'salary' };
const notFound = { code: 'context_not_found' };

/** The ways to a handle that has passed the check. */
const CHECKS = {
  'a new chat': id => client.getOrCreate(id, { owner: ann }),
  get: async id => {
    await client.getOrCreate(id, { owner: ann });
    return client.get(id, ann);
  },
  'a purge that fails': async id => {
    const chat = await client.getOrCreate(id, { owner: ann });
    await assert.rejects(chat.purge({ ifVersion: 99 }), { status: 409 });
    return chat;
  },
  'a write': async id => {
    const chat = client.conversation(id);
    await chat.append(message, { create: true, context: { owner: ann } });
    return chat;
  },
};

const WRITES = {
  append: chat => chat.append(message),
  'append with create': chat => chat.append(message, { create: true, context: { owner: ann } }),
  turn: chat => chat.turn(message),
  putMessage: chat => chat.putMessage('m', message),
  upsert: chat => chat.upsert([message]),
  rewrite: chat => chat.rewrite(1, [message]),
  compact: chat => chat.compact([message]),
  summarize: chat => chat.summarize([message], { throughSeq: 1 }),
  updateMetadata: chat => chat.updateMetadata({ title: 'salary' }),
  draft: chat => chat.draft().end(message),
};

async function replace(id, metadata) {
  const chat = client.conversation(id);
  await chat.purge();
  await chat.append({ role: 'user', content: 'Hello' }, { create: true, context: { metadata } });
  return chat;
}

for (const [name, check] of Object.entries(CHECKS)) {
  test(`after ${name}, no write reaches another user's chat`, async () => {
    const chat = await check(crypto.randomUUID());
    const next = await replace(chat.id, { user: 'bob' });
    const before = await next.info();
    for (const [method, write] of Object.entries(WRITES)) await assert.rejects(write(chat), notFound, method);
    const draft = chat.draft();
    await draft.close();
    assert.equal((await next.draftState(draft.key)).open, false);
    assert.deepEqual(await next.info(), before);
  });
}

test('the handle still writes to a new chat of its user, or of nobody', async () => {
  const chat = await client.getOrCreate(crypto.randomUUID(), { owner: ann });
  for (const metadata of [ann, {}]) {
    await replace(chat.id, metadata);
    assert.equal((await chat.append(message)).seq, 2);
  }
  await client.conversation(chat.id).purge();
  assert.equal((await chat.append(message, { create: true })).seq, 1);
});

test('the handle writes to a chat that it has created for another user', async () => {
  const chat = await client.getOrCreate(crypto.randomUUID(), { owner: ann });
  await client.conversation(chat.id).purge();
  await chat.create({ owner: { user: 'bob' } });
  assert.equal((await chat.append(message)).seq, 1);
});

test("a graph's checkpoint stays out of another user's thread at the same version", async () => {
  const thread = { configurable: { thread_id: crypto.randomUUID() } };
  const saver = new FastpacaSaver({ client, owner: ann });
  const chat = client.conversation(saver.contextId(thread.configurable.thread_id));
  await chatGraph(saver).invoke({ messages: 'Hello' }, thread);
  const { config } = await saver.getTuple(thread);
  const { version } = await chat.info();

  await replace(chat.id, { user: 'bob' });
  while ((await chat.info()).version < version) await chat.append({ role: 'user', content: 'Hello' });
  await assert.rejects(saver.putWrites(config, [['messages', new AIMessage('salary')]], 'task'), notFound);
  assert.equal((await chat.info()).version, version);
});
