// Every request that an adapter needs to store a reply is begun work, and that of a new turn is not.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createClient } from '@fastpaca/fastpaca';
import { answerChat, loadChat, saveChat } from '@fastpaca/fastpaca/ai';
import { FastpacaSessionStore } from '@fastpaca/fastpaca/claude';
import { FastpacaChatMessageHistory, FastpacaSaver } from '@fastpaca/fastpaca/langgraph';
import { FastpacaSession } from '@fastpaca/fastpaca/openai-agents';
import { AIMessage } from '@langchain/core/messages';
import { emptyCheckpoint } from '@langchain/langgraph-checkpoint';

const owner = { user: 'u7' };
const say = (role, id = role) => ({ id, role, parts: [{ type: 'text', text: 'Hello' }] });

/** Returns a client, and a list that says for each of its requests whether that is begun work, or has another `mark`. */
function watchedClient(mark = 'begun') {
  const client = createClient({ baseUrl: process.env.FASTPACA_URL });
  const { throttle, classifier } = client.transport;
  const [run, workOf] = [throttle.run.bind(throttle), classifier.workOf.bind(classifier)];
  const begun = [];
  classifier.workOf = (method, target, json) => {
    const work = workOf(method, target, json);
    if (!target.includes('/drafts/')) begun.push(work[mark]); // a reply is stored without its pieces, too
    return work;
  };
  throttle.run = (call, attempt) => {
    call.classify();
    return run(call, attempt);
  };
  return { client, begun };
}

const WRITES = {
  append: (client, id) => client.conversation(id).append(say('assistant'), { create: true, context: { ttlSeconds: 600 } }),
  saveChat: (client, id) => saveChat({ id, messages: [say('user'), say('assistant')] }, { client, owner }),
  history: (client, sessionId) => new FastpacaChatMessageHistory({ client, owner, sessionId }).addMessage(new AIMessage('Hello')),
  claude: (client, sessionId) => new FastpacaSessionStore({ client, owner }).append({ projectKey: 'p', sessionId }, [{ type: 'last-prompt' }]),
  async draft(client, id, begun) {
    const chat = await client.context(id, {});
    begun.length = 0;
    await chat.draft().end(say('narrator'));
  },
  async agents(client, sessionId) {
    const session = new FastpacaSession({ client, owner, sessionId });
    const items = [{ type: 'unknown' }];
    await session.addItems(items);
    await session.applyHistoryTransaction({ operationId: '1', transaction: { type: 'append_items', items } });
    await session.replaceHistoryWithCompaction(items);
  },
  async langgraph(client, thread_id) {
    const saver = new FastpacaSaver({ client, owner });
    const config = await saver.put({ configurable: { thread_id } }, emptyCheckpoint(), {}, {});
    await saver.putWrites(config, [['messages', [new AIMessage('Hello')]]], 'task');
  },
  async 'answerChat after a conflict'(client, id, begun) {
    const model = async () => {
      await client.conversation(id).append(say('user', 'meanwhile'));
      assert.deepEqual(new Set(begun.splice(0)), new Set([false]));
      return ReadableStream.from([{ type: 'text-start', id: 't' }, { type: 'text-delta', id: 't', delta: 'Paid' }, { type: 'text-end', id: 't' }]);
    };
    const response = await answerChat({ id, message: say('user') }, model, { client, owner });
    assert.match(await response.text(), /Paid/);
  },
};

for (const [name, write] of Object.entries(WRITES)) {
  test(name, async () => {
    const { client, begun } = watchedClient();
    const id = `chat:${crypto.randomUUID()}`;
    await write(client, id, begun);
    assert.deepEqual(new Set(begun.splice(0)), new Set([true]));
    await client.conversation(id).turn(say('user', 'next'), { create: true });
    assert.deepEqual(begun, [false]);
  });
}

/** The read with which each framework begins a turn. */
const READS = {
  append: (client, id) => client.conversation(id).window(),
  saveChat: (client, id) => loadChat(id, { client }),
  history: (client, sessionId) => new FastpacaChatMessageHistory({ client, sessionId }).getMessages(),
  claude: (client, sessionId) => new FastpacaSessionStore({ client }).load({ projectKey: 'p', sessionId }),
  agents: (client, sessionId) => new FastpacaSession({ client, sessionId }).getItems(),
  langgraph: (client, thread_id) => new FastpacaSaver({ client }).getTuple({ configurable: { thread_id } }),
};

for (const [name, read] of Object.entries(READS)) {
  test(`${name} is the client's own reply only after its read`, async () => {
    const { client, begun: own } = watchedClient('own');
    const id = `chat:${crypto.randomUUID()}`;
    await WRITES[name](client, id);
    assert.deepEqual(new Set(own), new Set([false]));
    await read(client, id);
    own.length = 0;
    await WRITES[name](client, id);
    assert.deepEqual(new Set(own), new Set([true]));
  });
}
