// Appends and follows while a node is killed. The application has no code for it: every message is
// there once, and every follower gets it once, in order.
import assert from 'node:assert/strict';
import { createClient } from '@fastpaca/fastpaca';
import { server } from '../server.js';

const MESSAGES = 60;
const KILLS = { 15: 0, 35: 1 }; // after so many messages this node dies

await server.start({ FASTPACA_TAIL_KEEP: '10' });
const fastpaca = createClient({ baseUrl: server.urls });
const chat = await fastpaca.context('chat', { metadata: { user: 'u7' } });

async function follow(from) {
  const seen = [];
  for await (const event of chat.events({ cursor: from, drafts: true })) {
    if (event.type === 'message') seen.push(event.message.content);
    if (event.type === 'tombstoned') return seen;
  }
}

async function followAll() {
  const types = new Set();
  for await (const event of fastpaca.events({ metadata: { user: 'u7' }, cursor: 0 })) {
    types.add(event.type);
    if (event.type === 'deleted') return types;
  }
}

async function write() {
  const draft = chat.draft({ key: 'answer' });
  for (let n = 1; n <= MESSAGES; n++) {
    draft.write(`${n} `);
    const answer = await chat.append({ role: 'user', content: `message ${n}` });
    assert.equal(answer.seq, n, 'nothing is lost or doubled');
    if (n in KILLS) {
      const node = KILLS[n] % server.urls.length;
      // In the middle of the next appends
      void server.kill(node).then(() => server.start(null, node));
    }
  }
  await draft.end({ role: 'assistant', content: 'the end' });
  await chat.delete();
}

const expected = [...Array.from({ length: MESSAGES }, (_, n) => `message ${n + 1}`), 'the end'];
const [, early, live, feed] = await Promise.all([write(), follow(0), follow(), followAll()]);
assert.deepEqual(early, expected);
assert.deepEqual(live, expected.slice(-live.length), 'a follower that begins now misses nothing from then on');
assert(feed.has('synced'));
assert.deepEqual(await follow(0), expected, 'a follower that comes late');
const history = [];
for await (const message of chat.messages({ pageSize: 7 })) history.push(message.content);
assert.deepEqual(history, expected);

// Whoever follows a long history from its beginning gets the older messages, too, from the disk.
// The policy `budget` would keep them in memory.
const long = await fastpaca.context('long', { budget: 8000, policy: { strategy: 'last_n' } });
for (let n = 0; n < 3; n++) await long.append(Array(100).fill({ role: 'user', content: 'x'.repeat(20_000) }));
await long.delete();
for (let fromDisk = 0; fromDisk === 0;) {
  let seq = 0;
  for await (const event of long.events({ cursor: 0 })) {
    if (event.type !== 'message') continue;
    assert.deepEqual([event.seq, event.message.seq], [++seq, seq]);
    // They leave the memory some time after the last write
    if (event.cursor === undefined) fromDisk++;
  }
  assert.equal(seq, 300);
}

// A program that forgets its draft, as after an error of the model, does not keep it open for ever.
const forgotten = await fastpaca.context('forgotten', {});
forgotten.draft({ ttlMs: 300 }).write('Yes');
for await (const event of forgotten.events({ cursor: 0, drafts: true })) if (event.ended === 'aborted') break;
console.log('all as expected');
