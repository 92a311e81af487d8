// Runs an SDK's own agent loop with its defaults: node runners.js NAME MODE. The client keeps the
// history, and names its context in the base URL. The fourth question needs a tool.
import assert from 'node:assert/strict';

const [name, mode] = process.argv.slice(2);
const { FASTPACA_URL: url, FASTPACA_API_KEY: apiKey } = process.env;
const baseURL = `${url}/v1/gateway/${name}-${mode}`;
const defaultHeaders = { 'X-Fastpaca-History': mode };
const parameters = { type: 'object', properties: { n: { type: 'number' } }, required: ['n'], additionalProperties: false };
const lookup = { name: 'lookup', description: 'Looks a number up.' };

// Each returns a function that asks a question, and returns the reply.
const clients = {
  async runner() {
    const { default: Anthropic } = await import('@anthropic-ai/sdk');
    const { betaTool } = await import('@anthropic-ai/sdk/helpers/beta/json-schema');
    const client = new Anthropic({ baseURL, apiKey, defaultHeaders });
    const tools = [betaTool({ ...lookup, inputSchema: parameters, run: ({ n }) => `found ${n}` })];
    let messages = [];
    return async content => {
      const runner = client.beta.messages.toolRunner({ model: 'claude-opus-5', max_tokens: 100, tools, messages: [...messages, { role: 'user', content }] });
      const reply = await runner.runUntilDone();
      messages = runner.params.messages;
      return reply.content[0].text;
    };
  },

  // The guardrail and the agent get the same history at the same time.
  async guardrail() {
    const { default: OpenAI } = await import('openai');
    const { Agent, run, setDefaultOpenAIClient, tool, user } = await import('@openai/agents');
    setDefaultOpenAIClient(new OpenAI({ baseURL: `${baseURL}/v1`, apiKey, defaultHeaders }));
    const reviewer = new Agent({ name: 'Reviewer', instructions: 'Review the question.' });
    const review = async ({ input }) => ({ tripwireTriggered: (await run(reviewer, input)).finalOutput !== 'verdict' });
    const agent = new Agent({
      name: 'Stock', instructions: 'Answer briefly.', inputGuardrails: [{ name: 'review', execute: review }],
      tools: [tool({ ...lookup, parameters, execute: ({ n }) => `found ${n}` })],
    });
    let history = [];
    return async question => {
      const result = await run(agent, [...history, user(question)]);
      history = result.history;
      return result.finalOutput;
    };
  },
};

const ask = await clients[name]();
for (let n = 1; n <= 6; n++) {
  assert.equal(await ask(`question ${n}`), `reply to question ${n}`);
}
