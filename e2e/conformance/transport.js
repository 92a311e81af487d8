// The driver of the TypeScript client for the shared transport cases; see e2e/transport.
import { FastpacaError, createClient } from '@fastpaca/fastpaca';

const [kind, call, timeoutMs, clients] = process.argv.slice(2);
let fetch;
if (kind === 'node') fetch = (await import('@fastpaca/fastpaca/node')).nodeFetch();
else if (process.env.HTTP_PROXY) fetch = (await import('@fastpaca/fastpaca/proxy')).proxyFetch();
const chat = () => createClient({ fetch, timeoutMs: Number(timeoutMs) }).conversation('c');
const calls = {
  append: () => chat().append({ role: 'user', content: 'hi' }),
  delete: () => chat().delete(),
  purge: () => chat().purge(),
  window: () => chat().window(),
};
try {
  for (let i = 0; i < Number(clients); i++) await calls[call]();
  console.log('ok');
} catch (error) {
  if (!(error instanceof FastpacaError)) throw error;
  console.log(`error: ${error.message}`);
}
