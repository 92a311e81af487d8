// Runs the routes of the manual in $DOCS, whose model is a name that the AI SDK looks up.
import assert from 'node:assert/strict';
import { readFile, writeFile } from 'node:fs/promises';
import { stripTypeScriptTypes } from 'node:module';
import { test } from 'node:test';
import { Page, model, stored, textOf, until, words } from './rig.js';

process.env.FASTPACA_ADDR = process.env.FASTPACA_URL;
/** Stands in for `next/server`. */
const NEXT = 'data:text/javascript,export const awaited = []; export const after = task => awaited.push(task)';

test('the routes of the manual', async () => {
  const prompts = [];
  globalThis.AI_SDK_DEFAULT_PROVIDER = { languageModel: name => model(({ prompt }) => (prompts.push(prompt), words(`I am ${name}.`))) };
  const manual = await readFile(`${process.env.DOCS}/ai-sdk-reference.md`, 'utf8');
  const examples = [...manual.matchAll(/```ts\n(.*?)```/gs)];
  assert.equal(examples.length, 3);
  const routes = await Promise.all(examples.map(async ([, code], n) => {
    await writeFile(new URL(`route-${n}.mjs`, import.meta.url), stripTypeScriptTypes(code).replace('next/server', NEXT));
    return import(`./route-${n}.mjs`);
  }));
  const { POST, GET, DELETE } = { ...routes[0], ...routes[1] };
  const params = Promise.resolve({ id: 'route' });
  const page = new Page('route', request => ({ POST, GET })[request.method](request, { params }));
  await page.sendMessage({ text: 'Who are you?' });
  assert.match(textOf(page.messages[1]), /^I am \S+\.$/);
  assert.equal((await import(NEXT)).awaited.length, 1);
  await page.resumeStream();
  assert.equal((await DELETE(new Request('http://app'), { params })).status, 204);
  await until(() => page.status === 'ready');
  await page.sendMessage({ text: 'many words and '.repeat(3000) }); // more than the server's default budget
  await page.sendMessage({ text: 'And now?' });
  assert.equal(prompts.at(-1).length, 5);

  const own = new Page('route-own', routes[2].POST);
  for (const text of ['One.', 'Two.', 'Three.']) await own.sendMessage({ text });
  assert.equal(own.text.length, 6);
  assert.deepEqual(await stored('route-own'), own.text);
});
