// Tools that run in the background, and steering. Both need AI SDK 7.1.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { convertToModelMessages, experimental_createSteering, isStepCount, streamText, tool } from 'ai';
import { z } from 'zod';
import { answerChat } from '@fastpaca/fastpaca/ai';
import { Page, call, client, gate, model, words } from './rig.js';

const inputSchema = z.object({});
const SMALL = { budget: 1500, policy: { strategy: 'budget' } };
const newestOnly = { skip: process.env.FASTPACA_TEST_EARLIER ? 'the earlier SDK has no background calls' : false };

/** A provider's tool that turns background calls on. */
const wait = {
  type: 'provider', id: 'test.wait', args: {}, inputSchema,
  [Symbol.for('vercel.ai.tool.asyncToolExecution')]: {
    canSendResults: () => true,
    getRunningResult: ({ toolName }) => (toolName === 'build' ? { text: '<<running>>' } : undefined),
    getWaitTimeoutMs: () => undefined,
    getWaitResult: () => 'Waited.',
  },
};

/** Returns a route whose model makes these calls, one in each step. A call of `wait` lets the oldest build finish. */
function agent(names, { stores = true, context, log = '' } = {}) {
  const prompts = [];
  const builds = [];
  let steering;
  const build = () => {
    builds.push(gate());
    return builds.at(-1).opened;
  };
  const tools = {
    wait,
    build: tool({ inputSchema, execute: build }),
    read: tool({ inputSchema, execute: () => 'word '.repeat(300) }),
    steer: tool({ inputSchema, execute: () => String(Boolean(steering.steer('<<steering>>'))) }),
  };
  const brain = model(async function* ({ prompt }) {
    const name = names[prompts.length];
    prompts.push(JSON.stringify(prompt));
    if (name === 'wait') builds.shift().open(`<<built>> ${prompts.length} ${log}`);
    if (name) yield call(name, {}, `c${prompts.length}`);
    else yield* words('Done.');
  });
  const ask = args => streamText({ model: brain, ...args, stopWhen: isStepCount(100), experimental_steering: steering });
  const handle = async request => {
    const body = await request.json();
    steering = experimental_createSteering();
    if (stores) return answerChat(body, ({ args }) => ask(args), { client, tools, context });
    return ask({ tools, messages: await convertToModelMessages(body.messages, { tools }) }).toUIMessageStreamResponse();
  };
  return { handle, prompts };
}

async function converse(id, names, options) {
  const { handle, prompts } = agent(names, options);
  const page = new Page(id, handle);
  for (const text of ['<<task>>', 'And?']) {
    await page.sendMessage({ text });
    assert.ifError(page.error);
  }
  return prompts;
}

const marks = prompt => prompt.match(/<<\w+>>/g).join('');
const reads = count => Array(count).fill('read');

test('the model gets background calls as the SDK alone sends them', newestOnly, async () => {
  const names = ['build', 'build', 'read', 'steer', 'wait', 'read', 'wait', 'read'];
  const own = await converse('background', names, { stores: false });
  assert.match(own.at(-1), /running.*running.*steering.*built.*built/);
  const ours = await converse('background', names);
  assert.deepEqual(ours.map(prompt => JSON.parse(prompt)), own.map(prompt => JSON.parse(prompt)));
});

test('a background call outlasts cuts until its result is cut too', newestOnly, async () => {
  const prompts = await converse('background-cut', ['build', ...reads(10), 'wait', ...reads(10)], { context: SMALL, log: 'line '.repeat(5000) });
  for (const prompt of prompts.slice(1, 12)) assert.equal(marks(prompt), '<<task>><<running>>');
  assert.match(prompts[12], /"tool-call","toolCallId":"c1".*<<running>>.*Waited.*<<built>>/);
  assert.equal(marks(prompts.at(-2)), '<<task>>');
  for (const prompt of prompts) assert.ok((prompt.match(/word|line/g) ?? []).length <= SMALL.budget * 1.25);
});

test('after a crash, a background call no longer counts as running', async () => {
  const running = { type: 'tool-result', toolCallId: 'b', toolName: 'build', output: { type: 'text', value: '<<running>>' } };
  const parts = [{ type: 'step-start', runningToolResults: [running] }, { type: 'tool-build', toolCallId: 'b', state: 'input-available', input: {} }];
  const stored = [{ id: 'q', role: 'user', parts: [{ type: 'text', text: 'Build.' }] }, { id: 'a', role: 'assistant', parts, answer_key: 'dead' }];
  for (const [id, next] of [['crash-retry', undefined], ['crash-question', { text: 'Hello?' }]]) {
    await client.conversation(id).append(stored, { create: true });
    const { handle, prompts } = agent(['read']);
    const page = await Page.load(id, handle);
    await page.sendMessage(next);
    assert.equal(prompts.length, 2);
    for (const prompt of prompts) {
      assert.match(prompt, /may have run|was interrupted/);
      assert.doesNotMatch(prompt, /<<running>>/);
    }
  }
});

test('steering outlasts cuts', async () => {
  const prompts = await converse('steering-cut', ['steer', ...reads(20)], { context: SMALL });
  assert.equal(prompts.length, 23);
  for (const prompt of prompts.slice(1)) assert.equal(marks(prompt), '<<task>><<steering>>');
});
