// Seeded runs with forks, interrupts, edits and subgraphs must give the in-memory saver's states.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { AIMessage, HumanMessage, RemoveMessage, SystemMessage } from '@langchain/core/messages';
import * as langgraph from '@langchain/langgraph';
import { FastpacaSaver } from '@fastpaca/fastpaca/langgraph';
import { all, client, liveView, newThread, random, texts, toolStep } from './rig.js';

const { Annotation, Command, MemorySaver, MessagesAnnotation, MessagesDeltaValue, REMOVE_ALL_MESSAGES, START, Send, StateGraph, StateSchema, interrupt } = langgraph;
const SEEDS = Number(process.env.SEEDS ?? 4);
const STEPS = 14;

const Plain = Annotation.Root({ ...MessagesAnnotation.spec, notes: Annotation({ reducer: (a, b) => [...a, b], default: () => [] }) });
const Delta = new StateSchema({ messages: MessagesDeltaValue });

/** What the model node does depends on the first word of the question. */
const actions = {
  plain: () => [],
  tool: (_, id) => toolStep(id),
  wait: (_, id) => [new AIMessage({ id: `ok-${id}`, content: `approved: ${interrupt(id)}` })],
  trim: messages => messages.slice(0, -1).slice(0, 2).map(({ id }) => new RemoveMessage({ id })),
  drop: messages => messages.filter(({ type }) => type === 'ai').slice(-2, -1).map(({ id }) => new RemoveMessage({ id })),
  edit: (messages, id) => [new HumanMessage({ id: messages[0].id, content: `edited in ${id}` })],
  summarize: (messages, id) => [new RemoveMessage({ id: REMOVE_ALL_MESSAGES }), new SystemMessage({ id: `sum-${id}`, content: id }), messages.at(-1)],
  bytes: (_, id) => [new AIMessage({ id: `bytes-${id}`, content: id, additional_kwargs: { raw: Uint8Array.of(1, 2), set: new Set([id]) } })],
  sub: () => [],
  send: () => [],
};

function build(checkpointer, State, useHook) {
  const question = ({ messages }) => messages.findLast(({ id }) => id.startsWith('q'));
  const sub = new StateGraph(MessagesAnnotation)
    .addNode('tool', state => ({ messages: toolStep(`sub-${question(state).id}`) }))
    .addNode('ask', state => ({ messages: new AIMessage({ id: `asked-${question(state).id}`, content: interrupt('sub') }) }))
    .addEdge(START, 'tool')
    .addEdge('tool', 'ask')
    .compile();
  const model = async ({ messages }, config) => {
    if (useHook) await checkpointer.window(messages, config);
    const { id, content } = messages.at(-1);
    const reply = new AIMessage({ id: `a-${id}`, content: `${messages.length} before ${id}` });
    return { messages: [...actions[content.split(' ')[0]](messages, id), reply], ...(State === Plain && { notes: id.repeat(40) }) };
  };
  const route = state => {
    const kind = question(state).content.split(' ')[0];
    if (kind === 'send') return [1, 2].map(n => new Send('worker', { ...state, n }));
    return kind === 'sub' ? 'sub' : [];
  };
  return new StateGraph(State)
    .addNode('model', model)
    .addNode('sub', sub)
    .addNode('worker', state => ({ messages: new AIMessage({ id: `w${state.n}-${question(state).id}`, content: `${state.messages.length}` }) }))
    .addEdge(START, 'model')
    .addConditionalEdges('model', route, ['sub', 'worker'])
    .compile({ checkpointer });
}

const describe = ({ values, next, metadata, tasks }) => ({
  messages: (values.messages ?? []).map(({ type, id, content, tool_calls, tool_call_id, additional_kwargs }) => ({ type, id, content, tool_calls, tool_call_id, additional_kwargs })),
  notes: values.notes,
  next,
  step: metadata?.step,
  source: metadata?.source,
  interrupts: tasks.flatMap(task => task.interrupts.map(({ value }) => value)),
});

/** Plays a seed, and returns the state after each step and the whole history. */
async function play(seed, graphOf, afterStep = async () => {}) {
  const next = random(seed * 7919);
  const thread = newThread();
  const states = [];
  for (let step = 0; step < STEPS; step++) {
    const graph = graphOf();
    const kind = Object.keys(actions)[next(Object.keys(actions).length)];
    const input = { messages: [new HumanMessage({ id: `q${step}`, content: `${kind} ${step}` })] };
    const durability = ['async', 'async', 'sync', 'exit'][next(4)];
    const move = next(6);
    const state = await graph.getState(thread);
    const finished = move > 1 ? [] : (await all(graph.getStateHistory(thread))).filter(old => old.next.length === 0);
    const from = finished[next(finished.length)]?.config;
    if (state.next.length > 0) await graph.invoke(new Command({ resume: `yes ${step}` }), { ...thread, durability });
    else if (from && move === 1) await graph.updateState(from, { messages: [new AIMessage({ id: `u${step}`, content: 'updated' })] }, 'worker');
    else await graph.invoke(input, { ...(from ?? thread), durability });
    states.push(describe(await graph.getState(thread)));
    await afterStep(thread, states.at(-1));
  }
  return { states, history: (await all(graphOf().getStateHistory(thread))).map(describe) };
}

for (let seed = 1; seed <= SEEDS; seed++) {
  const State = seed % 3 === 0 ? Delta : Plain;
  const cold = seed % 2 === 0; // a new saver for each step, as in a serverless function
  const useHook = seed % 4 < 2;
  test(`seed ${seed}`, async () => {
    const memory = new MemorySaver();
    const warm = new FastpacaSaver({ client });
    const expected = await play(seed, () => build(memory, State, false));
    const actual = await play(seed, () => build(cold ? new FastpacaSaver({ client }) : warm, State, useHook), async (thread, state) => {
      if (state.next.length === 0) assert.deepEqual(texts(await liveView(warm, thread)), texts(state.messages), 'the live view');
    });
    assert.deepEqual(actual, expected);
  });
}
