// Programs replace the client with fakes, spies and subclasses.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { AIMessage } from '@langchain/core/messages';
import { FastpacaSessionStore } from '@fastpaca/fastpaca/claude';
import { FastpacaChatMessageHistory, FastpacaSaver } from '@fastpaca/fastpaca/langgraph';
import { FastpacaSession } from '@fastpaca/fastpaca/openai-agents';

const message = { role: 'user', content: 'Hi' };
/** Has every member, like the deep mocks of test libraries. */
const deepMock = new Proxy(() => {}, { get: () => deepMock });

for (const [kind, transport] of Object.entries({ plain: undefined, deep: deepMock })) {
  test(`adapters write to a ${kind} fake`, async t => {
    const write = t.mock.fn(async () => ({ results: [] }));
    const chat = { transport, append: write, upsert: write, rewrite: write };
    const client = { transport, context: async () => chat };
    await new FastpacaChatMessageHistory({ client: { ...client, conversation: () => chat }, sessionId: 's' }).addMessage(new AIMessage('Hello'));
    await new FastpacaSession({ client }).addItems([message]);
    await new FastpacaSession({ client }).replaceHistoryWithCompaction([message]);
    await new FastpacaSessionStore({ client }).append({ projectKey: 'p', sessionId: 's' }, [{ type: 'user', uuid: 'u', message }]);
    assert.equal(write.mock.callCount(), 4);
    assert.equal(typeof new FastpacaSaver({ client }).preModelHook({ budgetTokens: 500 }), 'function');
  });
}

test('a history writes to a spy that returns nothing', async t => {
  const chat = { append: t.mock.fn(async () => {}) };
  const client = { context: async () => chat, conversation: () => chat };
  await new FastpacaChatMessageHistory({ client, sessionId: 's' }).addMessage(new AIMessage('Hello'));
  assert.equal(chat.append.mock.callCount(), 1);
});
