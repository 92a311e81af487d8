// Every model call of the OpenAI Agents SDK's runner stays within the session's budget.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Agent, Usage, run, setTracingDisabled, tool } from '@openai/agents';
import { FastpacaSession } from '@fastpaca/fastpaca/openai-agents';
import { z } from 'zod';
import { BUDGET, QUESTIONS, STEPS, checkPrompts, resultOf } from '../budget.js';

setTracingDisabled(true);
const baseUrl = process.env.FASTPACA_URL;
const said = text => ({ type: 'message', role: 'assistant', status: 'completed', content: [{ type: 'output_text', text }] });
const textOf = ({ content, output, arguments: args }) => output?.text ?? args ?? content[0].text ?? content;
const shelf = tool({ name: 'shelf', description: '', parameters: z.object({ n: z.number() }), execute: ({ n }) => resultOf(n) });

/** Returns an agent whose first `steps` replies call the tool, and the inputs that it gets. */
function clerk(steps) {
  const inputs = [];
  const getResponse = async ({ input }) => {
    const n = inputs.push(input);
    const call = { type: 'function_call', callId: `c${n}`, name: 'shelf', arguments: JSON.stringify({ n }) };
    return { usage: new Usage(), output: [n <= steps ? call : said('Done.')] };
  };
  return { inputs, agent: new Agent({ name: 'Clerk', tools: [shelf], model: { getResponse } }) };
}

const runWith = (session, agent, input) => run(agent, input, { session, callModelInputFilter: session.inputFilter, maxTurns: STEPS + 1 });

test('a long tool loop, and a message of twice the budget', async () => {
  const { agent, inputs } = clerk(STEPS);
  const session = new FastpacaSession({ baseUrl, budgetTokens: BUDGET });
  for (const question of QUESTIONS) await runWith(session, agent, question);
  await checkPrompts(inputs.map(input => input.map(textOf)));
  for (const input of inputs) {
    const ids = type => input.filter(item => item.type === type).map(({ callId }) => callId);
    assert.deepEqual(ids('function_call_result'), ids('function_call'));
  }
  assert.equal((await session.getItems(1000)).length, 2 * STEPS + 2 * QUESTIONS.length, 'all items are stored');
});

test('a window that fits is not cut, and the input of a run is stored whole', async () => {
  const { agent, inputs } = clerk(0);
  const session = new FastpacaSession({ baseUrl, budgetTokens: BUDGET });
  const exchanges = count => Array.from({ length: count }, (_, n) => [{ role: 'user', content: `${n} ${'information '.repeat(250)}` }, said(`${n}`)]).flat();
  await session.addItems(exchanges(10));
  await runWith(session, agent, 'And now?');
  assert.equal(inputs[0].length, 21);
  await runWith(session, agent, [...exchanges(30).slice(20), { role: 'user', content: 'And these?' }]);
  assert.equal((await session.getItems(1000)).length, 22 + 42);
});
