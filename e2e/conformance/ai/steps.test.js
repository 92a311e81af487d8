// Replies of many steps: what is written, and what the model gets. Each test is a chat.
import assert from 'node:assert/strict';
import { createRequire } from 'node:module';
import { test } from 'node:test';
import { ToolLoopAgent, convertToModelMessages, streamText, tool } from 'ai';
import { z } from 'zod';
import { createClient } from '@fastpaca/fastpaca';
import { answerChat, loadChat, saveChat, stopChat } from '@fastpaca/fastpaca/ai';
import { Page, backEnd, call, client, gate, model, stored, until, words } from './rig.js';

const json = value => JSON.parse(JSON.stringify(value));
const say = (id, role, text) => ({ id, role, parts: [{ type: 'text', text }] });
const inputSchema = z.object({ n: z.number() });
const resultOf = ({ n }) => `<<${n}>> secret ${'word '.repeat(300)}`;
const tools = { read: tool({ inputSchema, execute: resultOf }) };
const marks = value => JSON.stringify(value).match(/<<\w+>>/g) ?? [];
const logOf = async id => (await client.conversation(id).page({ view: 'log', pageSize: 1000 })).messages;
const post = async (handle, body) => (await handle(new Request('http://app/api/chat', { method: 'POST', body: JSON.stringify(body) }))).text();

/** A model that calls `read` so many times. `before` runs at each call. */
const reads = (count, before = () => {}) =>
  async function* (_, n) {
    await before(n);
    if (n <= count) yield call('read', { n }, `c${n}`);
    else yield* words('Done.');
  };

/** A client whose requests go through `watch`. */
const watched = (watch, options) => createClient({ baseUrl: process.env.FASTPACA_URL, fetch: watch, ...options });

/** Checks that the live steps have the records of these prompts. */
async function checkRecords(id, prompts) {
  const log = await logOf(id);
  const { messages } = await client.request('GET', `/contexts/${id}/messages`, { query: { view: 'live', steps: true } });
  const seen = messages.filter(({ role }) => role === 'assistant').map(({ seq, metadata: { fastpaca_turn: record } }) => {
    assert.deepEqual([record.seq, record.not_stored], [seq, undefined]);
    return marks(record.sent.map(([from, to]) => log.slice(from - 1, to)));
  });
  assert.deepEqual(seen, prompts.map(marks));
}

test('a step is one request and one entry, and an agent keeps its prompt and task', async () => {
  await client.conversation('agent').append(say('s', 'system', '<<prompt>>'), { create: true, context: { budget: 1500, policy: { strategy: 'budget' } } });
  const requests = [];
  const counting = watched((url, init) => {
    if (!url.includes('/drafts/')) requests.push(new URL(url));
    return fetch(url, init);
  });
  const prompts = [];
  const agent = new ToolLoopAgent({ tools, instructions: 'Be brief.', model: model(({ prompt }) => reads(10)(prompt, prompts.push(prompt))) });
  const page = new Page('agent', async request => answerChat(await request.json(), ({ args }) => agent.stream(args), { client: counting, tools }));
  await page.sendMessage({ text: '<<task>>' });
  assert.ifError(page.error);
  assert.deepEqual(requests.map(url => url.pathname.split('/').at(-1)), ['upsert', ...Array(11).fill('steps')]);
  assert.ok(requests.slice(1, -1).every(url => url.searchParams.get('since')));
  assert.equal((await logOf('agent')).length, 13);
  for (const prompt of prompts) {
    assert.match(JSON.stringify(prompt), /Be brief.*<<prompt>>.*<<task>>/);
    assert.ok(marks(prompt).length <= 6);
  }
  await checkRecords('agent', prompts);
  assert.deepEqual((await loadChat('agent', { client })).slice(1), json(page.messages));
});

test('an agent of an application in CommonJS keeps its own hook', async () => {
  const { ToolLoopAgent: Required } = createRequire(import.meta.url)('ai');
  const watching = model(() => words('Done.'));
  const agent = new Required({ model: watching, tools: { ...tools, refund: tools.read }, prepareStep: () => ({ activeTools: ['read'] }) });
  const page = new Page('required', async request => answerChat(await request.json(), ({ args }) => agent.stream(args), { client }));
  await page.sendMessage({ text: 'Hello.' });
  assert.ifError(page.error);
  assert.deepEqual(watching.doStreamCalls[0].tools.map(({ name }) => name), ['read']);
});

test('what the application adds, redacts or removes', async () => {
  const context = { budget: 900, policy: { strategy: 'budget', config: { max_tool_result_tokens: 150 } } };
  await saveChat({ id: 'redacts', messages: [say('q0', 'user', 'Hello.'), say('a0', 'assistant', 'Unwanted.')] }, { client, context });
  const prompts = [];
  const redact = messages => JSON.parse(JSON.stringify(messages).replaceAll('secret', 'XXX'));
  const answer = async ({ messages, prepareStep }) => streamText({
    model: model(({ prompt }) => reads(10)(prompt, prompts.push(prompt))), tools, stopWhen: () => false,
    messages: [{ role: 'user', content: 'Added.' }, ...(await convertToModelMessages(messages.filter(({ id }) => id !== 'a0')))],
    prepareStep: step => prepareStep({ ...step, messages: redact(step.messages) }),
  });
  const page = new Page('redacts', async request => answerChat(await request.json(), answer, { client }));
  await page.sendMessage({ text: 'My secret task.' });
  assert.equal(prompts.length, 11);
  // The addition, the question and each result are not what the chat has.
  const records = (await logOf('redacts')).slice(3).map(({ metadata }) => metadata.fastpaca_turn);
  assert.deepEqual(records.map(record => record.not_stored), prompts.map(prompt => 2 + marks(prompt).length));
  for (const [n, prompt] of prompts.entries()) {
    assert.deepEqual(JSON.stringify(prompt).match(/Added|My XXX task|secret|Unwanted/g), ['Added', 'My XXX task']);
    if (n > 0) assert.match(prompt.at(-1).content[0].output.value, new RegExp(`^<<${n}>> XXX.*tokens omitted`, 's'));
    assert.ok(marks(prompt).length <= 6);
  }
});

