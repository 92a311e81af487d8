// On a desktop and a phone, an engineer gets from a reply to the reason why a message was missing.
// Then the console's other tasks: LangGraph's threads, jumps, budgets, export, erasure, and what each key is offered.
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { readFile, writeFile } from 'node:fs/promises';
import { resolve } from 'node:path';

const busy = 120_000; // milliseconds that a step may take on a busy machine
const desktop = { width: 1280, height: 800 };
const phone = { width: 390, height: 780 };
const headers = { Authorization: 'Bearer secret' };

export default async ({ server, browser }) => {
  const keys = resolve('console-why-keys.txt');
  const keyLine = role => `${role} ${role} sha256:${createHash('sha256').update(`key-to-${role}`).digest('hex')}\n`;
  await writeFile(keys, keyLine('read') + keyLine('write'));
  await server.start({ FASTPACA_API_KEY: 'secret', FASTPACA_TOKEN_SECRET: 'x'.repeat(32), FASTPACA_API_KEYS_FILE: keys });
  const api = (path, body, method) => server.api('/v1/contexts/' + path, body, { method, headers });
  const errors = [];
  /** Opens a view with a key. */
  const open = async (view, key = 'secret', viewport = desktop) => {
    const page = await (await browser.newContext({ viewport, bypassCSP: view.includes('reply=') })).newPage();
    page.setDefaultTimeout(busy);
    page.on('pageerror', error => errors.push(error.stack));
    page.on('response', response => response.status() === 403 && errors.push(`403 for ${response.url()}`));
    await page.addInitScript(value => sessionStorage.setItem('fastpaca.key', value), key);
    await page.goto(`${server.url}/#/${view}`);
    return page;
  };
  await api('dinner/messages?create=true', { context: { token_budget: 300, policy: { strategy: 'budget' }, metadata: { user: 'u7' } }, messages: dinner() });

  for (const viewport of [desktop, phone]) await findsReason(await open('c/dinner', 'secret', viewport), viewport);
  await opensByLink(await open('c/dinner?reply=200&seq=3'));
  for (const viewport of [desktop, phone]) await searches(await open('c/dinner?reply=200', 'secret', viewport));
  await jumps(await open('c/dinner'));
  await hidesLangGraph(open, api);
  await offersWhatIsAllowed(open, server);
  await changesBudget(await open('c/dinner?view=window', 'key-to-write'), api);
  await exportsExactly(open, server);
  await erasesUser(await open('c/dinner', 'secret', phone), api);
  await namesTheFamily(open, api);
  assert.deepEqual(errors, []);
};

/** The search box finds a forgotten message, and the selected reply says why the model lacked it. */
async function searches(page) {
  const box = page.getByLabel('Search this conversation');
  await box.fill('zebra');
  await page.getByText('0 matching messages').waitFor();
  await box.fill('"Question 41"');
  await page.getByRole('link', { name: /Question 41.*message 41/ }).click();
  await page.locator('[data-seq="41"].found').getByText('budget of 300 tokens').waitFor();
  assert.ok(page.url().endsWith('?seq=41&reply=200&q=%22Question+41%22'), page.url());
  await page.close();
}

/** 100 turns. The model saw the last ten messages, and for the last reply recall quoted message 3. */
function dinner() {
  const messages = [];
  for (let seq = 2; seq <= 200; seq += 2) {
    const first = Math.max(1, seq - 11);
    const record = {
      seq, model: '<b>m</b>', finish: 'stop', usage: { input: 200, cached: seq % 20 ? 150 : 0, output: 9 }, budget: 300,
      sent: [[first, seq - 1]], left_out: first > 1 ? { budget: [[1, first - 1]] } : {}, cut: seq % 20 === 0,
      ...(seq === 200 && { recalled: [[3, 3]], shortened: [[197, 197]] }),
    };
    messages.push({ role: 'user', content: `Question ${seq - 1}.`, token_count: 20 },
      { role: 'assistant', content: `Reply ${seq}.`, token_count: 20, metadata: { fastpaca_turn: record } });
  }
  // A copy from another conversation, and fields of the wrong type.
  messages[195].metadata.fastpaca_turn.seq = 7;
  messages[193].metadata.fastpaca_turn = { seq: 194, sent: [[9, 1], 'x', null], left_out: { constructor: [[1, 5]], budget: 3 }, usage: 'much', model: {} };
  return messages;
}

