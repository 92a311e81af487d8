// Has the Claude Agent SDK's own tests for session stores try ours on the server at FASTPACA_URL.
import assert from 'node:assert/strict';
import { getSessionMessages, listSessions } from '@anthropic-ai/claude-agent-sdk';
import { runSessionStoreConformance } from '@anthropic-ai/claude-agent-sdk/testing';
import { createClient } from '@fastpaca/fastpaca';
import { FastpacaSessionStore } from '@fastpaca/fastpaca/claude';

const baseUrl = process.env.FASTPACA_URL;
const makeStore = options => new FastpacaSessionStore({ baseUrl, prefix: crypto.randomUUID(), ...options });

const tests = [];
runSessionStoreConformance(makeStore, { test: (name, run) => tests.push({ name, run }) });
assert.equal(tests.length, 14);
await Promise.all(tests.map(({ name, run }) => run().catch(error => {
  throw new Error(name, { cause: error });
})));

// What a real transcript has
const said = (type, uuid, parentUuid, content, more) => ({
  type, uuid, parentUuid, sessionId, cwd: dir, isSidechain: false, version: '2', userType: 'external',
  timestamp: '2026-01-24T12:00:15.120Z', message: { role: type, content, ...more },
});
const dir = '/work/shop';
const sessionId = 'b2f5ff47-4367-4da8-a8a7-2a5d6f3a7c10';
const uuid = n => `${n}0000000-0000-4000-8000-000000000000`;
const transcript = [
  { type: 'mode', mode: 'normal', sessionId },
  said('user', uuid(1), null, 'Is the A-19 in stock?'),
  said('assistant', uuid(2), uuid(1), [{ type: 'tool_use', id: 'toolu_1', name: 'lookup', input: { sku: 'A-19' } }], { id: 'msg_1', model: 'claude' }),
  { ...said('user', uuid(3), uuid(2), [{ type: 'tool_result', tool_use_id: 'toolu_1', content: '17 \ud83d' }]), toolUseResult: { pieces: 17 } },
  said('assistant', uuid(4), uuid(3), [{ type: 'text', text: 'Yes, 17.' }], { id: 'msg_2', model: 'claude', usage: null }),
  { type: 'custom-title', customTitle: 'Stock', sessionId },
];
const store = makeStore({ context: { metadata: { user: 'u7' } } });
const key = { projectKey: '-work-shop', sessionId };
await Promise.all(transcript.map(entry => store.append(key, [entry]))); // in the order of the calls
await store.append(key, transcript.slice(1, 5)); // importSessionToStore, once more
assert.deepEqual(await store.load(key), transcript);

// The SDK reads it
const messages = await getSessionMessages(sessionId, { dir, sessionStore: store });
assert.deepEqual(messages.map(({ type }) => type), ['user', 'assistant', 'user', 'assistant']);
const [listed] = await listSessions({ dir, sessionStore: store });
assert.equal(listed.sessionId, sessionId);
assert.equal(listed.customTitle, 'Stock');

// So do other models
const context = await createClient({ baseUrl }).context(await store.contextId(key));
const window = await context.context({ format: 'openai' });
assert.deepEqual(window.messages.map(({ role }) => role), ['user', 'assistant', 'tool', 'assistant']);
assert.equal((await context.info()).metadata.user, 'u7');

// A running agent does not store a purged session again, whether it has begun or resumed it
const prefix = crypto.randomUUID();
const begun = makeStore({ prefix });
const resumed = makeStore({ prefix });
await begun.append(key, transcript.slice(0, 2));
await resumed.load(key);
await createClient({ baseUrl }).conversation(await begun.contextId(key)).purge();
const boundary = { type: 'system', subtype: 'compact_boundary', uuid: uuid(6), parentUuid: null };
const subagent = { ...key, subpath: 'subagents/agent-1' };
const task = { ...said('user', uuid(7), null, 'Look up the A-19.'), isSidechain: true };
for (const running of [begun, resumed]) {
  for (const entry of [transcript[2], transcript[5], boundary]) {
    await assert.rejects(running.append(key, [entry]), { code: 'context_purged' });
    assert.equal(await running.load(key), null);
  }
  // Nor does a subagent that it starts after the purge
  for (const entry of [task, transcript[2]]) {
    await assert.rejects(running.append(subagent, [entry]), { code: 'context_purged' });
    assert.deepEqual(await running.listSubkeys(key), []);
  }
}
// A new session may use its id
await begun.append(key, transcript.slice(0, 2));
await begun.append(key, transcript.slice(2));
await begun.append(subagent, [task]);
assert.deepEqual(await begun.load(key), transcript);
assert.deepEqual(await begun.load(subagent), [task]);

// Long keys, and more entries than a request takes
const long = { projectKey: 'é'.repeat(200), sessionId, subpath: 'subagents/agent-1' };
const many = Array.from({ length: 2500 }, (_, n) => ({ type: 'x', n }));
await store.append(long, many);
assert.deepEqual(await store.load(long), many);
assert.deepEqual(await store.listSubkeys(long), [long.subpath]);

// An entry that is larger than a request, between others
const big = { projectKey: 'big', sessionId };
const entries = [transcript[1], said('user', uuid(5), uuid(1), 'é"😀\n'.repeat(1_000_000)), transcript[4]];
await store.append(big, entries);
await store.append(big, entries);
assert.deepEqual(await store.load(big), entries);
console.log('all as expected');
