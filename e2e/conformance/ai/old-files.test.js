// A file of an earlier question never ends a chat of answerChat.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createAnthropic } from '@ai-sdk/anthropic';
import { createOpenAI } from '@ai-sdk/openai';
import { ToolLoopAgent, createUIMessageStream, streamText, tool } from 'ai';
import { z } from 'zod';
import { createClient } from '@fastpaca/fastpaca';
import { answerChat } from '@fastpaca/fastpaca/ai';
import { CASES, Chat, HOST, USE_TOOL, host, testRecovery, testRules, urlOf, withExpiredLink } from '../old-files.js';

globalThis.AI_SDK_LOG_WARNINGS = false;
Chat.createClient = createClient;

const { link } = CASES.files;
const linkedPdf = { mediaType: 'application/pdf', path: '/terms.pdf?expires=1' };
const settingsOf = ({ provider }) => ({ apiKey: 'none', baseURL: HOST, fetch: provider.fetch });
const gpt = chat => createOpenAI(settingsOf(chat)).chat(chat.model);
const claude = chat => createAnthropic(settingsOf(chat))(chat.model);

function toModelOutput({ output: { mediaType, data, path } }) {
  const kind = mediaType.startsWith('image/') ? 'image' : 'file';
  return { type: 'content', value: [data ? { type: `${kind}-data`, mediaType, data } : { type: `${kind}-url`, mediaType, url: HOST + path }] };
}

/** `answer` gets the arguments for `streamText`. */
const adapter = (modelOf, { answer = streamText, ...options } = {}) => async (chat, text, files) => {
  const errors = [];
  const onError = ({ error }) => void errors.push(error);
  const tools = { stock: tool({ inputSchema: z.object({}), execute: () => chat.result ?? CASES.good, toModelOutput }) };
  const parts = [{ type: 'text', text }, ...files.map(file => ({ type: 'file', mediaType: file.mediaType, url: file.url ?? urlOf(file) }))];
  const request = { id: chat.id, message: { id: crypto.randomUUID(), role: 'user', parts } };
  const call = ({ args }) => answer({ model: modelOf(chat), maxRetries: 0, stopWhen: () => false, onError, ...args });
  const response = await answerChat(request, call, { client: chat.client, tools, onError: error => onError({ error }), ...options });
  chat.page = await response.text();
  if (chat.page.includes('"type":"error"')) throw errors.at(-1) ?? new Error(chat.page);
  assert.match(chat.page, /text-delta/);
};

testRecovery('OpenAI', adapter(gpt));
// That package omits a result's file of these types, with a warning.
testRecovery('Claude', adapter(claude), (kind, place) => place.includes('tool') && ['spreadsheet', 'recording'].includes(kind));
testRules('OpenAI', adapter(gpt));

const byName = chat => {
  globalThis.AI_SDK_DEFAULT_PROVIDER = createAnthropic(settingsOf(chat));
  return chat.model;
};
const ofAgent = ({ model, maxRetries, stopWhen, tools, ...args }) => {
  delete args.onError; // an agent has no such option
  return new ToolLoopAgent({ model, maxRetries, stopWhen, tools }).stream(args);
};
const ofOwnStream = args => createUIMessageStream({
  execute({ writer }) {
    writer.write({ type: 'data-status', data: 'searching' });
    writer.merge(streamText(args).toUIMessageStream());
  },
});
const CALLS = {
  'a name': adapter(byName),
  "a name from the application's prepareStep": adapter(byName, { prepareStep: () => ({ model: 'claude-sonnet-5' }) }),
  'an agent': adapter(claude, { answer: ofAgent }),
  recall: adapter(gpt, { recallTokens: 2000 }),
};

for (const [name, one] of Object.entries(CALLS)) {
  test(`a call with ${name}`, async () => {
    const chat = await withExpiredLink(one);
    await chat.ask(USE_TOOL);
    assert.equal((await chat.record()).files_left_out, 2);
  });
}

test("a message that the application adds does not make the question's file old", async () => {
  const prepareStep = ({ messages }) => ({ messages: [...messages, { role: 'user', content: 'Be brief.' }] });
  const chat = new Chat(adapter(gpt, { prepareStep }));
  chat.provider.reject(link);
  await assert.rejects(chat.ask('Read this.', link));
  await chat.ask('Never mind.');
});

