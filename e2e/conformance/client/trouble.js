// What the client does about networks, proxies and servers in trouble, against a server of its own.
import assert from 'node:assert/strict';
import { createServer } from 'node:http';
import { FastpacaError, createClient } from '@fastpaca/fastpaca';

/** Starts a server that gives these answers in turn, and notes the requests. */
async function serve(...answers) {
  const requests = [];
  const server = createServer(async (request, response) => {
    let body = '';
    for await (const piece of request) body += piece;
    requests.push({
      method: request.method,
      url: request.url,
      key: request.headers['idempotency-key'],
      body,
      at: Date.now(),
    });
    const answer = answers[Math.min(requests.length, answers.length) - 1];
    if (typeof answer === 'function') answer(response);
    else
      response
        .writeHead(answer[0], { 'Content-Type': 'application/json', ...answer[2] })
        .end(JSON.stringify(answer[1]));
  });
  await new Promise(listening => server.listen(0, '127.0.0.1', listening));
  servers.push(server);
  return { url: `http://127.0.0.1:${server.address().port}`, requests };
}

const servers = [];
const cut = response => response.destroy();
const hang = () => {};
const appended = [201, { seq: 1, version: 1, token_estimate: 1 }];
const refused = (status, error, more) => [status, { error, message: 'do this', ...more }];
const message = { role: 'user', parts: [] };
const failureOf = promise =>
  promise.then(
    () => assert.fail('it succeeded'),
    error => error,
  );

