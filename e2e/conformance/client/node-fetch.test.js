// nodeFetch against the real server, and beside the global fetch against servers of its own.
import assert from 'node:assert/strict';
import { getEventListeners, once } from 'node:events';
import { createServer } from 'node:http';
import { connect } from 'node:net';
import { test } from 'node:test';
import { gzipSync } from 'node:zlib';
import { createClient } from '@fastpaca/fastpaca';
import { nodeFetch } from '@fastpaca/fastpaca/node';
import { Agent, getGlobalDispatcher, setGlobalDispatcher } from 'undici';

const say = content => ({ role: 'user', content });
const fast = config => createClient({ baseUrl: process.env.FASTPACA_URL, fetch: nodeFetch(), ...config });
const empty = (_, response) => response.end('{}');

/** Starts a server for one test, and notes its requests. */
async function serve(t, handle) {
  const requests = [];
  const server = createServer((request, response) => {
    requests.push(request);
    handle(request, response);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.after(() => {
    server.closeAllConnections();
    server.close();
  });
  return { baseUrl: `http://127.0.0.1:${server.address().port}`, requests, server };
}

/** Makes undici's connections with `open` during one test. */
function connectWith(t, open) {
  const before = getGlobalDispatcher();
  const agent = new Agent({ connect: open });
  setGlobalDispatcher(agent);
  t.after(() => {
    setGlobalDispatcher(before);
    return agent.destroy();
  });
}

test('ordinary calls do not use the global fetch', async t => {
  const spy = t.mock.method(globalThis, 'fetch');
  const warnings = [];
  const client = fast({ onWarning: message => warnings.push(message) });
  const chat = await client.getOrCreate('node fetch?ü', { budget: 1_000_000, owner: { user: 'node-fetch' } });
  const long = 'Grüße 😀 '.repeat(20_000); // characters are split between chunks
  await chat.append({ id: 'q1', ...say(long) });
  assert.deepEqual((await chat.turn(say('A zebra?'), { format: 'openai' })).messages, [say(long), say('A zebra?')]);
  assert.equal((await client.search('zebra', { owner: { user: 'node-fetch' } })).hits.length, 1);
  await assert.rejects(chat.append(say('Late.'), { ifVersion: 1 }), { status: 409, code: 'conflict' });
  await client.request('GET', `/contexts/${encodeURIComponent(chat.id)}/context`, { query: { nodeFetchTypo: 1 } });
  assert.match(warnings.join(), /nodeFetchTypo/);
  await chat.delete();
  assert.equal(spy.mock.callCount(), 0);
});

test('streams deliver events as they come, and end with their signal', async () => {
  const chat = await fast().getOrCreate('node-fetch-stream');
  await chat.append(say('One.'));
  const abort = new AbortController();
  const seen = [];
  await assert.rejects(async () => {
    for await (const event of chat.events({ cursor: 0, signal: abort.signal })) {
      if (event.type !== 'message') continue;
      seen.push(event.message.content);
      if (seen.length === 1) await chat.append(say('Two.'));
      else abort.abort(new Error('enough'));
    }
  }, /enough/);
  assert.deepEqual(seen, ['One.', 'Two.']);
});

test('application code gets real responses', async () => {
  const opened = await fast().open('GET', '/contexts');
  assert(opened instanceof Response);
  assert(Array.isArray((await opened.json()).contexts));

  const send = nodeFetch();
  const seen = [];
  const traced = async (url, init) => {
    const response = await send(url, init);
    seen.push(await response.clone().json());
    return response;
  };
  assert.deepEqual([await fast({ fetch: traced }).request('GET', '/contexts')], seen);
});

const stalls = {
  'before the head': () => {},
  'in the body': response => response.writeHead(200, { 'Content-Length': 90 }).write('{'),
};
for (const [where, stall] of Object.entries(stalls)) {
  test(`an abort ${where} closes the connection`, async t => {
    const abort = new AbortController();
    const { baseUrl, server } = await serve(t, (_, response) => stall(response));
    const failed = assert.rejects(fast({ baseUrl }).request('GET', '/x', { signal: abort.signal }), /gave up/);
    const [request] = await once(server, 'request');
    const closed = new Promise(resolve => request.socket.on('close', resolve));
    await fast().request('GET', '/contexts'); // meanwhile the client receives what was written
    abort.abort(new Error('gave up'));
    await Promise.all([failed, closed]);
  });

  test(`a stall ${where} times out`, async t => {
    const { baseUrl } = await serve(t, (_, response) => stall(response));
    await assert.rejects(fast({ baseUrl, timeoutMs: 100 }).request('GET', '/x'), { code: 'no_answer', message: /timed out/ });
  });
}

test('a write that is aborted while it connects is never sent', async t => {
  const { baseUrl, requests } = await serve(t, empty);
  const abort = new AbortController();
  connectWith(t, ({ hostname, port }, connected) => {
    abort.abort(new Error('gave up'));
    const socket = connect(port, hostname, () => connected(null, socket));
  });
  const client = fast({ baseUrl });
  await assert.rejects(client.request('POST', '/aborted', { body: {}, signal: abort.signal }), /gave up/);
  await client.request('GET', '/next');
  assert.deepEqual(requests.map(request => request.url), ['/v1/next']);
  assert.equal(getEventListeners(abort.signal, 'abort').length, 0);
});

test('a refused connection is safe to repeat on the next node', async t => {
  const down = await serve(t, empty);
  const { baseUrl, requests } = await serve(t, empty);
  await once(down.server.close(), 'close');
  await fast({ baseUrl: [down.baseUrl, baseUrl] }).request('POST', '/x', { atMostOnce: true });
  assert.equal(requests.length, 1);
});

const redirectTo = location => (request, response) =>
  request.url === '/v1/x' ? response.writeHead(302, { Location: location }).end('Moved.') : empty(request, response);

/** Each case may have the server's `handle`, the client's `config`, and the `method` and `options` of the call. */
const comparisons = {
  'a key with a newline': { config: { apiKey: 'secret\n' } },
  'a key from a function': { config: { apiKey: async () => 'secret' } },
  'one header in two spellings': { config: { headers: { 'x-team': 'a' } }, options: { headers: { 'X-Team': 'b' } } },
  'a header that is not a string': { config: { headers: { 'X-Team': 7 } } },
  'a header with Latin-1': { config: { headers: { 'X-Team': 'Zürich' } } },
  'a Host header': { config: { headers: { Host: 'store.invalid' } } },
  'a User-Agent': { config: { headers: { 'User-Agent': 'shop/1' } } },
  'a method in lower case': { method: 'delete' },
  'a write without a body': { method: 'POST' },
  'a body that is not ASCII': { method: 'PUT', options: { body: 'Grüße 😀' } },
  'a query': { options: { query: { q: 'a b&ü' } } },
  'a redirect': { config: { apiKey: 'secret' }, handle: redirectTo('/v1/y') },
  'a byte order mark': { handle: (_, response) => response.end('\uFEFF{"a":1}') },
  'no content': { method: 'DELETE', handle: (_, response) => response.writeHead(204).end() },
  'an unknown status': { handle: (_, response) => response.writeHead(499, 'Odd').end() },
  'early hints': {
    handle(request, response) {
      response.writeEarlyHints({ link: '</a>; rel=preload' });
      empty(request, response);
    },
  },
  'a proxy that compresses unless it is told not to': {
    handle(request, response) {
      if (request.headers['accept-encoding'] === 'identity') response.end('{"a":1}');
      else response.writeHead(200, { 'Content-Encoding': 'gzip' }).end(gzipSync('{"a":1}'));
    },
  },
  'a request for compression': {
    config: { headers: { 'Accept-Encoding': 'gzip' } },
    handle: (_, response) => response.writeHead(200, { 'Content-Encoding': 'gzip' }).end(gzipSync('{"a":1}')),
  },
};
for (const [name, { handle = empty, config, method = 'GET', options }] of Object.entries(comparisons)) {
  test(`as with fetch: ${name}`, async t => {
    const { baseUrl, requests } = await serve(t, handle);
    const outcomes = [];
    for (const fetch of [undefined, nodeFetch()]) {
      const client = createClient({ baseUrl, fetch, ...config });
      const result = await client.request(method, '/x', { idempotencyKey: 'k', ...options }).catch(error => error.message);
      const received = requests.splice(0).map(request => {
        const headers = { ...request.headers };
        for (const own of ['accept-encoding', 'accept-language', 'sec-fetch-mode']) delete headers[own];
        return { method: request.method, url: request.url, headers };
      });
      assert.notEqual(received.length, 0);
      outcomes.push({ result, received });
    }
    assert.deepEqual(outcomes[1], outcomes[0]);
  });
}

test('a read that is redirected to another origin loses its credentials', async t => {
  const other = await serve(t, empty);
  const { baseUrl } = await serve(t, redirectTo(`${other.baseUrl}/v1/y`));
  await fast({ baseUrl, apiKey: 'secret', headers: { Cookie: 'a=b', 'X-Team': 'a' } }).request('GET', '/x');
  const [{ headers }] = other.requests;
  assert.deepEqual([headers.authorization, headers.cookie, headers['x-team']], [undefined, undefined, 'a']);
});

test('a redirect to another scheme is an error', async t => {
  const { baseUrl } = await serve(t, redirectTo('data:,{}'));
  await assert.rejects(fast({ baseUrl }).request('GET', '/x'), { code: 'unexpected_answer', message: /redirected to data:/ });
});
