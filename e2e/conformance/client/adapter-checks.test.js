// No adapter drops one of its options in silence.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createClient } from '@fastpaca/fastpaca';
import { answerChat, loadChat, resumeChat, saveChat, stopChat } from '@fastpaca/fastpaca/ai';
import { FastpacaSessionStore } from '@fastpaca/fastpaca/claude';
import { FastpacaChatMessageHistory, FastpacaSaver } from '@fastpaca/fastpaca/langgraph';
import { FastpacaSession } from '@fastpaca/fastpaca/openai-agents';

const config = { baseUrl: process.env.FASTPACA_URL, apiKey: 'secret' };
const owner = { user: 'u7' };
const say = id => ({ id, role: 'user', parts: [{ type: 'text', text: id }] });
const noReply = () => ReadableStream.from([]);

const FUNCTIONS = {
  answerChat: async options => (await answerChat({ id: crypto.randomUUID(), message: say('q') }, noReply, options)).text(),
  saveChat: options => saveChat({ id: crypto.randomUUID(), messages: [say('q')] }, options),
  loadChat: options => loadChat('none', options),
  resumeChat: options => resumeChat('none', options),
  stopChat: options => stopChat('none', options),
};
const CLASSES = [FastpacaSaver, FastpacaChatMessageHistory, FastpacaSession, FastpacaSessionStore];
const ENTRY_POINTS = [...Object.entries(FUNCTIONS), ...CLASSES.map(Class => [Class.name, options => new Class(options)])];

/** Makes a call twice, and returns its only warning, or ''. */
async function warningOf(call, options) {
  const warnings = [];
  const all = { ...config, onWarning: text => warnings.push(text), ...options };
  await call(all);
  await call(all);
  assert.ok(warnings.length <= 1, warnings.join('\n'));
  return warnings.join();
}

for (const [name, call] of ENTRY_POINTS) {
  test(name, async () => {
    assert.equal(await warningOf(call, {}), '');
    assert.equal(await warningOf(call, { owner, context: { ttlSeconds: 600 } }), '');
    assert.equal(await warningOf(call, { ownr: owner }), `fastpaca: ${name}() has no option "ownr" here; write "owner"`);
    assert.match(await warningOf(call, { user: 'u7' }), /write "owner"/);
    const fetch = () => assert.fail('it has sent a request');
    for (const nobody of [{ owner: undefined }, { owner: null }, { client: undefined }]) {
      await assert.rejects(warningOf(call, { ...nobody, fetch }), { name: 'TypeError', message: /owner needs a value|no value for "client"/ });
    }
    for (const inSettings of [owner, undefined]) await assert.rejects(warningOf(call, { context: { owner: inSettings }, fetch }), /forOwner/);
    assert.match(await warningOf(call, { budget: 500 }), name === 'FastpacaSessionStore' ? /no option "budget"/ : /write "budgetTokens"/);
    assert.match(await warningOf(own => call({ client: createClient(own), apiKey: 'other' })), /ignores "apiKey"/);
  });
}

test('the functions for the AI SDK share one object', async () => {
  const shared = { owner, budgetTokens: 4000, recallTokens: 500, includeSystem: false, tools: {}, waitUntil() {}, limit: 5, replace: true, seen: 'q' };
  for (const call of Object.values(FUNCTIONS)) assert.equal(await warningOf(call, shared), '');
  assert.match(await warningOf(FUNCTIONS.answerChat, { owner, recall_tokens: 500 }), /write "recallTokens"/);
});

test("a saver's hooks accept its own options, and no others", async () => {
  for (const hook of ['middleware', 'preModelHook']) {
    assert.equal(await warningOf(options => new FastpacaSaver(options)[hook](options), { owner, budgetTokens: 500 }), '');
    assert.match(await warningOf(options => new FastpacaSaver(options)[hook]({ budget: 500 })), /write "budgetTokens"/);
    assert.match(await warningOf(options => new FastpacaSaver(options)[hook]({ owner })), /pass it to FastpacaSaver/);
  }
});

test('an owner in the wrong place', async () => {
  assert.match(await warningOf(options => saveChat({ id: 'misplaced', messages: [say('q')], isAborted: false, owner }, options)), /"owner" in its first/);
});

test('a destructive call rejects a dry run', async () => {
  const id = 'dry-adapter';
  const dry = { ...config, dryRun: true };
  await saveChat({ id, messages: [say('a'), say('b')] }, config);
  const calls = [
    () => saveChat({ id, messages: [say('c')] }, { ...dry, replace: true }),
    () => saveChat({ id, messages: [say('a')], dry_run: true }, config),
    () => answerChat({ id, message: say('a'), trigger: 'regenerate-message' }, noReply, dry),
    () => stopChat(id, dry),
  ];
  for (const call of calls) await assert.rejects(call, /has sent nothing/);
  assert.deepEqual((await loadChat(id, config)).map(message => message.id), ['a', 'b']);
});