test('steps that are no part of the reply keep the budget', async () => {
  const prompts = [];
  const brain = model(({ prompt }) => reads(5)(prompt, prompts.push(prompt)));
  const answer = async ({ args }) => ReadableStream.from(words(await streamText({ model: brain, stopWhen: () => false, ...args }).text));
  await (await answerChat({ id: 'unsaved', message: say('q', 'user', '<<task>>') }, answer, { client, tools, budgetTokens: 900 })).text();
  assert.match(marks(prompts[5]).join(''), /^<<task>>(<<4>>)?<<5>>$/);
  assert.deepEqual(await stored('unsaved'), ['<<task>>', 'Done.']);
});

test('a summary in the middle of a run, with calls that share their id', async () => {
  const { handle, calls } = backEnd(async function* (_, n) {
    if (n === 4) await client.conversation('summary').summarize([say('s', 'user', '<<summary>>')], { throughSeq: 3 });
    if (n <= 6) yield call('read', { n }, 'same');
    else yield* words('Done.');
  }, { tools, maxSteps: 7 });
  const page = new Page('summary', handle);
  await page.sendMessage({ text: '<<task>>' });
  assert.ifError(page.error);
  assert.deepEqual(marks(calls[6]).join(''), '<<summary>><<task>><<3>><<4>><<5>><<6>>');
  assert.deepEqual(await loadChat('summary', { client }), json(page.messages));
});

test('toModelOutput gets whole results, also of earlier turns', async () => {
  const toModelOutput = ({ output }) => ({ type: 'text', value: output.shown.toUpperCase() });
  const own = { read: tool({ inputSchema, execute: input => ({ hidden: 'hidden', shown: resultOf(input) }), toModelOutput }) };
  const context = { budget: 5000, policy: { strategy: 'budget', config: { max_tool_result_tokens: 100 } } };
  const { handle, calls } = backEnd(reads(1), { tools: own, context });
  const page = new Page('converts', handle);
  for (const text of ['Read.', 'Thanks.']) await page.sendMessage({ text });
  assert.equal(calls.length, 3);
  for (const prompt of calls.slice(1)) assert.match(prompt[2].content[0].output.value, /^<<1>> SECRET.*tokens omitted/s);
});

test('a step that the server cannot shorten is stored, and its error names the remedy', async () => {
  const unshortened = watched((url, init) => fetch(url.replace('&shorten_results=true', ''), init));
  const { handle, calls, errors } = backEnd(reads(1), { client: unshortened, tools, budgetTokens: 200 });
  const page = new Page('too-large', handle);
  await page.sendMessage({ text: 'Read.' });
  assert.deepEqual([page.status, calls.length], ['error', 1]);
  assert.match(errors[0].message, /max_tool_result_tokens/);
  assert.deepEqual(marks(await loadChat('too-large', { client })), ['<<1>>']);
});

test("the files in a tool's JSON are those that the server counts", async () => {
  const file = (head, size = 90) => btoa(head.padEnd(size, '\0'));
  const heads = ['%PDF-1.7', 'RIFF....WAVE', 'RIFF....WEBP', 'ID3', 'fLaC', 'OggS', '....ftypM4A', '....ftypheic', '....ftypavif', '....ftypisom', '\x1aE\xdf\xa3', 'GIF89a', '\xff\xd8\xff'];
  const output = {
    files: [...heads.map(head => ({ data: file(head) })), file('\xff\xfb\x90', 4200), `data:application/zip;base64,${file('PK')}`, `data:image/png;base64,${file('%PDF-1.4')}`],
    texts: [file('unknown'), file('\xff\xfb\x90'), { note: file('%PDF-1.7') }, `${file('OggS')} and words`],
  };
  const { handle, calls } = backEnd(reads(1), { tools: { read: tool({ inputSchema, execute: () => output }) }, budgetTokens: 100_000 });
  await new Page('files', handle).sendMessage({ text: 'Read.' });
  const { messages } = await client.conversation('files').window({ format: 'ai-sdk-model' });
  const partsOf = prompt => prompt[2].content[0].output.value.map(({ text, mediaType, data }) => text ?? [mediaType, data.data ?? data]);
  assert.deepEqual(partsOf(calls[1]), partsOf(messages));
  assert.equal(partsOf(messages).length, 1 + output.files.length);
});

