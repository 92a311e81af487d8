// Runs the examples of the client's README for frameworks, with stand-ins for what asks a model.
import assert from 'node:assert/strict';
import { readFile, writeFile } from 'node:fs/promises';
import { createServer } from 'node:http';
import { json } from 'node:stream/consumers';
import { Usage, setDefaultModelProvider } from '@openai/agents';

const say = async ({ input }) => ({
  usage: new Usage(),
  output: [{ type: 'message', role: 'assistant', status: 'completed', content: [{ type: 'output_text', text: `${input.length} items` }] }],
});
setDefaultModelProvider({ getModel: async () => ({ getResponse: say }) });

// Chat Completions, for LangChain's ChatOpenAI
const openai = createServer(async (request, response) => {
  const message = { role: 'assistant', content: `${(await json(request)).messages.length} messages` };
  response.setHeader('Content-Type', 'application/json');
  response.end(JSON.stringify({ id: crypto.randomUUID(), model: 'mock', choices: [{ index: 0, message, finish_reason: 'stop' }] }));
});
await new Promise(listening => openai.listen(0, '127.0.0.1', listening));
Object.assign(process.env, {
  FASTPACA_ADDR: process.env.FASTPACA_URL, OPENAI_API_KEY: 'mock', OPENAI_BASE_URL: `http://127.0.0.1:${openai.address().port}/v1`,
});

// In the place of the Claude Agent SDK, whose program asks Claude
await writeFile('readme-query.mjs', `export async function* query({ prompt, options: { sessionStore, resume } }) {
  const key = { projectKey: 'p', sessionId: resume ?? crypto.randomUUID() };
  await sessionStore.append(key, [{ type: 'user', uuid: crypto.randomUUID(), message: { role: 'user', content: prompt } }]);
  yield { type: 'result', session_id: key.sessionId, result: (await sessionStore.load(key)).map(entry => entry.message.content).join(' ') };
}`);

const readme = await readFile('node_modules/@fastpaca/fastpaca/README.md', 'utf8');
const examples = [...readme.matchAll(/```ts\n(.*?)```/gs)].map(([, code]) => code)
  .filter(code => /fastpaca\/(proxy|claude|openai-agents|langgraph)'/.test(code));
const printed = [];
console.log = (...values) => printed.push(values.join(' '));
for (const [n, code] of examples.entries()) {
  const own = code.replace('@anthropic-ai/claude-agent-sdk', './readme-query.mjs');
  await writeFile(`readme-${n}.mjs`, own);
  await import(`./readme-${n}.mjs`);
}
openai.close();
assert.deepEqual(printed, [
  'true', 'Is the A-19 in stock?', 'Is the A-19 in stock? And the B-20?', '1 items', '3 items', '1 messages', '3 messages',
]);
process.stdout.write('all as expected\n');
