// The main views work in Firefox.
import assert from 'node:assert/strict';
import { assistant, busy, headers, lines, settings, user, waitUntilInView } from '../rig.js';

export default async ({ server, browser }) => {
  await server.start(settings);
  const api = (path, body) => server.api('/v1/contexts/' + path, body, { headers });
  await api('zoo/messages?create=true', { messages: [...lines(11), assistant(`${'It is on its way.\n\n'.repeat(40)}Ask the **zebra**.`), ...lines(10)] });
  const page = await browser.newPage();
  page.setDefaultTimeout(busy);
  const errors = [];
  page.on('pageerror', error => errors.push(error.message));
  await page.goto(server.url);
  assert.match(await page.evaluate(() => navigator.userAgent), /Firefox/);
  await page.getByLabel('API key').fill('secret');
  await page.keyboard.press('Enter');

  await page.getByRole('searchbox').fill('zebra');
  await page.getByRole('link', { name: 'zebra' }).click();
  await waitUntilInView(page.locator('.found strong mark'));
  await page.getByRole('button', { name: 'End' }).click();
  await page.locator('[data-seq="22"]:focus').waitFor();
  await api('zoo/drafts/a', { offset: 0, text: 'More.\n'.repeat(50) + 'One moment', ttl_ms: 300_000 });
  await waitUntilInView(page.getByText('One moment'));

  await page.getByRole('link', { name: 'Window' }).click();
  await api('zoo/messages', { message: user('Thanks.') });
  await page.getByText('The model gets all 23 messages').waitFor();
  await page.getByRole('button', { name: 'Thanks.' }).click();
  await page.getByRole('dialog').getByText('The model gets this message').waitFor();
  await page.keyboard.press('Escape');

  await page.getByRole('link', { name: 'Cluster' }).click();
  await page.getByText('Healthy').waitFor();
  await page.getByRole('link', { name: 'API' }).click();
  await page.getByText('List contexts').waitFor();
  assert.deepEqual(errors, []);
};
