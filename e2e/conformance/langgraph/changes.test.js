// Each way to remove a message through the store's API, with each way in which a graph could bring it back.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { AIMessage, HumanMessage } from '@langchain/core/messages';
import { Annotation, DeltaChannel, MessagesAnnotation, START, StateGraph, messagesDeltaReducer } from '@langchain/langgraph';
import { createClient } from '@fastpaca/fastpaca';
import { FastpacaSaver } from '@fastpaca/fastpaca/langgraph';
import { all, baseUrl, chatGraph, client, contextOf, liveView, newThread, texts } from './rig.js';

const SECRET = 'My password is "hunter2".';
const REDACTED = { role: 'user', content: 'redacted' };
const deltaState = snapshotFrequency => Annotation.Root({ messages: () => new DeltaChannel(messagesDeltaReducer, { snapshotFrequency }) });
const STATES = { plain: MessagesAnnotation, delta: deltaState(50), snapshots: deltaState(3) };
const REMOVALS = {
  delete: [chat => chat.remove('m1'), []],
  edit: [chat => chat.putMessage('m1', REDACTED), ['redacted']],
  purge: [chat => chat.purgeMessage('m1'), []],
};

for (const [kind, state] of Object.entries(STATES)) {
  for (const [way, [remove, remains]] of Object.entries(REMOVALS)) {
    for (const isOther of [false, true]) {
      test(`${way}, ${kind} channel, ${isOther ? 'another' : 'the same'} process`, async () => {
        const [saver, thread] = [new FastpacaSaver({ client }), newThread()];
        let prompt;
        const graphOf = saver => chatGraph(saver, async ({ messages }, config) => {
          prompt = texts(await saver.window(messages, config));
          return { messages: [new AIMessage({ id: crypto.randomUUID(), content: 'Yes.' })] };
        }, state);
        const ask = (graph, id, content = id, config = thread) => graph.invoke({ messages: [new HumanMessage({ id, content })] }, config);
        const questions = list => list.filter(text => text !== 'Yes.');
        let graph = graphOf(saver);
        await ask(graph, 'q0');
        await ask(graph, 'm1', SECRET);
        const { config: earlier } = await graph.getState(thread);
        await ask(graph, 'q2');
        await remove(contextOf(saver, thread));

        if (isOther) graph = graphOf(new FastpacaSaver({ client: createClient({ baseUrl }) }));
        await ask(graph, 'q3');
        const { messages } = await ask(graph, 'q4');
        const want = ['q0', ...remains, 'q2', 'q3', 'q4'];
        assert.deepEqual([prompt, texts(messages), texts(await liveView(saver, thread))].map(questions), [want, want, want]);
        await ask(graph, 'q5', 'q5', earlier);
        assert.deepEqual(questions(prompt), ['q0', ...remains, 'q5'], 'time travel');
        if (way === 'purge') assert.doesNotMatch(JSON.stringify(await all(contextOf(saver, thread).messages({ view: 'log' }))), /hunter2/);
      });
    }
  }
}

/** Stores a run's input as under older versions of LangGraph, which give it no ids. */
class SaverWithoutInputIds extends FastpacaSaver {
  put(config, checkpoint, ...rest) {
    const values = { ...checkpoint.channel_values };
    if (values[START]) values[START] = { messages: values[START].messages.map(({ content }) => new HumanMessage(content)) };
    return super.put(config, { ...checkpoint, channel_values: values }, ...rest);
  }
}

const appending = Annotation.Root({ messages: Annotation({ reducer: (old, added) => old.concat(added), default: () => [] }) });
for (const [kind, state] of Object.entries({ plain: STATES.plain, delta: STATES.delta, appending })) {
  for (const way of ['delete', 'edit']) {
    for (const Saver of [FastpacaSaver, SaverWithoutInputIds]) {
      test(`${way}, ${kind} channel, replay of an input, ${Saver.name}`, async () => {
        const [saver, thread] = [new Saver({ client }), newThread()];
        const chat = contextOf(saver, thread);
        let prompt;
        const graph = chatGraph(saver, async ({ messages }, config) => {
          prompt = texts(await saver.window(messages, config));
          return { messages: [new AIMessage({ id: crypto.randomUUID(), content: 'Yes.' })] };
        }, state);
        for (const input of [['q0'], [SECRET, 'q1'], [SECRET]]) await graph.invoke({ messages: input.map(text => new HumanMessage(text)) }, thread);
        const [last, middle] = (await all(graph.getStateHistory(thread))).filter(({ next }) => next[0] === START).map(({ config }) => config);
        const questions = list => list.filter(text => text !== 'Yes.');
        const replay = async config => {
          await graph.invoke(null, config);
          const shown = questions(texts(await liveView(saver, thread)));
          assert.deepEqual(questions(prompt), shown);
          return shown;
        };
        const removeFirstCopy = async () => {
          const { seq, id = `msg_${seq}` } = (await liveView(saver, thread)).find(({ content }) => content === SECRET);
          await (way === 'delete' ? chat.remove(id) : chat.putMessage(id, REDACTED));
          return REMOVALS[way][1];
        };

        const remains = await removeFirstCopy();
        assert.deepEqual(await replay(last), ['q0', ...remains, 'q1', SECRET], "the user's same words");
        // That replay has stored the question again.
        const want = ['q0', ...remains, 'q1', ...(await removeFirstCopy())];
        assert.deepEqual(await replay(last), want);
        assert.deepEqual(await replay(last), want, 'a second time');
        assert.deepEqual(await replay(middle), ['q0', ...remains, 'q1']);
        assert.doesNotMatch(JSON.stringify(await graph.getState(middle)), /hunter2/);
      });
    }
  }
}

