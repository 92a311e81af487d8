// A message whose stored form differs from today's is still the same message.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { AIMessage, HumanMessage, ToolMessage } from '@langchain/core/messages';
import { FastpacaSaver } from '@fastpaca/fastpaca/langgraph';
import { chatGraph, client, contextOf, liveView, newThread } from './rig.js';

const STEPS = 40;

/** A question, and tool steps whose calls have no text, as on OpenAI's Responses. */
function task(name) {
  const steps = Array.from({ length: STEPS }, (_, n) => `${name}-${n}`).flatMap(id => [
    new AIMessage({ id: `call-${id}`, content: [], tool_calls: [{ id, name: 'stock', args: {}, type: 'tool_call' }] }),
    new ToolMessage({ id: `result-${id}`, tool_call_id: id, content: `17 of ${id}` }),
  ]);
  return [new HumanMessage({ id: name, content: name }), ...steps];
}

test('a thread of 0.8.0 keeps its summary, and shows the calls after it', async () => {
  const released = await import(process.env.RELEASED_SAVER);
  const saver = new released.FastpacaSaver({ baseUrl: process.env.FASTPACA_URL });
  const thread = newThread();
  const context = contextOf(saver, thread);
  await chatGraph(saver).invoke({ messages: task('old') }, thread);
  await chatGraph(saver).invoke({ messages: task('new') }, thread);
  const live = await liveView(saver, thread);
  const covered = live.slice(0, live.findIndex(({ id }) => id === 'new'));
  assert.equal(covered.filter(({ role }) => role === 'langchain').length, STEPS);
  await context.summarize([{ role: 'user', content: 'Summary.' }], { throughSeq: covered.at(-1).seq });
  await context.append({ role: 'assistant', content: 'From another program.' });

  for (const question of ['first', 'second']) {
    const graph = chatGraph(new FastpacaSaver({ client }));
    await graph.invoke({ messages: question }, thread);
    const { messages } = await context.window({ format: 'openai' });
    assert.equal(messages[0].content, 'Summary.');
    assert.equal(messages.filter(({ role }) => role === 'tool').length, STEPS);
    assert.ok(messages.some(({ content }) => content === 'From another program.'));
    assert.deepEqual((await liveView(saver, thread)).slice(0, covered.length), covered);
    const { values } = await graph.getState(thread);
    assert.equal(values.messages.filter(({ tool_calls }) => tool_calls?.length).length, 2 * STEPS);
  }
});

test('a packed message is stored again only if it has changed', async () => {
  const thread = newThread();
  const saver = new FastpacaSaver({ client });
  const reply = (n, tag) => new AIMessage({ additional_kwargs: { tag, at: new Date(0) }, content: `reply ${n}`, id: `r${n}` });
  await chatGraph(saver).invoke({ messages: [new HumanMessage('Hello.'), reply(1, 'a'), reply(2, 'a')] }, thread);
  const before = await liveView(saver, thread);
  assert.ok(before[1].metadata.packed);
  await chatGraph(new FastpacaSaver({ client })).invoke({ messages: [reply(2, 'b')] }, thread);
  const after = await liveView(saver, thread);
  assert.deepEqual(after.slice(0, 2), before.slice(0, 2));
  const { values } = await chatGraph(new FastpacaSaver({ client })).getState(thread);
  assert.equal(values.messages[2].additional_kwargs.tag, 'b');
});