test('results from the browser are written once, and keep the records', async () => {
  const { handle, calls } = backEnd(reads(6), { tools: { read: tool({ inputSchema }) }, budgetTokens: 1200 });
  const page = new Page('in-browser', handle);
  await page.sendMessage({ text: '<<task>>' });
  for (let n = 1; n <= 6; n++) {
    await saveChat({ id: 'own-route', messages: page.messages }, { client });
    await page.addToolOutput({ tool: 'read', toolCallId: `c${n}`, output: resultOf({ n }) });
    await page.sendMessage();
  }
  await saveChat({ id: 'own-route', messages: page.messages }, { client });
  for (const id of ['in-browser', 'own-route']) {
    assert.deepEqual(marks(await logOf(id)), marks(page.messages));
    assert.deepEqual(await loadChat(id, { client }), json(page.messages));
  }
  assert.ok(marks(calls[6]).length <= 4);
  await checkRecords('in-browser', calls);
});

test('data and text that span steps', async () => {
  const step = n => [{ type: 'start-step' }, { type: 'data-progress', id: 'p', data: n }, { type: 'text-delta', id: 'long', delta: `${n} ` }, ...words('Step.'), { type: 'finish-step' }];
  const chunks = [{ type: 'text-start', id: 'long' }, ...[1, 2, 3, 4].flatMap(step), { type: 'text-end', id: 'long' }, { type: 'finish', messageMetadata: { cost: 4 } }];
  await (await answerChat({ id: 'spans', message: say('q', 'user', 'Go.') }, () => ReadableStream.from(chunks), { client })).text();
  const [, { parts, metadata }] = await loadChat('spans', { client });
  assert.deepEqual(parts.flatMap(part => part.text ?? part.data ?? []), ['1 2 3 4 ', 4, 'Step.', 'Step.', 'Step.', 'Step.']);
  assert.deepEqual([metadata, parts[0].state, (await logOf('spans')).length], [{ cost: 4 }, 'done', 6]);
});

test('a regenerate that fails after some steps restores the whole run', async () => {
  const page = new Page('restores', backEnd(reads(3), { tools }).handle);
  await page.sendMessage({ text: 'Read.' });
  const failing = await Page.load('restores', backEnd(reads(3, n => assert.ok(n < 3)), { tools }).handle);
  await failing.regenerate();
  assert.equal(failing.status, 'error');
  assert.deepEqual(await loadChat('restores', { client }), json(page.messages));
});

test('a reload and a stop in the middle of a run', async () => {
  const { handle, calls } = backEnd(reads(3, n => n === 3 && new Promise(() => {})), { tools });
  const sent = new Page('reload', handle).sendMessage({ text: 'Read.' });
  await until(() => calls.length === 3);
  const late = await Page.load('reload', handle);
  const [, loaded] = late.messages;
  assert.deepEqual(marks(loaded), ['<<1>>', '<<2>>']);
  const resumed = late.resumeStream();
  await until(() => late.messages[1] !== loaded && marks(late.messages).length >= 2);
  await stopChat('reload', { client });
  await Promise.all([sent, resumed]);
  assert.deepEqual([late.messages, await loadChat('reload', { client })].map(marks), [marks(loaded), marks(loaded)]);
});

test('runs of two tabs at the same time', async () => {
  const tabs = [];
  for (const text of ['<<one>>', '<<two>>']) {
    const hold = gate();
    const { handle, calls } = backEnd(reads(3, n => n === 2 && hold.opened), { tools });
    const page = new Page('two-runs', handle);
    tabs.push({ hold, calls, page, sent: page.sendMessage({ text }) });
    await until(() => calls.length === 2);
  }
  for (const { hold, sent } of tabs) {
    hold.open();
    await sent;
  }
  assert.deepEqual(await loadChat('two-runs', { client }), json(tabs.flatMap(({ page }) => page.messages)));
  assert.deepEqual(marks(tabs[0].calls[3]), marks(tabs[0].page.messages));
  assert.deepEqual(marks(tabs[1].calls[3]), marks(tabs.map(({ page }) => page.messages)));
});

/** Returns a back end whose tool waits for an approval, and the request that gives it. */
async function approved(id, options, during = () => {}) {
  const runs = [];
  const execute = async input => {
    runs.push(input);
    await during();
    return resultOf(input);
  };
  const app = backEnd(reads(1), { tools: { read: tool({ inputSchema, needsApproval: true, execute }) }, ...options });
  const page = new Page(id, app.handle);
  await page.sendMessage({ text: '<<task>>' });
  await page.addToolApprovalResponse({ id: page.messages[1].parts.at(-1).approval.id, approved: true });
  return { ...app, runs, request: { id, message: page.messages[1] } };
}

test('an approval that comes twice, while drafts are slow', async () => {
  const slow = watched(async (url, init) => {
    if (url.includes('/drafts/') && init.method === 'POST') await new Promise(resolve => setTimeout(resolve, 200));
    return fetch(url, init);
  });
  const { handle, calls, runs, request } = await approved('approves', { client: slow });
  await assert.rejects(answerChat(request, () => Promise.reject(new Error('no key')), { client }), /no key/);
  for (const reply of await Promise.all([post(handle, request), post(handle, request)])) assert.match(reply, /Done/);
  assert.deepEqual([runs.length, calls.map(marks)], [1, [['<<task>>'], ['<<task>>', '<<1>>']]]);
  await checkRecords('approves', calls);
});

