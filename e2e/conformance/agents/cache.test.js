// A run reads only what is new, although its instructions give the model another cut than the runner.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Agent, Runner, Usage } from '@openai/agents';
import { createClient } from '@fastpaca/fastpaca';
import { FastpacaSession } from '@fastpaca/fastpaca/openai-agents';

const words = count => ' word'.repeat(count);
const said = text => ({ type: 'message', role: 'assistant', status: 'completed', content: [{ type: 'output_text', text }] });

test('a run with instructions does not read a full window again', async () => {
  let read = 0;
  const watch = async (url, init) => {
    const response = await fetch(url, init);
    read += (await response.clone().text()).length;
    return response;
  };
  const options = { client: createClient({ baseUrl: process.env.FASTPACA_URL, fetch: watch }), sessionId: crypto.randomUUID(), budgetTokens: 30_000 };
  const exchange = n => [{ role: 'user', content: `${n}${words(60)}` }, said(words(240))];
  await new FastpacaSession(options).addItems(Array.from({ length: 150 }, (_, n) => exchange(n)).flat());
  const model = { getResponse: async () => ({ usage: new Usage(), output: [said('Done.')] }) };
  const agent = new Agent({ name: 'Clerk', instructions: words(8000), model });
  for (const question of ['One?', 'Two?']) {
    read = 0;
    await new Runner({ tracingDisabled: true }).run(agent, question, new FastpacaSession(options).runOptions());
  }
  assert.ok(read < 30_000, `${read} characters`);
});
