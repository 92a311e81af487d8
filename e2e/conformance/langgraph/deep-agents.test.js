// The saver with LangChain's Deep Agents, which keeps its messages and files in delta channels.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { BaseChatModel } from '@langchain/core/language_models/chat_models';
import { AIMessage, HumanMessage } from '@langchain/core/messages';
import { Command } from '@langchain/langgraph';
import { createDeepAgent } from 'deepagents';
import { createClient } from '@fastpaca/fastpaca';
import { FastpacaSaver } from '@fastpaca/fastpaca/langgraph';
import { baseUrl, client as admin, liveView, newThread } from './rig.js';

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

/** Returns an agent with a client of its own, and the lists of that client's requests and of their responses. */
function newProcess(options, saverOptions) {
  const requests = [];
  const bodies = [];
  const watch = async (url, init) => {
    requests.push(`${init.method} ${url}`);
    const response = await fetch(url, init);
    bodies.push(await response.clone().text());
    return response;
  };
  const saver = new FastpacaSaver({ client: createClient({ baseUrl, fetch: watch }), ...saverOptions });
  const model = new Worker({});
  return { agent: createDeepAgent({ model, ...saver.agentOptions(), ...options }), saver, model, requests, bodies };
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

test('a late turn downloads as much as an early one', async () => {
  const { agent, saver, bodies } = newProcess();
  const thread = newThread();
  const sizes = [];
  for (let n = 0; n < 16; n++) {
    bodies.length = 0;
    await agent.invoke(question('Hi'), thread);
    sizes.push(bodies.join('').length);
  }
  assert.ok(sizes.at(-1) < 1.2 * sizes[2], sizes.join());

  const earlier = await liveView(saver, thread);
  const { sent } = earlier.pop().metadata.fastpaca_turn;
  const read = sent.flatMap(([first, last]) => Array.from({ length: last - first + 1 }, (_, n) => first + n));
  assert.deepEqual(read, earlier.map(({ seq }) => seq));
});

test('states of a saver that all users share', async () => {
  const { agent } = newProcess({}, { owner: ({ configurable }) => ({ user: configurable.user }) });
  const ann = newThread({ user: 'ann' });
  await agent.invoke(question('write'), ann);
  await agent.updateState(ann, question('A note.'));
  const [newest] = await Array.fromAsync(agent.getStateHistory(ann, { limit: 1 }));
  for (const { values } of [await agent.getState(ann), newest]) {
    assert.match(JSON.stringify(values.files), /NOTES/);
    assert.equal(values.messages.at(-1).text, 'A note.');
  }
  assert.deepEqual((await agent.getState({ configurable: { ...ann.configurable, user: 'bob' } })).values, {});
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