async function assertInView(locator, page) {
  const box = await locator.boundingBox();
  const frame = await page.locator('.scroller').boundingBox();
  assert.ok(box.y >= frame.y - 1 && box.y + box.height <= frame.y + frame.height + 1, `${JSON.stringify(box)} is outside ${JSON.stringify(frame)}`);
}

async function findsReason(page, viewport) {
  const message = seq => page.locator(`[data-seq="${seq}"]`);
  const panel = page.getByRole('region', { name: 'What the model saw' });
  const share = async () => (await page.locator('.scroller').boundingBox()).height / viewport.height;
  await message(200).waitFor();
  if (viewport === phone) assert.ok(await share() > 0.7, `the transcript has ${await share()} of the screen`);
  await page.getByRole('button', { name: 'What it saw for reply 200' }).click();
  await panel.getByText('the model saw 11 messages').waitFor();
  await panel.getByText('<b>m</b> · 200 tokens in').waitFor();
  await message(189).getByText('seen').waitFor();
  await message(197).getByText('shortened').waitFor();
  await assertInView(message(200), page);
  if (viewport === phone) assert.ok(await share() > 0.55, `beside the panel, the transcript has ${await share()} of the screen`);
  await panel.getByRole('button', { name: '187 messages over the budget' }).click();
  const reason = message(188).getByText('fit into the budget of 300 tokens. Raise the budget');
  await reason.waitFor();
  await assertInView(reason, page);
  assert.ok(await page.evaluate(() => document.documentElement.scrollWidth) <= viewport.width);
  assert.equal(await page.getByText(/needs a summary|cut by the policy/).count(), 0);

  assert.equal(await page.getByRole('button', { name: 'What it saw for reply 196' }).count(), 0);
  await page.getByRole('button', { name: 'What it saw for reply 194' }).click();
  await panel.getByText('the model saw 0 messages').waitFor();
  await page.getByRole('button', { name: 'Reply 180: 200 tokens, 0 cached, after a cut' }).click();
  await message(169).getByText('seen').waitFor();
  assert.equal(await message(181).locator('.why *').count(), 0, 'it came after the reply');
  await page.keyboard.press('Escape');
  await message(169).getByText('over the budget').waitFor();
  await page.close();
}

async function opensByLink(page) {
  await page.locator('[data-seq="3"]').getByText('recall quoted it').waitFor();
  await page.evaluate(await readFile('node_modules/axe-core/axe.min.js', 'utf8'));
  for (const colorScheme of ['light', 'dark']) {
    await page.emulateMedia({ colorScheme });
    const { violations } = await page.evaluate(() => globalThis.axe.run());
    assert.deepEqual(violations.filter(({ impact }) => impact === 'serious' || impact === 'critical').map(({ id, nodes }) => `${id} ${nodes[0].html}`), []);
  }
  await page.close();
}

async function jumps(page) {
  await page.locator('.scroller:focus').waitFor();
  await page.keyboard.press('Home');
  await page.locator('.found', { hasText: 'Question 1.' }).waitFor();
  await page.getByLabel('Go to the message').fill('101');
  await page.keyboard.press('Enter');
  await page.locator('.found', { hasText: 'Question 101.' }).waitFor();
  await page.waitForURL(/seq=101/);
  await assertInView(page.locator('.found'), page);
  await page.getByRole('button', { name: 'End' }).click();
  await page.getByText('Reply 200.').waitFor();
  await page.getByRole('link', { name: 'Window' }).click();
  await page.getByRole('table').waitFor();
  await page.getByLabel('Go to the message').fill('77');
  await page.keyboard.press('Enter');
  await page.locator('[aria-rowindex="77"]:focus-within').getByText('over the budget').waitFor();
  assert.equal(await page.getByText(/needs a summary|summary due|cut by the policy/).count(), 0);
  await page.close();
}

