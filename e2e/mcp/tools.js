// A user's agent searches and reads that user's chats, through each node of a cluster.
import assert from 'node:assert/strict';
import * as sdk2 from '@modelcontextprotocol/client';
import { Client } from '@modelcontextprotocol/sdk/client/index.js';
import { StreamableHTTPClientTransport } from '@modelcontextprotocol/sdk/client/streamableHttp.js';
import { server } from './server.js';

const sdk1 = { Client, StreamableHTTPClientTransport };
// The argument names the client. The protocol of 2026-07-28 has no initialize request.
const { sdk, options, rejection = /unauthorized/i } = {
  v1: { sdk: sdk1 },
  v2: { sdk: sdk2 },
  'v2-2026-07-28': { sdk: sdk2, options: { versionNegotiation: { mode: { pin: '2026-07-28' } } }, rejection: /HTTP 401/ },
}[process.argv[2]];

await server.start({ FASTPACA_API_KEY: 'key', FASTPACA_TOKEN_SECRET: 'a secret of at least thirty-two bytes' });
const api = (path, body, method) => server.api(path, body, { method, headers: { Authorization: 'Bearer key' } });
const chat = (id, user, texts) =>
  api(`/v1/contexts/${id}/messages?create=true`, {
    context: { metadata: { user } },
    messages: texts.map((content, i) => ({ id: `m${i + 1}`, role: i % 2 ? 'assistant' : 'user', content })),
  });

await chat('own', 'u7', ['Hello.', 'Hi.', 'Where is my pakage?', 'In Lisbon.', 'Thanks.', 'Welcome.']);
await api('/v1/contexts/own/messages/m3', { message: { role: 'user', content: 'Where is my package?' } }, 'PUT');
await chat('other', 'u8', ['My package is secret.']);
await Promise.all(Array.from({ length: 9 }, (_, i) => chat(`spread-${i}`, 'u7', ['A zebra.'])));
const { token } = await api('/v1/tokens', { metadata: { user: 'u7' }, scopes: ['read'] });

async function connect(url, credential) {
  const client = new sdk.Client({ name: 'test', version: '1' }, options);
  const requestInit = { headers: { Authorization: `Bearer ${credential}` } };
  await client.connect(new sdk.StreamableHTTPClientTransport(new URL(`${url}/mcp`), { requestInit }));
  return client;
}

async function useTools(url) {
  const client = await connect(url, token);
  const call = (name, args) => client.callTool({ name, arguments: args });
  const { tools } = await client.listTools();
  assert.deepEqual(tools.map(t => [t.name, t.annotations.readOnlyHint]), [['read', true], ['search', true]]);

  assert.equal((await call('search', { query: 'zebras' })).structuredContent.hits.length, 9);
  const { hits } = (await call('search', { query: 'packages' })).structuredContent;
  assert.deepEqual(hits.map(h => [h.context_id, h.seq]), [['own', 7]]);
  const { messages } = (await call('read', { context_id: 'own', seq: 7, around: 1 })).structuredContent;
  assert.deepEqual(messages.map(m => m.text), ['Hi.', 'Where is my package?', 'In Lisbon.']);

  const rejected = await Promise.all([
    call('read', { context_id: 'other', seq: 1 }),
    call('read', { context_id: '../contexts/other', seq: 1 }),
    call('read', { context_id: 'own', seq: 1, around: 21 }),
    call('search', { query: 'package', context_id: 'other' }),
    call('search', { query: '' }),
  ]);
  for (const result of rejected) {
    assert.equal(result.isError, true);
    assert.doesNotMatch(JSON.stringify(result), /secret/);
  }
  await client.close();
}

// Any row of a tool result of 1 MB is reached in two calls.
async function readRows() {
  const rows = Array.from({ length: 16_000 }, (_, i) => `row ${i}: customer Zoë, status open, total 12.50, warehouse Lisbon`);
  const content = rows.join('\n');
  assert.ok(content.length > 1_000_000);
  await api('/v1/contexts/table/messages?create=true', {
    context: { metadata: { user: 'u7' } },
    messages: [
      { role: 'user', content: 'List the orders.' },
      { role: 'assistant', tool_calls: [{ id: 't', type: 'function', function: { name: 'orders', arguments: '{}' } }] },
      { role: 'tool', tool_call_id: 't', content },
    ],
  });
  const client = await connect(server.url, token);
  await client.listTools(); // from now on the client checks results against their schemas
  const call = async (name, args) => (await client.callTool({ name, arguments: args })).structuredContent;
  async function readRow(i) {
    const { hits: [{ context_id, seq, offset }] } = await call('search', { query: `row ${i}` });
    const { messages } = await call('read', { context_id, seq, offset });
    assert.ok(messages.find(m => m.seq === 3).text.includes(rows[i]), `row ${i}`);
  }
  await [0, 12, 50, 2500, 9999, 15_999].reduce((previous, i) => previous.then(() => readRow(i)), Promise.resolve());
  await client.close();
}

await Promise.all(server.urls.map(useTools));
await readRows();
await assert.rejects(connect(server.url, 'wrong'), rejection);
console.log('all as expected');