test('an approved tool whose writer seems dead does not run again', async () => {
  const hold = gate();
  const blind = watched((url, init) => (url.includes('/drafts/') && init.method === 'GET' ? Promise.resolve(Response.json({ offset: 0, open: false })) : fetch(url, init)));
  const { handle, calls, runs, request } = await approved('dead', { client: blind }, () => runs.length === 1 && hold.opened);
  const first = post(handle, request);
  await until(() => runs.length === 1);
  await post(handle, request);
  hold.open();
  await first;
  assert.deepEqual([runs.length, calls.length, await stored('dead')], [1, 2, ['<<task>>', 'Done.']]);
  assert.match(JSON.stringify(calls[1]), /may or may not have taken effect/);
});

test('an owner needs a value for each field', async () => {
  for (const nobody of [null, {}, { org: 'o1', user: null }, { user: 'u7', org: undefined }]) {
    await assert.rejects(loadChat('nobody', { client, owner: nobody }), /owner needs a value/);
  }
});

test('includeSystem decides who gets the system prompt, and hiding it by default warns once', async () => {
  const owner = { user: 'u7' };
  for (const [choice, shown, warned] of [
    [{}, 1, 0], [{ includeSystem: false }, 0, 0], [{ owner }, 0, 1], [{ owner, includeSystem: false }, 0, 0], [{ owner, includeSystem: true }, 1, 0],
  ]) {
    const [id, warnings] = [crypto.randomUUID(), []];
    const options = { ...choice, baseUrl: process.env.FASTPACA_URL, onWarning: text => warnings.push(text) };
    assert.deepEqual([await loadChat(id, options), warnings], [[], []]);
    await saveChat({ id, messages: [say('s', 'system', 'Be brief.')] }, options);
    await saveChat({ id, messages: [...(await loadChat(id, options)), say('q', 'user', 'Hello.')] }, options);
    assert.deepEqual([(await loadChat(id, options)).length, warnings.length], [shown + 1, warned], JSON.stringify(choice));
    assert.deepEqual(await stored(id), ['Be brief.', 'Hello.']);
  }
});

test('a purged question that comes again does not reach the model', async () => {
  const { handle, calls } = backEnd(reads(0));
  const request = { id: 'resent', message: say('q', 'user', 'Hello.') };
  await post(handle, request);
  await client.conversation('resent').purgeMessage('q');
  assert.match(await post(handle, request), /was purged/);
  assert.equal(calls.length, 1);
});

test('a run goes on after a rewrite has left out one of its steps', async () => {
  const { handle } = backEnd(reads(3), { tools, maxSteps: 3 });
  await new Page('gap', handle).sendMessage({ text: 'Read.' });
  await client.conversation('gap').rewrite(1, (await logOf('gap')).toSpliced(2, 1));
  await (await Page.load('gap', handle)).sendMessage();
  assert.deepEqual(await stored('gap'), ['Read.', 'Done.']);
  assert.deepEqual(marks(await loadChat('gap', { client })), ['<<1>>', '<<3>>']);
});

test('a run of a purged chat stays out of a new chat with its id', async () => {
  for (const at of [1, 2]) {
    const id = `reused-${at}`;
    const messages = [say('q', 'user', '<<other>>'), say('a', 'assistant', 'Hello.')];
    const replaced = gate();
    const { handle, calls } = backEnd(reads(3, async n => {
      if (n !== at) return;
      await client.conversation(id).purge();
      await saveChat({ id, messages }, { client, owner: { user: 'u8' } });
      replaced.open();
    }), { tools, owner: { user: 'u7' } });
    await new Page(id, handle).sendMessage({ text: 'Read.' });
    await replaced.opened; // the purge alone may end the run
    assert.deepEqual(await loadChat(id, { client }), messages);
    assert.ok(!marks(calls).includes('<<other>>'));
  }
});

test('a redaction lasts when the policy drops the calls of that step', async () => {
  const parts = [{ type: 'step-start' }, { type: 'text', text: 'A private note.' }, { type: 'tool-read', toolCallId: 'old', state: 'output-available', input: {}, output: resultOf({ n: 0 }) }];
  const context = { budget: 600, policy: { strategy: 'skip_parts', config: { limit: 50 } } };
  await saveChat({ id: 'skips', messages: [say('q0', 'user', 'Hello.'), { id: 'a0', role: 'assistant', parts }] }, { client, context });
  const prompts = [];
  const brain = model(({ prompt }) => reads(2)(prompt, prompts.push(prompt)));
  const redact = messages => JSON.parse(JSON.stringify(messages).replaceAll('private', 'XXX'));
  const answer = ({ args }) => streamText({ model: brain, stopWhen: () => false, ...args, messages: redact(args.messages) });
  await (await answerChat({ id: 'skips', message: say('q', 'user', 'Read.') }, answer, { client, tools })).text();
  assert.deepEqual(prompts.map(prompt => JSON.stringify(prompt).match(/private|XXX|"old"/g).join()), ['XXX,"old","old"', 'XXX', 'XXX']);
});

test('steps that are not stored get an earlier reply without the calls that the policy drops', async () => {
  const parts = [{ type: 'text', text: 'A note.' }, { type: 'tool-read', toolCallId: 'old', state: 'output-available', input: {}, output: resultOf({ n: 0 }) }];
  const context = { budget: 600, policy: { strategy: 'skip_parts', config: { limit: 50 } } };
  await saveChat({ id: 'skips-unsaved', messages: [say('q0', 'user', 'Hello.'), { id: 'a0', role: 'assistant', parts }] }, { client, context });
  const prompts = [];
  const answer = async ({ args }) => {
    await streamText({ model: model(({ prompt }) => reads(1)(prompt, prompts.push(prompt))), stopWhen: () => false, ...args }).text;
    return streamText({ model: model(() => words('Done.')), prompt: 'Sum up.' });
  };
  await (await answerChat({ id: 'skips-unsaved', message: say('q', 'user', 'Read.') }, answer, { client, tools })).text();
  assert.deepEqual(prompts.map(prompt => JSON.stringify(prompt).match(/note|"old"/g).join()), ['note,"old","old"', 'note']);
});

