// examples/chat shows each failure, loses nothing by it, and removes no history unasked.
import assert from 'node:assert/strict';
import { ask, askWithoutResponse, button, clickAndAnswer, runExample, sees, startChat, startProvider } from '../examples.js';
import { headers, lines } from '../rig.js';

export default async ({ server, browser }) => {
  const provider = await startProvider();
  const { address, stop } = await startChat(server, provider.env);
  const api = (path, body, method) => server.api('/v1/contexts/' + path, body, { method, headers });
  const create = (id, metadata, messages) => api(`${id}/messages?create=true`, { context: { metadata }, messages });
  try {
    const cases = [providerFails, regenerateFails, awkwardInput, responseIsLost, keepsHistory, manyTabs, sharesAndDeletes, storeStops];
    await runExample(browser, address, cases, { server, provider, api, create, address });
  } finally {
    stop();
    provider.stop();
  }
};

const stored = (page, text) => page.locator('#history p', { hasText: text }).first().waitFor();
const drafted = page => page.locator('#draft', { hasText: 'Half' }).waitFor();

async function providerFails({ open, provider }) {
  const page = await open();
  for (const status of ['401', '500']) {
    await ask(page, status);
    await stored(page, `has returned error ${status}.`);
  }
  await ask(page, 'quit');
  await stored(page, 'HalfThe model has not finished');
  await ask(page, 'cut');
  await drafted(page);
  provider.resume();
  await stored(page, 'HalfThe connection to the model has failed.');
  await ask(page, 'hang');
  await sees(page, 'Replying…');
  await button(page, 'Stop').click();
  await stored(page, /^Stopped/);
  await ask(page, 'stall');
  await drafted(page);
  await button(page, 'Stop').click();
  await stored(page, 'HalfStopped.');

  await ask(page, 'Two\nlines');
  await stored(page, 'Re: Two');
  assert.match(await page.locator('#history').innerText(), /Re: Two\nlines/);
  assert.ok(provider.requests.at(-1).every(({ content }) => content), 'the model gets no empty reply');
  assert.doesNotMatch(JSON.stringify(provider.requests.at(-1)) + await page.content(), /error 401.*"role"|a secret/);
}

const question = (id, content) => ({ id, role: 'user', content });
const reply = (id, content) => ({ id, role: 'assistant', content });

/** Returns the text of each message, without its note and its buttons. */
function texts(page) {
  return page.locator('#history p').evaluateAll(all => all.map(p => (p.firstChild instanceof Text ? p.firstChild.data : '')));
}

async function regenerateFails({ open, provider, api, create, owner }) {
  await create('again', owner, [question('q1', 'One'), reply('r1', 'Old one'), question('q2', 'Two'), reply('r2', 'Old two')]);
  const page = await open('#again');
  await button(page, 'Good').last().click();
  const rated = page.locator('#history p', { has: page.getByRole('button', { pressed: true }) });
  await rated.waitFor();
  try {
    // At an old question, the later exchanges return too, with their ratings.
    provider.obeys = '500';
    await clickAndAnswer(button(page, 'Regenerate').first(), true);
    await stored(page, 'has returned error 500.');
    assert.deepEqual(await texts(page), ['One', 'Old one', 'Two', 'Old two', '']);
    await rated.filter({ hasText: 'Old two' }).waitFor();

    // A second click replaces an attempt that hangs. Then the reply breaks off after a word.
    provider.obeys = 'stall';
    await button(page, 'Regenerate').last().click();
    await drafted(page);
    provider.obeys = 'quit';
    await button(page, 'Regenerate').last().click();
    await stored(page, 'The model has not finished');
    assert.deepEqual(await texts(page), ['One', 'Old one', 'Two', 'Old two', 'Half']);
    await rated.filter({ hasText: 'Old two' }).waitFor();

    // A reply that is purged during the attempt stays erased.
    provider.obeys = 'cut';
    await button(page, 'Regenerate').last().click();
    await drafted(page);
    assert.doesNotMatch(JSON.stringify(provider.requests.at(-1)), /Half|Old two/);
    await api('again/messages/r2/purge', {});
    provider.resume();
    await stored(page, 'The connection to the model has failed.');
    assert.deepEqual(await texts(page), ['One', 'Old one', 'Two', 'Half']);
  } finally {
    provider.obeys = undefined;
  }
}

/** The steps share one page, since opening a page costs more than a step. */
async function awkwardInput({ open, ...tools }) {
  const page = await open('#awkward');
  await questionIsBlank(page, tools);
  await questionInterrupts(page, tools);
  await editIsStale(page, tools);
  await fitsPhone(page, tools);
  await followsNewest(page, tools);
}

async function questionIsBlank(page, { api }) {
  await ask(page, ' \n\u00a0');
  await sees(page, 'Type a question first.');
  await assert.rejects(api('awkward'), /404/, 'no chat is created');
}

async function questionInterrupts(page, { provider }) {
  await ask(page, 'stall');
  await drafted(page);
  await ask(page, 'Next');
  await stored(page, 'Re: Next');
  assert.deepEqual(await texts(page), ['stall', 'Half', 'Next', 'Re: Next']);
  assert.equal(provider.requests.at(-1)[1].content, 'Half', 'the model knows what the user has read');
}