/** As the savers do: each message is followed by records, which a rewrite removes. */
async function hidesLangGraph(open, api) {
  const step = async i => {
    const record = { role: 'langgraph', token_count: 0, parts: [{ type: 'msgpack', data: 'gaF2AQ==' }] };
    const message = { role: i % 2 ? 'assistant' : 'user', content: `Step ${i}.`, metadata: { langgraph: 2 } };
    await api('graph/messages?create=true', { messages: [message, record, record, record] });
    await api('graph/rewrite', { from_seq: 4 * i + 2, messages: [] });
  };
  for (let i = 0; i < 6; i++) await step(i);
  const page = await open('?q=graph');
  await page.getByText('6 messages').waitFor();
  await page.getByRole('link', { name: 'graph', exact: true }).click();
  await page.getByRole('link', { name: 'Window' }).click();
  await page.getByText('The model gets all 6 messages').waitFor();
  await step(6);
  await page.locator('[aria-rowindex="7"]').getByText('Step 6.').first().waitFor();
  await page.getByRole('button', { name: 'Show 21 LangGraph records' }).waitFor();
  assert.equal(await page.getByRole('table').getByText('langgraph').count(), 0);
  await page.getByRole('button', { name: 'Show 21 LangGraph records' }).click();
  await page.getByRole('table').getByText('langgraph').first().waitFor();
  await page.close();
}

async function offersWhatIsAllowed(open, server) {
  const token = async scopes => (await server.api('/v1/tokens', { contexts: ['dinner'], scopes }, { headers })).token;
  const all = ['Window', 'Cluster', 'Export', 'Rename', 'Delete…', 'Change the budget…', 'Erase the user…'];
  const cases = [[await token(['view']), []], [await token(['read']), ['Window', 'Export']], ['key-to-read', all.slice(0, 3)],
    ['key-to-write', all.slice(0, 6)], ['secret', all]];
  for (const [key, expected] of cases) {
    const page = await open('c/dinner', key);
    await page.getByText('Reply 200.').waitFor();
    const offered = await page.locator(':is(nav, .title) :is(a, button):not([hidden])').allTextContents();
    assert.deepEqual(all.filter(name => offered.some(text => text.startsWith(name))), expected, key);
    if (key === 'key-to-write') {
      await page.getByRole('button', { name: 'Delete' }).click();
      await page.getByText('you can restore it').waitFor();
      assert.equal(await page.getByText('Erase it permanently').count(), 0);
    }
    await page.close();
  }
  const page = await open('', 'wrong');
  await page.getByText('The server does not accept this key').waitFor();
  await page.close();
}

async function changesBudget(page, api) {
  await page.getByLabel('Budget in tokens, exactly').fill('5000');
  await page.keyboard.press('Enter');
  await page.getByRole('button', { name: 'Use this budget' }).click();
  await page.getByRole('button', { name: 'Save' }).click();
  await page.getByRole('button', { name: 'Use this budget' }).waitFor({ state: 'hidden' });
  const { token_budget: budget, policy, metadata } = await api('dinner');
  assert.deepEqual([budget, policy.strategy, metadata], [5000, 'budget', { user: 'u7' }]);
  await page.getByRole('link', { name: 'Transcript' }).click();
  await page.getByRole('button', { name: 'What it saw for reply 200' }).click();
  await page.getByRole('button', { name: '187 messages over the budget' }).click();
  await page.getByText("budget of 300 tokens. The conversation's own budget is 5,000 tokens.").waitFor();
  await page.close();
}

