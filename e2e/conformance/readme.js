// Runs the examples of the client's README that need other packages.
import assert from 'node:assert/strict';
import { readFile, writeFile } from 'node:fs/promises';

process.env.FASTPACA_ADDR = process.env.FASTPACA_URL;

// In the place of the Claude Agent SDK, whose program asks Claude
await writeFile('readme-query.mjs', `export async function* query({ prompt, options: { sessionStore, resume } }) {
  const key = { projectKey: 'p', sessionId: resume ?? crypto.randomUUID() };
  await sessionStore.append(key, [{ type: 'user', uuid: crypto.randomUUID(), message: { role: 'user', content: prompt } }]);
  yield { type: 'result', session_id: key.sessionId, result: (await sessionStore.load(key)).map(entry => entry.message.content).join(' ') };
}`);

const readme = await readFile('node_modules/@fastpaca/fastpaca/README.md', 'utf8');
const examples = [...readme.matchAll(/```ts\n(.*?)```/gs)].map(([, code]) => code);
const printed = [];
console.log = (...values) => printed.push(values.join(' '));
for (const [n, code] of examples.entries()) {
  const own = code.replace('@anthropic-ai/claude-agent-sdk', './readme-query.mjs');
  await writeFile(`readme-${n}.mjs`, own);
  await import(`./readme-${n}.mjs`);
}
assert.deepEqual(printed, ['true', 'true', 'Is the A-19 in stock?', 'Is the A-19 in stock? And the B-20?']);
process.stdout.write('all as expected\n');
