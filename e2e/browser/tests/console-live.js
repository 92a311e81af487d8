// A page never shows old state as if it were live.
import assert from 'node:assert/strict';
import { assistant, headers, lines, runCases, user } from '../rig.js';

export default tools => runCases(tools, [
  restoresAndPurges, dialogsDropPurgedText, hitsDropPurgedText, endsWithItsToken, rejectsABudget, listKeepsUp, survivesARestart, noticesAFrozenNode,
]);

/** Opens a conversation in both views, and returns a function that runs a step in each. */
async function inBothViews(open, id, options) {
  const pages = [await open(`#/c/${id}`, options), await open(`#/c/${id}?view=window`, options)];
  return step => Promise.all(pages.map(step));
}

const sees = (text, state = 'visible') => page => page.getByText(text).first().waitFor({ state });

async function restoresAndPurges({ open, api, create }) {
  await create('chat', [user('A secret.'), assistant('A card number.')]);
  const both = await inBothViews(open, 'chat');
  await both(page => page.getByRole('button', { name: 'Details of message 2' }).or(page.getByRole('button', { name: /A card number/ })).click());
  await api('chat/messages/purge?seq=2', {});
  await both(page => page.getByRole('dialog').waitFor({ state: 'detached' }));
  await both(sees('A card number.', 'detached'));

  await api('chat', undefined, 'DELETE');
  await both(sees(/^deleted$/));
  await api('chat/restore', {});
  await api('chat/messages', { message: user('Back again.') });
  await both(sees('Back again.'));

  await api('chat/purge', {});
  await both(sees('No such conversation'));
  await both(async page => assert.equal(await page.getByText('A secret.').count(), 0));
  await create('chat', [user('Another owner.')]);
  await both(sees('Another owner.'));
}

async function dialogsDropPurgedText({ open, api, create }) {
  await create('quoted', [user('A quokka.'), assistant('A wombat.'), user('A koala.')]);
  const page = await open('#/c/quoted?view=window');
  const dialog = page.getByRole('dialog');
  await page.getByRole('button', { name: 'See the request' }).click();
  await sees('A wombat.')(dialog);
  await api('quoted/messages/purge?seq=2', {});
  await sees('A wombat.', 'detached')(dialog);
  await sees('A koala.')(dialog);
}

async function hitsDropPurgedText({ open, api, create }) {
  await create('herd', [user('An old yak.'), user('A young yak.')]);
  await create('stray', [user('A stray yak.')]);
  const list = await open('#/?q=yak');
  const transcript = await open('#/c/herd?q=yak');
  await sees('3 matching messages')(list);
  await sees('2 matching messages')(transcript);
  // A paused view gets no event.
  await transcript.getByRole('button', { name: 'Live' }).click();
  await api('stray/purge', {});
  await api('herd/messages/purge?seq=1', {});
  await transcript.getByRole('button', { name: 'Paused' }).click();
  for (const page of [list, transcript]) {
    await sees(/^1 matching message/)(page);
    assert.match(await page.locator('.hits').textContent(), /^A young yak/);
  }
}

async function endsWithItsToken({ server, open, api, create, token }) {
  await create('own', lines(2));
  const { token: key } = await token({ contexts: ['own'], scopes: ['read'] });
  const both = await inBothViews(open, 'own', { key });
  await api('own/drafts/a', { offset: 0, text: 'One moment', ttl_ms: 300_000 });
  await both(sees('Being written'));
  await both(page => page.getByRole('button', { name: 'Details of message 1' }).or(page.getByRole('button', { name: /Line 1/ })).click());
  // A revocation ends a token as its expiry does, at a moment that the test chooses.
  await server.api('/v1/tokens/revoke', { token: key }, { headers });
  await both(async page => {
    await page.getByText('has expired or was revoked').waitFor();
    await page.getByLabel('API key').fill('secret');
    await page.getByRole('button', { name: 'Open' }).click();
  });
  await both(sees('One moment'));
}

