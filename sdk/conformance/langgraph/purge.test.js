// A message that is purged while a run holds it in its state.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { BaseChatModel } from '@langchain/core/language_models/chat_models';
import { AIMessage, HumanMessage } from '@langchain/core/messages';
import { createAgent, tool } from 'langchain';
import { z } from 'zod';
import { FastpacaSaver } from '@fastpaca/fastpaca/langgraph';
import { all, chatGraph, client, contextOf, liveView, newThread, texts } from './rig.js';

/** Calls the tool twice, and then replies. */
class Worker extends BaseChatModel {
  prompts = [];
  _llmType() { return 'mock'; }
  bindTools() { return this; }
  async _generate(messages) {
    const n = this.prompts.push(messages.map(({ text }) => text.toLowerCase()));
    const tool_calls = n <= 2 ? [{ id: `c${n}`, name: 'work', args: { n } }] : [];
    return { generations: [{ text: '', message: new AIMessage({ content: `step ${n}`, tool_calls }) }] };
  }
}

const loud = message => (message.type === 'human' ? new HumanMessage({ id: message.id, content: message.text.toUpperCase() }) : message);
const shout = { name: 'Shout', wrapModelCall: (request, handler) => handler({ ...request, messages: request.messages.map(loud) }) };

async function checkRun(durability, earlier, readsState) {
  const [saver, thread, model] = [new FastpacaSaver({ client }), newThread(), new Worker({})];
  const context = contextOf(saver, thread);
  const work = tool(async ({ n }) => {
    if (n === 1) await context.purgeMessage('m1');
    if (readsState) await saver.getTuple(thread); // as a page does that shows the run
    return 'ok';
  }, { name: 'work', description: '', schema: z.object({ n: z.number() }) });
  const agent = createAgent({ model, tools: [work], checkpointer: saver, middleware: [...earlier, saver.middleware()] });
  await agent.invoke({ messages: [new HumanMessage({ id: 'm1', content: 'secret' }), 'task'] }, { ...thread, durability });

  const rest = ['task', 'step 1', 'ok', 'step 2', 'ok', 'step 3'];
  assert.deepEqual(model.prompts, [['secret', 'task'], rest.slice(0, 3), rest.slice(0, 5)]);
  assert.deepEqual(texts(await all(context.messages())).filter(Boolean), rest);
  const checkpoint = await new FastpacaSaver({ client }).get(thread);
  assert.deepEqual(texts(checkpoint.channel_values.messages), rest);
}

for (const durability of ['sync', 'async', 'exit']) {
  for (const earlier of [[], [shout]]) {
    test(`the run neither sends nor stores it again: ${durability}, after ${earlier.length} middleware`, async () => {
      await checkRun(durability, earlier, false);
      await checkRun(durability, earlier, true);
    });
  }
}

test('its id and its text can each be used again', async () => {
  const [saver, thread] = [new FastpacaSaver({ client }), newThread()];
  await chatGraph(saver).invoke({ messages: new HumanMessage({ id: 'm1', content: 'secret' }) }, thread);
  await contextOf(saver, thread).purgeMessage('m1');
  const messages = [new HumanMessage({ id: 'm1', content: 'redacted' }), new HumanMessage({ id: 'm2', content: 'secret' })];
  await chatGraph(saver).invoke({ messages }, thread);
  assert.deepEqual(texts(await liveView(saver, thread)), ['1 messages', 'redacted', 'secret', '3 messages']);
});

test('other messages that have left the live view return', async () => {
  // Without an id, it may be a new, equal message.
  for (const [id, method] of [['m1', 'remove'], [undefined, 'purgeMessage']]) {
    const [saver, thread] = [new FastpacaSaver({ client }), newThread()];
    const messages = [new HumanMessage({ id, content: 'yes' })];
    await saver.window(messages, thread);
    await contextOf(saver, thread)[method](1);
    assert.deepEqual(texts(await saver.window(messages, thread)), ['yes']);
  }
});
