// EventSource comes back after what passes, and stops after a deletion.
import assert from 'node:assert/strict';

export default async ({ server, open, home }) => {
  await server.start({ FASTPACA_STREAM_MAX_CONNECTIONS: '1' });
  await server.api('/v1/contexts/chat', {}, { method: 'PUT' });
  const first = await open(home + '/follow.html?id=chat');
  await first.waitForFunction(() => opened === 1);
  const second = await open(home + '/follow.html?id=chat'); // one stream too many
  await second.waitForFunction(() => opened === 1 && source.readyState === EventSource.CONNECTING);
  await first.close();
  await server.api('/v1/contexts/chat/messages', { message: { role: 'user', content: 'Hello' } });
  await second.waitForFunction(() => events.length === 2);

  await server.api('/v1/contexts/chat', undefined, { method: 'DELETE' });
  await second.waitForFunction(() => source.readyState === EventSource.CLOSED);
  assert.deepEqual(await second.evaluate(() => events.map(event => event.type)), ['message', 'context', 'tombstoned']);
};
