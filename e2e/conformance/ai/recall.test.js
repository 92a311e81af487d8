// The option recallTokens of answerChat. Each test has a user of its own.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { convertToModelMessages, lastAssistantMessageIsCompleteWithApprovalResponses, streamText, tool } from 'ai';
import { z } from 'zod';
import { createClient } from '@fastpaca/fastpaca';
import { answerChat, loadChat, saveChat } from '@fastpaca/fastpaca/ai';
import { Page, backEnd, call, client, model, until, words } from './rig.js';

const QUESTION = '<<question>> What is my dog called?';
const say = (id, role, text) => ({ id, role, parts: [{ type: 'text', text }] });
const marks = value => (JSON.stringify(value).match(/(?<=<<)\w+(?=>>)/g) ?? []).join(' ');
const logOf = async id => (await client.conversation(id).page({ view: 'log', pageSize: 1000 })).messages;
const recordsOf = async id => (await logOf(id)).flatMap(({ metadata }) => metadata?.fastpaca_turn ?? []);
const read = { inputSchema: z.object({ n: z.number() }), execute: ({ n }) => `<<${n}>> secret` };
const redact = ({ messages }) => ({ messages: JSON.parse(JSON.stringify(messages).replaceAll('secret', 'XXX')) });
const summarize = id => client.conversation(id).summarize([say('s', 'user', '<<summary>>')], { throughSeq: 2 });

/** Stores a fact in an earlier chat of a user, and returns the options that recall it. */
async function remember(user, fact = '<<fact>> My dog is called Biscuit.', id = `${user}-earlier`) {
  const options = { client, owner: { user }, budgetTokens: 4000, recallTokens: 500 };
  await saveChat({ id, messages: [say('fact', 'user', fact)] }, options);
  return options;
}

/** Asks in the chat with the user's name. Each event happens during a model call that then uses a tool. */
async function ask(user, events, more) {
  const script = async function* (_, n) {
    await events[n - 1]?.();
    yield* n <= events.length ? [call('read', { n }, `c${n}`)] : words('Done.');
  };
  const { handle, calls, errors } = backEnd(script, { ...(await remember(user)), tools: { read: tool(read) }, ...more });
  const page = new Page(user, handle, { sendAutomaticallyWhen: lastAssistantMessageIsCompleteWithApprovalResponses });
  await page.sendMessage({ text: QUESTION });
  assert.ifError(page.error ?? errors[0]);
  return { page, calls };
}

test("only the model gets the quotation, and only of the owner's active chats", async () => {
  await remember('stranger', '<<foreign>> My dog is called Rex.');
  await remember('recalling', '<<deleted>> My dog is called Fido.', 'recalling-deleted');
  await client.conversation('recalling-deleted').delete();
  const { page, calls } = await ask('recalling', [undefined, undefined]);
  assert.deepEqual(calls.map(marks), ['fact question', 'fact question 1', 'fact question 1 2']);
  const records = await recordsOf('recalling');
  assert.deepEqual(records.map(record => [record.recalled_from, record.not_stored]), calls.map(() => [{ 'recalling-earlier': [[1, 1]] }, undefined]));

  await page.sendMessage({ text: '<<next>> Is my dog old?' });
  await page.regenerate();
  await page.sendMessage({ text: '<<edited>> Is my dog young?', messageId: page.messages[2].id });
  assert.deepEqual(calls.slice(3).map(marks), ['question 1 2 fact next', 'question 1 2 fact next', 'question 1 2 fact edited']);
  assert.doesNotMatch(JSON.stringify([page.messages, await loadChat('recalling', { client }), await logOf('recalling')]), /Biscuit|Earlier messages/);
});

test('options that allow no recall throw before anything is stored', async () => {
  const send = options => answerChat({ id: 'unrecalled', message: say('q', 'user', QUESTION) }, assert.fail, { client, ...options });
  await assert.rejects(send({ recallTokens: 500 }), /pass a client from forOwner/);
  await assert.rejects(send({ owner: { user: undefined }, recallTokens: 500 }), TypeError);
  for (const recallTokens of [true, -1, 1.5, NaN, 4000]) {
    await assert.rejects(send({ owner: { user: 'u7' }, budgetTokens: 4000, recallTokens }), /below budgetTokens/);
  }
  assert.deepEqual(await loadChat('unrecalled', { client }), []);
});

test('0 turns recall off, for any owner', async () => {
  const { calls } = await ask('off', [], { recallTokens: 0, owner: { user: 'off', org: 'acme' } });
  assert.deepEqual(calls.map(marks), ['question']);
});

test('a reply that goes on after an approval', async () => {
  const { page, calls } = await ask('approving', [undefined], { tools: { read: tool({ ...read, needsApproval: true }) } });
  await page.addToolApprovalResponse({ id: page.lastMessage.parts.at(-1).approval.id, approved: true });
  await until(() => page.text.at(-1) === 'Done.' && page.status === 'ready');
  assert.deepEqual(calls.map(marks), ['fact question', 'fact question 1']);
});

test('a summary, and a purge of the quoted chat, during a run', async () => {
  const { calls } = await ask('purges', [undefined, () => summarize('purges'), () => client.conversation('purges-earlier').purge()]);
  assert.deepEqual(calls.slice(2).map(marks), ['summary fact question 2', 'summary question 2 3']);
});

