// The pace of a draft, in fake time.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate as settle } from 'node:timers/promises';
import { createClient } from '@fastpaca/fastpaca';

/** Begins a draft in a store that has only that. */
async function begin(t, followed) {
  t.mock.timers.enable({ apis: ['setTimeout'] });
  const store = { text: '', requests: 0, stopped: false };
  const fetch = async (_, { body }) => {
    if (store.stopped) return Response.json({ error: 'draft_ended', message: 'stop' }, { status: 410 });
    store.requests++;
    store.text += JSON.parse(body).text ?? '';
    return Response.json({ offset: store.text.length, followed });
  };
  const pass = async ms => {
    await settle();
    for (let left = ms; left > 0; left -= 10) {
      t.mock.timers.tick(10);
      await settle();
    }
  };
  const chat = await createClient({ baseUrl: 'http://127.0.0.1:1', fetch }).context('chat');
  return { store, pass, draft: chat.draft() };
}

for (const [followed, requests] of [[false, 23], [true, 203]]) {
  test(`a reply of ten seconds, with followed: ${followed}`, async t => {
    const { store, pass, draft } = await begin(t, followed);
    draft.write('A');
    await pass(0);
    assert.equal(store.text, 'A', 'the first piece goes at once');
    for (let n = 0; n < 500; n++) {
      draft.write(' word');
      await pass(20);
    }
    draft.write('.');
    await draft.close();
    assert.equal(store.text, `A${' word'.repeat(500)}.`);
    await pass(1000);
    assert.equal(store.requests, requests);
  });
}

test('a silent writer hears of a stop', async t => {
  const { store, pass, draft } = await begin(t, true);
  draft.write('A');
  await pass(0);
  store.stopped = true;
  await pass(900);
  assert(draft.stopped);
});
