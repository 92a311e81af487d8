// An engineer asks the console why the model did not get a message.
import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';

const busy = 120_000; // milliseconds that a step may take on a busy machine
const headers = { Authorization: 'Bearer secret' };

export default async ({ server, open, browser }) => {
  await server.start({ FASTPACA_API_KEY: 'secret', FASTPACA_TOKEN_SECRET: 'x'.repeat(32) });
  const api = (path, body, method) => server.api('/v1/contexts/' + path, body, { method, headers });
  for (let i = 0; i < 10_000; i += 100) {
    await Promise.all(Array.from({ length: 100 }, (_, j) => api(`chat-${i + j}-x`, { metadata: { customer: `c${i + j}` } }, 'PUT')));
  }
  await api('chat-7311-x/messages', { messages: conversation() });
  await api('chat-7311-x', { token_budget: 300, metadata: { customer: 'c7311', title: 'Where is my parcel?' } }, 'PUT');

  const page = await open('about:blank');
  page.setDefaultTimeout(busy);
  const asked = [];
  page.on('request', request => asked.push(request.url()));
  await page.goto(server.url);
  await page.getByLabel('API key').waitFor();
  assert.equal(asked.length, 2, asked.join('\n'));
  await page.getByLabel('API key').fill('secret');
  await page.keyboard.press('Enter');

  await findsOne(page);
  await seesReason(page);
  await seesWriting(page, api);
  await staysText(page, api, server);
  await scrolls(page, api, server);
  await managesIt(page, server);
  for (const url of asked) assert.equal(new URL(url).origin, server.url, url);
  await opensByToken(open, server);
  await isAccessible(browser, server);
};

const conversation = () => Array.from({ length: 20 }, (_, i) => [
  { role: 'user', content: `Question ${i}: where is my parcel?`, token_count: 10 },
  { role: 'assistant', content: null, tool_calls: [{ id: `c${i}`, type: 'function', function: { name: 'track', arguments: '{"order":"A-19"}' } }], token_count: 10 },
  { role: 'tool', tool_call_id: `c${i}`, content: `scan ${i}`, token_count: 10 },
  { role: 'assistant', content: `Answer ${i}: it comes tomorrow.`, token_count: 10 },
]).flat();

/** Among 10,000, by metadata and by id. */
async function findsOne(page) {
  const search = page.getByRole('searchbox');
  await search.fill('customer=c7311');
  await page.getByText('1 conversation', { exact: true }).waitFor();
  await page.getByRole('link', { name: 'Where is my parcel?', exact: true }).waitFor();
  await search.fill('chat-7311');
  await search.press('Enter');
  await page.getByRole('heading', { name: 'Where is my parcel?' }).waitFor();
  await page.getByRole('link', { name: 'Window' }).click();
}

async function seesReason(page) {
  const rows = page.getByRole('table');
  await rows.focus();
  await page.keyboard.press('Home');
  await page.locator('[aria-rowindex="1"] .window').getByText('Question 0').waitFor(); // it is pinned
  const second = page.locator('[aria-rowindex="2"]');
  await second.getByText('over the budget').waitFor();
  await page.keyboard.press('ArrowDown');
  await page.keyboard.press('ArrowDown');
  await page.keyboard.press('Enter');
  const dialog = page.getByRole('dialog');
  await dialog.getByText('Left out: over the budget.').waitFor();
  await dialog.getByText('Message 2 has the call').waitFor();
  await page.keyboard.press('Escape');
  await page.waitForFunction(() => document.activeElement.closest('[aria-rowindex="3"]'));

  await page.getByLabel('Budget in tokens, exactly').fill('5000');
  await page.keyboard.press('Enter');
  await page.getByText('The model gets all 80 messages').waitFor();
  await second.getByText('over the budget').waitFor({ state: 'detached' });
  await page.getByRole('button', { name: 'See the request' }).click();
  await dialog.getByLabel('Format').selectOption('anthropic');
  await dialog.getByText('"tool_use_id": "c0"').waitFor();
  await page.keyboard.press('Escape');
  await page.getByLabel('Budget in tokens, exactly').fill('5');
  await page.keyboard.press('Enter');
  await page.getByRole('button', { name: /^Try \d/ }).click();
  await page.getByText(/The model gets \d of 80 messages/).waitFor();
}

/** A draft grows, and becomes the message. */
async function seesWriting(page, api) {
  const say = text => api('chat-7311-x/drafts/a1', { offset: 0, text });
  const { offset } = await say('It is at');
  await page.getByRole('button', { name: 'New below' }).click();
  await page.getByText('Being written').waitFor();
  await api('chat-7311-x/drafts/a1', { offset, text: ' your neighbour’s.' });
  await page.getByText('It is at your neighbour’s.').waitFor();
  await page.getByRole('button', { name: /Pause/ }).click();
  await api('chat-7311-x/messages', { messages: [{ role: 'user', content: 'Unseen while paused.' }] });
  await page.getByRole('button', { name: /Resume/ }).click();
  await page.getByText('Unseen while paused.').first().waitFor();
}

