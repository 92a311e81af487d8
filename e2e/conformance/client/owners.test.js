// No method of the client serves another user's chat in silence, wherever its owner is passed.
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import { createClient } from '@fastpaca/fastpaca';
import { HERE, argumentsOf } from './methods.js';

const message = { id: 'm', role: 'user', content: 'salary' };

/** @type {(config?: object) => { client: import('@fastpaca/fastpaca').FastpacaClient, warnings: string[], requests: string[] }} */
function watched(config) {
  const warnings = [];
  const requests = [];
  const counting = (url, init) => {
    requests.push(`${init.method} ${url}`);
    return fetch(url, init);
  };
  const client = createClient({ baseUrl: process.env.FASTPACA_URL, apiKey: 'secret', fetch: counting, onWarning: text => warnings.push(text), ...config });
  return { client, warnings, requests };
}

const { client: admin } = watched();
const newOwner = () => ({ user: crypto.randomUUID() });

/** Creates a chat with one message, and returns its id. */
async function newChat(metadata) {
  const id = crypto.randomUUID();
  await admin.conversation(id).upsert([message], { create: true, context: { metadata } });
  return id;
}

/** Returns a text that changes with the chat. */
const stateOf = id => admin.conversation(id).info().then(JSON.stringify, String);

const WRITES = /^(append|turn|putMessage|upsert|upsertAndRead|rewrite|end)$/;
const ERASURES = /^(compact|rewrite|remove|purge|purgeMessage|purgeSummary|delete|deleteContext)$/;
/** The places of an owner in an argument, and the methods that must check it there. The others may warn instead. */
const PLACES = {
  owner: { place: owner => ({ owner }), checked: [ERASURES] },
  context: { place: owner => ({ context: { owner } }), checked: [WRITES, ERASURES] },
  creation: { place: owner => ({ create: true, context: { owner, budget: 500 } }), checked: [WRITES, ERASURES] },
};
const WITHOUT_CHAT = /^(purgeReceipt|revokeToken|cluster|drain|undrain|promote|promoteWith)$/;

/** Calls a method on a new chat, with `given` as its argument `at`. */
async function attempt(kind, method, at, owner, given) {
  const id = await newChat(owner);
  if (method === 'purgeSummary') await admin.conversation(id).compact([message]);
  const before = await stateOf(id);
  const { client, warnings } = watched();
  const chat = client.conversation(id);
  const target = kind === 'draft' ? chat.draft() : { client, chat }[kind];
  const args = argumentsOf(id, owner)[kind][method].map(arg => (arg === HERE ? {} : arg));
  // Without a cursor, a stream would wait for a write.
  args[at] = method === 'events' ? { ...given, cursor: 0 } : given;
  let result;
  let error;
  try {
    result = await target[method](...args);
    if (result?.next) {
      const iterator = result;
      result = await iterator.next();
      await iterator.return();
    }
  } catch (thrown) {
    error = thrown;
  }
  await (kind === 'draft' ? target : result)?.close?.();
  // A handle stands for its chat.
  const shown = result?.id === id ? id : (JSON.stringify(result?.transport ? '' : result) ?? '');
  return { error, warnings, shown: shown.includes('salary') || shown.includes(id), changed: before !== (await stateOf(id)) };
}

// checks.test.js fails if this table lacks a method.
for (const [kind, methods] of Object.entries(argumentsOf('', {}))) {
  for (const [method, args] of Object.entries(methods).filter(([name]) => !WITHOUT_CHAT.test(name))) {
    test(`${kind}.${method}`, async () => {
      for (const at of [...args.keys()].filter(n => args[n] === HERE)) {
        for (const [name, { place, checked }] of Object.entries(PLACES)) {
          const where = `${name} in argument ${at}`;
          const owner = newOwner();
          const { error, warnings, shown, changed } = await attempt(kind, method, at, owner, place(newOwner()));
          assert.ok(warnings.length > 0 || !(shown || changed), where);
          if (!checked.some(pattern => pattern.test(method))) continue;
          assert.deepEqual([error?.code, changed], ['context_not_found', false], where);
          assert.notEqual((await attempt(kind, method, at, owner, place(owner))).error?.code, 'context_not_found', where);
        }
      }
    });
  }
}

test('the cases that all clients share', async () => {
  for (const { stored, owner, result } of JSON.parse(readFileSync(`${process.env.CASES}/owners.json`, 'utf8'))) {
    for (const call of [chat => chat.turn(message, { create: true, context: { owner } }), chat => chat.purge({ owner })]) {
      const { client, warnings } = watched();
      const error = await call(client.conversation(await newChat(stored))).then(() => undefined, thrown => thrown);
      const expected = [result === 'fails' ? 'context_not_found' : undefined, result === 'warns' ? 1 : 0];
      assert.deepEqual([error?.code, warnings.length], expected, JSON.stringify([stored, owner]));
    }
  }
});

