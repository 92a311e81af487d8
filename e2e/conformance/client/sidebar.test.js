// The sidebar of examples/sidebar.js shows a conversation once, however often the gateway forks it.
import assert from 'node:assert/strict';
import { EventEmitter, on, once } from 'node:events';
import { readFile } from 'node:fs/promises';
import { createServer } from 'node:http';
import { test } from 'node:test';
import { createClient } from '@fastpaca/fastpaca';
import { server } from '../server.js';

const code = await readFile(process.env.EXAMPLE, 'utf8');
const { followSidebar } = await import('data:text/javascript,' + encodeURIComponent(code));

const provider = createServer((request, response) => {
  const reply = { type: 'message', id: `msg_${crypto.randomUUID()}`, role: 'assistant', content: [{ type: 'output_text', text: 'Noted.' }] };
  request.resume();
  response.setHeader('Content-Type', 'application/json');
  response.end(JSON.stringify({ id: 'resp_1', object: 'response', status: 'completed', output: [reply] }));
});

test('the sidebar merges pages and events by group', { timeout: 300_000 }, async t => {
  await once(provider.listen(0, '127.0.0.1'), 'listening');
  t.after(() => provider.close());
  await server.start({ FASTPACA_OPENAI_BASE_URL: `http://127.0.0.1:${provider.address().port}/v1` });
  const client = createClient({ baseUrl: server.url });
  const owner = { user: 'u7' };
  const list = async options => {
    const ids = [];
    for await (const { id } of client.contexts({ owner, fold: false, ...options })) ids.push(id);
    return ids;
  };
  await client.getOrCreate('trip', { owner });
  await client.getOrCreate('foreign', { owner: { user: 'u8' } });
  const first = await server.api('/v1/responses', { model: 'm', input: 'Paris?' }, { headers: { 'X-Fastpaca-Context': 'trip' } });
  /** Returns the id of the context that has the reply. */
  const ask = async () => {
    await server.api('/v1/responses', { model: 'm', input: 'Hotel?', previous_response_id: first.id });
    return (await list())[0];
  };
  await ask();
  await ask();
  const fork = await ask();
  assert.equal((await list()).length, 3);
  assert.deepEqual(await list({ fold: true }), [fork]);

  // With pages of two, the group is on both.
  const paged = {
    events: options => client.events(options),
    conversation: id => client.conversation(id),
    contexts: options => client.contexts({ ...options, pageSize: 2 }),
  };
  const screen = new EventEmitter();
  const renders = on(screen, 'rows');
  const stop = new AbortController();
  t.after(() => stop.abort());
  followSidebar(paged, owner, rows => screen.emit('rows', rows), stop.signal).catch(error => stop.signal.aborted || screen.emit('error', error));
  const shows = async (...want) => {
    for (;;) {
      const { value: [rows] } = await renders.next();
      const ids = rows.map(row => row.id);
      assert.ok(ids.filter(id => id.startsWith('trip')).length <= 1, ids.join());
      if (ids.join() === want.join()) return;
    }
  };
  await shows(fork);
  const newer = await ask();
  await shows(newer);

  // A rename updates the other members last.
  await client.conversation(newer).updateMetadata({ title: 'Paris' });
  assert.deepEqual(await list({ fold: true }), [newer]);

  await client.getOrCreate(newer.slice(0, -12) + '0'.repeat(12), { owner, metadata: { gateway_linked: true } });
  const other = await client.getOrCreate('other', { owner });
  await shows('other', newer);
  assert.deepEqual(await list({ fold: true }), ['other', newer]);

  // A rename moves nothing, in the feed or in the list.
  await client.conversation(newer).updateMetadata({ title: 'Lyon' });
  for (;;) {
    const { value: [rows] } = await renders.next();
    assert.deepEqual(rows.map(row => row.id), ['other', newer]);
    if (rows[1].metadata.title === 'Lyon') break;
  }
  const top = await client.contextsPage({ owner, pageSize: 1 });
  assert.deepEqual(top.contexts.map(row => row.id), ['other']);
  assert.equal((await client.contextsPage({ owner, cursor: top.next_cursor })).contexts[0].id, newer);

  await client.deleteContext(newer);
  await shows('other');
  await other.purge();
  await shows();
});