test('a screenshot without toModelOutput is sent as an image, and stored as it is', async () => {
  const data = `iVBORw0KGgoA${'A'.repeat(2000)}`;
  const outputs = [{ content: [{ type: 'image', data }] }, { url: `data:image/png;base64,${data}` }];
  const { handle, calls } = backEnd(reads(2), { tools: { read: tool({ inputSchema, execute: ({ n }) => outputs[n - 1] }) } });
  const page = new Page('screenshot', handle);
  for (const text of ['Look.', 'Thanks.']) await page.sendMessage({ text });
  const results = calls.flat().filter(({ role }) => role === 'tool').map(({ content }) => content[0].output);
  assert.deepEqual(results.map(({ type }) => type), Array(5).fill('content'));
  for (const { value: [rest, image] } of results) {
    assert.match(rest.text, /"\(attached file 1\)"/);
    assert.deepEqual([image.mediaType, image.data.data ?? image.data], ['image/png', data]);
  }
  const [, { parts }] = await loadChat('screenshot', { client });
  assert.deepEqual(parts.flatMap(part => part.output ?? []), outputs);
});

test('a run stops when its question is purged', async () => {
  const { handle, calls, errors } = backEnd(reads(4, n => n === 2 && client.conversation('purged-task').purgeMessage(1)), { tools });
  await new Page('purged-task', handle).sendMessage({ text: '<<task>>' });
  assert.deepEqual([calls.length, errors, marks(await logOf('purged-task'))], [2, [], ['<<1>>', '<<2>>']]);

  const continued = await approved('purged-later', {}, () => client.conversation('purged-later').purgeMessage(1));
  await post(continued.handle, continued.request);
  assert.equal(continued.calls.length, 1);
});

test('a run goes on when a compaction covers its question', async () => {
  const { handle } = backEnd(reads(3, n => n === 2 && client.conversation('covered').compact([say('s', 'user', 'Summary.')])), { tools });
  await new Page('covered', handle).sendMessage({ text: 'Read.' });
  assert.deepEqual(await stored('covered'), ['Read.', 'Done.']);
});

test('without args, a step that cannot fit gets a warning, and the run goes on', async () => {
  for (const isReply of [true, false]) {
    const warnings = [];
    const prompts = [];
    const brain = model(({ prompt }) => reads(1)(prompt, prompts.push(prompt)));
    const answer = async ({ messages, prepareStep }) => {
      const result = streamText({ model: brain, tools, stopWhen: () => false, messages: await convertToModelMessages(messages), prepareStep });
      return isReply ? result : ReadableStream.from(words(await result.text));
    };
    const options = { client: watched(fetch, { onWarning: warning => warnings.push(warning) }), budgetTokens: 200 };
    await (await answerChat({ id: `goes-on-${isReply}`, message: say('q', 'user', '<<task>>') }, answer, options)).text();
    assert.deepEqual([prompts.map(marks).at(-1), await stored(`goes-on-${isReply}`)], [['<<task>>', '<<1>>'], ['<<task>>', 'Done.']]);
    assert.match(warnings.join(), /max_tool_result_tokens/);
  }
});

test('a result from the browser gets a warning only if it is sent whole', async () => {
  for (const usesArgs of [true, false]) {
    const [id, warnings, prompts] = [crypto.randomUUID(), [], []];
    const part = { type: 'tool-read', toolCallId: 'c', state: 'input-available', input: {} };
    const reply = { id: 'a', role: 'assistant', parts: [part] };
    await saveChat({ id, messages: [say('q', 'user', 'Read.'), reply] }, { client });
    const message = { ...reply, parts: [{ ...part, state: 'output-available', output: resultOf({ n: 1 }) }] };
    const brain = model(({ prompt }) => reads(0)(prompt, prompts.push(prompt)));
    const answer = async input => {
      const args = usesArgs ? input.args : { messages: await convertToModelMessages(input.messages) };
      return streamText({ model: brain, ...args });
    };
    const options = { client: watched(fetch, { onWarning: warning => warnings.push(warning) }), budgetTokens: 200 };
    await (await answerChat({ id, message }, answer, options)).text();
    assert.equal(JSON.stringify(prompts[0]).includes('tokens omitted'), usesArgs);
    assert.equal(warnings.length, usesArgs ? 0 : 1);
  }
});

test('without args, a result from the browser may exceed the budget', async () => {
  const part = { type: 'tool-read', toolCallId: 'c', state: 'input-available', input: {} };
  const reply = { id: 'a', role: 'assistant', parts: [part] };
  await saveChat({ id: 'large-result', messages: [say('q', 'user', 'Read.'), reply] }, { client });
  const message = { ...reply, parts: [{ ...part, state: 'output-available', output: resultOf({ n: 1 }) }] };
  const answer = ({ messages }) => ReadableStream.from(words(marks(messages).join()));
  await (await answerChat({ id: 'large-result', message }, answer, { client, budgetTokens: 200 })).text();
  assert.deepEqual(await stored('large-result'), ['Read.', '<<1>>']);
});

