// A page loads older messages when the user scrolls up.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { tool } from 'ai';
import { z } from 'zod';
import { loadChat, saveChat } from '@fastpaca/fastpaca/ai';
import { Page, backEnd, call, client, words } from './rig.js';

const say = (id, role = 'user') => ({ id, role, parts: [{ type: 'text', text: id }] });

/** Fails unless pages of any size add up to the whole chat. */
async function checkPages(id, options = { client }) {
  const whole = await loadChat(id, options);
  for (const limit of [1, 2, 3, 100]) {
    let shown = await loadChat(id, { ...options, limit });
    for (;;) {
      const older = await loadChat(id, { ...options, limit, before: shown[0].id });
      if (older.length === 0) break;
      assert.ok(older.length <= limit);
      shown = [...older, ...shown];
      assert.ok(shown.length <= whole.length, `limit ${limit}: ${shown.map(message => message.id)}`);
    }
    assert.deepEqual(shown, whole, `limit ${limit}`);
  }
  assert.deepEqual(await loadChat(id, { ...options, before: whole.at(-1).id }), whole.slice(0, -1));
}

test('replies in steps, with ratings and a removed message', async () => {
  const tools = { stock: tool({ inputSchema: z.object({}), execute: () => 17 }) };
  const { handle } = backEnd(async function* (_, n) {
    if (n % 2 === 1) yield call('stock', {}, `c${n}`);
    else yield* words('17 of them.');
  }, { tools });
  const page = new Page('steps', handle);
  for (const text of ['One?', 'Two?', 'Three?']) await page.sendMessage({ text });
  await checkPages('steps');
  for (const place of [3, 1, 0]) {
    const messages = await loadChat('steps', { client });
    messages[place].metadata = { rating: 1 };
    await saveChat({ id: 'steps', messages }, { client });
    await checkPages('steps');
  }
  await client.conversation('steps').remove(page.messages[2].id);
  await checkPages('steps');
  await assert.rejects(loadChat('steps', { client, before: page.messages[2].id }), { code: 'message_not_found' });
});

test('hidden system messages end no page', async () => {
  const messages = [say('s1', 'system'), say('q1'), say('s2', 'system'), say('s3', 'system'), say('q2')];
  const own = client.forOwner({ user: 'ann' });
  await saveChat({ id: 'system', messages }, { client: own, includeSystem: true });
  await checkPages('system', { client: own, includeSystem: false });
  await checkPages('system', { client: own, includeSystem: true });
  await assert.rejects(loadChat('system', { client: client.forOwner({ user: 'bob' }), before: 'q2' }), { code: 'context_not_found' });
});

test('messages of another program', async () => {
  const exchange = n => [
    { role: 'user', content: `Question ${n}` },
    { role: 'assistant', content: 'Let me look.' },
    { role: 'assistant', tool_calls: [{ id: `c${n}`, type: 'function', function: { name: 'stock', arguments: '{}' } }] },
    { role: 'tool', tool_call_id: `c${n}`, content: '17' },
    { role: 'assistant', content: `Reply ${n}` },
  ];
  await client.conversation('foreign').append([1, 2, 3].flatMap(exchange), { create: true });
  await checkPages('foreign');
});
