// A file of an earlier question never ends a thread of createAgent.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ChatAnthropic } from '@langchain/anthropic';
import { HumanMessage } from '@langchain/core/messages';
import { MemorySaver } from '@langchain/langgraph';
import { ChatOpenAI } from '@langchain/openai';
import { createAgent, modelRetryMiddleware, tool } from 'langchain';
import { z } from 'zod';
import { FastpacaSaver } from '@fastpaca/fastpaca/langgraph';
import { CASES, Chat, HOST, testRecovery, testRules, urlOf, withExpiredLink } from '../old-files.js';

const { link } = CASES.files;
const settingsOf = ({ model }) => ({ model, apiKey: 'none', maxRetries: 0 });
const connectionOf = ({ provider }) => ({ baseURL: HOST, fetch: provider.fetch });
const gpt = chat => new ChatOpenAI({ ...settingsOf(chat), configuration: connectionOf(chat) });
const claude = chat => new ChatAnthropic({ ...settingsOf(chat), clientOptions: connectionOf(chat) });

function blockOf(file) {
  const { mediaType, data, id } = file;
  if (id) return { type: 'file', source_type: 'id', id };
  if (mediaType.startsWith('image/')) return { type: 'image_url', image_url: { url: urlOf(file) } };
  return { type: mediaType.startsWith('audio/') ? 'audio' : 'file', source_type: 'base64', mime_type: mediaType, data, metadata: { filename: 'upload' } };
}

const oneMessage = (text, files) => [new HumanMessage({ content: [{ type: 'text', text }, ...files.map(blockOf)] })];

const adapter = (modelOf, { optionsOf = saver => saver.agentOptions(), inputOf = oneMessage } = {}) => async (chat, text, files) => {
  const saver = new FastpacaSaver({ client: chat.client, prefix: '' });
  const tools = [tool(() => [blockOf(chat.result)], { name: 'stock', description: 'Counts.', schema: z.object({}) })];
  const agent = createAgent({ model: modelOf(chat), tools, ...optionsOf(saver, chat) });
  await agent.invoke({ messages: inputOf(text, files) }, { configurable: { thread_id: chat.id } });
};

testRecovery('OpenAI', adapter(gpt));
testRecovery('Claude', adapter(claude));
testRules('OpenAI', adapter(gpt));

test('a deleted file id', async () => {
  const chat = new Chat(adapter(gpt));
  await chat.ask('Read these.', CASES.good, { id: 'file-17' });
  chat.provider.reject({ path: 'file-17' }, 404, { message: 'No such File object: file-17' });
  assert.equal(await chat.ask('Well?'), 3);
  assert.deepEqual([chat.provider.notes, chat.provider.has(CASES.good)], [1, true]);
});

const OPTIONS = {
  'the single middleware': saver => ({ checkpointer: saver, middleware: [saver.middleware()] }),
  'a middleware that turns errors into replies': saver => saver.agentOptions(modelRetryMiddleware({ maxRetries: 0 })),
};

for (const [name, optionsOf] of Object.entries(OPTIONS)) {
  test(name, async () => {
    const chat = await withExpiredLink(adapter(gpt, { optionsOf }));
    assert.equal(await chat.ask('Well?'), 3);
    assert.equal((await chat.record()).files_left_out, 2);
  });
}

test('a middleware that chooses the model', async () => {
  const optionsOf = (saver, chat) => saver.agentOptions({ name: 'Router', wrapModelCall: (request, handler) => handler({ ...request, model: gpt(chat) }) });
  const chat = await withExpiredLink(adapter(({ provider }) => gpt({ provider, model: 'unused' }), { optionsOf }));
  await chat.ask('Well?');
  chat.model = 'another';
  chat.provider.acceptAll();
  await chat.ask('And you?');
  assert.equal(chat.provider.notes, 0);
});

const reminder = { name: 'Reminder', wrapModelCall: (request, handler) => handler({ ...request, messages: [...request.messages, new HumanMessage('Be brief.')] }) };
const LATER_MESSAGES = {
  'a middleware': { optionsOf: saver => saver.agentOptions(reminder) },
  'the same input': { inputOf: (text, files) => [...oneMessage('See:', files), new HumanMessage(text)] },
};

for (const [source, options] of Object.entries(LATER_MESSAGES)) {
  test(`a later message from ${source} does not make the question's file old`, async () => {
    const chat = new Chat(adapter(gpt, options));
    chat.provider.reject(link);
    for (let turn = 0; turn < 2; turn++) {
      await assert.rejects(chat.ask('Read this.', { ...link, path: link.path + turn }));
      await chat.ask('Never mind.');
    }
  });
}

test('a thread that the server cannot read reports no text', async () => {
  const optionsOf = (_, { client }) => new FastpacaSaver({ client, prefix: '', serde: new MemorySaver().serde }).agentOptions();
  const chat = await withExpiredLink(adapter(gpt, { optionsOf }), 404, { message: `Cannot fetch ${urlOf(link)}` });
  assert.equal(await chat.ask('Well?'), 3);
  assert.equal(chat.provider.notes, 2, 'the server has not seen which file the error names');
});
