// Controls work as they are offered.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { lines, runCases, user } from '../rig.js';

export default tools => runCases(tools, [createsTheFirstChat, keepsTheBudget, restores, focusStaysWithItsChat, focusOutlivesItsControl]);

async function createsTheFirstChat({ open }) {
  const page = await open('');
  const command = await page.getByText(/^curl -X PUT/).textContent();
  execFileSync('sh', ['-c', command + ' --fail --silent'], { env: { ...process.env, FASTPACA_API_KEY: 'secret' } });
  await page.getByRole('link', { name: 'chat-1' }).waitFor();
}

async function keepsTheBudget({ open, api, create }) {
  await create('busy', lines(2));
  const page = await open('#/c/busy?view=window');
  const field = page.getByLabel('Budget in tokens, exactly');
  const arrives = async length => {
    await api('busy/messages', { message: user('More.') });
    await page.getByText(`The model gets all ${length} messages`).waitFor();
  };
  await field.selectText();
  await arrives(3);
  await page.keyboard.type('12');
  await arrives(4);
  await page.keyboard.type('00');
  assert.equal(await field.inputValue(), '1200');

  await page.getByRole('button', { name: '4 messages for the model' }).focus();
  await arrives(5);
  assert.equal(await page.locator(':focus').textContent(), '5 messages for the model');

  for (const start of [1000, 2000, 10_000, 100_000, 1234]) {
    for (const [key, direction] of [['ArrowRight', 1], ['ArrowLeft', -1]]) {
      await field.fill(String(start));
      await field.press('Enter');
      await page.getByRole('slider').press(key);
      assert.equal(Math.sign(await field.inputValue() - start), direction, `${key} at ${start}`);
    }
  }
}

async function restores({ open, api, create }) {
  await create('binned', lines(2));
  for (const view of ['#/?q=binned', '#/c/binned', '#/c/binned?view=window']) {
    await api('binned', undefined, 'DELETE');
    const page = await open(view);
    await page.getByRole('button', { name: 'Purge…' }).waitFor();
    assert.equal(await page.getByRole('button', { name: /Rename|Delete/ }).count(), 0, 'a deleted conversation rejects both');
    await page.getByRole('button', { name: 'Restore' }).click();
    await page.getByRole('button', { name: 'Rename' }).waitFor();
    assert.equal((await api('binned')).status, 'active');
  }
}

async function focusStaysWithItsChat({ open, api, create }) {
  // With one title, the buttons of all rows have the same names.
  for (const id of ['twin-a', 'twin-b', 'twin-c']) await create(id, lines(1), { metadata: { title: 'Twin' } });
  const page = await open('#/?q=twin-');
  const row = page.getByRole('listitem').filter({ hasText: 'twin-a' });
  await row.getByRole('button', { name: 'Delete…' }).press('Enter');
  await page.getByRole('dialog').getByRole('button', { name: 'Delete' }).press('Enter');
  await row.locator(':focus', { hasText: 'Purge…' }).waitFor();

  // The row changes behind a dialog.
  const other = page.getByRole('listitem').filter({ hasText: 'twin-b' });
  await other.getByRole('button', { name: 'Rename' }).press('Enter');
  await api('twin-b/messages', { message: user('More.') });
  await page.getByText('2 messages').waitFor();
  await page.keyboard.press('Escape');
  await other.locator(':focus', { hasText: 'Rename' }).waitFor();

  await api('twin-b/purge', {});
  await page.locator('.contexts:focus').waitFor();
}

async function focusOutlivesItsControl({ open, create }) {
  await create('paged', lines(60));
  const page = await open('#/c/paged?seq=1');
  await page.getByRole('button', { name: 'Show later messages' }).press('Enter');
  await page.locator('[data-seq="51"]:focus').waitFor();

  await page.getByRole('link', { name: 'Window' }).click();
  await page.getByLabel('Budget in tokens, exactly').fill('900');
  await page.keyboard.press('Enter');
  await page.getByRole('button', { name: 'Back to' }).press('Enter');
  await page.locator('fp-budget:focus').waitFor();
}
