// Graphs and helpers for the tests of the LangGraph saver.
import assert from 'node:assert/strict';
import { AIMessage, ToolMessage } from '@langchain/core/messages';
import { MessagesAnnotation, START, StateGraph } from '@langchain/langgraph';
import { createClient } from '@fastpaca/fastpaca';

export const baseUrl = process.env.FASTPACA_URL;
/** With NO_CACHE, each new saver reads its thread from the server, as one in another process does. */
export const client = createClient({ baseUrl, windowCacheBytes: process.env.NO_CACHE ? 0 : undefined });
export const newThread = more => ({ configurable: { thread_id: crypto.randomUUID(), ...more } });
export const contextOf = (saver, thread) => client.conversation(saver.contextId(thread.configurable.thread_id));
export const texts = messages => messages.map(({ content }) => content);

export async function all(iterable) {
  const list = [];
  for await (const element of iterable) list.push(element);
  return list;
}

export const liveView = (saver, thread) => all(contextOf(saver, thread).messages({ view: 'live', pageSize: 10_000 }));

/** A graph of one node, which replies with the number of messages unless `node` is given. */
export function chatGraph(checkpointer, node = ({ messages }) => ({ messages: new AIMessage(`${messages.length} messages`) }), state = MessagesAnnotation) {
  return new StateGraph(state).addNode('model', node).addEdge(START, 'model').compile({ checkpointer });
}

/** A tool call and its result. */
export function toolStep(id) {
  return [
    new AIMessage({ id: `call-${id}`, content: '', tool_calls: [{ id, name: 'stock', args: { sku: id }, type: 'tool_call' }] }),
    new ToolMessage({ id: `result-${id}`, tool_call_id: id, content: `17 of ${id}` }),
  ];
}

/** Returns a generator of integers below n. */
export function random(seed) {
  let state = seed;
  return n => {
    state = (Math.imul(state, 1_664_525) + 1_013_904_223) >>> 0;
    return Math.floor((state / 2 ** 32) * n);
  };
}

/** Replaces a context by an empty one with the same time of creation, as an import does. */
export async function recreate(context) {
  const query = new URLSearchParams({ created_at: (await context.info()).created_at });
  await context.purge();
  const created = await fetch(`${baseUrl}/v1/contexts/${encodeURIComponent(context.id)}?${query}`, { method: 'PUT' });
  assert.equal(created.status, 201);
}
