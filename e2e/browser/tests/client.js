// The client of sdk/typescript in pages of another site, with a token. The server dies meanwhile.
import assert from 'node:assert/strict';
import { fileURLToPath } from 'node:url';
import { API, ModuleKind, ScriptTarget } from 'typescript/sync';

const sources = new URL('../../../sdk/typescript/src/', import.meta.url);
const compilerOptions = { target: ScriptTarget.ES2024, module: ModuleKind.ESNext };

/** Serves the client's modules to a page, as a bundler would. */
const serveClient = (page, compiler) =>
  page.route('**/client/*.js', async route => {
    const name = route.request().url().split('/').at(-1).replace('.js', '.ts');
    const { outputText } = compiler.transpileModuleFromFile(fileURLToPath(new URL(name, sources)), { compilerOptions });
    await route.fulfill({ contentType: 'text/javascript', body: outputText });
  });

const begin = async ({ baseUrl, apiKey }) => {
  const { createClient } = await import('/client/index.js');
  window.chat = await createClient({ baseUrl, apiKey }).context('chat');
  window.seen = [];
  window.text = '';
  (async () => {
    for await (const event of chat.events({ cursor: 0, drafts: true })) {
      if (event.type === 'message') seen.push(event.message.content);
      if (event.type === 'draft') text = event.offset ? text + event.text : event.text;
    }
  })();
};

export default async ({ server, open, other }) => {
  using compiler = new API();
  const headers = { Authorization: 'Bearer key' };
  await server.start({
    FASTPACA_API_KEY: 'key',
    FASTPACA_TOKEN_SECRET: 'x'.repeat(32),
    FASTPACA_ALLOWED_ORIGINS: other,
  });
  await server.api('/v1/contexts/chat', {}, { method: 'PUT', headers });
  const { token } = await server.api(
    '/v1/tokens',
    { contexts: ['chat'], scopes: ['read', 'append', 'draft'] },
    { headers },
  );
  const [writer, reader] = [await open(other + '/blank.html'), await open(other + '/blank.html')];
  for (const page of [writer, reader]) {
    await serveClient(page, compiler);
    await page.evaluate(begin, { baseUrl: server.url, apiKey: token });
  }

  await writer.evaluate(() => chat.append({ role: 'user', content: 'In stock?' }));
  await writer.evaluate(() => (window.draft = chat.draft()).write('Yes, '));
  await reader.waitForFunction(() => text === 'Yes, ');
  await server.kill();
  await writer.evaluate(() => draft.write('17 😀'));
  const ended = writer.evaluate(() => draft.end({ role: 'assistant', content: 'Yes, 17 😀' }));
  await server.start();
  assert.equal((await ended).seq, 2);
  for (const page of [writer, reader]) {
    await page.waitForFunction(() => seen.length === 2);
    assert.deepEqual(await page.evaluate(() => seen), ['In stock?', 'Yes, 17 😀']);
  }

  const refused = await writer.evaluate(() => chat.purge().catch(error => error.code));
  assert.equal(refused, 'forbidden', 'the token does not allow it');
};
