// A rating is metadata of a reply, which a page saves with the rest of its chat.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { tool } from 'ai';
import { z } from 'zod';
import { loadChat, saveChat } from '@fastpaca/fastpaca/ai';
import { Page, backEnd, call, client, words } from './rig.js';

const tools = { stock: tool({ inputSchema: z.object({}), execute: () => 17 }) };
const read = async (id, query) => (await client.request('GET', `/contexts/${id}/messages`, { query })).messages;

/** The records of the live steps that are their message's own, which are those that the console shows and bills. */
async function records(id) {
  const steps = (await read(id, { view: 'live', steps: true })).filter(({ role }) => role === 'assistant');
  return steps.map(({ seq, metadata: { fastpaca_turn: { seq: own, ...record } = {} } }) => (own === seq ? record : undefined));
}

async function rate(id, place, rating) {
  const messages = await loadChat(id, { client });
  messages[place].metadata = rating && { rating };
  await saveChat({ id, messages }, { client });
  assert.deepEqual(await loadChat(id, { client }), JSON.parse(JSON.stringify(messages)));
}

test('a rating keeps the records of its reply', async () => {
  const { handle, calls } = backEnd(async function* (_, n) {
    if (n === 2) yield call('stock', {});
    else yield* words(`Reply ${n}.`);
  }, { tools });
  const page = new Page('rated', handle);
  for (const text of ['Hello.', 'In stock?', 'Thanks.']) await page.sendMessage({ text });
  const { last_seq, last_message_at } = await client.conversation('rated').info();
  const before = await records('rated');
  assert.deepEqual(before.map(({ usage }) => usage.input), [1, 1, 1, 1]);

  for (const rating of ['up', undefined, 'down']) {
    for (const place of [1, 3, 5]) await rate('rated', place, rating);
    assert.deepEqual(await records('rated'), before);
  }
  assert.equal((await client.conversation('rated').info()).last_message_at, last_message_at, 'a rating does not move the chat in a list');
  // The bill of the log counts a record again unless its copy is a step.
  const copies = await read('rated', { from_seq: last_seq + 1 });
  assert.ok(copies.length >= 9 && copies.every(step => 'fastpaca_step' in step));

  await (await Page.load('rated', handle)).sendMessage({ text: 'Again.' });
  assert.deepEqual(calls.at(-1).slice(0, 7), calls.at(-2));
  await client.conversation('rated').fork('rated-fork');
  assert.equal((await records('rated-fork')).filter(Boolean).length, 5);
});

test('a rated reply of your own route stays one message', async () => {
  const say = (id, role) => ({ id, role, parts: [{ type: 'text', text: id }] });
  await saveChat({ id: 'own', messages: [say('q', 'user'), say('a', 'assistant')] }, { client });
  await rate('own', 1, 'up');
  assert.deepEqual((await read('own', {})).map(({ fastpaca_step }) => fastpaca_step), [undefined, undefined, undefined]);
});
