// Pages of other origins write and read nothing, unless a setting names them. Then a token opens one
// conversation to them, and no other.
import assert from 'node:assert/strict';

const key = { Authorization: 'Bearer key' };

/** Tries every way in from a page. Each result is a status, an event or 'failed'. */
const tryAll = async ({ url, id, token }) => {
  const path = `${url}/v1/contexts/${id}`;
  const headers = token ? { Authorization: `Bearer ${token}` } : {};
  const body = JSON.stringify({ message: { role: 'user', content: 'from a page' } });
  const call = async (path, options) => {
    try {
      return (await fetch(path, options)).status;
    } catch {
      return 'failed';
    }
  };
  const first = (stream, ...endings) => new Promise(done => {
    stream.onmessage = ({ data }) => { stream.close(); done(JSON.parse(data).type); };
    for (const ending of endings) stream[ending] = () => { stream.close(); done('failed'); };
  });
  return {
    read: await call(path + '/messages', { headers }),
    append: await call(path + '/messages', { method: 'POST', headers: { ...headers, 'Content-Type': 'application/json' }, body }),
    form: await call(path + '/messages', { method: 'POST', mode: 'no-cors', body }), // its answer is never shown
    remove: await call(path, { method: 'DELETE', headers }),
    list: await call(url + '/v1/contexts', { headers }),
    events: await first(new EventSource(`${path}/events?cursor=0&access_token=${token}`), 'onerror'),
    socket: await first(new WebSocket(`${path.replace('http', 'ws')}/stream?cursor=0`, token ? ['fastpaca', token] : []), 'onerror', 'onclose'),
  };
};

export default async ({ server, open, home, other }) => {
  const count = async id => (await server.api(`/v1/contexts/${id}`, undefined, { headers: key })).last_seq;
  const nothing = { read: 'failed', append: 'failed', form: 0, remove: 'failed', list: 'failed', events: 'failed', socket: 'failed' };

  await server.start({});
  for (const id of ['mine', 'secret']) {
    await server.api(`/v1/contexts/${id}`, {}, { method: 'PUT' });
    await server.api(`/v1/contexts/${id}/messages`, { message: { role: 'user', content: 'hello' } });
  }
  const foreign = await open(other + '/blank.html');
  const own = await open(home + '/blank.html');
  assert.deepEqual(await foreign.evaluate(tryAll, { url: server.url, id: 'mine' }), nothing);
  assert.equal(await count('mine'), 1);
  // The same page address and API: a proxy, which changes Host.
  assert.deepEqual(await own.evaluate(tryAll, { url: home, id: 'mine' }),
    { read: 200, append: 201, form: 415, remove: 204, list: 200, events: 'message', socket: 'message' });
  await server.api('/v1/contexts/mine/restore', {}, { method: 'POST' });

  // After DNS rebinding, a page has the server's origin under its own name. An error stands in for that page.
  const rebound = server.url.replace('127.0.0.1', 'page.test');
  const intruder = await open(rebound + '/v1/contexts');
  assert.match(await intruder.content(), /FASTPACA_ALLOWED_ORIGINS/);
  assert.deepEqual(await intruder.evaluate(tryAll, { url: rebound, id: 'secret' }),
    { read: 403, append: 403, form: 403, remove: 403, list: 403, events: 'failed', socket: 'failed' });
  const consolePage = await open(server.url.replace('127.0.0.1', 'localhost'));
  await consolePage.getByText('secret').first().waitFor();

  await server.stop();
  await server.start({ FASTPACA_API_KEY: 'key', FASTPACA_TOKEN_SECRET: 'x'.repeat(32), FASTPACA_ALLOWED_ORIGINS: other });
  const { token } = await server.api('/v1/tokens', { contexts: ['mine'], scopes: ['read', 'append'] }, { headers: key });
  const before = await count('mine');
  assert.deepEqual(await foreign.evaluate(tryAll, { url: server.url, id: 'mine', token }),
    { read: 200, append: 201, form: 0, remove: 403, list: 403, events: 'message', socket: 'message' });
  assert.equal(await count('mine'), before + 1);
  for (const id of ['secret', 'none']) {
    assert.deepEqual(await foreign.evaluate(tryAll, { url: server.url, id, token }),
      { read: 404, append: 404, form: 0, remove: 403, list: 403, events: 'failed', socket: 'failed' });
  }
  assert.equal(await count('secret'), 1);
  // A token does not help a page that is not allowed.
  assert.deepEqual(await own.evaluate(tryAll, { url: server.url, id: 'mine', token }), nothing);
  assert.equal(await count('mine'), before + 1);
};
