// What the user came for is on the screen.
import assert from 'node:assert/strict';
import { assistant, lines, runCases, user, waitUntilInView } from '../rig.js';

export default tools => runCases(tools, [opensAtTheWord, followsAReply, keepsTheSelection, readsInLandscape]);

const phone = { width: 390, height: 780 };
const filler = sentences => 'The parcel is on its way to the depot.\n\n'.repeat(sentences);

async function opensAtTheWord({ open, api, create }) {
  const output = { role: 'tool', tool_call_id: 'c', content: `${filler(3000)}an okapi ${filler(1000)}` };
  await create('zoo', [...lines(10), assistant(`${filler(40)}Ask the **zebra**.`), user(`${filler(600)}a giraffe ${filler(50)}`), output, ...lines(10)]);
  for (const options of [{}, { viewport: phone }]) {
    const page = await open('', options);
    // "the" is everywhere, and must not lead to the top.
    for (const [words, word] of [['the zebras', 'zebra'], ['gira', 'giraffe'], ['okapi', 'okapi']]) {
      await page.getByRole('searchbox', { name: 'Search by words' }).fill(words);
      await page.getByRole('link', { name: word }).press('Enter');
      const mark = page.locator('.found mark', { hasText: word });
      await waitUntilInView(mark);
      if (word === 'zebra') {
        await api('zoo/messages', { message: user(`Meanwhile ${page.viewportSize().width}.`) });
        await page.getByText(`Meanwhile ${page.viewportSize().width}.`).waitFor();
        await page.keyboard.press('Tab');
        assert.equal(await page.locator(':focus').getAttribute('aria-label'), 'Details of message 12');
        await waitUntilInView(mark);
      }
      await page.goBack();
    }
    await page.getByRole('link', { name: 'okapi' }).click();
    await page.getByLabel('Search this conversation').fill('zebra');
    await page.getByRole('link', { name: 'zebra' }).click();
    await waitUntilInView(page.locator('.found mark', { hasText: 'zebra' }));
    assert.equal(await page.locator('mark').count(), 1, 'the marks of the search before are gone');
  }
}

async function followsAReply({ open, api, create }) {
  await create('long', lines(40));
  const page = await open('#/c/long');
  const scroller = page.locator('.scroller');
  let offset = 0;
  const write = async text => {
    ({ offset } = await api('long/drafts/a', { offset, text, ttl_ms: 300_000 }));
    await page.getByText(text.trim().split('\n').at(-1)).waitFor();
  };
  await waitUntilInView(page.getByText('Line 40.'));
  for (const end of ['First.', 'Second.']) {
    await write(filler(20) + end);
    await waitUntilInView(page.getByText(end));
  }
  const window = await open('#/c/long?view=window');
  await waitUntilInView(window.locator('.draft .text bdi'));

  // A reader who has scrolled up a little is left there, and End follows again.
  const top = await scroller.evaluate(node => (node.scrollTop -= 40));
  await write(filler(20) + 'Third.');
  assert.equal(await scroller.evaluate(node => node.scrollTop), top);
  await page.getByRole('button', { name: 'End' }).click();
  await waitUntilInView(page.getByText('Third.'));
  await api('long/messages', { message: assistant(`${filler(30)}**Done.**`) });
  await page.locator('strong', { hasText: 'Done.' }).waitFor();
  await waitUntilInView(page.getByText('Third.'));
}

async function keepsTheSelection({ open, api, create }) {
  await create('copied', lines(3));
  const page = await open('#/c/copied');
  const selection = () => page.evaluate(() => getSelection().toString().trim());
  await page.getByText('Line 1.').click({ clickCount: 3 });
  await api('copied/messages', { message: user('Meanwhile.') });
  await page.getByText('Meanwhile.').waitFor();
  assert.equal(await selection(), 'Line 1.');

  const { offset } = await api('copied/drafts/a', { offset: 0, text: 'First.', ttl_ms: 300_000 });
  await page.getByText('First.').evaluate(node => getSelection().selectAllChildren(node));
  await api('copied/drafts/a', { offset, text: ' Second.', ttl_ms: 300_000 });
  await page.getByText('Second.').waitFor();
  assert.equal(await selection(), 'First.');
}

async function readsInLandscape({ open, create }) {
  const record = { seq: 12, model: 'm', finish: 'stop', usage: { input: 200, output: 9 }, sent: [[9, 11]], left_out: { budget: [[1, 8]] } };
  await create('turned', [...lines(11), { ...assistant('The reply.'), metadata: { fastpaca_turn: record } }]);
  for (const viewport of [{ width: 844, height: 390 }, { width: 667, height: 320 }]) {
    const page = await open('#/c/turned', { viewport });
    await page.getByRole('button', { name: 'What it saw' }).click();
    await waitUntilInView(page.getByText('The reply.'));
    const { width, height } = await page.locator('.scroller').boundingBox();
    assert.ok(height > viewport.height / 2 && width > 390, `the messages have ${width} by ${height} pixels`);
    await page.getByRole('button', { name: '8 messages over the budget' }).click();
    await page.getByText('Raise the budget').waitFor();
    assert.equal(await page.locator('main').evaluate(main => main.scrollWidth), viewport.width);
  }
}
