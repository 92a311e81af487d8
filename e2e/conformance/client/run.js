// Runs anywhere.js with Node.js, Deno or Bun: run.js URL NAME
import * as client from '@fastpaca/fastpaca';
import { expected, program } from './anywhere.js';

const [url, name] = globalThis.Deno?.args ?? process.argv.slice(2);
const result = await program(client, { baseUrl: url }, name);
if (result !== expected) throw new Error(`${result} is not ${expected}`);
console.log('all as expected');
