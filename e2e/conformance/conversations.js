// Uses OpenAI's Conversations API of the server at FASTPACA_URL, as a program that was written for
// OpenAI does. It fails with the first thing that is not as the packages expect.
import assert from 'node:assert/strict';
import OpenAI, { AuthenticationError, NotFoundError } from 'openai';
import { OpenAIConversationsSession } from '@openai/agents';

const baseURL = process.env.FASTPACA_URL + '/v1';
const client = new OpenAI({ baseURL, apiKey: process.env.FASTPACA_API_KEY });
const { conversations } = client;

const user = text => ({ type: 'message', role: 'user', content: text });
const notFound = call => assert.rejects(call, error => error instanceof NotFoundError && error.type === 'invalid_request_error');
const texts = items => items.map(item => item.content[0].text);

// Metadata
const { id, created_at } = await conversations.create({ metadata: { topic: 'demo' }, items: [user('0')] });
assert.match(id, /^conv_/);
assert.ok(Math.abs(created_at - Date.now() / 1000) < 3600, 'created_at is in seconds');
assert.deepEqual(await conversations.retrieve(id), { id, object: 'conversation', created_at, metadata: { topic: 'demo' } });
assert.deepEqual((await conversations.update(id, { metadata: { user: 'u1' } })).metadata, { topic: 'demo', user: 'u1' });

// Pages
for (let n = 1; n < 45; n += 11) {
  const items = Array.from({ length: 11 }, (_, i) => user(String(n + i)));
  const added = await conversations.items.create(id, { items, include: ['reasoning.encrypted_content'] });
  assert.deepEqual(texts(added.data), items.map(item => item.content));
}
const newest = await conversations.items.list(id);
assert.equal(newest.data.length, 20);
assert.equal(newest.last_id, newest.data[19].id);
const all = [];
for await (const item of newest) all.push(item);
assert.deepEqual(texts(all), Array.from({ length: 45 }, (_, i) => String(44 - i)));
assert.deepEqual(await conversations.items.retrieve(all[7].id, { conversation_id: id }), all[7]);
for await (const item of conversations.items.list(id, { order: 'asc', limit: 10 })) {
  assert.equal((await conversations.items.delete(item.id, { conversation_id: id })).id, id);
}
assert.deepEqual((await conversations.items.list(id)).data, []);

// Not found
await notFound(conversations.items.retrieve(all[7].id, { conversation_id: id }));
await notFound(conversations.items.delete(all[7].id, { conversation_id: id }));
assert.deepEqual(await conversations.delete(id), { id, object: 'conversation.deleted', deleted: true });
await notFound(conversations.retrieve(id));
await notFound(conversations.items.create(id, { items: [user('late')] }));
await assert.rejects(new OpenAI({ baseURL, apiKey: 'wrong' }).conversations.retrieve(id), AuthenticationError);

// The package retries by itself, without an idempotency key
const retried = await conversations.create({});
async function addWithRetry(items, { arrives }) {
  let attempts = 0;
  const flaky = async (...request) => {
    if (++attempts > 1) return fetch(...request);
    if (arrives) await (await fetch(...request)).text();
    throw new TypeError('connection lost');
  };
  return (await client.withOptions({ fetch: flaky }).conversations.items.create(retried.id, { items })).data;
}
const once = await addWithRetry([user('a'), { ...user('b'), id: 'msg_own' }], { arrives: true });
assert.deepEqual((await conversations.items.list(retried.id, { order: 'asc' })).data, once);
await addWithRetry([user('c')], { arrives: false });
await conversations.items.create(retried.id, { items: [user('c')] }); // on purpose
assert.deepEqual(texts((await conversations.items.list(retried.id, { order: 'asc' })).data), ['a', 'b', 'c', 'c']);

// A session of the Agents SDK: add, read, pop, clear
const session = new OpenAIConversationsSession({ client });
const call = { type: 'function_call', callId: 'call_1', name: 'lookup', arguments: '{"sku":"A-19"}', status: 'completed' };
const result = { type: 'function_call_result', callId: 'call_1', name: 'lookup', status: 'completed', output: '17 pieces' };
const answer = { type: 'message', role: 'assistant', status: 'completed', content: [{ type: 'output_text', text: 'Yes, 17.' }] };
await session.addItems([{ type: 'message', role: 'user', content: 'Is the A-19 in stock?' }, call, result]);
await session.addItems([answer]);
const items = await session.getItems();
assert.deepEqual(items.map(item => item.type), ['message', 'function_call', 'function_call_result', 'message']);
assert.equal(items[0].content[0].text, 'Is the A-19 in stock?');
assert.equal(items[1].arguments, call.arguments);
assert.equal(items[3].content[0].text, 'Yes, 17.');
assert.deepEqual(await session.getItems(2), items.slice(2));

const sessionId = await session.getSessionId();
const url = `${process.env.FASTPACA_URL}/v1/contexts/${sessionId}/context?format=responses`;
const window = await (await fetch(url, { headers: { Authorization: `Bearer ${process.env.FASTPACA_API_KEY}` } })).json();
assert.deepEqual(window.messages.map(item => item.type), ['message', 'function_call', 'function_call_output', 'message']);

assert.deepEqual(await session.popItem(), items[3]);
assert.deepEqual(await session.getItems(), items.slice(0, 3));
await session.clearSession();
await notFound(conversations.retrieve(sessionId));
assert.deepEqual(await session.getItems(), []);
console.log('all as expected');
