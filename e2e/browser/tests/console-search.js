// A search finds what exists, or says why not.
import assert from 'node:assert/strict';
import { lines, runCases, user } from '../rig.js';

export default tools => runCases(tools, [findsEqualSigns, findsTags, usesLocalTime, pagesAPeriod, pagesABatch, findsDeleted, keepsToItsToken, goesBack, resumes]);

const hitsOf = page => page.locator('.hits bdi:first-child:not(.meta *)').allTextContents();

/** Searches, and waits for a text that the search before has not shown. */
async function search(page, words, text) {
  await page.getByRole('searchbox').fill(words);
  await page.getByText(text).first().waitFor();
}

async function findsEqualSigns({ open, create }) {
  await create('urls', [user('See https://shop.test/order?id=991 now.'), user('Set LOG_LEVEL=debug first.')], { metadata: { team: 'ops' } });
  await create('YWJj=x', [user('An odd id.')]);
  const page = await open('');
  await search(page, 'https://shop.test/order?id=991', /See https.*message 1/);
  await search(page, 'team=ops LOG_LEVEL=debug', /Set LOG.*message 2/);
  await search(page, 'team=nobody first', 'No conversation has the metadata team=nobody');
  assert.deepEqual(await hitsOf(page), []);
  await search(page, 'YWJj=x', /^1 conversation$/);
}

async function findsTags({ open, create }) {
  const metadata = { said: 'a "b" c', size: '5"', 'odd name=': 'C:\\My files', empty: '' };
  await create('tagged', [user('Hi')], { metadata });
  await create('tagged-not', [user('Hi')]);
  const page = await open('');
  for (const [name, value] of Object.entries(metadata)) {
    await search(page, 'tagged', /^2 conversations$/);
    await page.getByRole('button', { name: `${name}=${value}` }).click();
    await page.getByText(/^1 conversation$/).waitFor();
  }
}

/** Imports messages with their times. */
async function importAt(api, id, times) {
  await api(id, {}, 'PUT');
  await api(`${id}/messages?import=true`, { messages: times.map((time, i) => ({ ...user(`${id} ${i + 1}`), seq: i + 1, token_count: 2, inserted_at: time })) });
}

async function usesLocalTime({ open, api }) {
  // In Los Angeles: March 1 at 23:30, and March 2 at 00:30 and 20:00.
  await importAt(api, 'late', ['2020-03-02T07:30:00.000Z', '2020-03-02T08:30:00.000Z', '2020-03-03T04:00:00.000Z']);
  const page = await open('', { timezoneId: 'America/Los_Angeles' });
  await search(page, 'after:2020-03-02 before:2020-03-03', '2020-03-02 20:00:00');
  assert.deepEqual(await hitsOf(page), ['late 3', 'late 2']);
  await search(page, 'after:2020-02-31', 'must be a date');
  await search(page, 'after:2020-03-01T23:00 before:2020-03-02T08:00:00Z', '2020-03-01 23:30:00');
  assert.deepEqual(await hitsOf(page), ['late 1']);
}

async function pagesAPeriod({ open, api }) {
  // Seven messages have each time, so that a page ends within a batch.
  await importAt(api, 'many', Array.from({ length: 150 }, (_, i) => new Date(Date.UTC(2019, 5, 10, 12, Math.floor(i / 7))).toISOString()));
  for (const view of ['#/', '#/c/many']) {
    const page = await open(view);
    await search(page, 'before:2020-01-01', 'The newest 100 matching messages');
    await page.getByRole('button', { name: 'Show earlier matches' }).click();
    await page.getByText(/^150 matching messages/).waitFor();
    assert.equal(new Set(await hitsOf(page)).size, 150);
  }
}

async function pagesABatch({ open, api }) {
  // More messages have one time than a search returns.
  await importAt(api, 'batch', ['2018-05-01T12:00:00.000Z', ...Array(230).fill('2018-05-02T12:00:00.000Z')]);
  for (const view of ['#/', '#/c/batch']) {
    const page = await open(view);
    await search(page, 'before:2019-01-01', 'The newest 100 matching messages');
    await page.getByRole('button', { name: 'Show earlier matches' }).click();
    await page.getByText(/^231 matching messages/).waitFor();
    assert.deepEqual(await hitsOf(page), Array.from({ length: 231 }, (_, i) => `batch ${231 - i}`));
  }
}

async function findsDeleted({ open, api, create }) {
  await create('binned', [user('A walrus.')]);
  await api('binned', undefined, 'DELETE');
  const page = await open('');
  await search(page, 'walrus', '1 matching message in deleted conversations');
  assert.equal(await page.getByText('Nothing matches').count(), 0);
  await page.getByRole('link', { name: 'A walrus.' }).click();
  await page.locator('.found mark').waitFor();
}

async function keepsToItsToken({ open, create, token }) {
  await create('mine', [user('My otter.')], { metadata: { user: 'u1' } });
  await create('theirs', [user('Their otter.')], { metadata: { user: 'u2' } });
  for (const scope of ['view', 'read']) {
    const page = await open('', { key: (await token({ metadata: { user: 'u1' }, scopes: [scope] })).token });
    await search(page, 'otter', '1 matching message');
    assert.deepEqual(await hitsOf(page), ['My otter.']);
    await search(page, 'user=u2', 'Nothing matches');
    await search(page, '', /^1 conversation$/);
    assert.equal(await page.locator('.error').count(), 0);
  }
}

async function goesBack({ open, create }) {
  await create('visited', lines(3));
  const page = await open('');
  await page.getByRole('searchbox').fill('visit');
  await page.keyboard.press('Enter');
  await page.getByLabel('Search this conversation').fill('line');
  await page.getByText('3 matching messages').waitFor();
  await page.getByRole('link', { name: 'Window' }).click();
  await page.getByRole('button', { name: /Line 2/ }).click();
  await page.getByRole('dialog').waitFor();
  await page.goBack();
  await page.getByText('3 matching messages').waitFor();
  assert.equal(await page.getByRole('dialog').count(), 0);
  await page.goBack();
  assert.equal(await page.getByRole('searchbox', { name: 'Search by words' }).inputValue(), 'visit');
}

async function resumes({ server, open, create }) {
  await create('outage', [user('A narwhal.')]);
  const pages = [await open('#/'), await open('#/c/outage')];
  for (const page of pages) await page.getByText('A narwhal.').waitFor();
  await server.kill();
  for (const page of pages) {
    await search(page, 'narwhal', 'The search waits for the server');
    await page.locator('#reason').getByText('does not respond').waitFor();
    assert.ok(await page.locator('main').getByText('does not respond').count() <= 1, 'the error is not repeated');
  }
  await server.start();
  for (const page of pages) await page.getByText('1 matching message').waitFor();
}