/** What strangers write never becomes markup, and hides nothing. */
async function staysText(page, api, server) {
  const script = '<script>owned = 1</script><img src=x onerror="owned = 1">';
  await api('strange', { metadata: { title: script } }, 'PUT');
  const answer = await fetch(server.url + '/v1/contexts/strange/messages', {
    method: 'POST', headers: { ...headers, 'Content-Type': 'application/json' },
    body: `{"messages":[${JSON.stringify({ role: 'user', content: script })},{"role":"assistant","content":"\\u202Ebackwards \\ud800 broken"},
      {"role":"user","content":"${'long '.repeat(210_000)}END"}]}`,
  });
  assert.equal(answer.status, 201, await answer.text());
  await page.goto(server.url + '/#/c/strange?view=window');
  await page.getByRole('heading', { name: script }).waitFor();
  await page.getByRole('table').getByRole('button', { name: script }).waitFor();
  await page.getByRole('button', { name: /backwards . broken/ }).click();
  await page.getByText('JSON as stored').click();
  await page.getByText('\\u202ebackwards \\ud800 broken').waitFor();
  await page.keyboard.press('Escape');
  await page.getByRole('button', { name: /long long/ }).click();
  await page.getByRole('button', { name: 'Show all 1,050,003 characters' }).click();
  await page.getByRole('dialog').locator('.piece', { hasText: /END$/ }).last().waitFor({ state: 'attached' });
  await page.keyboard.press('Escape');
  assert.equal(await page.evaluate(() => typeof owned), 'undefined');
}

/** Of 100,000 messages only those in view exist. */
async function scrolls(page, api, server) {
  await api('long', { token_budget: 1000 }, 'PUT');
  for (let i = 0; i < 100; i++) {
    await api('long/messages', { messages: Array.from({ length: 1000 }, (_, j) => ({ role: 'user', content: `number ${i * 1000 + j + 1}.`, token_count: 5 })) });
  }
  await page.goto(server.url + '/#/c/long?view=window');
  await page.getByText('number 100000.').first().waitFor();
  await page.evaluate(() => { const rows = document.querySelector('fp-rows'); rows.scrollTop = rows.scrollHeight / 2; });
  await page.getByText(/number 500\d\d\./).first().waitFor();
  assert.ok(await page.getByRole('row').count() < 60);
}

async function managesIt(page, server) {
  await page.getByRole('button', { name: 'Rename' }).click();
  await page.getByLabel('Title').fill('A long one');
  await page.keyboard.press('Enter');
  await page.getByRole('heading', { name: 'A long one' }).waitFor();
  await page.getByRole('button', { name: 'Delete' }).click();
  await page.getByText('you can restore it').waitFor();
  await page.getByRole('dialog').getByRole('button', { name: 'Delete', exact: true }).click();
  await page.getByText('deleted', { exact: true }).waitFor();
  assert.equal((await server.api('/v1/contexts/long', undefined, { headers })).status, 'tombstoned');
}

/** Somebody with a token for one conversation finds that one. */
async function opensByToken(open, server) {
  const { token } = await server.api('/v1/tokens', { contexts: ['chat-7311-x'], scopes: ['read'] }, { headers });
  const page = await open(server.url);
  page.setDefaultTimeout(busy);
  await page.getByLabel('API key').fill(token);
  await page.keyboard.press('Enter');
  await page.getByRole('link', { name: 'chat-7311-x' }).click();
  await page.getByRole('heading', { name: 'Where is my parcel?' }).waitFor();
  await page.getByRole('link', { name: 'Window' }).click();
  await page.getByRole('button', { name: 'Live' }).waitFor();
}

async function isAccessible(browser, server) {
  const axe = await readFile('node_modules/axe-core/axe.min.js', 'utf8');
  const context = await browser.newContext({ bypassCSP: true }); // axe tries styles of its own
  const page = await context.newPage();
  await page.goto(server.url);
  await page.evaluate(() => sessionStorage.setItem('fastpaca.key', 'secret'));
  for (const [view, text] of [['#/?q=chat-7311', '1 conversation'], ['#/c/chat-7311-x', 'over the budget'],
    ['#/c/chat-7311-x?view=window', 'over the budget'], ['#/cluster', 'Healthy']]) {
    for (const colorScheme of ['light', 'dark']) {
      await page.emulateMedia({ colorScheme });
      await page.goto(server.url + '/' + view);
      await page.reload();
      await page.getByText(text).first().waitFor();
      await page.evaluate(axe);
      const { violations } = await page.evaluate(() => globalThis.axe.run());
      const serious = violations.filter(({ impact }) => impact === 'serious' || impact === 'critical');
      assert.deepEqual(serious.map(({ id, nodes }) => `${view} ${colorScheme}: ${id} ${nodes[0].html}`), []);
    }
  }
}