test('the same in a run that redacts, and so gets no new summary', async () => {
  const events = [undefined, () => summarize('redacting'), () => client.conversation('redacting-earlier').purge()];
  const { calls } = await ask('redacting', events, { prepareStep: redact, budgetTokens: undefined });
  assert.deepEqual(calls.slice(2).map(marks), ['fact question 1 2', 'question 1 2 3']);
  assert.doesNotMatch(JSON.stringify(calls), /secret/);
  assert.deepEqual((await recordsOf('redacting')).map(record => 'recalled_from' in record), [true, true, true, false]);
});

test("the application's prepareStep can redact the quotation", async () => {
  await remember('hiding', 'My dog has a secret.', 'hiding-other');
  const { calls } = await ask('hiding', [undefined], { prepareStep: redact });
  assert.deepEqual(calls.map(prompt => JSON.stringify(prompt).match(/has a \w+/g)), [['has a XXX'], ['has a XXX']]);
});

test('the record of a call whose quotation the application has removed', async () => {
  await saveChat({ id: 'removing', messages: [say('q0', 'user', 'Hello.'), say('a0', 'assistant', 'Hi.')] }, { client, owner: { user: 'removing' } });
  await summarize('removing');
  const { calls } = await ask('removing', [], { prepareStep: ({ messages }) => ({ messages: messages.filter(message => marks(message) !== 'fact') }) });
  assert.deepEqual(calls.map(marks), ['summary question']);
  const [record] = await recordsOf('removing');
  assert.deepEqual([record.summary, record.recalled_from], [2, undefined]);
});

test('the quotation stays before its question when a second tab asks', async () => {
  const { calls } = await ask('two-tabs', [() => client.conversation('two-tabs').append(say('q2', 'user', '<<later>> Is my dog old?'))]);
  assert.deepEqual(calls.map(marks), ['fact question', 'fact question 1']);
});

test('a result that exceeds the budget leaves room for the quotation', async () => {
  const tools = { read: tool({ ...read, execute: ({ n }) => `<<${n}>> ${'word '.repeat(6000)}` }) };
  const { calls } = await ask('shortening', [undefined], { tools });
  assert.deepEqual(calls.map(marks), ['fact question', 'fact question 1']);
  assert.match(JSON.stringify(calls[1]), /tokens omitted/);
});

/** Asks with the model arguments that `pick` makes of the callback's input. Returns the prompts and the warnings. */
async function askWith(user, pick, script = () => words('Done.')) {
  const warnings = [];
  const options = { ...(await remember(user)), client: createClient({ baseUrl: process.env.FASTPACA_URL, onWarning: text => warnings.push(text) }) };
  const brain = model(script);
  const answer = async input => streamText({ model: brain, ...(await pick(input)) });
  await (await answerChat({ id: user, message: say('q', 'user', QUESTION) }, answer, options)).text();
  return { prompts: brain.doStreamCalls.map(({ prompt }) => marks(prompt)), warnings };
}

test("the callback's UI messages lack the quotation", async () => {
  const result = await askWith('titling', ({ args, messages }) => {
    assert.equal(marks(messages), 'question');
    return args;
  });
  assert.deepEqual(result, { prompts: ['fact question'], warnings: [] });
});

test('args.messages alone has the quotation, with a warning about the cache', async () => {
  const { prompts, warnings } = await askWith('unprepared', ({ args }) => ({ messages: args.messages }));
  assert.deepEqual(prompts, ['fact question']);
  assert.match(warnings.join(), /prompt cache.*pass all of args/);
});

const BESIDE_MESSAGES = { nothing: () => ({}), prepareStep: ({ prepareStep }) => ({ prepareStep }), args: ({ args }) => args };
for (const [name, pick] of Object.entries(BESIDE_MESSAGES)) {
  test(`converted UI messages with ${name} have no recall, and a warning`, async () => {
    const user = `converting-${name}`;
    const { prompts, warnings } = await askWith(user, async input => ({ ...pick(input), messages: await convertToModelMessages(input.messages) }));
    assert.deepEqual(prompts, ['question']);
    assert.equal(warnings.length, 1);
    assert.match(warnings[0], /has no recall.*pass all of args/);
    assert.deepEqual((await recordsOf(user)).map(record => record.recalled_from), [undefined]);
  });
}

test('a callback without args has hidden nothing, and so gets a new summary', async () => {
  let n = 0;
  const script = async function* () {
    n++;
    if (n === 2) await summarize('unquoted');
    yield* n <= 2 ? [call('read', { n }, `c${n}`)] : words('Done.');
  };
  const loop = { tools: { read: tool(read) }, stopWhen: () => false };
  const pick = async ({ messages, prepareStep }) => ({ ...loop, prepareStep, messages: await convertToModelMessages(messages) });
  const { prompts } = await askWith('unquoted', pick, script);
  assert.deepEqual(prompts, ['question', 'question 1', 'summary question 2']);
});

test("recallTokens that fill the chat's own budget throw, and the remedy works", async () => {
  const options = { ...(await remember('oversized')), recallTokens: 100_000 };
  const answer = ({ args }) => streamText({ model: model(() => words('Done.')), ...args });
  const send = budgetTokens => answerChat({ id: 'oversized', message: say('q', 'user', QUESTION) }, answer, { ...options, budgetTokens });
  await assert.rejects(send(undefined), /RangeError: .*pass a larger budgetTokens.*less than 100000/);
  assert.match(await (await send(200_000)).text(), /Done/);
});