async function editIsStale(page, { api }) {
  await button(page, 'Edit').first().click();
  await page.getByLabel('Message').fill('Typed with care');
  // Another window edits first, which gives the question a new id.
  await api('awkward/rewrite', { from_seq: 1, messages: [question('q2', 'One'), reply('r2', 'Newer')] });
  await stored(page, 'Newer');
  await sees(page, 'Your text is kept');
  await button(page, 'Send').click();
  await stored(page, 'Re: Typed with care');
  assert.deepEqual(await texts(page), ['One', 'Newer', 'Typed with care', 'Re: Typed with care']);
}

async function fitsPhone(page, { api }) {
  const word = 'x'.repeat(300);
  const joined = '👨\u200d'.repeat(60); // one character, which no line break can divide
  await api('awkward/messages', { messages: [question('q3', word), reply('r3', joined)] });
  await page.route('**/share', route => route.fulfill({ status: 400, json: { message: word } }));
  await button(page, 'Share').click();
  await page.locator('#failure', { hasText: word }).waitFor();
  await stored(page, word);
  assert.equal(await page.evaluate(() => document.documentElement.scrollWidth), 390);
}

async function followsNewest(page, { api }) {
  const formIsInView = () => page.locator('form').evaluate(form => form.getBoundingClientRect().bottom <= innerHeight + 1);
  const addLongReply = async id => {
    await api('awkward/messages', { messages: [reply(id, `${'line\n'.repeat(100)}End of ${id}`)] });
    await stored(page, `End of ${id}`);
  };
  await page.locator('form').scrollIntoViewIfNeeded();
  await addLongReply('r4');
  assert.ok(await formIsInView());
  await page.reload();
  await stored(page, 'End of r4');
  assert.ok(await formIsInView(), 'a chat opens at its end');
  await page.evaluate(() => scrollTo(0, 0));
  await addLongReply('r5');
  assert.equal(await page.evaluate(() => scrollY), 0, 'a reader is left alone');
}

async function responseIsLost({ open, provider }) {
  const page = await open();
  const before = provider.requests.length;
  const reconnect = await askWithoutResponse(page, 'Once');
  const repeated = page.waitForEvent('requestfailed', request => request.method() === 'POST');
  await button(page, 'Send').click();
  await repeated;
  await reconnect();
  await stored(page, 'Re: Once');
  assert.equal(await page.locator('#history p').count(), 2);
  assert.equal(provider.requests.length, before + 1);
  assert.deepEqual([await page.getByLabel('Message').inputValue(), await page.locator('#failure').textContent()], ['', '']);

  await page.context().setOffline(true);
  for (const name of ['Good', 'End all links']) {
    await button(page, name).click();
    await page.locator('#failure', { hasText: 'The server does not respond.' }).waitFor();
  }
}

async function keepsHistory({ open, api, create, owner }) {
  await create('long', owner, lines(62).map((message, i) => ({ ...message, id: `m${i}` })));
  const page = await open('#long');
  await button(page, 'Earlier messages').click();
  await sees(page, 'Line 1.');
  assert.equal(await clickAndAnswer(button(page, 'Regenerate').nth(6), false), 'This removes the 49 messages after this question.');

  // The window is stale: another one writes between the click and its request.
  await page.route('**/chats/long', async route => {
    await api('long/messages', { messages: [{ role: 'user', parts: [{ type: 'text', text: 'From ai-chat' }] }, { role: 'system', content: 'Hidden' }] });
    await route.continue();
  });
  await button(page, 'Regenerate').last().click();
  await sees(page, 'has changed in another window');
  await sees(page, 'From ai-chat');
  assert.equal(await page.locator('#history p').count(), 63);
}

async function manyTabs({ open, provider }) {
  const first = await open();
  const tabs = [first];
  while (tabs.length < 7) tabs.push(await open(new URL(first.url()).hash));
  await ask(tabs[6], 'stall');
  await drafted(tabs[6]);
  for (const tab of tabs) await sees(tab, 'Replying…');
  await button(first, 'Share').click(); // a connection is free
  await sees(first, 'Link to this chat');
  provider.resume();
  for (const tab of tabs) await stored(tab, 'Half and whole');
}

async function sharesAndDeletes({ open, create, owner, address }) {
  const share = async id => (await (await fetch(`${address}/chats/${id}/share`, { method: 'POST', headers: { Cookie: `user=${owner.user}` } })).json()).link;
  await create('one', owner, [{ role: 'user', content: 'The first chat' }]);
  await create('two', owner, [{ role: 'user', parts: [{ type: 'text', text: 'The second chat' }] }]);
  const links = await Promise.all(['one', 'two', 'one', 'two', 'one'].map(share));
  const visitor = await open(links[0].slice(1));
  for (const link of links) {
    await visitor.goto(address + link);
    await sees(visitor, link.includes('id=one') ? 'The first chat' : 'The second chat');
  }

  const page = await open('#one');
  await page.getByRole('link', { name: 'one' }).waitFor();
  await clickAndAnswer(button(page, 'Delete chat'), true);
  await page.getByRole('link', { name: 'one' }).waitFor({ state: 'detached' });
  await page.goBack();
  await sees(page, 'This chat was deleted.');
  await visitor.reload();
  await sees(visitor, 'This link has ended.');
}

/** The outage lasts until a request has timed out. The reply ends at its start. */
async function storeStops({ open, server, provider }) {
  const page = await open();
  await ask(page, 'stall');
  await drafted(page);
  await server.kill();
  provider.resume();
  await sees(page, "The chat's store is not available.");
  await drafted(page);
  await server.start();
  await stored(page, 'Half and whole');
  await page.locator('#outage:empty').waitFor({ state: 'attached' });
}
