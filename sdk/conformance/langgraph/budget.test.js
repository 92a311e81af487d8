// The middleware for createAgent keeps each model call within the budget, and files are not copied.
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { test } from 'node:test';
import { BaseChatModel } from '@langchain/core/language_models/chat_models';
import { AIMessage, HumanMessage } from '@langchain/core/messages';
import { createAgent, tool } from 'langchain';
import { z } from 'zod';
import { FastpacaSaver } from '@fastpaca/fastpaca/langgraph';
import { QUESTIONS, checkPrompts, resultOf } from '../budget.js';
import { all, baseUrl, chatGraph, client, contextOf, newThread } from './rig.js';

// Each step of a graph handles all messages, so the loop is shorter than that of the other adapters.
// Its results still add up to more than twice the budget.
const BUDGET = 2000;
const STEPS = 32;

class Clerk extends BaseChatModel {
  prompts = [];
  _llmType() { return 'mock'; }
  bindTools() { return this; }
  async _generate(messages) {
    const n = this.prompts.push(messages.map(({ text, tool_calls }) => text || JSON.stringify(tool_calls[0].args)));
    const message = new AIMessage(n <= STEPS ? { content: '', tool_calls: [{ id: `c${n}`, name: 'shelf', args: { n } }] } : 'Done.');
    return { generations: [{ text: '', message }] };
  }
}

const shelf = tool(({ n }) => resultOf(n), { name: 'shelf', description: '', schema: z.object({ n: z.number() }) });

// With a serializer of its own, the saver has no live view and cuts the messages locally.
for (const [name, serde] of [["the server's window", undefined], ['the local window', new FastpacaSaver({ client }).serde]]) {
  test(`a long tool loop, and a message larger than the budget: ${name}`, async () => {
    const saver = new FastpacaSaver({ client, serde, budgetTokens: BUDGET });
    const model = new Clerk({});
    const agent = createAgent({ model, tools: [shelf], checkpointer: saver, middleware: [saver.middleware()] });
    const config = { ...newThread(), recursionLimit: 4 * STEPS, durability: 'exit' };
    let state;
    for (const question of QUESTIONS) state = await agent.invoke({ messages: question }, config);
    await checkPrompts(model.prompts, { budget: BUDGET, steps: STEPS });
    assert.equal(state.messages.length, 2 * STEPS + 2 * QUESTIONS.length);
  });
}

test('a step appends and reads in one request, which returns only its new messages', async () => {
  const windows = [];
  async function watch(url, init) {
    const response = await fetch(url, init);
    if (new URL(url).searchParams.has('since')) windows.push((await response.clone().json()).window);
    return response;
  }
  const saver = new FastpacaSaver({ baseUrl, fetch: watch, budgetTokens: 100 * BUDGET });
  const agent = createAgent({ model: new Clerk({}), tools: [shelf], checkpointer: saver, middleware: [saver.middleware()] });
  await agent.invoke({ messages: QUESTIONS[0] }, { ...newThread(), recursionLimit: 4 * STEPS, durability: 'exit' });
  assert.deepEqual(windows.map(window => window?.messages.length), [1, ...Array(STEPS).fill(2)]);
});

for (const [name, messageOf] of [['an object', content => ({ role: 'user', content })], ['a message', content => new HumanMessage({ content })]]) {
  test(`checkpoints share one copy of an image in ${name}`, async () => {
    const url = `data:image/png;base64,${randomBytes(90_000).toString('base64')}`;
    const content = [{ type: 'text', text: 'Grüße 😀' }, { type: 'image_url', image_url: { url } }];
    const [saver, thread] = [new FastpacaSaver({ client }), newThread()];
    await chatGraph(saver).invoke({ messages: [messageOf(content)] }, thread);
    const log = await all(contextOf(saver, thread).messages());
    assert.ok(JSON.stringify(log).length < 2.1 * url.length, 'the conversation has the other copy');

    const restarted = new FastpacaSaver({ client });
    const history = await all(restarted.list(thread));
    assert.deepEqual(history[0].checkpoint.channel_values.messages[0].content, content);
    assert.deepEqual(history.at(-1).checkpoint.channel_values.__start__.messages[0].content, content);
    assert.deepEqual(history.at(-1).pendingWrites[0][2][0].content, content);

    await contextOf(saver, thread).purgeMessage('["file"]');
    await assert.rejects(all(restarted.list(thread)), /a file record is missing/);
  });
}
