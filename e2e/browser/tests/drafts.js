// Tabs show an answer while it is written: after a refresh, and when the writer dies.
import assert from 'node:assert/strict';

export default async ({ server, open, home }) => {
  await server.start({});
  await server.api('/v1/contexts/chat', {}, { method: 'PUT' });
  const say = (message, key) => server.api('/v1/contexts/chat/messages', { message }, { headers: { 'Idempotency-Key': key } });
  await say({ role: 'user', content: 'Is the A-19 in stock?' }, 'q1');

  const offsets = {};
  const write = async (key, text, ttl_ms = 30000) => {
    const answer = await server.api(`/v1/contexts/chat/drafts/${key}`, { offset: offsets[key] ?? 0, text, ttl_ms });
    offsets[key] = answer.offset;
  };
  const first = await open(home + '/drafts.html?id=chat');
  const shows = (page, want) => page.waitForFunction(want => chat.innerText.trim() === want, want);

  await write('a1', 'Yes, 17 Stück ');
  await shows(first, 'Is the A-19 in stock?\nYes, 17 Stück');
  await first.reload();
  const second = await first.context().newPage();
  await second.goto(home + '/drafts.html?id=chat');
  const tabs = [first, second];
  for (const page of tabs) await shows(page, 'Is the A-19 in stock?\nYes, 17 Stück');
  await write('a1', '😀 are there.');
  const answer = 'Is the A-19 in stock?\nYes, 17 Stück 😀 are there.';
  for (const page of tabs) await shows(page, answer);

  // The message takes the draft's place, and the user sees neither both nor none of them.
  await say({ role: 'assistant', content: 'Yes, 17 Stück 😀 are there!' }, 'a1');
  for (const page of tabs) {
    await shows(page, answer.replace('.', '!'));
    for (const frame of await page.evaluate(() => frames.slice(frames.findIndex(frame => frame.includes('there'))))) {
      assert.equal(frame.match(/Yes/g)?.length, 1, frame);
    }
  }

  // A writer dies in the middle of an answer.
  await write('a2', 'The B-20 is', 300);
  for (const page of tabs) {
    await page.waitForFunction(() => drafts.get('a2')?.dataset.ended === 'aborted');
    await shows(page, answer.replace('.', '!') + '\nThe B-20 is');
  }
};
