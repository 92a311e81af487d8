// The saver with LangChain's Deep Agents, which keeps its messages and files in delta channels.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { BaseChatModel } from '@langchain/core/language_models/chat_models';
import { AIMessage, HumanMessage } from '@langchain/core/messages';
import { Command } from '@langchain/langgraph';
import { createDeepAgent } from 'deepagents';
import { createClient } from '@fastpaca/fastpaca';
import { FastpacaSaver } from '@fastpaca/fastpaca/langgraph';
import { baseUrl, client as admin, newThread } from './rig.js';

/** The tool call with which the model replies to a question. */
const CALLS = {
  write: { name: 'write_file', args: { file_path: '/a.txt', content: 'NOTES' } },
  read: { name: 'read_file', args: { file_path: '/a.txt' } },
  delegate: { name: 'task', args: { description: 'write', subagent_type: 'general-purpose' } },
};

class Worker extends BaseChatModel {
  lastPrompt = [];

  _llmType() {
    return 'mock';
  }

  bindTools() {
    return this;
  }

  async _generate(messages) {
    this.lastPrompt = messages.filter(({ type }) => type !== 'system').map(({ text }) => text);
    const call = CALLS[messages.at(-1).text];
    const message = call ? new AIMessage({ content: '', tool_calls: [{ id: crypto.randomUUID(), ...call }] }) : new AIMessage('Yes.');
    return { generations: [{ text: message.text, message }] };
  }
}

/** Returns an agent with a client of its own, and the list of that client's requests. */
function newProcess(options) {
  const requests = [];
  const watch = (url, init) => {
    requests.push(`${init.method} ${url}`);
    return fetch(url, init);
  };
  const saver = new FastpacaSaver({ client: createClient({ baseUrl, fetch: watch }) });
  const model = new Worker({});
  return { agent: createDeepAgent({ model, ...saver.agentOptions(), ...options }), saver, model, requests };
}

const question = content => ({ messages: [new HumanMessage({ id: crypto.randomUUID(), content })] });

test('a turn costs what is new in it', async () => {
  const { agent, model, requests } = newProcess();
  const thread = newThread();
  for (const text of ['write', 'Hi']) await agent.invoke(question(text), thread);
  for (const text of ['Hi', 'Hi', 'read']) {
    requests.length = 0;
    await agent.invoke(question(text), thread);
    assert.deepEqual(requests.filter(request => /^GET .*\/(messages|tail)/.test(request)), []);
    assert.ok(requests.length <= 25, requests.join('\n'));
  }
  assert.match(model.lastPrompt.at(-1), /NOTES/);
});

test('a purged message stays purged, and the files stay', async () => {
  const { agent, saver, model } = newProcess();
  const [thread, secret] = [newThread(), question('SECRET')];
  for (const input of [question('write'), secret]) await agent.invoke(input, thread);
  await admin.conversation(saver.contextId(thread.configurable.thread_id)).purgeMessage(secret.messages[0].id);
  const state = await agent.invoke(question('read'), thread);
  assert.match(model.lastPrompt.at(-1), /NOTES/);
  assert.doesNotMatch(JSON.stringify([state, model.lastPrompt]), /SECRET/);
});

test('another process resumes a subagent', async () => {
  const [thread, options] = [newThread(), { interruptOn: { write_file: true } }];
  const paused = await newProcess(options).agent.invoke(question('delegate'), thread);
  assert.equal(paused.__interrupt__.length, 1);
  const state = await newProcess(options).agent.invoke(new Command({ resume: { decisions: [{ type: 'approve' }] } }), thread);
  assert.match(JSON.stringify(state.files), /NOTES/);
  assert.deepEqual(state.messages.map(({ text }) => text), ['delegate', '', 'Yes.', 'Yes.']);
});
