// The list folds side requests under their chat, and leads to all hits of a search.
import assert from 'node:assert/strict';

const busy = 120_000; // milliseconds that a step may take on a busy machine

/** @param {{server: any, open: (url: string) => Promise<any>}} tools */
export default async ({ server, open }) => {
  await server.start({});
  /** @type {(id: string, metadata: object, texts: string[]) => Promise<unknown>} */
  const store = (id, metadata, texts) => server.api(`/v1/contexts/${id}/messages?create=true`, {
    context: { metadata }, messages: texts.map(content => ({ role: 'user', content })),
  });
  await store('chat', { title: 'Dinner plans' }, Array.from({ length: 90 }, (_, i) => `Peanuts ${i + 1}.`));
  const created = Date.parse((await (await fetch(server.url + '/v1/contexts/chat')).json()).created_at);
  /** @type {(n: number) => string} */
  const forkId = n => `chat~fork-${created}-${String(n).padStart(12, '0')}`;
  await store(forkId(0), { title: 'Continued', gateway_linked: 'thread' }, ['Peanut sauce.']);
  // They fill more than a page of the list.
  await Promise.all(Array.from({ length: 55 }, (_, i) => store(forkId(i + 1), { gateway_linked: true }, ['Name this chat.'])));
  await store('expired~fork-1-000000000000', { title: 'Orphan', gateway_linked: true }, ['Grade it.']);

  const photo = { type: 'image_url', image_url: { url: 'data:image/png;base64,' + 'A'.repeat(1_200_000) } };
  await server.api('/v1/contexts/album/messages?create=true', { message: { role: 'user', content: [{ type: 'text', text: 'Which bird?' }, photo] } });

  const page = await open(server.url);
  page.setDefaultTimeout(busy);
  const row = page.getByRole('listitem').filter({ hasText: 'Dinner plans' });
  await row.getByText('55 side requests').click();
  await row.getByText('Name this chat.').first().waitFor();
  assert.deepEqual((await page.locator('a.name').allTextContents()).toSorted(), ['Continued', 'Dinner plans', 'Orphan', 'album']);
  assert.equal(await page.getByText('side request of').count(), 1);
  // A large file is read only on request.
  await page.getByRole('button', { name: 'Show first words' }).click();
  await page.getByText('Which bird?').waitFor();

  await page.getByRole('searchbox').fill('pean');
  await page.getByText('The best 4 matching messages').waitFor();
  await page.getByRole('link', { name: 'More matches in this conversation' }).click();
  await page.getByText('90 matching messages').waitFor();
  assert.equal(await page.getByRole('searchbox').inputValue(), 'pean');

  await page.setViewportSize({ width: 360, height: 740 });
  assert.ok((await page.getByRole('heading', { name: 'Dinner plans' }).boundingBox()).width > 60, 'a narrowed window keeps the title');

  await page.setViewportSize({ width: 1280, height: 720 });
  // End takes the focus to the newest message, and a further one does not drop it.
  await page.getByRole('region', { name: 'Messages' }).press('End');
  await page.locator('.message:focus').getByText('Peanuts 90.').waitFor();
  await server.api('/v1/contexts/chat/messages', { message: { role: 'user', content: 'Almonds.' } });
  await page.getByText('Almonds.').waitFor();
  assert.match(await page.locator(':focus').textContent(), /Peanuts 90/);
};
