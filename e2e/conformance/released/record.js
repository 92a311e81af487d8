// Prints a fixture: what the installed package stores in an empty server, and what it reads back.
import { client, read, write } from './scenes.js';

await write();
const contexts = [];
for await (const { id, token_budget, policy, metadata } of client.contexts({ order: 'id' })) {
  const { messages } = await client.request('GET', `/contexts/${encodeURIComponent(id)}/messages?limit=1000`);
  contexts.push({ id, settings: { token_budget, policy, metadata }, messages });
}
console.log(JSON.stringify({ contexts, read: await read() }).replaceAll('{"seq"', '\n{"seq"'));
