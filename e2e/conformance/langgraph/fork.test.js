// A fork has the messages of a thread, but none of its checkpoints.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { AIMessage, RemoveMessage } from '@langchain/core/messages';
import { FastpacaSaver } from '@fastpaca/fastpaca/langgraph';
import { chatGraph, client, contextOf, liveView, newThread, texts } from './rig.js';

/** Returns a graph whose reply lists what the model has got. */
function graphOf(saver) {
  return chatGraph(saver, async ({ messages }, config) => {
    const window = await saver.window(messages, config);
    return { messages: new AIMessage(`saw ${texts(window).filter(text => !text.startsWith('saw'))}`) };
  });
}

const newSaver = () => new FastpacaSaver({ client });
const shown = async thread => texts(await liveView(newSaver(), thread));

async function forkOf(source) {
  const fork = newThread();
  await contextOf(newSaver(), source).fork(contextOf(newSaver(), fork).id);
  return fork;
}

async function newFork() {
  const source = newThread();
  const { messages } = await graphOf(newSaver()).invoke({ messages: 'a' }, source);
  return { fork: await forkOf(source), copied: messages };
}

for (const durability of ['sync', 'async', 'exit']) {
  test(`a fork continues with its history: ${durability}`, async () => {
    const { fork } = await newFork();
    const [first, restarted] = [graphOf(newSaver()), graphOf(newSaver())];
    for (const [graph, text] of [[first, 'b'], [first, 'c'], [restarted, 'd'], [first, 'e']]) await graph.invoke({ messages: text }, { ...fork, durability });
    assert.deepEqual(await shown(fork), ['a', 'saw a', 'b', 'saw a,b', 'c', 'saw a,b,c', 'd', 'saw a,b,c,d', 'e', 'saw a,b,c,d,e']);
    const { messages } = await first.invoke({ messages: 'f' }, { ...(await forkOf(fork)), durability });
    assert.deepEqual(texts(messages), ['f', 'saw a,b,c,d,e,f']);
  });
}

test('the graph of a fork removes its own messages, and no copy', async () => {
  const { fork } = await newFork();
  const { messages } = await graphOf(newSaver()).invoke({ messages: 'b' }, fork);
  await graphOf(newSaver()).updateState(fork, { messages: messages.map(({ id }) => new RemoveMessage({ id })) });
  assert.deepEqual(await shown(fork), ['a', 'saw a']);
});

test('a copy that the graph takes into its state is shown once, and can be removed', async () => {
  const { fork, copied } = await newFork();
  await graphOf(newSaver()).invoke({ messages: [...copied, 'b'] }, fork);
  assert.deepEqual(await shown(fork), ['a', 'saw a', 'b', 'saw a,b']);
  await graphOf(newSaver()).updateState(fork, { messages: new RemoveMessage({ id: copied[1].id }) });
  assert.deepEqual(await shown(fork), ['a', 'b', 'saw a,b']);
});
