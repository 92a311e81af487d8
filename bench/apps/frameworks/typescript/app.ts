// An application on a framework. The package apps describes its arguments, input and output.
import { createInterface } from 'node:readline';

import { type Application, type Exchange, Script } from './script.js';

interface Scene {
  chat: string;
  budget: number;
  exchanges: Exchange[];
}

interface Played {
  cpu: number;
  windows: number[][];
}

// A process loads only its own framework, since the others would slow its garbage collector.
const frameworks: Record<string, () => Promise<{ open: Application }>> = {
  langgraph: () => import('./langgraph.js'),
  agents: () => import('./agents.js'),
  ai: () => import('./ai.js'),
};

/** Returns the characters of the texts in a window, in any framework's format. */
function sizeOf(value: unknown): number {
  if (typeof value === 'string') return value.length;
  if (Array.isArray(value)) return value.reduce((sum: number, element) => sum + sizeOf(element), 0);
  if (typeof value !== 'object' || value === null) return 0;
  const fields = value as Record<string, unknown>;
  return sizeOf(fields.content ?? fields.text ?? fields.output ?? fields.value);
}

const [framework, store, address] = process.argv.slice(2);
const script = new Script();
const { open } = await frameworks[framework]();
const ask = await open(store, address, script);

async function play(scene: Scene): Promise<Played> {
  const windows: unknown[][] = [];
  const before = process.cpuUsage();
  for (const exchange of scene.exchanges) {
    script.begin(exchange, scene.budget);
    await ask(scene.chat, exchange.question);
    windows.push(script.windows);
  }
  const { user, system } = process.cpuUsage(before);
  return { cpu: (user + system) / 1e6, windows: windows.map(calls => calls.map(sizeOf)) };
}

for await (const line of createInterface({ input: process.stdin })) {
  console.log(JSON.stringify(await play(JSON.parse(line))));
}
process.exit(); // the connections would keep the process alive
