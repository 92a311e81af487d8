// Storage grows with the text, and a turn takes the same number of requests however long the thread.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { AIMessage, HumanMessage, RemoveMessage } from '@langchain/core/messages';
import { MessagesAnnotation, MessagesDeltaValue, START, StateGraph, StateSchema } from '@langchain/langgraph';
import { FastpacaSaver } from '@fastpaca/fastpaca/langgraph';
import { all, baseUrl, chatGraph, contextOf, newThread } from './rig.js';

/** TURNS=2000 repeats the first test with a long thread. */
const TURNS = Number(process.env.TURNS ?? 50);
const text = () => Array.from({ length: 14 }, () => crypto.randomUUID()).join('').slice(0, 500);
const reply = () => ({ messages: new AIMessage(text()) });

/** Runs turns of 1,000 characters, and returns the log's bytes after a tenth and after all of them. */
async function measure(turns, graphOf, { cold = false } = {}) {
  let count = 0;
  const options = { baseUrl, fetch: (...request) => (count++, fetch(...request)) };
  const saver = new FastpacaSaver(options);
  const thread = newThread();
  const bytes = [];
  const requests = new Set();
  for (let turn = 1; turn <= turns; turn++) {
    count = 0;
    await graphOf(cold ? new FastpacaSaver(options) : saver).invoke({ messages: [new HumanMessage(text())] }, thread);
    if (turn >= turns / 10) requests.add(count);
    if (turn === turns / 10 || turn === turns) bytes.push(JSON.stringify(await all(contextOf(saver, thread).messages({ view: 'log', pageSize: 10_000 }))).length);
  }
  return { tenth: bytes[0], whole: bytes[1], requests: [...requests] };
}

const Delta = new StateSchema({ messages: MessagesDeltaValue });
const inSubgraph = checkpointer => new StateGraph(MessagesAnnotation).addNode('agent', chatGraph(undefined, reply)).addEdge(START, 'agent').compile({ checkpointer });
const dropOldReply = ({ messages }) => ({ messages: [...messages.slice(-2, -1).map(({ id }) => new RemoveMessage({ id })), new AIMessage(text())] });

for (const [name, turns, graphOf, options] of [
  ['a chat', TURNS, saver => chatGraph(saver, reply)],
  ['a new saver for each turn', 20, saver => chatGraph(saver, reply), { cold: true }],
  ['an agent in a subgraph', 20, inSubgraph],
  ['a message removed in each turn', 20, saver => chatGraph(saver, dropOldReply)],
  ['a delta channel', 20, saver => chatGraph(saver, reply, Delta), { cold: true }],
]) {
  test(name, async t => {
    const { tenth, whole, requests } = await measure(turns, graphOf, options);
    t.diagnostic(`${turns / 10} turns: ${tenth} bytes; ${turns} turns: ${whole} bytes; requests in a turn: ${requests.join()}`);
    assert.ok(whole < turns * 15_000, `${whole} bytes`);
    assert.ok(whole <= 12 * tenth, `${tenth} bytes grew to ${whole}`);
    assert.equal(requests.length, 1, `requests in a turn: ${requests.join()}`);
  });
}
