// examples/ai-chat shows each failure, loses nothing by it, and removes no history unasked.
import assert from 'node:assert/strict';
import { ask, askWithoutResponse, button, clickAndAnswer, runExample, sees, startAIChat, startProvider } from './examples.js';

export async function withFailures(server, browser) {
  const provider = await startProvider();
  const { address, stop } = await startAIChat(server, 'node', ['build/server.js'], provider.env);
  const create = (id, metadata) => server.api(`/v1/contexts/shop:${id}/messages?create=true`, { context: { metadata }, messages: [{ role: 'user', content: `About ${id}` }] });
  try {
    await runExample(browser, address, [providerFails, requestFails, staleWindow, secondWindow, listsAndDeletes, storeStops], { server, provider, create });
  } finally {
    stop();
    provider.stop();
  }
}

const texts = page => page.locator('li p').allInnerTexts();
const idle = page => button(page, 'Try again').waitFor();

async function exchange(page, question, text = `Re: ${question}`) {
  await ask(page, question);
  await sees(page, text);
  await idle(page);
}

async function providerFails({ open, provider }) {
  const page = await open();
  await exchange(page, '401', 'The reply has failed.');
  await exchange(page, 'Fine');
  await exchange(page, 'quit', 'This reply was cut off.');
  await ask(page, 'cut');
  await page.getByText('Half').nth(1).waitFor();
  provider.resume();
  await sees(page, 'The reply has failed.');
  await idle(page);
  await ask(page, 'stall');
  await page.getByText('Half').nth(2).waitFor();
  await button(page, 'Stop').click();
  await idle(page);

  // The notes are stored, so they outlast the next question and a reload.
  await page.reload();
  await idle(page);
  assert.deepEqual(await texts(page), ['401', 'Fine', 'Re: Fine', 'quit', 'Half', 'cut', 'Half', 'stall', 'Half']);
  assert.deepEqual(await page.locator('li em').allInnerTexts(), ['This reply was cut off.', 'This reply was cut off.', 'Stopped.']);
}

async function requestFails({ open }) {
  const page = await open();
  await exchange(page, 'One');
  await page.route('**/api/chat/*', route => route.fulfill({ status: 500, json: { error: 'internal error' } }), { times: 1 });
  await exchange(page, 'Never stored', 'The server is not available.');
  assert.equal(await page.getByLabel('Message').inputValue(), 'Never stored');
  assert.deepEqual(await texts(page), ['One', 'Re: One']);

  const reconnect = await askWithoutResponse(page, 'Once');
  const repeated = page.waitForEvent('requestfailed', request => request.method() === 'POST');
  await button(page, 'Send').click();
  await repeated;
  await reconnect();
  await sees(page, 'Re: Once');
  await idle(page);
  assert.deepEqual(await texts(page), ['One', 'Re: One', 'Once', 'Re: Once']);
  assert.deepEqual([await page.getByLabel('Message').inputValue(), await page.getByRole('alert').count()], ['', 0]);
}

async function staleWindow({ open, profile }) {
  await profile.route('**/version', () => undefined); // no window hears of a change before its click
  const page = await open();
  await exchange(page, 'One');
  const other = await open(new URL(page.url()).hash);
  await exchange(other, 'Two');
  await button(page, 'Try again').click();
  await sees(page, 'has changed in another window');
  await sees(page, 'Re: Two');

  await exchange(page, 'Three');
  await button(other, 'Edit').first().click();
  other.once('dialog', dialog => dialog.accept()); // for the exchange that it has shown
  await exchange(other, 'Edited', 'has changed in another window');
  assert.deepEqual(await texts(other), ['One', 'Re: One', 'Two', 'Re: Two', 'Three', 'Re: Three']);
  // It has seen all now, and has kept the edit.
  assert.equal(await clickAndAnswer(button(other, 'Send'), false), 'This removes the 5 messages after this question.');
  assert.equal((await texts(other)).length, 6);
  await clickAndAnswer(button(other, 'Send'), true);
  await sees(other, 'Re: Edited');
  assert.deepEqual(await texts(other), ['Edited', 'Re: Edited']);
}

/** Both windows stay visible, so neither gets a `visibilitychange`. */
async function secondWindow({ open, server, provider }) {
  const page = await open('#both');
  const other = await open('#both');
  await sees(other, 'What would you like to know?');
  await ask(page, 'stall');
  await sees(other, 'Half');
  provider.resume();
  await sees(other, 'Half and whole');
  await other.locator('nav a', { hasText: 'stall' }).waitFor({ state: 'attached' });

  // An edit whose question is gone keeps its text, which becomes a new question.
  await button(other, 'Edit').click();
  await other.getByLabel('Message').fill('Typed with care');
  await server.api('/v1/contexts/shop:both/rewrite', { from_seq: 1, messages: [{ role: 'user', content: 'Replaced' }] });
  await sees(other, 'Your text is kept');
  await button(other, 'Send').click();
  await sees(other, 'Re: Typed with care');
  assert.deepEqual(await texts(other), ['Replaced', 'Typed with care', 'Re: Typed with care']);
  await sees(page, 'Re: Typed with care');
  await idle(other);
  await manyTabs(open, other, page);
}

/** Six streams would use all connections that the browser opens to a site. */
async function manyTabs(open, first, second) {
  await ask(first, 'stall');
  await sees(second, 'Half');
  await first.reload(); // now it has the chat's version, and resumes no second time while the others open
  await sees(first, 'Half');
  const tabs = [first, second];
  while (tabs.length < 6) {
    const tab = await open(new URL(first.url()).hash);
    await sees(tab, 'Half');
    tabs.push(tab);
  }
  await button(first, 'Stop').click();
  for (const tab of tabs) await sees(tab, 'Stopped.');
}

async function listsAndDeletes({ open, create, owner }) {
  await create('foreign', { user: 'bob' });
  await create('old', { ...owner, title: 'Oldest' });
  await Promise.all(Array.from({ length: 50 }, (_, i) => create(`new-${i}`, { ...owner, title: `Chat ${i}` })));
  const page = await open('#foreign');
  await sees(page, 'This chat was deleted, or is not yours.');
  await button(page, 'Chats').click();
  await button(page, 'Older chats').click();
  await page.getByRole('link', { name: 'Oldest' }).click();
  await sees(page, 'About old');
  await button(page, 'Try again').click(); // at a message of another program, which has no id
  await sees(page, 'Re: About old');
  await button(page, 'Chats').click();
  assert.equal(await page.locator('nav div').count(), 51);
  await clickAndAnswer(button(page, 'Delete Oldest'), true);
  await page.locator('nav a', { hasText: 'Oldest' }).waitFor({ state: 'detached' });
  await page.goBack();
  await sees(page, 'This chat was deleted, or is not yours.');
}

async function storeStops({ open, server, provider, create, owner }) {
  await create('outage', owner);
  const resting = await open('#outage');
  await sees(resting, 'About outage');
  const replying = await open();
  await ask(replying, 'stall');
  await sees(replying, 'Half');
  await server.kill();
  provider.resume(); // the reply ends, and waits for the store
  const loading = await open('#outage');
  for (const page of [loading, resting, replying]) await sees(page.locator('main'), 'The server is not available.');

  await server.start();
  await sees(loading, 'About outage');
  await idle(replying);
  assert.deepEqual(await texts(replying), ['stall', 'Half and whole']);
  for (const page of [resting, replying]) await page.locator('main [role=alert]').waitFor({ state: 'detached' });
}