const tests = {
  async 'a write is repeated with its key'() {
    const { url, requests } = await serve(
      cut,
      refused(503, 'unavailable', {}),
      [502, '<html>'],
      response => response.writeHead(201, { 'Content-Length': 90 }).write('{"seq":1', () => response.destroy()),
      appended,
    );
    const chat = await createClient({ baseUrl: url + '/v1/' }).context('a/b ü');
    assert.deepEqual(await chat.append(message), appended[1]);
    assert.equal(requests.length, 5);
    assert.equal(new Set(requests.map(request => request.key + request.body)).size, 1);
    assert.match(requests[0].key, /^[0-9a-f-]{36}$/);
    assert.equal(requests[0].url, '/v1/contexts/a%2Fb%20%C3%BC/messages');
    await chat.append(message, { idempotencyKey: 'mine' });
    assert.equal(requests[5].key, 'mine');
  },
  async 'Retry-After is obeyed, and an error that outlasts the time is thrown at once'() {
    const busy = refused(429, 'rate_limited');
    const { url, requests } = await serve([...busy, { 'Retry-After': '1' }], appended, [
      ...busy,
      { 'Retry-After': '60' },
    ]);
    const chat = await createClient({ baseUrl: url }).context('chat');
    await chat.append(message);
    assert(requests[1].at - requests[0].at >= 990);
    const error = await failureOf(chat.append(message));
    assert.deepEqual([error.status, error.code, requests.length], [429, 'rate_limited', 3]);
  },
  async 'an overload costs Retry-After and a growing, random pause, whichever node is next'() {
    const busy = [...refused(503, 'overloaded'), { 'Retry-After': '3' }];
    const { url } = await serve(busy, busy, busy, busy, busy, appended);
    const waits = [];
    const realTimeout = globalThis.setTimeout;
    // The client's pauses end at once. All other timers have whole milliseconds.
    globalThis.setTimeout = (task, ms, ...rest) => {
      if (Number.isInteger(ms)) return realTimeout(task, ms, ...rest);
      waits.push(ms);
      return realTimeout(task, 0);
    };
    try {
      const chat = await createClient({ baseUrl: [url, url, url] }).context('chat');
      await chat.append(message);
    } finally {
      globalThis.setTimeout = realTimeout;
    }
    for (const [i, most] of [1000, 2000, 4000, 8000, 8000].entries()) {
      assert(waits[i] >= 3000 + most / 2 && waits[i] <= 3000 + most, String(waits));
    }
  },
  async 'an overload holds other calls back until a place is free'() {
    const sent = [];
    const fetch = url => new Promise(respond => sent.push({ id: url.split('/').at(-2), respond }));
    const settle = () => new Promise(resolve => setImmediate(resolve));
    const reject = async request => {
      const headers = { 'Retry-After': '3600' };
      request.respond(Response.json({ error: 'overloaded', message: 'wait' }, { status: 503, headers }));
      await failures[request.id];
      await settle();
    };
    const client = createClient({ baseUrl: 'http://store.invalid', fetch, timeoutMs: 600_000 });
    const abort = new AbortController();
    const failures = {};
    const start = async (id, options) => {
      const chat = await client.context(id);
      failures[id] = failureOf(chat.append(message, { signal: abort.signal, ...options }));
    };
    const realNow = Date.now;
    let now = realNow();
    Date.now = () => now;
    try {
      await start('first');
      await settle();
      await reject(sent.pop());
      for (let i = 0; i < 20; i++) await start(`c${i}`);
      await start('hasty', { timeoutMs: 1 });
      const late = await failures.hasty;
      assert.deepEqual([late.status, late.code, sent.length], [503, 'overloaded', 16]);

      await reject(sent[0]);
      now += 2001;
      await reject(sent[1]);
      const admitted = sent.slice(16).map(request => request.id);
      assert.deepEqual(admitted, ['c16', 'c19'], 'in order at first, and then the newest');

      for (let held = 2; held <= 1000; held++) await start(`d${held}`);
      assert.equal((await failures.d1000).code, 'overloaded', 'the backlog is full');
      abort.abort();
      assert.equal(await failures.d999, abort.signal.reason);
      assert.equal(sent.length, 18);
    } finally {
      Date.now = realNow;
    }
  },
  async 'another node takes over'() {
    const away = await serve(refused(503, 'unavailable'));
    // The time for the silent node is over when it has the request. No other attempt can time out.
    let expire;
    const silent = await serve(() => expire());
    const works = await serve(appended);
    const timeoutMs = 600_000;
    const client = createClient({ baseUrl: [away.url, silent.url, works.url].join(), timeoutMs });
    const chat = await client.context('chat');
    const realTimeout = globalThis.setTimeout;
    globalThis.setTimeout = (task, ms, ...rest) => {
      if (ms === timeoutMs / 3) expire = task;
      return realTimeout(task, ms, ...rest);
    };
    try {
      await chat.append(message);
      await chat.append(message);
    } finally {
      globalThis.setTimeout = realTimeout;
    }
    assert.deepEqual(
      [away, silent, works].map(node => node.requests.length),
      [1, 1, 2],
      'calls stay with the node that answers',
    );
  },
  async 'errors say what to change, and end with the status'() {
    const { url } = await serve(
      refused(409, 'conflict', { version: 7 }),
      [404, '<html>'],
      refused(422, 'budget_too_small', { needed_tokens: 9 }),
    );
    const chat = await createClient({ baseUrl: url }).context('chat');
    const conflict = await failureOf(chat.append(message));
    assert(conflict instanceof FastpacaError && conflict instanceof Error);
    assert.equal(conflict.message, 'POST /contexts/chat/messages: do this (conflict): 409 Conflict');
    assert.deepEqual([conflict.status, conflict.code, conflict.details], [409, 'conflict', { version: 7 }]);
    const stranger = await failureOf(chat.context());
    assert.deepEqual(
      [stranger.code, stranger.message.endsWith('check baseUrl: 404 Not Found')],
      ['unexpected_answer', true],
    );
    assert.equal((await failureOf(chat.context())).details.needed_tokens, 9);
  },
  async 'an answer of another program is no window'() {
    const { url, requests } = await serve(response => response.end('<html>Log in</html>'));
    const chat = await createClient({ baseUrl: url }).context('chat');
    assert.equal((await failureOf(chat.context())).code, 'unexpected_answer');
    assert.equal((await failureOf(chat.events({ cursor: 0 }).next())).code, 'unexpected_answer');
    assert.equal(requests.length, 2);
  },
  async 'calls end in time, and when they are cancelled'() {
    const { url } = await serve(hang);
    const chat = await createClient({ baseUrl: url, timeoutMs: 200 }).context('chat');
    const late = await failureOf(chat.append(message));
    assert.deepEqual([late.status, late.code], [0, 'no_answer']);
    assert.match(late.message, /no response from http:.*: timed out$/);
    const abort = new AbortController();
    const cancelled = failureOf(chat.append(message, { signal: abort.signal, timeoutMs: 60_000 }));
    const stream = failureOf(chat.events({ cursor: 0, signal: abort.signal }).next());
    abort.abort(new Error('never mind'));
    assert.equal((await cancelled).message, 'never mind');
    assert.equal((await stream).message, 'never mind');
    const slowToken = createClient({ baseUrl: url, apiKey: () => new Promise(() => {}), timeoutMs: 100 });
    assert.equal((await failureOf(slowToken.request('GET', '/cluster'))).code, 'no_answer');
  },
  async 'many calls may share a signal'() {
    const warnings = [];
    const note = warning => warnings.push(warning.message);
    process.on('warning', note);
    const { url } = await serve(hang);
    const chat = await createClient({ baseUrl: url }).context('chat');
    const abort = new AbortController();
    const calls = Array.from({ length: 20 }, () => failureOf(chat.append(message, { signal: abort.signal })));
    await new Promise(setImmediate); // warnings come a little later
    abort.abort(new Error('never mind'));
    for (const error of await Promise.all(calls)) assert.equal(error.message, 'never mind');
    process.off('warning', note);
    assert.deepEqual(warnings, []);
  },
  async 'wrong settings are refused at once'() {
    for (const baseUrl of ['localhost:4000', '', [], 'ftp://store']) {
      assert.throws(() => createClient({ baseUrl }), { name: 'TypeError', message: /http:\/\// });
    }
  },
  async 'ids that no URL can carry are refused, and reach no other route'() {
    const { url, requests } = await serve([204]);
    const client = createClient({ baseUrl: url });
    const chat = await client.context('chat');
    for (const id of ['', '.', '..']) {
      for (const call of [chat.remove(id), chat.purgeMessage(id), chat.message(id), client.deleteContext(id)]) {
        assert.deepEqual([(await failureOf(call)).status, requests.length], [400, 0]);
      }
    }
    await assert.rejects(client.context(undefined), TypeError);
    assert.equal((await failureOf(chat.append(message, { idempotencyKey: '😀' }))).status, 400);
    assert.equal(requests.length, 0);
    await chat.remove('...', { timeoutMs: Infinity });
    assert.equal(requests[0].url, '/v1/contexts/chat/messages/...');
  },
  async 'a token is asked for before each request'() {
    const { url, requests } = await serve(refused(503, 'unavailable'), appended);
    let asked = 0;
    const fetched = [];
    const client = createClient({
      baseUrl: url,
      apiKey: async () => `token ${++asked}`,
      fetch: (target, init) => fetched.push(init.headers.Authorization) && fetch(target, init),
    });
    await (await client.context('chat')).append(message);
    assert.deepEqual([fetched, requests.length], [['Bearer token 1', 'Bearer token 2'], 2]);
    const apiKey = async () => assert.fail('logged out');
    const error = await failureOf(createClient({ baseUrl: url, apiKey, timeoutMs: 50 }).request('GET', '/cluster'));
    assert.match(error.message, /the function apiKey failed: logged out$/);
  },
  async 'a guarded write of metadata finds its own first try'() {
    const conflict = refused(409, 'conflict', { metadata_version: 4 });
    const now = [200, { id: 'chat', metadata: { title: 'A-19', user: 'u7' }, metadata_version: 4 }];
    const { url } = await serve(cut, conflict, now, cut, conflict, now, conflict);
    const chat = await createClient({ baseUrl: url }).context('chat');
    assert.deepEqual(await chat.updateMetadata({ title: 'A-19' }, { ifMetadataVersion: 3 }), now[1]);
    const other = await failureOf(chat.updateMetadata({ title: 'B-20' }, { ifMetadataVersion: 3 }));
    assert.equal(other.code, 'conflict', 'somebody else was faster');
    assert.equal((await failureOf(chat.updateMetadata({ title: 'A-19' }, { ifMetadataVersion: 3 }))).code, 'conflict');
  },
  async 'a report of usage is not sent twice'() {
    const { url, requests } = await serve(refused(503, 'unavailable'), cut);
    const chat = await createClient({ baseUrl: url }).context('chat');
    assert.equal((await failureOf(chat.reportUsage({ usedTokens: 1, inputTokens: 2 }))).code, 'no_answer');
    assert.equal(requests.length, 2);
  },
  async 'a report of usage waits for a node that would fail a probe'() {
    const slow = await serve(response => setTimeout(() => response.end('{"version":7}'), 1300), cut);
    const other = await serve(cut);
    const chat = await createClient({ baseUrl: `${slow.url},${other.url}` }).context('chat');
    assert.equal((await chat.reportUsage({ usedTokens: 1, inputTokens: 2 })).version, 7);
    assert.deepEqual([slow.requests.length, other.requests.length], [1, 0]);
  },
  async 'events arrive in any pieces'() {
    const bytes = new TextEncoder().encode(
      ': ping\n\ndata: {"type":"message","version":1,\ndata: "seq":1,"message":{"content":"17 😀"}}\nid: 1\n\n' +
        'data: {"type":"reset","version":2}\r\nid: 2\r\n\r\ndata: {"type":"cut"',
    );
    const stream = async response => {
      response.writeHead(200, { 'Content-Type': 'text/event-stream; charset=utf-8' });
      for (const byte of bytes) await new Promise(written => response.write(Uint8Array.of(byte), written));
      response.destroy();
    };
    const { url, requests } = await serve(stream, refused(503, 'unavailable'), [204]);
    const events = [];
    for await (const event of (await createClient({ baseUrl: url }).context('chat')).events({ cursor: 0 }))
      events.push(event);
    assert.deepEqual(events, [
      { type: 'message', version: 1, seq: 1, message: { content: '17 😀' }, cursor: '1' },
      { type: 'reset', version: 2, cursor: '2' },
    ]);
    assert.deepEqual(
      requests.map(request => request.url.split('?')[1]),
      ['cursor=0', 'cursor=2', 'cursor=2'],
    );
  },
  async 'messages that left the memory are read from the history'() {
    const stream = response => {
      response.writeHead(200, { 'Content-Type': 'text/event-stream' });
      response.write(
        'data: {"type":"message","version":2,"seq":2}\nid: 2\n\ndata: {"type":"gap","expected":2,"actual":5}\nid: 4\n\n',
      );
      response.end(
        'data: {"type":"message","version":5,"seq":5}\nid: 5\n\ndata: {"type":"tombstoned","version":5}\nid: 6:0\n\n',
      );
    };
    const { url, requests } = await serve(
      stream,
      [200, { messages: [{ seq: 3 }], next_seq: 4 }],
      [200, { messages: [{ seq: 4 }, { seq: 5 }], next_seq: null }],
    );
    const seqs = [];
    for await (const event of (await createClient({ baseUrl: url }).context('chat')).events({ cursor: 1 }))
      seqs.push(event.seq);
    assert.deepEqual(seqs, [2, 3, 4, 5, undefined]);
    assert.match(requests[1].url, /from_seq=3$/);
  },
  async 'a draft goes on with a new leader, and stops'() {
    const offset = n => [200, { offset: n }];
    const { url, requests } = await serve(
      offset(0),
      offset(5),
      refused(409, 'conflict', { offset: 0 }),
      offset(6),
      refused(409, 'conflict', { offset: 3 }),
      offset(7),
      refused(410, 'draft_ended'),
      appended,
    );
    const chat = await createClient({ baseUrl: url }).context('chat');
    const draft = chat.draft({ key: 'answer', ttlMs: 60_000 });
    const say = async (text, calls) => {
      draft.write(text);
      while (requests.length < calls) await new Promise(resolve => setTimeout(resolve, 1));
    };
    await say('äbcd', 2);
    await say('e', 4);
    await say('f', 6);
    await say('g', 7);
    while (!draft.stopped) await new Promise(resolve => setTimeout(resolve, 1));
    assert(draft.signal.aborted);
    draft.write('h');
    await draft.end(message);
    const bodies = requests.slice(0, 7).map(request => JSON.parse(request.body));
    assert.deepEqual(
      bodies.map(({ offset, text }) => [offset, text]),
      [
        [0, undefined],
        [0, 'äbcd'],
        [5, 'e'],
        [0, 'äbcde'],
        [6, 'f'],
        [3, 'cdef'],
        [7, 'g'],
      ],
    );
    assert.deepEqual([requests[7].key, requests.length], ['answer', 8]);
  },
};

for (const [name, test] of Object.entries(tests)) {
  await test().catch(error => {
    throw new Error(`${name}: this does not hold`, { cause: error });
  });
}
for (const server of servers) {
  server.closeAllConnections();
  server.close();
}
console.log('all as expected');
