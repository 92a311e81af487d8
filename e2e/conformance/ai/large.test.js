// A reply beyond the limits of the server. It is costly, so it runs with one version of the AI SDK.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createClient } from '@fastpaca/fastpaca';
import { answerChat, loadChat, saveChat } from '@fastpaca/fastpaca/ai';
import { Page, backEnd, client, gate, until } from './rig.js';

const message = { id: 'q', role: 'user', parts: [{ type: 'text', text: 'Draw.' }] };

test('a run that is larger than a request and a draft', async () => {
  const image = { type: 'file', mediaType: 'image/png', url: `data:image/png;base64,iVBORw0KGgoA${'A'.repeat(3 << 20)}` };
  const hold = gate();
  async function* chunks() {
    for (let n = 0; n < 3; n++) yield* [{ type: 'start-step' }, image, { type: 'finish-step' }];
    await hold.opened;
  }
  const draft = { begun: false, overflowed: false };
  const writer = createClient({
    baseUrl: process.env.FASTPACA_URL,
    async fetch(url, init) {
      const response = await fetch(url, init);
      if (response.ok && init.method === 'POST' && url.includes('/drafts/')) {
        draft.begun = true;
        draft.overflowed ||= init.body.includes('data-fastpaca-overflow');
      }
      return response;
    },
  });
  const written = gate();
  const response = await answerChat({ id: 'large', message }, () => ReadableStream.from(chunks()), { client: writer, waitUntil: written.open });
  await response.body.cancel();
  // A page waits only a few seconds for a draft to begin.
  await until(() => draft.begun);
  const late = new Page('large', backEnd().handle);
  const resumed = late.resumeStream();
  const images = messages => messages.at(-1)?.parts.filter(({ url }) => url === image.url).length;
  await until(() => images(late.messages) === 2);
  // The end of a reply waits only briefly for its draft. Without this chunk, the page would not load the rest.
  await until(() => draft.overflowed);
  hold.open();
  await Promise.all([written.opened, resumed]);
  const messages = await loadChat('large', { client });
  await saveChat({ id: 'large-copy', messages }, { client });
  assert.deepEqual([late.messages, messages, await loadChat('large-copy', { client })].map(images), [3, 3, 3]);
});
