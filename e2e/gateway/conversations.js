// Holds a long conversation with one SDK: node conversations.js NAME. Half of the turns stream.
import assert from 'node:assert/strict';

const [name] = process.argv.slice(2);
const { FASTPACA_URL: url, FASTPACA_API_KEY: apiKey, TURNS: turns } = process.env;
const defaultHeaders = { 'X-Fastpaca-Context': name };
const parameters = { type: 'object', properties: { n: { type: 'number' } }, required: ['n'], additionalProperties: false };

// Each returns a function that asks a question, runs the tools, and returns the reply.
const clients = {
  // It resends its whole history, as the SDK has returned it.
  async chat() {
    const { default: OpenAI } = await import('openai');
    const { completions } = new OpenAI({ baseURL: `${url}/v1`, apiKey, defaultHeaders }).chat;
    let history = [{ role: 'system', content: 'Answer briefly.' }];
    return async (content, stream) => {
      const messages = [...history, { role: 'user', content }];
      for (;;) {
        const request = { model: 'gpt-5', messages, tools: [{ type: 'function', function: { name: 'lookup', parameters } }] };
        const { message } = (await (stream ? completions.stream(request).finalChatCompletion() : completions.create(request))).choices[0];
        messages.push(message);
        if (!message.tool_calls?.length) {
          history = messages;
          return message.content;
        }
        for (const call of message.tool_calls) {
          messages.push({ role: 'tool', tool_call_id: call.id, content: `found ${JSON.parse(call.function.arguments).n}` });
        }
      }
    };
  },

  // It sends only new messages for a while, and then its whole history.
  async anthropic() {
    const { default: Anthropic } = await import('@anthropic-ai/sdk');
    const client = new Anthropic({ baseURL: url, apiKey, defaultHeaders });
    const history = [];
    return async (question, stream) => {
      for (let content = question; ;) {
        const input = { role: 'user', content };
        const request = {
          model: 'claude-opus-5', max_tokens: 100, system: 'Answer briefly.', tools: [{ name: 'lookup', input_schema: parameters }],
          messages: history.length % 100 < 50 ? [input] : [...history, input],
        };
        const message = await (stream ? client.messages.stream(request).finalMessage() : client.messages.create(request));
        history.push(input, { role: 'assistant', content: message.content });
        content = message.content.filter(block => block.type === 'tool_use')
          .map(call => ({ type: 'tool_result', tool_use_id: call.id, content: `found ${call.input.n}` }));
        if (content.length === 0) return message.content[0].text;
      }
    };
  },

  async agents() {
    const { default: OpenAI } = await import('openai');
    const { Agent, run, setDefaultOpenAIClient, tool } = await import('@openai/agents');
    setDefaultOpenAIClient(new OpenAI({ baseURL: `${url}/v1`, apiKey }));
    const lookup = tool({ name: 'lookup', description: 'Looks a number up.', parameters, execute: ({ n }) => `found ${n}` });
    const agent = new Agent({ name: 'Stock', instructions: 'Answer briefly.', tools: [lookup] });
    let continues = { conversationId: name };
    return async (question, stream) => {
      const result = await run(agent, question, { stream, ...continues });
      if (stream) await result.completed;
      continues = Number(question.split(' ')[1]) % 20 < 10 ? { conversationId: name } : { previousResponseId: result.lastResponseId };
      return result.finalOutput;
    };
  },
};

const ask = await clients[name]();
for (let n = 1; n <= Number(turns); n++) {
  const question = `question ${n}`;
  assert.equal(await ask(question, n % 8 < 4), `reply to ${question}`);
  if (n === 5) await assert.rejects(ask('break', true), /nothing was stored/);
}
