// Kills nodes while each adapter works, again and again. Afterwards everything is there once.
import assert from 'node:assert/strict';
import { AIMessage, HumanMessage } from '@langchain/core/messages';
import { MemorySession } from '@openai/agents';
import { createClient } from '@fastpaca/fastpaca';
import { FastpacaChatMessageHistory, FastpacaSaver } from '@fastpaca/fastpaca/langgraph';
import { FastpacaSession } from '@fastpaca/fastpaca/openai-agents';
import { FastpacaSessionStore } from '@fastpaca/fastpaca/claude';
import { server } from './server.js';

const ROUNDS = 3;
// A busy machine starts slowly
const client = createClient({ baseUrl: server.urls, timeoutMs: 120_000 });
await server.start();

// Each worker does its step n. At the end it has what is there, and what should be.
const workers = {
  claude() {
    const store = new FastpacaSessionStore({ client });
    const key = { projectKey: 'p', sessionId: crypto.randomUUID() };
    const entries = [];
    return {
      async step(n) {
        const more = [{ type: 'user', uuid: crypto.randomUUID(), message: { role: 'user', content: `${n}` } }, { type: 'mode', n }];
        await store.append(key, more);
        entries.push(...more);
      },
      end: async () => [await store.load(key), entries],
    };
  },
  agents() {
    const session = new FastpacaSession({ client });
    const memory = new MemorySession();
    return {
      async step(n) {
        for (const each of [session, memory]) {
          await each.addItems([{ type: 'message', role: 'user', content: `${n}` }, { type: 'message', role: 'user', content: 'away' }]);
          assert.equal((await each.popItem()).content, 'away');
        }
      },
      end: async () => [await session.getItems(), await memory.getItems()],
    };
  },
  langchain() {
    const history = new FastpacaChatMessageHistory({ client, sessionId: crypto.randomUUID() });
    const texts = [];
    return {
      async step(n) {
        await history.addMessages([new HumanMessage(`${n}`), new AIMessage(`answer ${n}`)]);
        texts.push(`${n}`, `answer ${n}`);
      },
      end: async () => [(await history.getMessages()).map(message => message.text), texts],
    };
  },
  langgraph() {
    const saver = new FastpacaSaver({ client });
    let config = { configurable: { thread_id: crypto.randomUUID(), checkpoint_ns: '' } };
    const thread = config;
    const ids = [];
    return {
      async step(n) {
        const id = `${n}`.padStart(9, '0');
        const checkpoint = { v: 4, id, ts: '2026-01-24T12:00:15.120Z', channel_values: { n }, channel_versions: { n: n + 1 }, versions_seen: {} };
        config = await saver.put(config, checkpoint, { source: 'loop', step: n, parents: {} }, { n: n + 1 });
        await saver.putWrites(config, [['n', n]], 'task');
        ids.unshift([id, n, [['task', 'n', n]]]);
      },
      async end() {
        const found = [];
        for await (const { checkpoint, pendingWrites } of saver.list(thread)) {
          found.push([checkpoint.id, checkpoint.channel_values.n, pendingWrites]);
        }
        return [found, ids];
      },
    };
  },
};

let going = true;
const steps = {};
const works = Object.entries(workers).map(async ([name, make]) => {
  const worker = make();
  for (steps[name] = 0; going; steps[name]++) await worker.step(steps[name]);
  const [found, expected] = await worker.end();
  assert.deepEqual(found, expected, name);
});
const all = Promise.all(works);

/** Waits until each worker has done two more steps: at least one of them began after the call. */
async function progress() {
  const goals = Object.entries(steps).map(([name, done]) => [name, done + 2]);
  while (goals.some(([name, goal]) => steps[name] < goal)) {
    await Promise.race([all, new Promise(resolve => setTimeout(resolve, 5))]);
  }
}
for (let round = 0; round < ROUNDS; round++) {
  const node = round % server.urls.length;
  await progress();
  await server.kill(node);
  if (server.urls.length > 1) await progress(); // the others go on
  await server.start(null, node);
}
await progress();
going = false;
await all;
console.log('all as expected');
