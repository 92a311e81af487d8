// The queue of an overloaded client, by the cases that all clients share.
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { createClient } from '@fastpaca/fastpaca';
import { Throttle } from '../node_modules/@fastpaca/fastpaca/dist/throttle.js';
import { OpenTurns } from '../node_modules/@fastpaca/fastpaca/dist/turns.js';

const read = name => JSON.parse(readFileSync(`${process.env.CASES}/${name}`, 'utf8'));
const settle = () => new Promise(resolve => setImmediate(resolve));
const repeat = (names, times) => Array.from({ length: times }, () => names).flat();

test('the work of requests', async t => {
  t.mock.timers.enable({ apis: ['Date'] });
  for (const { after, waitMs = 0, method, path, body, work } of read('work.json')) {
    const client = createClient({ baseUrl: 'http://store.invalid', fetch: async () => Response.json({}) });
    if (after) await client.request(...after.split(' '));
    t.mock.timers.tick(waitMs);
    const json = JSON.stringify(body ?? undefined);
    assert.deepEqual(client.transport.classifier.workOf(method, path, json), { own: false, ...work }, `${path} ${json} after ${after}`);
  }
});

test('open turns are bounded', () => {
  const turns = new OpenTurns();
  for (let n = 0; n <= 40_000; n++) turns.add(String(n));
  assert.deepEqual([turns.has('19999'), turns.has('20000')], [false, true]);
});

test('only an overloaded store sets a limit', async () => {
  const { messages, cases } = read('overload.json');
  for (const { path, message, store } of cases) {
    const fetch = async () => Response.json({ error: 'overloaded', message: messages[message].text }, { status: 503, headers: { 'Retry-After': '60' } });
    const client = createClient({ baseUrl: 'http://store.invalid', fetch });
    await assert.rejects(client.request('POST', path), { code: 'overloaded' });
    assert.equal(client.transport.throttle.until > 0, store, `${path} ${message}`);
  }
});

const { kinds, cases } = read('queue.json');
for (const [title, steps] of Object.entries(cases)) {
  test(title, async t => {
    t.mock.timers.enable({ apis: ['setTimeout', 'Date'] });
    const throttle = new Throttle();
    const abort = new AbortController();
    const sent = [];
    const start = name => {
      const [kind, context] = name.split(':');
      const { begun, own, plain, rejected } = kinds[kind];
      const call = { sent: rejected, rejected, target: '/', end: 60_000, signal: abort.signal, classify: () => ({ begun, own, plain, context }) };
      const attempt = () => new Promise(respond => sent.push({ name, call, respond }));
      throttle.run(call, attempt).catch(error => assert.equal(error, abort.signal.reason));
    };
    const fail = async (code, again = false, size = 0) => {
      const { call, respond } = sent.shift();
      call.rejected = again;
      call.size = size;
      respond({ error: { code, message: '' } });
      await settle();
    };
    const succeed = () => {
      sent.shift().respond({ value: {} });
      return settle();
    };
    start('turn:first');
    await fail('overloaded');
    repeat(['turn:first'], 16).forEach(start);

    for (const { hold = [], next = [], times = 1, waitMs = 0, succeed: successes = 0, reject = 0, again, size, inFlight } of steps) {
      repeat(hold, times).forEach(start);
      t.mock.timers.tick(waitMs);
      await settle();
      for (const name of repeat(next, times)) {
        const last = sent.length - 1;
        await fail('forbidden');
        assert.equal(sent[last].name, name);
      }
      for (let round = 0; round < times; round++) {
        for (let n = 0; n < successes; n++) await succeed();
        for (let n = 0; n < reject; n++) await fail('overloaded', again, size);
      }
      if (inFlight) assert.equal(sent.length, inFlight);
    }
    abort.abort();
    assert.deepEqual([throttle.held.length, throttle.held.appends.size, throttle.recovery], [0, 0, undefined]);
  });
}
