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
    assert.equal(await warningOf(call, { owner: undefined }), ''); // a guest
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