test('a file without a valid URL', async () => {
  for (const url of ['/uploads/menu.jpg', 'data:nothing']) {
    const chat = new Chat(adapter(gpt));
    chat.provider.reject({ path: url });
    await assert.rejects(chat.ask('Read this.', { ...link, url }));
    await chat.ask('Never mind.');
    assert.equal((await chat.record()).files_left_out, 1);
  }
});

/** The application's own downloads. Those of the SDK refuse this host. */
const downloading = answer => args => answer({
  ...args,
  experimental_download: files => Promise.all(files.map(async ({ url }) => {
    const response = await fetch(url);
    if (!response.ok) throw Object.assign(new Error(`Failed to download ${url}`), { statusCode: response.status });
    return { data: new Uint8Array(await response.arrayBuffer()) };
  })),
});

async function withLostDownload(answer, status) {
  host.status = 200;
  const chat = new Chat(adapter(gpt, { answer: downloading(answer) }));
  await chat.ask('Read these.', CASES.good, linkedPdf);
  host.status = status;
  return chat;
}

test('a download that the SDK refuses', async () => {
  for (const answer of [streamText, ofAgent]) {
    const chat = new Chat(adapter(gpt, { answer }));
    await assert.rejects(chat.ask('Read these.', CASES.good, linkedPdf));
    assert.equal(await chat.ask('Never mind.'), 1);
    assert.deepEqual([chat.provider.notes, chat.provider.has(CASES.good)], [1, true]);
  }
});

for (const status of [403, 404]) {
  test(`a download with ${status}, before a tool loop`, async () => {
    const chat = await withLostDownload(streamText, status);
    assert.equal(await chat.ask(USE_TOOL), 2);
    const record = await chat.record();
    assert.deepEqual([record.files_left_out, record.not_stored, record.shortened], [1, undefined, undefined]);
    assert.match(chat.warnings.join(), /files of earlier questions/);
    const { requests } = host;
    await chat.ask('And now?');
    assert.equal(host.requests, requests, 'the failure is remembered');
    assert.ok(JSON.stringify(await chat.live()).includes(urlOf(linkedPdf)));
  });
}

test('an outage of the host costs no file', async () => {
  const chat = await withLostDownload(streamText, 503);
  await assert.rejects(chat.ask('Well?'), /Failed to download/);
  host.status = 200;
  await chat.ask('And now?');
  assert.equal(chat.provider.notes, 0);
});

test("a download in the application's own stream, whose error is hidden", async () => {
  const chat = await withLostDownload(ofOwnStream, 404);
  await chat.ask('Well?');
  assert.deepEqual([chat.provider.notes, chat.provider.has(CASES.good)], [1, true]);
  assert.equal(chat.page.match(/data-status/g).length, 1);
  host.status = 200;
  await chat.ask('And now?');
  assert.equal(chat.provider.notes, 0, 'it may have been an outage');
});

test("a provider's outage does not run the callback again", async () => {
  let runs = 0;
  const answer = args => {
    runs++;
    return ofOwnStream(args);
  };
  const chat = await withExpiredLink(adapter(gpt, { answer }), 503);
  await assert.rejects(chat.ask('Well?'));
  assert.equal(runs, 2);
});

test('an approved tool does not run again for a download', async () => {
  let runs = 0;
  const tools = { stock: tool({ inputSchema: z.object({}), needsApproval: true, execute: () => ++runs }) };
  const chat = await withLostDownload(streamText, 200);
  const send = async message => {
    const answer = ({ args }) => downloading(streamText)({ model: gpt(chat), onError() {}, ...args });
    return (await answerChat({ id: chat.id, message }, answer, { client: chat.client, tools, onError() {} })).text();
  };
  chat.provider.callsTool = true;
  await send({ id: 'order', role: 'user', parts: [{ type: 'text', text: USE_TOOL }] });
  const { id, parts } = (await chat.live()).at(-1);
  const approve = part => (part.approval ? { ...part, state: 'approval-responded', approval: { ...part.approval, approved: true } } : part);
  host.status = 404;
  await send({ id, role: 'assistant', parts: parts.map(approve) });
  assert.equal(runs, 1);
  assert.match(await send({ id: 'next', role: 'user', parts: [{ type: 'text', text: 'Well?' }] }), /Fine/);
});