test('a handle checks its owner once, and again for another user or chat', async () => {
  const [owner, other] = [newOwner(), newOwner()];
  const id = await newChat(owner);
  const { client, requests } = watched();
  const turn = (chat, user) => chat.turn(message, { create: true, context: { owner: user } });
  const chat = client.conversation(id);
  await turn(chat, owner);
  for (const checked of [chat, await client.get(id, owner), await client.getOrCreate(id, { owner })]) {
    requests.length = 0;
    await turn(checked, owner);
    assert.equal(requests.length, 1);
  }
  await assert.rejects(turn(chat, other), { code: 'context_not_found' });
  await assert.rejects(turn(chat, { user: undefined }), /owner needs a value/);

  await admin.conversation(id).purge();
  await turn(chat, owner);
  assert.deepEqual((await chat.info()).metadata, owner);
  await chat.updateMetadata(other);
  await assert.rejects(turn(chat, owner), { code: 'context_not_found' });
});

test('mergeMetadata cannot replace an owner', async () => {
  const owner = newOwner();
  const context = { owner, mergeMetadata: { user: 'another', title: 'Stock' } };
  for (const write of [chat => chat.getOrCreate(context), chat => chat.turn(message, { create: true, context }), chat => chat.upsert([message], { create: true, context })]) {
    const chat = admin.conversation(crypto.randomUUID());
    await write(chat);
    assert.deepEqual((await chat.info()).metadata, { ...owner, title: 'Stock' });
  }
});

test('a token that may only append still works', async () => {
  const owner = newOwner();
  const id = await newChat(owner);
  const { token } = await admin.createToken({ owner, scopes: ['append'] });
  await watched({ apiKey: token }).client.conversation(id).append(message, { create: true, context: { owner } });
  assert.equal((await admin.conversation(id).info()).last_seq, 2);
});

test("a browser's token starts a chat whose settings name an owner", async () => {
  const owner = newOwner();
  const options = { create: true, onSameId: 'skip', context: { owner } };
  const tokenOf = async user => (await admin.createToken({ owner: user, scopes: ['view', 'send'] })).token;
  const id = crypto.randomUUID();
  const chat = watched({ apiKey: await tokenOf(owner) }).client.conversation(id);
  await chat.upsert([message], options);
  await chat.upsert([{ ...message, id: 'next' }], options);
  const { metadata, last_seq } = await admin.conversation(id).info();
  assert.deepEqual([metadata, last_seq], [owner, 2]);

  const before = await stateOf(id);
  const stranger = watched({ apiKey: await tokenOf(newOwner()) }).client.conversation(id);
  await assert.rejects(stranger.upsert([{ ...message, id: 'other' }], options), { name: 'FastpacaError' });
  assert.equal(await stateOf(id), before);
  const appending = watched({ apiKey: await tokenOf(owner) }).client.conversation(crypto.randomUUID());
  await appending.append(message, { create: true, context: { owner } });
  assert.deepEqual((await admin.conversation(appending.id).info()).metadata, owner);
});

test('a purge with an owner is repeatable', async () => {
  const [owner, other] = [newOwner(), newOwner()];
  const id = await newChat(owner);
  const { client, requests } = watched();
  const chat = client.conversation(id);
  const { purged_at } = await chat.purge({ owner });
  requests.length = 0;
  assert.equal((await chat.purge({ owner })).purged_at, purged_at);
  // A second purge could erase a chat that another user has created since the check.
  assert.deepEqual(requests.filter(request => !request.startsWith('GET')), []);

  // The id's next user keeps the chat, and the receipt of a purge in it.
  await admin.conversation(id).upsert([message], { create: true, context: { owner: other } });
  await admin.conversation(id).purgeMessage(message.id);
  const before = await stateOf(id);
  await assert.rejects(chat.purge({ owner }), { code: 'context_not_found' });
  assert.equal(await stateOf(id), before);
  await assert.rejects(client.conversation(crypto.randomUUID()).purge({ owner }), { code: 'context_not_found' });
});

const PREVIEWS = [true, { preview: true }, { dry: true }, { dry_run: true }, { simulate: true }, { whatIf: 1 }, { isDryRun: true }];
const FILTER_FIELDS = [
  { updatedBefore: new Date('2020-01-01') }, { updated_before: '2020-01-01' }, { status: 'tombstoned' }, { prefix: 'other' },
  { exceptMetadata: { pinned: [true] } },
];
/** This is a field of the filter, and also a setting of new chats. */
const METADATA = { metadata: { pinned: false } };
const PRECONDITIONS = [{ ifVersion: 99 }, { if_version: 99 }, { ifMetadataVersion: 99 }];

