// The page of examples/chat: a question, a refresh during its reply, a stop, an edit and a regenerate.
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createServer } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';

const busy = 120_000; // milliseconds that a step may take on a busy machine

async function freePort() {
  const listener = createServer().listen(0, '127.0.0.1');
  await once(listener, 'listening');
  const { port } = listener.address();
  await once(listener.close(), 'close');
  return port;
}

export default async ({ server, open }) => {
  await server.start({});
  const port = await freePort();
  const address = `http://127.0.0.1:${port}`;
  const env = { ...process.env, FASTPACA_ADDR: server.url, PORT: String(port), PYTHONPATH: '../../sdk/python/src' };
  const program = spawn(process.env.PYTHON, ['-B', '../../examples/chat/chat.py'], { env, stdio: 'inherit' });
  try {
    while (!(await fetch(address).catch(() => undefined))) {
      assert.equal(program.exitCode, null, 'the example has ended');
      await sleep(100);
    }
    await walk(await open(address), server.url);
  } finally {
    program.kill();
  }
};

async function walk(page, store) {
  page.setDefaultTimeout(busy);
  const replies = page.locator('#history .assistant');
  await page.getByLabel('Message').fill('Count!');
  await page.getByRole('button', { name: 'Send' }).click();
  await page.locator('#draft', { hasText: '1 2 3' }).waitFor();
  await page.reload();
  await page.locator('#draft', { hasText: /^1 2 3 4 5/ }).waitFor();
  await page.getByRole('button', { name: 'Stop' }).click();
  await replies.filter({ hasText: /^1 2 3 4 5/ }).waitFor();
  await page.locator('#draft:empty').waitFor({ state: 'attached' });

  page.once('dialog', dialog => dialog.accept('<b>Hello</b>'));
  await page.getByRole('button', { name: 'Edit' }).click();
  const reply = replies.filter({ hasText: 'I can see 1 of our messages. You wrote: <b>Hello</b>' });
  const first = await reply.elementHandle();
  await page.getByRole('button', { name: 'Regenerate' }).click();
  await first.waitForElementState('hidden');
  await reply.waitFor();
  assert.equal(await page.locator('#history p').count(), 2);

  await page.goto(`${store}/#/c/demo`);
  await page.getByRole('button', { name: /^What it saw/ }).click();
  await page.getByText('the model saw 1 message').waitFor();
}