/** The file has the bytes of the server, which JSON.parse would change. */
async function exportsExactly(open, server) {
  const path = `${server.url}/v1/contexts/odd%20%22one%22`;
  const raw = async (below, body) => {
    const response = await fetch(path + below, { method: body ? 'POST' : 'GET', headers: { ...headers, 'Content-Type': 'application/json' }, body });
    const text = await response.text();
    assert.ok(response.ok, text);
    return text;
  };
  const odd = '{"role":"user","content":"]} \\\\\\" \\u00e9 \\ud800","metadata":{"2":12345678901234567890,"1":[1.0,{}]}}';
  await raw('/messages?create=true', `{"messages":[${odd},{"role":"assistant","content":"b","metadata":{\n"a":1}}]}`);
  await raw('/messages', JSON.stringify({ messages: Array.from({ length: 1000 }, () => ({ role: 'user', content: 'c' })) }));
  await raw('/rewrite', '{"from_seq":1000,"messages":[]}');
  const page = await open('c/odd%20%22one%22', 'key-to-read');
  await page.getByText('More', { exact: true }).click();
  const download = page.waitForEvent('download');
  await page.getByRole('button', { name: 'Export' }).click();
  const lines = (await readFile(await (await download).path(), 'utf8')).split('\n');
  assert.equal(lines[0], '{"type":"fastpaca-export","version":1,"only":["odd \\"one\\""]}');
  assert.equal(lines[1], `{"type":"context","context":${await raw('?edits=true&state=true')}}`);
  assert.ok(lines[2].includes(odd.slice(1, -1)), lines[2]);
  assert.ok(JSON.parse(lines[3]).message_text.includes('{\n"a":1}'), lines[3]);
  assert.equal(JSON.parse(lines[1003]).message.seq, 1002);
  assert.deepEqual(lines.slice(1004), ['{"type":"end","contexts":1,"messages":1002}', '']);
  await page.close();
}

/** The purge of a fork also erases its chat, and both dialogs say so first. */
async function namesTheFamily(open, api) {
  const chat = await api('supper', {}, 'PUT');
  const fork = `supper~fork-${Date.parse(chat.created_at)}-00000000000a`;
  await api(fork, { metadata: { user: 'u8' } }, 'PUT');
  const page = await open(`c/${fork}`);
  const warning = page.getByRole('dialog').getByText(/1 conversation that you have not selected:\s+supper$/);
  await page.getByText('More', { exact: true }).click();
  await page.getByRole('button', { name: 'Erase the user' }).click();
  await warning.waitFor();
  await page.keyboard.press('Escape');
  await page.getByRole('button', { name: 'Delete…' }).click();
  await page.getByText('Erase it permanently').click();
  await warning.waitFor();
  await page.getByLabel('Type its id').fill(fork);
  await page.getByRole('button', { name: 'Purge permanently' }).click();
  await page.getByText('Purged.').waitFor();
  await assert.rejects(api('supper'), /404/);
  await page.close();
}

async function erasesUser(page, api) {
  await api('lunch', { metadata: { user: 'u7' } }, 'PUT');
  await api('other', { metadata: { user: 'u77' } }, 'PUT');
  await page.getByText('More', { exact: true }).click();
  const item = page.getByRole('button', { name: 'Erase the user' });
  const box = await item.boundingBox();
  assert.ok(box.x >= 0 && box.x + box.width <= phone.width, 'the menu is on the screen');
  await item.click();
  await page.getByText('2 conversations:').waitFor();
  const erase = page.getByRole('button', { name: 'Erase permanently' });
  await page.getByLabel('Type the value').fill('u77');
  assert.ok(await erase.isDisabled());
  await page.getByLabel('Type the value').fill('u7');
  await erase.click();
  await page.getByText('Purged 2 conversations.').waitFor();
  for (const id of ['dinner', 'lunch']) await assert.rejects(api(id), /404/);
  assert.equal((await api('other')).status, 'active');
  await page.close();
}
