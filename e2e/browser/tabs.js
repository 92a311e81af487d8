// Many tabs follow one conversation. Browsers open at most six connections to an origin over
// HTTP/1.1, so this needs HTTP/2.
import assert from 'node:assert/strict';

export default async ({ server, open, home }) => {
  await server.start({});
  await server.api('/v1/contexts/chat', {}, { method: 'PUT' });
  const url = home + '/follow.html?id=chat';
  const tabs = [await open(url)];
  while (tabs.length < 10) {
    const tab = await tabs[0].context().newPage();
    await tab.goto(url);
    tabs.push(tab);
  }
  await server.api('/v1/contexts/chat/messages', { message: { role: 'user', content: 'Hello' } });
  for (const tab of tabs) {
    await tab.waitForFunction(() => events.length === 2);
    assert.equal(await tab.evaluate(() => events[0].message.content), 'Hello');
  }
};
