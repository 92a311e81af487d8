// What version 0.2 of the adapters stored still loads, and can be continued.
import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { test } from 'node:test';
import { Command } from '@langchain/langgraph';
import { client, graph, read, session, thread } from './scenes.js';

const fixture = JSON.parse(await readFile(process.env.FIXTURE, 'utf8'));
for (const { id, settings, messages } of fixture.contexts) {
  await client.context(id, settings);
  await client.request('POST', `/contexts/${encodeURIComponent(id)}/messages`, { query: { import: true }, body: { messages } });
}

test('everything reads as it did', async () => assert.deepEqual(await read(), fixture.read));

test('an old session keeps to its budget', async () => {
  assert.deepEqual(await session({ budgetTokens: 350 }).getItems(), fixture.read.items.slice(6));
});

test('an interrupted thread resumes, and becomes a conversation', async () => {
  await graph({ context: { metadata: { user: 'u7' } } }).invoke(new Command({ resume: 'Sent.' }), thread);
  const { values } = await graph().getState(thread);
  const texts = ['In stock?', 'Yes.', 'wait', 'Sent.'];
  assert.deepEqual([values.topic, values.messages.map(({ text }) => text)], ['A-19', texts]);
  const context = client.conversation('langgraph:released%2Fgraph');
  assert.deepEqual((await context.window()).messages.map(({ content }) => content), texts);
  assert.deepEqual((await context.info()).metadata, { user: 'u7' });
  const messagesOf = states => states.map(({ id, messages }) => [id, messages]);
  assert.deepEqual(messagesOf((await read()).states.slice(1)), messagesOf(fixture.read.states));
});
