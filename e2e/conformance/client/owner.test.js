// With an owner, no call of an adapter reads or changes another user's chat.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { HumanMessage } from '@langchain/core/messages';
import { emptyCheckpoint } from '@langchain/langgraph-checkpoint';
import { FastpacaSessionStore } from '@fastpaca/fastpaca/claude';
import { FastpacaChatMessageHistory, FastpacaSaver } from '@fastpaca/fastpaca/langgraph';
import { FastpacaSession } from '@fastpaca/fastpaca/openai-agents';
import { all, chatGraph, client } from '../langgraph/rig.js';

const item = { role: 'user', content: 'Hi' };
const sharedSaver = new FastpacaSaver({ client, prefix: '', owner: config => config.configurable.owner });

/** Each returns the calls of an adapter for a chat. The first one creates it. */
const adapters = {
  FastpacaSession(sessionId, owner) {
    const session = new FastpacaSession({ client, sessionId, owner, budgetTokens: 1000 });
    return [
      () => session.addItems([item]),
      () => session.windowFilter({ modelData: { input: [item] } }),
      () => session.getItems(),
      () => session.getItems(1),
      () => session.replaceHistoryWithCompaction([item]),
      () => session.applyHistoryTransaction({ operationId: 'a', transaction: { type: 'append_items', items: [item] } }),
      () => session.popItem(),
      () => session.clearSession(),
    ];
  },
  FastpacaChatMessageHistory(sessionId, owner) {
    const history = new FastpacaChatMessageHistory({ client, sessionId, owner });
    return [() => history.addUserMessage('Hi'), () => history.getMessages(), () => history.clear()];
  },
  FastpacaSaver(id, owner) {
    const config = { configurable: { thread_id: id, owner } };
    return [
      () => chatGraph(sharedSaver).invoke({ messages: 'Hi' }, config),
      () => chatGraph(sharedSaver).updateState(config, { messages: 'Hi' }),
      () => all(chatGraph(sharedSaver).getStateHistory(config)),
      () => sharedSaver.window([new HumanMessage('Hi')], config),
      () => sharedSaver.put(config, emptyCheckpoint(), {}, {}),
      () => sharedSaver.putWrites({ configurable: { ...config.configurable, checkpoint_id: 'c' } }, [['a', 1]], 'task'),
      () => sharedSaver.deleteThread(id, config),
    ];
  },
  FastpacaSessionStore(prefix, owner) {
    const store = new FastpacaSessionStore({ client, prefix, owner });
    const key = { projectKey: 'p', sessionId: 's' };
    return [() => store.append(key, [{ type: 'user', message: item }]), () => store.load(key), () => store.delete(key)];
  },
};

for (const [name, callsOf] of Object.entries(adapters)) {
  test(name, async () => {
    const id = crypto.randomUUID();
    const own = callsOf(id, { user: 'u7' });
    await own[0]();
    const [{ id: created, metadata, version }] = await all(client.contexts({ prefix: id }));
    assert.equal(metadata.user, 'u7');
    for (const call of callsOf(id, { user: 'u8' })) await assert.rejects(call, { code: 'context_not_found' }, String(call));
    for (const owner of [{}, { user: undefined }]) await assert.rejects(async () => callsOf(id, owner)[1](), TypeError);
    assert.equal((await client.conversation(created).info()).version, version);
    for (const call of own) await call();
  });
}

test("lists have only the owner's chats", async () => {
  const [threads, sessions] = [crypto.randomUUID(), crypto.randomUUID()];
  await adapters.FastpacaSaver(`${threads}1`, { user: 'u7' })[0]();
  await adapters.FastpacaSessionStore(sessions, { user: 'u7' })[0]();
  for (const [user, count] of [['u7', 1], ['u8', 0]]) {
    const owner = { user };
    assert.equal((await all(new FastpacaSaver({ client, prefix: threads, owner }).list({}, { limit: 1 }))).length, count);
    assert.equal((await new FastpacaSessionStore({ client, prefix: sessions, owner }).listSessions('p')).length, count);
  }
});
