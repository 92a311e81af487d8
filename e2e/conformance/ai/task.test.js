// A task, three clarifications, and two runs with reasoning.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { streamText, tool } from 'ai';
import { z } from 'zod';
import { answerChat } from '@fastpaca/fastpaca/ai';
import { call, client, model, words } from './rig.js';

// The SDK's own work grows with the square of the steps, so the full length is for TASK_STEPS=300.
const STEPS = Number(process.env.TASK_STEPS ?? 15);

test('every call has the task', async () => {
  const id = `task-${crypto.randomUUID()}`;
  await client.context(id, { budget: 2000, policy: { strategy: 'budget' } });
  const tools = { read: tool({ inputSchema: z.object({}), execute: () => 'invoice '.repeat(200) }) };
  const said = [];
  const calls = [];
  let left = 0;
  const brain = model(async function* ({ prompt }) {
    const text = JSON.stringify(prompt);
    calls.push({ lacks: said.filter(question => !text.includes(question)), steps: prompt.filter(({ role }) => role === 'tool').length });
    yield { type: 'reasoning-start', id: 'r' };
    yield { type: 'reasoning-delta', id: 'r', delta: 'Let me see.' };
    yield { type: 'reasoning-end', id: 'r' };
    if (left === 0) return yield* words('Anything else?');
    left--;
    yield call('read', {}, `call_${calls.length}`);
  });
  const answer = ({ args }) => streamText({ model: brain, ...args, stopWhen: () => false });

  const plot = { 'Audit the ledger': 0, 'Year 2025': 0, 'In euros': 0, 'All suppliers': 0, 'go ahead': STEPS, continue: STEPS };
  for (const [text, steps] of Object.entries(plot)) {
    said.push(text);
    left = steps;
    const message = { id: crypto.randomUUID(), role: 'user', parts: [{ type: 'text', text }] };
    const response = await answerChat({ id, message }, answer, { client, tools });
    assert.doesNotMatch(await response.text(), /"type":"error"/);
  }
  assert.equal(calls.length, said.length + 2 * STEPS);
  assert.deepEqual(calls.filter(({ lacks, steps }) => lacks.length > 0 || steps >= 10), []);
});
