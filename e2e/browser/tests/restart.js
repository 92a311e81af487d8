// Pages follow a conversation while the server is stopped, killed and started again.
import assert from 'node:assert/strict';

export default async ({ server, open, home }) => {
  await server.start({});
  await server.api('/v1/contexts/chat', {}, { method: 'PUT' });
  const say = text => server.api('/v1/contexts/chat/messages', { message: { role: 'user', content: text } });
  const pages = await Promise.all(['EventSource', 'WebSocket'].map(by => open(`${home}/follow.html?id=chat&by=${by}`)));

  const said = [];
  for (const end of [server.stop, server.kill, () => {}]) {
    for (let n = 0; n < 3; n++) {
      said.push(`message ${said.length + 1}`);
      await say(said.at(-1));
    }
    const read = () => events.filter(event => event.type === 'message').map(event => event.message.content);
    for (const page of pages) {
      await page.waitForFunction(([read, n]) => eval(read)().length >= n, [`(${read})`, said.length]);
      assert.deepEqual(await page.evaluate(read), said);
    }
    if (await end() === undefined) break;
    await new Promise(resolve => setTimeout(resolve, 2500)); // the pages come back before the server
    await server.start();
  }
  for (const page of pages) assert.ok(await page.evaluate(() => opened) >= 3);
};
