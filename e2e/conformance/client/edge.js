// Runs anywhere.js in Vercel's edge runtime, which has the standards of the web and no more:
// node --experimental-vm-modules edge.js URL
import { readFile } from 'node:fs/promises';
import { SourceTextModule } from 'node:vm';
import { fileURLToPath } from 'node:url';
import { EdgeVM } from '@edge-runtime/vm';
import { expected } from './anywhere.js';

const { context } = new EdgeVM();
const modules = new Map();

function load(url) {
  if (!modules.has(url)) {
    const text = readFile(fileURLToPath(url), 'utf8');
    modules.set(
      url,
      text.then(code => new SourceTextModule(code, { context, identifier: url })),
    );
  }
  return modules.get(url);
}

async function start(url) {
  const module = await load(url);
  await module.link((name, parent) => load(new URL(name, parent.identifier).href));
  await module.evaluate();
  return module.namespace;
}

const client = await start(import.meta.resolve('@fastpaca/fastpaca'));
const { program } = await start(new URL('anywhere.js', import.meta.url).href);
const result = await program(client, { baseUrl: process.argv[2] }, 'edge');
if (result !== expected) throw new Error(`${result} is not ${expected}`);
console.log('all as expected');