const cached = message => ({ ...message, providerOptions: { anthropic: { cacheControl: { type: 'ephemeral' } } } });
const redactInPlace = messages => {
  for (const part of messages.flatMap(({ content }) => content)) part.text &&= part.text.replace('<<private>>', 'XXX');
  return messages;
};
for (const [name, change, getsSummary] of [
  ['redacts', messages => JSON.parse(JSON.stringify(messages).replaceAll('<<private>>', 'XXX')), false],
  ['redacts in place', redactInPlace, false],
  ['removes', messages => messages.toSpliced(1, 1), false],
  ['only adds', messages => [{ role: 'system', content: 'Added.' }, ...messages.map(cached)], true],
]) {
  test(`a summary in the middle of a run, if the application ${name}`, async () => {
    const id = `summary-${name.replaceAll(' ', '-')}`;
    const context = { budget: 700, policy: { strategy: 'budget', config: { max_tool_result_tokens: 150 } } };
    await saveChat({ id, messages: [say('q0', 'user', '<<task>>'), say('a0', 'assistant', '<<private>>')] }, { client, context });
    const summarize = n => n === 2 && client.conversation(id).summarize([say('s', 'user', 'In short: <<private>>')], { throughSeq: 2 });
    const prompts = [];
    const brain = model(({ prompt }) => reads(6, summarize)(prompt, prompts.push(prompt)));
    const answer = ({ args }) => streamText({ model: brain, stopWhen: () => false, ...args, messages: change(args.messages) });
    const read = { ...tools.read, toModelOutput: ({ output }) => ({ type: 'text', value: output.toUpperCase() }) };
    await (await answerChat({ id, message: say('q', 'user', '<<go>>') }, answer, { client, tools: { read } })).text();

    const log = await logOf(id);
    assert.equal(prompts.length, 7);
    for (const [n, prompt] of prompts.entries()) {
      const record = log[3 + n].metadata.fastpaca_turn;
      const listed = marks(record.sent.map(([from, to]) => log.slice(from - 1, to)));
      // The summary follows the pinned exchange.
      assert.deepEqual(marks(prompt), record.summary ? listed.toSpliced(2, 0, '<<private>>') : listed);
      assert.equal(Boolean(record.summary), getsSummary && n >= 2);
      assert.equal(record.not_stored, name === 'removes' ? undefined : 1);
      if (n > 0) assert.match(prompt.at(-1).content[0].output.value, new RegExp(`^<<${n}>> SECRET.*tokens omitted`, 's'));
      if (getsSummary) continue;
      assert.match(marks(prompt).join(''), /^<<task>><<go>>(<<\d>>){0,4}$/);
      assert.deepEqual(record.left_out.client, [[2, 2]]);
    }
  });
}

test('an edit in the middle of a run does not bypass a redaction', async () => {
  await saveChat({ id: 'edited-mid-run', messages: [say('q0', 'user', 'Hello.'), say('a0', 'assistant', '<<private>>')] }, { client });
  const edit = n => n === 1 && client.conversation('edited-mid-run').putMessage('a0', say('a0', 'assistant', 'Still <<private>>'));
  const prompts = [];
  const brain = model(({ prompt }) => reads(1, edit)(prompt, prompts.push(prompt)));
  const answer = ({ args }) => streamText({ model: brain, stopWhen: () => false, ...args, messages: args.messages.with(1, { role: 'assistant', content: 'XXX' }) });
  await (await answerChat({ id: 'edited-mid-run', message: say('q', 'user', '<<task>>') }, answer, { client, tools })).text();
  assert.deepEqual(prompts.map(marks), [['<<task>>'], ['<<task>>', '<<1>>']]);
});

test('a later step redacts in place, also a message that an earlier one has marked', async () => {
  for (const isMarked of [false, true]) {
    const id = crypto.randomUUID();
    await saveChat({ id, messages: [say('q0', 'user', '<<task>>'), say('a0', 'assistant', '<<private>>')] }, { client });
    const summarize = n => n === 3 && client.conversation(id).summarize([say('s', 'user', 'In short: <<private>>')], { throughSeq: 2 });
    const prepareStep = ({ messages, stepNumber }) => {
      if (isMarked && stepNumber === 0) Object.assign(messages[1], cached(messages[1]));
      return { messages: stepNumber >= 2 ? redactInPlace(messages) : messages };
    };
    const { handle, calls } = backEnd(reads(3, summarize), { tools, prepareStep });
    await post(handle, { id, message: say('q', 'user', '<<go>>') });
    assert.deepEqual(calls.map(prompt => marks(prompt).includes('<<private>>')), [true, true, false, false]);
  }
});

test("a change in place to the result of prepareStep reaches later calls as a changed copy's would", async () => {
  const promptsWith = async copy => {
    const prompts = [];
    const brain = model(({ prompt }) => reads(2)(prompt, prompts.push(prompt)));
    const answer = ({ args }) => {
      const prepareStep = async step => {
        const messages = copy((await args.prepareStep(step)).messages);
        messages[0].content[0].text += ` <<step${step.stepNumber}>>`;
        return { messages };
      };
      return streamText({ model: brain, stopWhen: () => false, ...args, prepareStep });
    };
    await (await answerChat({ id: crypto.randomUUID(), message: say('q', 'user', '<<go>>') }, answer, { client, tools })).text();
    return prompts.map(marks);
  };
  assert.deepEqual(await promptsWith(messages => messages), await promptsWith(json));
});

