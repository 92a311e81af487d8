/** The TypeScript application of the benchmark of turns. ../doc.go describes its arguments and its protocol. */
import { createInterface } from 'node:readline';
import { createClient } from '../../../sdk/typescript/src/index.js';
import { nodeFetch } from '../../../sdk/typescript/src/node.js';
import type { Message } from './rival.js';

/** Stores messages, and returns the window. */
type Turn = (chat: string, messages: Message[], budget: number) => Promise<Message[]>;

interface Batch {
  budget: number;
  turns: { chat: string; messages: Message[] }[];
}

interface Result {
  cpu: number;
  messages: number;
  bytes: number;
}

async function open(store: string, address: string): Promise<Turn> {
  if (store === 'redis' || store === 'kept') {
    // Only the rivals load a vocabulary, whose objects would also slow the garbage collector of the others.
    const { Rival } = await import('./rival.js');
    const rival = new Rival(address, store === 'kept');
    return (chat, messages, budget) => rival.turn(chat, messages, budget);
  }
  if (store !== 'fastpaca' && store !== 'node-fetch') throw new Error(`unknown store ${store}`);
  const client = createClient({ baseUrl: `http://${address}`, fetch: store === 'node-fetch' ? nodeFetch() : undefined });
  return async (chat, messages) => {
    const window = await client.conversation(chat).turn<Message>(messages, { format: 'openai' });
    return window.messages;
  };
}

async function take(batch: Batch, turn: Turn): Promise<Result> {
  const result = { cpu: 0, messages: 0, bytes: 0 };
  const before = process.cpuUsage();
  for (const { chat, messages } of batch.turns) {
    const window = await turn(chat, messages, batch.budget);
    const request = Buffer.from(JSON.stringify({ model: 'm', messages: window }));
    result.messages += window.length;
    result.bytes += request.length;
  }
  const { user, system } = process.cpuUsage(before);
  result.cpu = (user + system) / 1e6;
  return result;
}

const [store, address] = process.argv.slice(2);
const turn = await open(store, address);
for await (const line of createInterface({ input: process.stdin })) {
  console.log(JSON.stringify(await take(JSON.parse(line), turn)));
}
process.exit(); // the connection to Redis would keep the process alive