test('a purge by filter fails before it drops a restriction', async () => {
  const owner = newOwner();
  const { client, requests } = watched();
  const unusable = [newOwner(), { org: undefined }, 'pinned', new Map([['org', 'o']])].map(metadata => ({ metadata }));
  for (const options of [...PREVIEWS, ...FILTER_FIELDS, ...PRECONDITIONS, ...unusable, { owner: newOwner() }, { owner: 'u7' }, { owner: { user: undefined } }]) {
    await assert.rejects(client.purgeContexts({ owner }, options), TypeError, JSON.stringify(options));
  }
  for (const options of [{ owner }, METADATA]) await assert.rejects(client.purgeContexts({}, options), /put it in the filter/);
  assert.deepEqual(requests, []);
});

test('a purge by filter honors an owner, and shares its options with a list', async () => {
  const [org, owner] = [crypto.randomUUID(), newOwner()];
  const [mine, theirs] = [await newChat({ org, ...owner }), await newChat({ org, ...newOwner() })];
  const filter = { metadata: { org }, status: 'active' };
  const shared = { owner, status: 'active', preview: false, pageSize: 10 };
  assert.deepEqual((await admin.previewPurge(filter, shared)).ids, [mine]);
  assert.deepEqual((await admin.purgeContexts(filter, { ...shared, dryRun: true })).ids, [mine]);
  assert.equal((await admin.purgeContexts(filter, shared)).count, 1);
  await admin.conversation(theirs).info();
});

test('a purge by filter accepts metadata that its filter has', async () => {
  for (const field of ['owner', 'metadata']) {
    const owner = newOwner();
    await newChat({ ...owner, org: 'o' });
    assert.equal((await admin.purgeContexts({ [field]: { ...owner, org: 'o' } }, { metadata: owner })).count, 1);
  }
});

test('a purge by filter accepts metadata that all of its chats have', async () => {
  for (const metadata of [{}, { app: 'shop', pinned: false }]) {
    const owner = newOwner();
    await newChat({ ...owner, ...metadata });
    assert.equal((await admin.purgeContexts({ owner }, { owner, metadata })).count, 1);
  }
});

test('a purge by filter erases nothing if the metadata in its options would spare a chat', async () => {
  const owner = newOwner();
  await newChat({ ...owner, pinned: false });
  await newChat({ ...owner, pinned: true });
  // The server rejects the second as a filter.
  for (const options of [METADATA, { metadata: { tags: [{}] } }]) {
    await assert.rejects(admin.purgeContexts({ owner }, options), { name: 'TypeError', message: /put it in the filter/ });
  }
  assert.equal((await admin.previewPurge({ owner })).count, 2);
});

test('a purge by filter spares a chat that gets other metadata after the check', async () => {
  const owner = newOwner();
  const id = await newChat({ ...owner, pinned: false });
  const pinBeforePurge = async (url, init) => {
    if (!JSON.parse(init.body).dry_run) await admin.conversation(id).updateMetadata({ pinned: true });
    return fetch(url, init);
  };
  const { client } = watched({ fetch: pinBeforePurge });
  assert.equal((await client.purgeContexts({ owner }, METADATA)).count, 0);
});

/** Creates a chat, and returns the options of a list that has it. Each later change takes it out of that list. */
async function listedChat() {
  const id = await newChat(newOwner());
  await admin.conversation(id).upsert([{ ...message, id: 'next' }]);
  const updatedBefore = new Date(Date.parse((await admin.conversation(id).info()).updated_at) + 1);
  while (Date.now() <= updatedBefore.getTime()) await setImmediate();
  return { id, options: { status: 'active', updatedBefore } };
}

test("a sweep's own changes do not fail the filter of its list", async () => {
  const sweeps = {
    'delete twice': [(chat, options) => chat.delete(options), (chat, options) => admin.deleteContext(chat.id, options)],
    'plain delete': [chat => chat.delete(), (chat, { status }) => chat.delete({ status })],
  };
  for (const [name, steps] of Object.entries(sweeps)) {
    const { id, options } = await listedChat();
    for (const step of steps) await step(admin.conversation(id), options);
    await admin.conversation(id).purge(name === 'plain delete' ? { status: 'active' } : options);
    await assert.rejects(admin.conversation(id).info(), { code: 'context_not_found' });
  }
  const { id, options } = await listedChat();
  for (const name of ['m', 'next']) await admin.conversation(id).purgeMessage(name, options);
});