const summarize = (chat, throughSeq, text = '<<new>> private') => chat.summarize([say('s', 'user', text)], { throughSeq });

/** Returns the prompts of a run that redacts "private". `changes[n]` runs during call n, and two more calls follow. */
async function redactedRun(chat, changes) {
  const prompts = [];
  const script = reads(changes.length + 1, n => changes[n - 1]?.(chat));
  const brain = model(({ prompt }) => script(prompt, prompts.push(prompt)));
  const redact = messages => JSON.parse(JSON.stringify(messages).replaceAll('private', 'XXX'));
  const answer = ({ args }) => streamText({ model: brain, stopWhen: () => false, ...args, messages: redact(args.messages) });
  await (await answerChat({ id: chat.id, message: say('q', 'user', '<<go>> private') }, answer, { client, tools })).text();
  assert.equal(prompts.length, changes.length + 2);
  assert.doesNotMatch(JSON.stringify(prompts), /private/);
  return prompts;
}

for (const [name, change, expected] of [
  // These four withdraw the newer summary, and the run then drops the one that it has kept.
  ['a purge', chat => chat.purgeMessage('a1'), '<<q1>><<go>>'],
  ['a purge of a redacted message', chat => chat.purgeMessage('q1'), '<<a1>><<go>>'],
  ['a removal', chat => chat.remove('a1'), '<<q1>><<go>>'],
  ['an edit', chat => chat.putMessage('a1', say('a1', 'assistant', 'Now private.')), '<<q1>><<go>>'],
  ['a purge of a message in the older summary', chat => chat.purgeMessage('a0'), '<<q1>><<a1>><<go>>'],
  // The run of another tab also gives the question a new seq.
  ['a new seq for the same text', async chat => chat.putMessage('q', { ...(await chat.message('q')), metadata: { seen: true } }), '<<old>><<q1>><<a1>><<go>>'],
]) {
  test(`a redacted run after a summary: ${name}`, async () => {
    const chat = client.conversation(`held-${name.replaceAll(' ', '-')}`);
    const messages = [say('q0', 'user', 'Hello.'), say('a0', 'assistant', 'Hi.'), say('q1', 'user', '<<q1>> private'), say('a1', 'assistant', '<<a1>>')];
    await saveChat({ id: chat.id, messages }, { client });
    await summarize(chat, 2, '<<old>>');
    const prompts = await redactedRun(chat, [() => summarize(chat, 4), change]);
    const seen = prompts.slice(1).map(prompt => marks(prompt).join(''));
    assert.deepEqual(seen, ['<<old>><<q1>><<a1>><<go>><<1>>', `${expected}<<1>><<2>>`, `${expected}<<1>><<2>><<3>>`]);
    const { sent, summary } = (await logOf(chat.id)).at(-1).metadata.fastpaca_turn;
    assert.equal(sent.some(([from, to]) => from <= 4 && 4 <= to), expected.includes('<<a1>>'));
    assert.equal(Boolean(summary), expected.includes('<<old>>'));
  });
}

test('a redacted run after a summary: a purge in a reply that is made of several messages', async () => {
  const chat = client.conversation('held-foreign');
  await chat.append([
    { role: 'user', content: '<<task>>' },
    { role: 'assistant', tool_calls: [{ id: 'old', type: 'function', function: { name: 'read', arguments: '{}' } }] },
    { role: 'tool', tool_call_id: 'old', content: '<<purged>>' },
    { role: 'assistant', content: 'Read.' },
  ], { create: true });
  const prompts = await redactedRun(chat, [() => summarize(chat, 4), () => chat.purgeMessage(3)]);
  assert.deepEqual(prompts.map(prompt => marks(prompt).includes('<<purged>>')), [true, true, false, false]);
});

test('a redacted run: a purge of one of two equal replies', async () => {
  const chat = client.conversation('held-equal');
  const messages = [say('q0', 'user', '<<q0>>'), say('a0', 'assistant', '<<ok>> private'), say('q1', 'user', '<<q1>>'), say('a1', 'assistant', '<<ok>> private')];
  await saveChat({ id: chat.id, messages }, { client });
  const prompts = await redactedRun(chat, [() => summarize(chat, 2), () => chat.purgeMessage('a1')]);
  assert.equal(marks(prompts.at(-1)).join(''), '<<q0>><<ok>><<q1>><<go>><<1>><<2>><<3>>');
});

test('a redacted run: a purged result whose call stays', async () => {
  const chat = client.conversation('held-result');
  const call = id => ({ id, type: 'function', function: { name: 'read', arguments: '{}' } });
  await chat.append([
    { role: 'user', content: '<<task>>' },
    { role: 'assistant', tool_calls: [call('one'), call('two')] },
    { role: 'tool', tool_call_id: 'one', content: '<<kept>> private' },
    { role: 'tool', tool_call_id: 'two', content: '<<purged>> private' },
    { role: 'assistant', content: 'Read.' },
  ], { create: true });
  const prompts = await redactedRun(chat, [() => chat.purgeMessage(4)]);
  assert.doesNotMatch(JSON.stringify(prompts.slice(1)), /<<purged>>/);
  assert.match(JSON.stringify(prompts.at(-1)), /"two".*"two".*may have run/);
});