async function rejectsABudget({ open, api, create }) {
  await create('tight', [{ ...user('A long question.'), token_count: 50 }]);
  const page = await open('#/c/tight?view=window');
  await sees('The model gets all 1 message')(page);
  await page.getByLabel('Budget in tokens, exactly').fill('5');
  await page.keyboard.press('Enter');
  await page.getByRole('button', { name: /^Try \d/ }).waitFor();
  for (const text of [/^The model gets/, 'A long question.', 'for the model', /of 1,000,000 tokens/]) assert.ok(await page.getByText(text).first().isHidden(), text);
  // The header does not depend on the window.
  await api('tight/metadata', { metadata: { title: 'Renamed meanwhile' } }, 'PATCH');
  await api('tight', undefined, 'DELETE');
  await page.getByRole('heading', { name: 'Renamed meanwhile' }).waitFor();
  await page.getByRole('button', { name: 'Restore' }).waitFor();
  await api('tight/restore', {});
  await api('tight/messages', { message: { ...user('Hi'), token_count: 1 } });
  await page.getByRole('button', { name: 'Back to' }).click();
  await sees('The model gets all 2 messages')(page);
}

async function listKeepsUp({ open, api, create }) {
  for (const id of ['row-a', 'row-b', 'row-c', 'row-d']) await create(id, lines(1));
  const page = await open('#/?q=row-');
  const names = () => page.locator('a.name').allTextContents();
  await page.getByRole('button', { name: 'Delete… row-d' }).click();
  await page.getByText('Erase it permanently').click();
  await page.getByLabel('Type its id').fill('row-d');
  await page.getByRole('button', { name: 'Purge permanently' }).click();
  await sees('3 conversations')(page);
  assert.equal(await page.getByRole('searchbox').inputValue(), 'row-');

  // Rows change in their places, and the focus stays.
  const before = await names();
  await page.getByRole('link', { name: 'row-a', exact: true }).focus();
  await api('row-b/purge', {});
  await create('row-e', lines(1));
  await api('row-a/messages', { message: assistant('More.') });
  await sees('2 messages')(page);
  assert.deepEqual(await names(), before.filter(name => name !== 'row-b'));
  assert.equal(await page.locator(':focus').textContent(), 'row-a');
  await page.getByRole('button', { name: 'Show newer conversations' }).click();
  await page.getByRole('link', { name: 'row-e', exact: true }).waitFor();
}

async function survivesARestart({ server, open, api, create }) {
  await create('restarted', lines(2));
  const both = await inBothViews(open, 'restarted');
  const others = [await open('#/'), await open('#/cluster')];
  const all = step => Promise.all([both(step), ...others.map(step)]);
  await api('restarted/drafts/a', { offset: 0, text: 'One moment', ttl_ms: 300_000 });
  await both(sees('Being written'));
  await sees('Healthy')(others[1]);
  await server.kill();
  await all(sees(/Not updated since .* does not respond/));
  await both(sees('Being written', 'detached'));
  assert.ok(await others[1].getByText('Healthy').isHidden());
  await server.start();
  await api('restarted/messages', { message: user('After the restart.') });
  await both(sees('After the restart.'));
  await all(page => page.getByRole('button', { name: 'Live' }).waitFor());
  await sees('Healthy')(others[1]);
}

async function noticesAFrozenNode({ open }) {
  const page = await open('#/cluster');
  await sees('Healthy')(page);
  let thaw;
  const thawed = new Promise(resolve => (thaw = resolve));
  await page.route('**/v1/cluster', async route => {
    await thawed;
    await route.continue();
  });
  await page.getByRole('button', { name: 'Connecting' }).waitFor();
  for (const text of ['Healthy', 'can lose', /^active$/]) assert.ok(await page.getByText(text).isHidden(), text);
  thaw();
  await sees('Healthy')(page);
}
