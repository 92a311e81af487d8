// The first ten minutes with the chat of examples/ai-chat, which one command starts.
import assert from 'node:assert/strict';
import { mkdir } from 'node:fs/promises';
import { withFailures } from '../ai-chat-failures.js';
import { startAIChat } from '../examples.js';

const shots = process.env.SCREENSHOTS; // a directory for a picture of each step

export default async ({ server, browser, open }) => {
  await server.start({});
  const { address, stop } = await startAIChat(server, 'npm', ['start']);
  try {
    await walk(await open(address), browser);
  } finally {
    stop();
  }
  await withFailures(server, browser); // it uses what npm start has built
};

async function walk(page, browser) {
  page.setDefaultTimeout(60_000);
  let step = 0;
  const shot = async (name, of = page) => {
    if (shots) await of.screenshot({ path: `${shots}/${String(++step).padStart(2, '0')}-${name}.png` });
  };
  if (shots) await mkdir(shots, { recursive: true });
  await page.setViewportSize({ width: 1200, height: 800 });
  const input = page.getByLabel('Message');
  const button = name => page.getByRole('button', { name, exact: true });
  const answers = page.locator('li.assistant');
  const questions = page.locator('li.user p');
  const idle = () => button('Send').waitFor();
  const ask = async text => {
    await input.fill(text);
    await input.press('Enter');
  };

  await page.getByText('What would you like to know?').waitFor();
  await shot('empty');

  await ask('Is the A-19 in stock?');
  await page.getByText('You asked: “Is the').waitFor();
  await idle();
  const first = await answers.locator('p').innerText();
  await page.reload();
  await answers.waitFor();
  assert.equal(await answers.locator('p').innerText(), first, 'the stored answer is the one that was shown');
  await page.getByRole('link', { name: 'Is the A-19 in stock?' }).waitFor();
  await shot('answered');

  // A refresh in the middle of an answer, which then goes on, and a stop.
  await ask('Please count.');
  await page.getByText('1, 2, 3,').waitFor();
  await page.reload();
  await page.getByText('1, 2, 3,').waitFor();
  const before = (await answers.last().innerText()).length;
  await page.waitForFunction(before => [...document.querySelectorAll('li.assistant')].at(-1).innerText.length > before, before);
  await shot('refreshed');
  await button('Stop').click();
  await idle();
  const half = await answers.last().locator('p').innerText();
  await page.reload();
  await answers.last().waitFor();
  const stored = await answers.last().locator('p').innerText();
  assert.ok(stored.startsWith(half.trim()), 'with the words that were on their way to the page');
  await shot('stopped');

  // A second tab asks, and the first one shows it when the user comes back to it.
  const second = await page.context().newPage();
  await second.goto(page.url());
  await second.getByLabel('Message').fill('And the B-20?');
  await second.getByLabel('Message').press('Enter');
  await second.getByText('You asked: “And the').waitFor();
  await page.evaluate(() => document.dispatchEvent(new Event('visibilitychange')));
  await page.getByText('You asked: “And the').waitFor();
  await page.getByText('Ask me to count, and I go on until you stop me.').nth(1).waitFor();
  await idle();
  await second.close();
  page.on('dialog', dialog => dialog.accept()); // both edits remove later questions
  await button('Edit').nth(1).click();
  await ask('Count once more.');
  await page.getByText('1, 2, 3,').waitFor();
  await button('Stop').click();
  await idle();
  assert.deepEqual(await questions.allInnerTexts(), ['Is the A-19 in stock?', 'Count once more.']);

  // Another answer, then another question in its place.
  await button('Try again').click();
  await page.getByText('1, 2, 3,').waitFor();
  await button('Stop').click();
  await idle();
  assert.equal(await answers.count(), 2);
  await questions.first().hover();
  await button('Edit').first().click();
  await shot('editing');
  await ask('Is the C-30 in stock?');
  await page.getByText('You asked: “Is the C-30').waitFor();
  await idle();
  assert.deepEqual(await questions.allInnerTexts(), ['Is the C-30 in stock?']);
  await page.reload();
  await answers.waitFor();
  assert.deepEqual(await questions.allInnerTexts(), ['Is the C-30 in stock?']);
  await shot('edited');

  // A tool that waits for an approval, which comes after a refresh.
  await ask('Order C-30.');
  await button('Approve').waitFor();
  await page.reload();
  await button('Approve').click();
  await page.getByText('C-30 is on its way.').waitFor();
  await idle();

  // A second chat, and back to the first one.
  const address1 = page.url();
  await page.getByRole('link', { name: 'New chat' }).click();
  await page.getByText('What would you like to know?').waitFor();
  await ask('Write me a poem about stock-taking, with a title, two stanzas and a moral for the young.');
  await page.getByText('You asked: “Write').waitFor();
  assert.notEqual(page.url(), address1);
  await page.getByRole('link', { name: 'Write me a poem' }).waitFor();
  await shot('second-chat');
  await page.getByRole('link', { name: 'Is the A-19 in stock?' }).click();
  await page.getByText('You asked: “Is the C-30').waitFor();

  // The same on a phone, in the dark.
  const viewport = { width: 390, height: 780 };
  const dark = await browser.newContext({ viewport, colorScheme: 'dark', deviceScaleFactor: 2, hasTouch: true });
  const phone = await dark.newPage();
  await phone.goto(page.url());
  await phone.getByText('You asked: “Is the C-30').waitFor();
  await shot('phone', phone);
  await phone.getByRole('button', { name: 'Chats' }).click();
  await phone.getByRole('link', { name: 'Write me a poem' }).waitFor();
  await shot('phone-chats', phone);
  await phone.getByRole('link', { name: 'Write me a poem' }).click();
  await phone.getByText('You asked: “Write').waitFor();
  const wide = await phone.evaluate(() => document.documentElement.scrollWidth - innerWidth);
  assert.equal(wide, 0, 'nothing sticks out to the right');
  await shot('phone-chat', phone);
}