test('a filter still protects a deleted chat', async () => {
  const { id, options } = await listedChat();
  const chat = admin.conversation(id);
  await chat.delete(options);
  await assert.rejects(watched().client.conversation(id).purge({ status: 'active' }), { code: 'conflict' });
  // The time in the trash counts from the deletion.
  await assert.rejects(chat.purge({ ...options, status: 'tombstoned' }), { code: 'conflict' });

  await chat.restore();
  await chat.append({ role: 'user', content: 'Back again' });
  await chat.delete();
  await assert.rejects(chat.purge(options), { code: 'conflict' });
});

test('a call that erases nothing only warns of a preview', async () => {
  const { client, warnings } = watched();
  const draft = client.conversation(await newChat(newOwner())).draft();
  await draft.discard({ preview: true });
  assert.match(warnings.join(), /no option "preview"/);
});

for (const [kind, methods] of Object.entries(argumentsOf('', {}))) {
  for (const [method, args] of Object.entries(methods).filter(([name]) => ERASURES.test(name))) {
    test(`${method} drops no restriction`, async () => {
      const metadata = { ...newOwner(), pinned: true };
      const call = options => attempt(kind, method, args.indexOf(HERE), metadata, options);
      for (const options of PREVIEWS) assert.match((await call(options)).error.message, /has sent nothing/);
      for (const options of [...PRECONDITIONS, ...(/^(purge$|delete)/.test(method) ? FILTER_FIELDS : [])]) {
        const { error, changed } = await call(options);
        assert.deepEqual([error?.code, changed], ['conflict', false], JSON.stringify(options));
      }
      const version = method === 'purgeSummary' ? 2 : 1;
      const matching = { owner: metadata, if_version: version, status: 'active', updatedBefore: '2999-01-01', exceptMetadata: { pinned: 'false' }, pageSize: 10 };
      const { error, changed } = await call(matching);
      assert.deepEqual([error, changed], [undefined, true]);
    });

    test(`${method} accepts the owners that a write accepts`, async () => {
      const owner = { ...newOwner(), team: 't' };
      const call = given => attempt(kind, method, args.indexOf(HERE), owner, { owner: given });
      const optional = await call({ ...owner, org: null });
      assert.deepEqual([optional.error, optional.changed, optional.warnings], [undefined, true, []]);
      // Null matches only a chat that lacks the field.
      for (const other of [{ ...newOwner(), org: null }, { team: 't', user: null }]) {
        const { error, changed } = await call(other);
        assert.deepEqual([error?.code, changed], ['context_not_found', false]);
      }
      const { error, changed, warnings } = await call(owner.user);
      const isPermanent = method.startsWith('purge');
      assert.deepEqual([error?.name, changed], isPermanent ? ['TypeError', false] : [undefined, true]);
      assert.match(error?.message ?? warnings.join(), /cannot check this owner/);
    });

    test(`${method} takes no free text for a preview`, async () => {
      const call = preview => attempt(kind, method, args.indexOf(HERE), newOwner(), { preview });
      assert.equal((await call('Hi, is the A-19 in stock?')).changed, true);
      assert.match((await call('true')).error.message, /has sent nothing/);
    });

    test(`${method} only warns of the metadata in shared settings`, async () => {
      const owner = newOwner();
      const call = options => attempt(kind, method, args.indexOf(HERE), owner, { ...METADATA, ...options });
      const { error, changed, warnings } = await call({ owner });
      assert.deepEqual([error, changed, warnings.length], [undefined, true, 1]);
      assert.match(warnings[0], /no option "metadata"/);
      assert.equal((await call({ owner: newOwner() })).error?.code, 'context_not_found');
      assert.equal((await call({ ifVersion: 99 })).error?.code, 'conflict');
    });
  }
}

test('a keyed write with an owner repeats one of 0.10.0', async () => {
  const owner = newOwner();
  const id = await newChat(owner);
  const options = { create: true, idempotencyKey: 'job-1' };
  // That release sent the settings without their owner.
  await admin.conversation(id).upsert([message], { ...options, context: { budget: 5000 } });
  const repeated = await admin.conversation(id).upsert([message], { ...options, context: { owner, budget: 5000 } });
  assert.equal(repeated.deduplicated, true);
});

test('a handle asks only once with a token that may not read', async () => {
  const owner = newOwner();
  const id = await newChat(owner);
  const { token } = await admin.createToken({ contexts: [id], scopes: ['append'] });
  const { client, requests } = watched({ apiKey: token });
  const chat = client.conversation(id);
  for (let n = 0; n < 3; n++) await chat.append(message, { create: true, context: { owner } });
  assert.deepEqual(requests.map(request => request.split(' ')[0]), ['GET', 'POST', 'POST', 'POST']);
});