test('a redacted run: an edit that keeps the id of a tool call', async () => {
  const chat = client.conversation('held-call');
  const reply = note => ({ id: 'a0', role: 'assistant', parts: [{ type: 'tool-read', toolCallId: 'old', state: 'output-available', input: {}, output: { note } }] });
  await saveChat({ id: chat.id, messages: [say('q0', 'user', 'Hello.'), reply('<<before>> private')] }, { client });
  const prompts = await redactedRun(chat, [() => chat.putMessage('a0', reply('<<after>> private'))]);
  assert.deepEqual(prompts.map(prompt => marks(prompt).join('')), ['<<before>><<go>>', '<<go>><<1>>', '<<go>><<1>><<2>>']);
  // Providers reject a call without its result.
  assert.doesNotMatch(JSON.stringify(prompts.slice(1)), /"old"/);
});

test('the window of a program that knows no steps has a run as one message', async () => {
  const page = new Page('joined', backEnd(reads(2), { tools }).handle);
  await page.sendMessage({ text: 'Read.' });
  const { messages } = await client.conversation('joined').window({ format: 'ai-sdk' });
  assert.deepEqual(messages.map(({ id, role, parts }) => ({ id, role, parts })), json(page.messages));
});

test('an approval that comes after another question still runs its tool', async () => {
  const { handle, calls } = backEnd(reads(1), { tools: { read: { ...tools.read, needsApproval: true } } });
  const page = new Page('late-approval', handle);
  await page.sendMessage({ text: 'Read.' });
  await new Page('late-approval', handle).sendMessage({ text: 'Meanwhile?' });
  assert.match(JSON.stringify(calls[1]), /never approved/);
  await page.addToolApprovalResponse({ id: page.lastMessage.parts.at(-1).approval.id, approved: true });
  await page.sendMessage();
  assert.deepEqual(marks(calls[2]), ['<<1>>']);
  assert.doesNotMatch(JSON.stringify([calls[2], await logOf('late-approval')]), /never approved|may have run/);
});

test('a long page keeps its screenshot, also if the application converts or redacts it', async () => {
  const image = `iVBORw0KGgoA${'A'.repeat(2000)}`;
  const execute = () => ({ page: JSON.stringify(`<<head>> secret ${'word '.repeat(20_000)}<<tail>>`), image });
  // It would throw for a page with a note in it.
  const convert = ({ output }) => ({ type: 'content', value: [{ type: 'text', text: JSON.parse(output.page) }, { type: 'image-data', mediaType: 'image/png', data: output.image }] });
  const redact = ({ messages }) => ({ messages: JSON.parse(JSON.stringify(messages).replaceAll('secret', 'XXX')) });
  for (const toModelOutput of [undefined, convert]) {
    for (const prepareStep of [undefined, redact]) {
      const { handle, calls } = backEnd(reads(1), { tools: { read: tool({ inputSchema, execute, toModelOutput }) }, prepareStep, budgetTokens: 5000 });
      await new Page(crypto.randomUUID(), handle).sendMessage({ text: 'Look.' });
      const [{ text }, file] = calls[1].at(-1).content[0].output.value;
      assert.match(text, /<<head>>.{1000,12000}omitted.{1000,12000}<<tail>>/s);
      assert.equal(text.includes('secret'), !prepareStep);
      assert.equal(file.data.data ?? file.data, image);
    }
  }
});

test('each cut reply has its note, also in a redacted run, and none is stored', async () => {
  const earlier = [0, 1, 2, 3].flatMap(n => [say(`q${n}`, 'user', `<<q${n}>> private`), say(`a${n}`, 'assistant', n < 3 ? 'word '.repeat(350) : 'Yes.')]);
  await saveChat({ id: 'notes', messages: earlier }, { client, budgetTokens: 1560 });
  const prompts = await redactedRun(client.conversation('notes'), Array(4));
  for (const prompt of prompts) assert.match(prompt.map(({ role }) => role[0]).join(''), /^(ua){4}u(at)*$/);
  assert.match(JSON.stringify(prompts.at(-1)), /<<q0>>.*reply omitted.*<<q1>>.*reply omitted.*<<q2>>/);
  assert.doesNotMatch(JSON.stringify(await logOf('notes')), /reply omitted/);
});

test('only a change of the model takes a second read of the window', async () => {
  const history = Array.from({ length: 40 }, (_, n) => say(`m${n}`, n % 2 ? 'assistant' : 'user', 'The warehouse has replacement filters. '.repeat(8)));
  await saveChat({ id: 'models', messages: history }, { client, context: { budget: 1500 } });
  let reads = [];
  const counting = watched((url, init) => {
    if (url.includes('/context?')) reads.push(new URL(url).searchParams.get('model'));
    return fetch(url, init);
  });
  const readsFor = async modelId => {
    reads = [];
    const named = Object.assign(model(async function* () { yield* words('Done.'); }), { modelId });
    const request = { id: 'models', message: say(crypto.randomUUID(), 'user', 'Go on.') };
    await (await answerChat(request, ({ args }) => streamText({ model: named, ...args }), { client: counting })).text();
    return reads;
  };
  assert.deepEqual(await readsFor('gpt-5'), ['gpt-5']);
  assert.deepEqual(await readsFor('gpt-5'), []);
  assert.deepEqual(await readsFor('claude-opus-5-6'), ['claude-opus-5-6']);
  assert.deepEqual(await readsFor('claude-opus-5-6'), []);
});