for (const kind of ['plain', 'delta']) {
  for (const way of ['delete', 'edit']) {
    const [state, [remove, remains]] = [STATES[kind], REMOVALS[way]];
    for (const replaysFirst of [false, true]) {
      test(`${way}, ${kind} channel, return to a branch${replaysFirst ? ' after a replay' : ''}`, async () => {
        const [saver, thread] = [new FastpacaSaver({ client }), newThread()];
        let prompt;
        const graph = chatGraph(saver, async ({ messages }, config) => {
          prompt = texts(await saver.window(messages, config));
          return { messages: [new AIMessage({ id: crypto.randomUUID(), content: 'Yes.' })] };
        }, state);
        const ask = async (id, content, config) => {
          await graph.invoke({ messages: [new HumanMessage({ id, content })] }, config);
          return (await graph.getState(thread)).config;
        };
        const fork = await ask('q0', 'q0', thread);
        const branch = await ask('m1', SECRET, thread);
        // A replay stores the message again.
        if (replaysFirst) await graph.invoke(null, (await all(graph.getStateHistory(thread))).find(({ next }) => next[0] === START).config);
        await remove(contextOf(saver, thread));
        await ask('q2', 'q2', fork);
        await ask('q3', 'q3', branch);
        assert.deepEqual(prompt.filter(text => text !== 'Yes.'), ['q0', ...remains, 'q3']);
      });
    }
  }
}

/** Returns a function that asks a graph whose first step calls `meanwhile`, and returns what its model has read. */
function interrupted(state, saver, thread) {
  let [prompt, other] = [[], undefined];
  const graph = new StateGraph(state)
    .addNode('wait', async () => {
      await other?.();
      return {};
    })
    .addNode('model', async ({ messages }, config) => {
      prompt = texts(await saver.window(messages, config));
      return { messages: [new AIMessage({ id: crypto.randomUUID(), content: 'Yes.' })] };
    })
    .addEdge(START, 'wait').addEdge('wait', 'model').compile({ checkpointer: saver });
  return async (id, { content = id, meanwhile } = {}) => {
    other = meanwhile;
    await graph.invoke({ messages: [new HumanMessage({ id, content })] }, { ...thread, durability: 'sync' });
    return prompt.filter(text => text !== 'Yes.');
  };
}

for (const [kind, state] of Object.entries(STATES)) {
  for (const [way, [remove, remains]] of Object.entries(REMOVALS)) {
    test(`${way}, ${kind} channel, during a run`, async () => {
      const [saver, thread] = [new FastpacaSaver({ client }), newThread()];
      const [ask, chat] = [interrupted(state, saver, thread), contextOf(saver, thread)];
      await ask('q0');
      await ask('m1', { content: SECRET });
      assert.deepEqual(await ask('q2', { meanwhile: () => remove(chat) }), ['q0', ...remains, 'q2']);
      // Any write of another program makes the run read the live view again.
      const note = () => chat.append({ role: 'user', content: 'note' });
      assert.deepEqual(await ask('q3', { meanwhile: note }), ['q0', ...remains, 'q2', 'q3', 'note']);
      const again = way === 'purge' ? 'm2' : 'm1';
      assert.ok((await ask(again, { content: SECRET })).includes(SECRET), 'a later run may say it again');
    });
  }
}

test('a purge masks the text in other channels, and spares the same words in another message', async () => {
  const [saver, thread] = [new FastpacaSaver({ client }), newThread()];
  const state = Annotation.Root({ ...MessagesAnnotation.spec, short: Annotation(), long: Annotation() });
  const graph = chatGraph(saver, () => ({ messages: new AIMessage('Yes.') }), state);
  await graph.invoke({ messages: new HumanMessage({ id: 'm1', content: SECRET }), short: [SECRET, 'kept'], long: SECRET + '.'.repeat(300) }, thread);
  await graph.invoke({ messages: new HumanMessage({ id: 'm2', content: SECRET }) }, thread);
  const history = async () => (await all(graph.getStateHistory(thread))).map(({ config }) => config.configurable.checkpoint_id);
  const before = await history();
  await contextOf(saver, thread).purgeMessage('m1');
  const { values } = await graph.getState(thread);
  assert.deepEqual(texts(values.messages), ['Yes.', SECRET, 'Yes.']);
  assert.match(values.short.join(), /^\*+,kept$/);
  assert.match(values.long, /^\*+\.{300}$/);
  assert.deepEqual(await history(), before);
});
