// No method of the client serves another user's chat in silence, wherever its owner is passed.
import assert from 'node:assert/strict';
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

const ERASURES = /^(compact|rewrite|remove|purge|purgeMessage|purgeSummary|delete|deleteContext)$/;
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
        const where = `argument ${at}`;
        const owner = newOwner();
        const call = given => attempt(kind, method, at, owner, given);
        for (const inSettings of [{ context: { owner } }, { create: true, context: { owner } }]) {
          const { error, changed } = await call(inSettings);
          assert.match(error?.message, /forOwner/, where);
          assert.equal(changed, false, where);
        }
        const { error, warnings, shown, changed } = await call({ owner: newOwner() });
        assert.ok(warnings.length > 0 || !(shown || changed), where);
        if (!ERASURES.test(method)) continue;
        assert.deepEqual([error?.code, changed], ['context_not_found', false], where);
        assert.notEqual((await call({ owner })).error?.code, 'context_not_found', where);
      }
    });
  }
}

test('other metadata cannot replace an owner, and the warning names that cause', async () => {
  const owner = newOwner();
  const { client, warnings } = watched();
  const chat = await client.getOrCreate(crypto.randomUUID(), { owner, mergeMetadata: { user: 'another', title: 'Stock' } });
  await client.forOwner(owner).conversation(chat.id).updateMetadata({ user: 'another' });
  assert.deepEqual((await chat.info()).metadata, { ...owner, title: 'Stock' });
  assert.deepEqual(warnings.map(text => /owner overruled "(.*?)"/.exec(text)?.[1]), ['merge_metadata.user', 'metadata.user']);
});

test('a handle from get or getOrCreate rejects a transfer before any request', async () => {
  const owner = newOwner();
  const id = await newChat(owner);
  const { client, requests } = watched();
  const found = await client.get(id, owner);
  for (const chat of [found, await found.fork(crypto.randomUUID()), await client.getOrCreate(id, { owner })]) {
    requests.length = 0;
    for (const other of [newOwner(), { user: null }]) {
      const transfers = [
        () => chat.updateMetadata(other),
        () => chat.update({ metadata: other }),
        () => chat.update({ mergeMetadata: other }),
        () => chat.fork(crypto.randomUUID(), { metadata: other }),
        () => chat.fork(crypto.randomUUID(), { mergeMetadata: other }),
      ];
      for (const transfer of transfers) await assert.rejects(transfer, /"user".*a client without an owner/);
    }
    assert.deepEqual(requests, []);
    assert.equal((await chat.updateMetadata({ ...owner, title: 'Stock' })).metadata.title, 'Stock');
  }
});

test('the owner of a client overrules a transfer, also after get', async () => {
  const owner = newOwner();
  const { client, warnings } = watched();
  const chat = await client.forOwner(owner).get(await newChat(owner), owner);
  assert.deepEqual((await chat.updateMetadata(newOwner())).metadata, owner);
  assert.match(warnings.join(), /owner overruled "metadata.user"/);
});

test('a purge with an owner is repeatable', async () => {
  const [owner, other] = [newOwner(), newOwner()];
  const id = await newChat(owner);
  const chat = admin.conversation(id);
  const { purged_at } = await chat.purge({ owner });
  assert.equal((await chat.purge({ owner })).purged_at, purged_at);

  // The id's next user keeps the chat, and the receipt of a purge in it.
  await admin.forOwner(other).conversation(id).upsert([{ ...message, id: 'next' }], { create: true });
  await chat.purgeMessage('next');
  const before = await stateOf(id);
  await assert.rejects(chat.purge({ owner }), { code: 'context_not_found' });
  assert.equal(await stateOf(id), before);
  await assert.rejects(admin.conversation(crypto.randomUUID()).purge({ owner }), { code: 'context_not_found' });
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

test("a list's status 'all' restricts no other call", async () => {
  const { id, options } = await listedChat();
  const chat = admin.conversation(id);
  await chat.delete({ ...options, status: 'all' });
  await chat.purge({ ...options, status: 'all' });

  const filter = { owner: newOwner(), status: 'all' };
  await newChat(filter.owner);
  await admin.deleteContext(await newChat(filter.owner));
  assert.deepEqual(await admin.search('salary', filter), await admin.search('salary', { owner: filter.owner }));
  assert.equal((await admin.previewPurge(filter)).count, 2);
  assert.equal((await admin.purgeContexts(filter)).count, 2);
  assert.equal((await admin.purgeContexts({ owner: filter.owner }, filter)).count, 0);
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

    test(`${method} erases nothing for an owner without a user`, async () => {
      const owner = { ...newOwner(), team: 't' };
      for (const nobody of [{ team: 't', user: null }, owner.user]) {
        const { error, changed } = await attempt(kind, method, args.indexOf(HERE), owner, { owner: nobody });
        assert.deepEqual([error?.name, changed], ['TypeError', false]);
      }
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