test('only a save that erases rejects a preview', async () => {
  const id = crypto.randomUUID();
  const save = (ids, options) => saveChat({ id, messages: ids.map(say) }, { ...config, onWarning() {}, ...options });
  const stored = async () => (await loadChat(id, config)).map(message => message.id);
  await save(['a'], { preview: true });
  await save(['a', 'b'], { preview: true });
  await assert.rejects(save(['a'], { preview: true }), /no option "preview"/);
  await assert.rejects(save(['c'], { preview: true, replace: true }), /no option "preview"/);
  assert.deepEqual(await stored(), ['a', 'b']);
  await save(['a'], { preview: 'Hi, is the A-19 in stock?' });
  assert.deepEqual(await stored(), ['a']);
});

test('a save that erases honors a precondition', async () => {
  const id = crypto.randomUUID();
  const warnings = [];
  const client = createClient({ ...config, onWarning: text => warnings.push(text) });
  const save = (ids, options) => saveChat({ id, messages: ids.map(say) }, { client, ...options });
  const stored = async () => (await loadChat(id, config)).map(message => message.id);
  await save(['a', 'b'], { replace: true, ifVersion: 0 });
  for (const stale of [{ ifVersion: 99 }, { ifVersion: 0 }, { if_version: 99 }, { ifMetadataVersion: 99 }]) {
    await assert.rejects(save(['c'], { replace: true, ...stale }), { code: 'conflict' });
  }
  assert.deepEqual(await stored(), ['a', 'b']);
  await save(['c', 'd'], { replace: true, ifVersion: (await client.conversation(id).info()).version });
  assert.deepEqual(warnings, []);

  await assert.rejects(save(['c'], { ifVersion: 99 }), { code: 'conflict' });
  await save(['c', 'd', 'e'], { ifVersion: 99 }); // removes nothing
  assert.deepEqual(await stored(), ['c', 'd', 'e']);
  assert.match(warnings.join(), /no option "ifVersion"/);
});

test('a write between the check and the replacement fails the precondition', async () => {
  const id = crypto.randomUUID();
  await saveChat({ id, messages: [say('a')] }, config);
  const chat = createClient(config).conversation(id);
  const racing = async (url, init) => {
    if (init.method === 'POST') await chat.upsert([say('late')]);
    return fetch(url, init);
  };
  const options = { ...config, fetch: racing, replace: true, ifVersion: (await chat.info()).version };
  await assert.rejects(saveChat({ id, messages: [say('b')] }, options), { code: 'conflict' });
  assert.deepEqual((await loadChat(id, config)).map(message => message.id), ['a', 'late']);
});

test('a token that may only append works with an owner', async () => {
  const client = createClient(config);
  const { token } = await client.createToken({ owner, scopes: ['append'] });
  const sessionId = crypto.randomUUID();
  await client.getOrCreate(sessionId, { owner });
  await new FastpacaSession({ ...config, apiKey: token, sessionId, owner }).addItems([{ role: 'user', content: 'Hi' }]);
  assert.equal((await client.conversation(sessionId).info()).last_seq, 1);
});

test('a token that may only view gets nothing of a chat that its client has loaded with more rights', async () => {
  const id = crypto.randomUUID();
  let key = config.apiKey;
  const options = { client: createClient({ ...config, apiKey: () => key }), owner, includeSystem: true };
  const { token } = await options.client.createToken({ owner, scopes: ['view'] });
  await saveChat({ id, messages: [{ ...say('prompt'), role: 'system' }, say('q')] }, options);
  const loadedIds = async () => (await loadChat(id, options)).map(message => message.id);
  assert.deepEqual(await loadedIds(), ['prompt', 'q']);
  key = token;
  assert.deepEqual(await loadedIds(), ['q']);
  key = config.apiKey;
  assert.deepEqual(await loadedIds(), ['prompt', 'q']);
});

test("a token that may only view gets the text of another program's chat with tools", async () => {
  const id = crypto.randomUUID();
  const admin = createClient(config);
  const call = { id: 'c', type: 'function', function: { name: 'stock', arguments: '{}' } };
  await admin.forOwner(owner).conversation(id).append([
    { role: 'user', content: 'In stock?' },
    { role: 'assistant', content: 'Checking.', tool_calls: [call] },
    { role: 'tool', tool_call_id: 'c', content: '3' },
    { role: 'assistant', content: 'Yes.' },
  ], { create: true });
  const { token } = await admin.createToken({ owner, scopes: ['view'] });
  const client = createClient({ ...config, apiKey: token, onWarning() {} });
  const texts = async options => (await loadChat(id, { client, ...options })).map(({ parts }) => parts[0].text);
  assert.deepEqual(await texts(), ['In stock?', 'Checking.', 'Yes.']);
  assert.deepEqual(await texts({ limit: 1 }), ['Yes.']);
});
