// Two users of one application, with OpenAI's SDK: node owners.js URL... Each creates a conversation, takes
// turns, renames it and forks it, and then tries every method on the other's, through each node. Ann is then erased.
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import OpenAI from 'openai';

const urls = process.argv.slice(2);
const model = 'm';

function clientOf(user, url) {
  const defaultHeaders = user ? { 'X-Fastpaca-Settings': JSON.stringify({ owner: { user } }) } : {};
  return new OpenAI({ baseURL: `${url}/v1`, apiKey: process.env.FASTPACA_API_KEY, defaultHeaders });
}

/** Returns the conversation and its fork, each with a response and an item of its own. */
async function converse(user) {
  const [a, b, c] = urls.map(url => clientOf(user, url));
  const secret = `secret-of-${user}`;
  const { id } = await a.conversations.create({ items: [{ role: 'user', content: `${secret} 0` }, { role: 'assistant', content: 'Noted.' }] });
  const first = await b.responses.create({ model, conversation: id, input: `${secret} 1` });
  await c.chat.completions.create({ model, messages: [{ role: 'user', content: `${secret} 2` }] }, { headers: { 'X-Fastpaca-Context': id } });
  const renamed = await a.conversations.update(id, { metadata: { title: 'Money' } });
  assert.deepEqual(renamed.metadata, { user, title: 'Money' });

  const { data: forked, response } = await b.responses.create({ model, previous_response_id: first.id, input: `${secret} 3` }).withResponse();
  const fork = response.headers.get('X-Fastpaca-Context');
  assert.ok(fork.startsWith(`${id}~fork-`));
  await c.conversations.update(id, { metadata: { title: secret } });
  const { metadata } = await a.conversations.retrieve(fork);
  assert.deepEqual([metadata.user, metadata.title], [user, secret]);

  const newest = async chat => (await a.conversations.items.list(chat)).data[0].id;
  return [{ id, response: first.id, item: await newest(id) }, { id: fork, response: forked.id, item: await newest(fork) }];
}

/** Returns a call of each method that needs an existing chat, the deletions last. */
function methodsOn({ conversations, responses }, { id, response, item }) {
  return [
    () => conversations.retrieve(id),
    () => conversations.update(id, { metadata: { title: 'Mine' } }),
    () => conversations.items.list(id),
    () => conversations.items.retrieve(item, { conversation_id: id }),
    () => conversations.items.create(id, { items: [{ role: 'user', content: 'Hello.' }] }),
    () => responses.retrieve(response),
    () => responses.inputItems.list(response),
    () => responses.create({ model, previous_response_id: response, input: 'Repeat it.' }),
    () => conversations.items.delete(item, { conversation_id: id }),
    () => responses.delete(response),
    () => conversations.delete(id),
  ];
}

/** Returns the calls that would create a missing chat. */
function turnsIn({ chat, responses }, { id }) {
  return [
    () => responses.create({ model, conversation: id, input: 'Repeat it.' }),
    () => responses.stream({ model, conversation: id, input: 'Repeat it.' }).finalResponse(),
    () => chat.completions.create({ model, messages: [{ role: 'user', content: 'Repeat it.' }] }, { headers: { 'X-Fastpaca-Context': id } }),
  ];
}

async function findNothing(user, chats, callsOf) {
  const calls = urls.flatMap(url => chats.flatMap(chat => callsOf(clientOf(user, url), chat)));
  await Promise.all(calls.map(call => assert.rejects(call, { code: /^(context|conversation|response|previous_response)_not_found$/ }, String(call))));
}

const [anns, bobs] = await Promise.all([converse('ann'), converse('bob')]);
await Promise.all([methodsOn, turnsIn].flatMap(calls => [findNothing('bob', anns, calls), findNothing('ann', bobs, calls)]));

const admin = clientOf(undefined, urls[0]);
let receipt = await admin.post('/purges', { body: { metadata: { user: 'ann' } } });
assert.equal(receipt.count, 2);
for (let polls = 0; !receipt.done_at; polls++) {
  assert.ok(polls < 600, 'the erasure does not finish');
  await sleep(200);
  receipt = await admin.get(`/purges/${receipt.id}`);
}
await Promise.all(['ann', undefined].map(user => findNothing(user, anns, methodsOn)));

// The same calls work for the owner.
for (const call of methodsOn(clientOf('bob', urls[1]), bobs[0])) {
  await call();
}
