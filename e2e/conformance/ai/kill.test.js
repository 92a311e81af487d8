// Nodes are killed while an answer is written and followed. The application has no code for that.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { loadChat } from '@fastpaca/fastpaca/ai';
import { server } from '../server.js';
import { Page, backEnd, client, gate, stored, until, words } from './rig.js';

test('kill -9 of each node in the middle of an answer', async () => {
  const gates = server.urls.map(gate);
  const { handle, calls, errors } = backEnd(async function* () {
    for (const [n, { opened }] of gates.entries()) {
      yield* words(`part ${n}, `, `t${n}`);
      await opened;
    }
    yield* words('the end.', 'end');
  });
  const page = new Page('kill', handle);
  const sent = page.sendMessage({ text: 'Go.' });
  await until(() => page.text[1] === 'part 0, ');
  const late = await Page.load('kill', handle); // this one has nothing but the draft
  const resumed = late.resumeStream();
  let text = '';
  for (const [n, { open }] of gates.entries()) {
    text += `part ${n}, `;
    await until(() => late.text[1] === text, `the tab shows ${text}`);
    await server.kill(n);
    open();
    await until(() => page.text[1].length > text.length);
    await server.start(null, n);
  }
  await Promise.all([sent, resumed]);
  const want = ['Go.', text + 'the end.'];
  assert.deepEqual([page.error, late.error, errors], [undefined, undefined, []]);
  assert.deepEqual([page.text, late.text, await stored('kill')], [want, want, want]);
  assert.deepEqual(await loadChat('kill', { client }), JSON.parse(JSON.stringify(late.messages)));
  assert.equal(calls.length, 1);
});
