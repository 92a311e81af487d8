// Threads with delta channels, whose state LangGraph rebuilds from the writes of all ancestors.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { AIMessage, HumanMessage, RemoveMessage } from '@langchain/core/messages';
import { Annotation, DeltaChannel, MemorySaver, messagesDeltaReducer } from '@langchain/langgraph';
import { createClient } from '@fastpaca/fastpaca';
import { FastpacaSaver } from '@fastpaca/fastpaca/langgraph';
import { baseUrl, chatGraph, client as admin, newThread, random } from './rig.js';

/** A state with snapshots every few steps. A file is seldom written, so that channel has no snapshot. */
function stateOf(snapshotFrequency, hasFiles = true) {
  const messages = () => new DeltaChannel(messagesDeltaReducer, { snapshotFrequency });
  const files = () => new DeltaChannel((old, writes) => [...(old ?? []), ...writes], { snapshotFrequency });
  return Annotation.Root(hasFiles ? { messages, files } : { messages });
}

/** The words of a question choose what the graph does. */
function graphOf(saver, state) {
  const reply = async ({ messages }, config) => {
    await saver.window?.(messages, config);
    const { id, text } = messages.at(-1);
    // A write with many messages refers to a list record.
    const replies = Array.from({ length: text === 'many' ? 5 : 1 }, (_, n) => new AIMessage({ id: `${id}-${n}`, content: 'Yes.' }));
    if (text === 'forget') replies.push(new RemoveMessage({ id: messages[0].id }));
    return { messages: replies, ...(text === 'file' && { files: id + ' notes'.repeat(100) }) };
  };
  return chatGraph(saver, reply, state);
}

const question = (content, id = crypto.randomUUID()) => ({ messages: [new HumanMessage({ id, content })] });
const readsOfLog = requests => requests.filter(request => /^GET .*\/(messages|tail)/.test(request));

/** Returns a function that runs one turn with a new saver of the same client, and returns its requests. */
function newProcess(state, thread) {
  let requests;
  const watch = (url, init) => {
    requests.push(`${init.method} ${url}`);
    return fetch(url, init);
  };
  const client = createClient({ baseUrl, fetch: watch });
  return async text => {
    requests = [];
    await graphOf(new FastpacaSaver({ client }), state).invoke(question(text), thread);
    return requests;
  };
}

test('a turn reads nothing that its client has written', async () => {
  const turn = newProcess(stateOf(5), newThread());
  for (const text of ['file', 'many']) await turn(text);
  for (const text of ['Hi', 'many', 'file', 'Hi', 'Hi', 'many', 'file', 'Hi']) {
    const requests = await turn(text);
    assert.deepEqual(readsOfLog(requests), []);
    assert.ok(requests.length <= 10, requests.join('\n'));
  }
});

test('another process reads the history in one pass', async () => {
  const [state, thread] = [stateOf(5), newThread()];
  const [first, second] = [newProcess(state, thread), newProcess(state, thread)];
  for (let n = 0; n < 13; n++) await first(n === 0 ? 'file' : ['Hi', 'many'][n % 2]);
  const reads = readsOfLog(await second('Hi'));
  assert.ok(reads.length <= 6, reads.join('\n'));
  assert.deepEqual(readsOfLog(await second('Hi')), []);
});

test('a purge drops the copy', async () => {
  const [client, thread] = [createClient({ baseUrl }), newThread()];
  const saver = new FastpacaSaver({ client });
  const graph = graphOf(saver, stateOf(50));
  for (const id of ['q0', 'q1', 'q2']) await graph.invoke(question(`text of ${id}`, id), thread);
  await admin.conversation(saver.contextId(thread.configurable.thread_id)).purgeMessage('q1');
  const state = await graph.invoke(question('Hi'), thread);
  const held = JSON.stringify([state, ...client.transport.windows.windows.values()], (_, value) => (value instanceof Map ? [...value] : value));
  assert.match(held, /text of q0/);
  assert.doesNotMatch(held, /text of q1/);
});

/** Returns the state after each turn, and then all states. Some turns begin a branch. */
async function play(seed, state, savers) {
  const [next, thread] = [random(seed), newThread()];
  const choose = list => list[next(list.length)];
  const [states, ends] = [[], []];
  for (let n = 0; n < 14; n++) {
    const graph = graphOf(choose(savers), state);
    const start = n % 5 === 4 ? choose(ends) : thread;
    states.push(await graph.invoke(question(choose(['Hi', 'Hi', 'many', 'file', 'forget']), `q${n}`), start));
    ends.push((await graph.getState(thread)).config);
  }
  for (const end of ends) states.push((await graphOf(savers[0], state).getState(end)).values);
  return states.map(({ messages, files }) => [messages.map(({ id, text }) => `${id} ${text}`), files]);
}

for (const [seed, state] of [stateOf(4), stateOf(3, false)].entries()) {
  test(`states are those of LangGraph's own saver: ${seed}`, async () => {
    const client = createClient({ baseUrl });
    const clients = [client, client, client, createClient({ baseUrl }), createClient({ baseUrl, windowCacheBytes: 0 })];
    const ours = await play(seed, state, clients.map(client => new FastpacaSaver({ client })));
    const memory = new MemorySaver();
    assert.deepEqual(ours, await play(seed, state, clients.map(() => memory)));
  });
}
