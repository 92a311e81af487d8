// The tests of old files that all adapters share. They use the providers' real packages, with a mock for their fetch.
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { after, test } from 'node:test';
import { createClient } from '@fastpaca/fastpaca';
import { Claude } from './langgraph/claude.js';

export const CASES = JSON.parse(readFileSync(new URL('old-files.json', import.meta.url)));
export const NOTE = '[a file that is no longer available]';
export const USE_TOOL = 'Use the tool.';

/** Serves every path with `host.status`. */
export const host = { status: 200, requests: 0 };
const server = createServer((_, response) => {
  host.requests++;
  response.writeHead(host.status).end('the bytes of a file');
});
await new Promise(resolve => server.listen(0, '127.0.0.1', resolve));
server.unref();
after(() => server.close());
export const HOST = `http://127.0.0.1:${server.address().port}`;

export const urlOf = ({ mediaType, data, path }) => (data ? `data:${mediaType};base64,${data}` : HOST + path);
const markOf = ({ data, path }) => data ?? path;
const { link } = CASES.files;

/** Speaks Chat Completions and Claude's API. Claude signs its thinking, and checks it. */
export class Provider {
  bodies = [];
  /** The next request gets a call of the tool. */
  callsTool = false;
  #rules = [];
  #claude = Object.assign(new Claude(1), { words: () => '', callsTool: () => this.#takeCall() });

  reject(file, status = 400, error = { message: 'Could not process the file.' }, times = Infinity) {
    this.#rules.push({ mark: markOf(file), status, error, times });
  }

  acceptAll() {
    this.#rules = [];
  }

  get notes() {
    return this.bodies.at(-1).split(NOTE).length - 1;
  }

  has(file) {
    return this.bodies.at(-1).includes(markOf(file));
  }

  #takeCall() {
    const calls = this.callsTool;
    this.callsTool = false;
    return calls;
  }

  fetch = async (url, init) => {
    this.bodies.push(init.body);
    const rule = this.#rules.find(({ mark }) => init.body.includes(mark));
    if (rule && rule.times-- > 0) return Response.json({ type: 'error', error: { type: 'invalid_request_error', ...rule.error } }, { status: rule.status });
    if (String(url).endsWith('/messages')) return this.#claude.fetch(url, init);
    const id = `reply_${this.bodies.length}`;
    const call = { index: 0, id, type: 'function', function: { name: 'stock', arguments: '{}' } };
    const message = this.#takeCall() ? { role: 'assistant', tool_calls: [call] } : { role: 'assistant', content: 'Fine.' };
    const finish_reason = message.tool_calls ? 'tool_calls' : 'stop';
    if (!JSON.parse(init.body).stream) return Response.json({ id, choices: [{ index: 0, message, finish_reason }] });
    const chunk = JSON.stringify({ id, choices: [{ index: 0, delta: message, finish_reason }] });
    return new Response(`data: ${chunk}\n\ndata: [DONE]\n\n`, { headers: { 'Content-Type': 'text/event-stream' } });
  };
}

/** One conversation. `adapter` runs a turn with new objects, as a server does, and throws its error. */
export class Chat {
  /** The tests of AI SDK 7 have their own copy of the package. */
  static createClient = createClient;
  id = crypto.randomUUID();
  provider = new Provider();
  warnings = [];
  store = Chat.createClient({ baseUrl: process.env.FASTPACA_URL, onWarning: text => this.warnings.push(text) });
  user = crypto.randomUUID();
  model = 'claude-opus-5-6';
  /** The file that the tool returns. */
  result;

  constructor(adapter) {
    this.adapter = adapter;
  }

  get client() {
    return this.store.forOwner({ user: this.user });
  }

  /** Returns the number of requests that the provider got. */
  async ask(text, ...files) {
    const before = this.provider.bodies.length;
    this.provider.callsTool = text === USE_TOOL;
    await this.adapter(this, text, files);
    return this.provider.bodies.length - before;
  }

  async live() {
    return (await this.client.conversation(this.id).page({ view: 'live', pageSize: 1000 })).messages;
  }

  /** Returns the record of the newest reply. */
  async record() {
    return (await this.live()).at(-1).metadata.fastpaca_turn;
  }
}

/** Each leaves a conversation with a file that the provider rejects from then on. */
const PLACES = {
  async 'a question that fails'(chat, file, reject) {
    reject();
    await assert.rejects(chat.ask('Read this.', file));
  },
  async 'an earlier question'(chat, file, reject) {
    await chat.ask('Read this.', file).catch(() => {}); // the SDK itself rejects some types
    reject();
  },
  async "a tool's result"(chat, file, reject) {
    chat.result = file;
    await chat.ask(USE_TOOL).catch(() => {});
    reject();
  },
};

/** Crosses the kinds of files with the places of their rejection. `ignores` reports whether an SDK omits a file by itself. */
export function testRecovery(name, adapter, ignores = () => false) {
  let count = 0;
  for (const [kind, file] of Object.entries(CASES.files)) {
    for (const [place, prepare] of Object.entries(PLACES)) {
      const status = CASES.rejections[count++ % CASES.rejections.length];
      if (ignores(kind, place)) continue;
      test(`${name}: ${kind} in ${place}, ${status}`, async () => {
        const chat = new Chat(adapter);
        await chat.ask('I am allergic to peanuts.');
        await prepare(chat, file, () => chat.provider.reject(file, status));
        assert.ok((await chat.ask('What is for lunch?')) <= 3);
        assert.match(chat.provider.bodies.at(-1), /peanuts/);
        assert.equal(chat.provider.notes, 1);
        assert.equal((await chat.record()).files_left_out, 1);
        assert.match(chat.warnings.join(), /files of earlier questions/);
        assert.equal(await chat.ask('And for dinner?'), 1, 'the rejection is remembered');
        assert.equal((await chat.record()).files_left_out, 1);
        const stored = JSON.stringify(await chat.live());
        assert.ok(stored.includes(`${markOf(file)}"`) && !stored.includes(NOTE), 'the store has the file as it was');
      });
    }
  }
}

/** Returns a conversation with a good file, and a link that the provider now rejects. */
export async function withExpiredLink(adapter, status, error) {
  const chat = new Chat(adapter);
  await chat.ask('Look.', CASES.good, link);
  chat.provider.reject(link, status, error);
  return chat;
}

/** Tests which errors cost which files, and for how long. */
export function testRules(name, adapter) {
  for (const { name: cause, status, error, leftOut, calls } of CASES.errors) {
    test(`${name}: an error with ${cause}`, async () => {
      const message = error.message.replace('$URL', urlOf(link)).replace('$PATH', urlOf(link).split('?')[0]);
      const chat = await withExpiredLink(adapter, status, { ...error, message });
      if (leftOut) {
        assert.equal(await chat.ask('Well?'), calls);
        assert.equal((await chat.record()).files_left_out, leftOut);
        assert.equal(chat.provider.has(CASES.good), leftOut === 1);
        assert.equal(await chat.ask('And now?'), 1);
        return;
      }
      await assert.rejects(chat.ask('Well?'));
      assert.equal(chat.provider.bodies.length, 1 + calls);
      chat.provider.acceptAll();
      await chat.ask('And now?');
      assert.deepEqual([chat.provider.notes, (await chat.record()).files_left_out, chat.warnings], [0, undefined, []]);
    });
  }

  test(`${name}: an error that passes by itself costs no file`, async () => {
    const chat = new Chat(adapter);
    await chat.ask('Look.', link);
    chat.provider.reject(link, 400, undefined, 1);
    assert.deepEqual([await chat.ask('Well?'), chat.provider.notes], [2, 0]);
    assert.deepEqual([await chat.ask('And now?'), chat.provider.notes], [1, 0]);
  });

  test(`${name}: a good image stays beside a rejected one that is there twice`, async () => {
    const chat = new Chat(adapter);
    await chat.ask('Look.', link);
    await chat.ask('Look again.', link);
    chat.provider.reject(link);
    assert.deepEqual([await chat.ask('And this?', CASES.good), await chat.ask('Describe it.')], [3, 1]);
    assert.deepEqual([chat.provider.has(CASES.good), chat.provider.notes], [true, 2]);
  });

  test(`${name}: two bad files, of which each error names one`, async () => {
    const chat = new Chat(adapter);
    const links = ['/a.jpg', '/b.jpg'].map(path => ({ ...link, path }));
    await chat.ask('Look.', ...links);
    for (const one of links) chat.provider.reject(one, 404, { message: `Cannot fetch ${urlOf(one)}` });
    assert.equal(await chat.ask('Well?'), 4);
  });

  test(`${name}: the newest question keeps its file, and gets that file's error`, async () => {
    const chat = await withExpiredLink(adapter);
    const added = { ...link, path: '/new.jpg' };
    chat.provider.reject(added, 400, { message: 'The new one is corrupt.' });
    await assert.rejects(chat.ask('And this?', added), /new one is corrupt/);
    chat.provider.acceptAll();
    await chat.ask('Well?');
    assert.equal(chat.provider.notes, 0, 'a repeat that has failed is not remembered');
  });

  test(`${name}: an error that names the newest file costs no older one`, async () => {
    const chat = new Chat(adapter);
    await chat.ask('Look.', CASES.good);
    chat.provider.reject(link, 404, { message: `Cannot fetch ${urlOf(link)}` });
    await assert.rejects(chat.ask('And this?', link), /Cannot fetch/);
    assert.equal(chat.provider.bodies.length, 4);
    await chat.ask('Never mind.');
    assert.deepEqual([chat.provider.has(CASES.good), chat.provider.notes], [true, 1]);
  });

  test(`${name}: a result of the running turn stays`, async () => {
    const chat = new Chat(adapter);
    await chat.ask('Look.', CASES.good);
    chat.result = link;
    chat.provider.reject(link);
    await assert.rejects(chat.ask(USE_TOOL));
    assert.ok(chat.provider.has(link));
  });

  test(`${name}: a file that is attached again is sent again`, async () => {
    const chat = await withExpiredLink(adapter);
    await chat.ask('Well?');
    await assert.rejects(chat.ask('Try again.', link));
    await chat.ask('Then this one.', CASES.good);
    await chat.ask('Describe it.');
    assert.deepEqual([chat.provider.has(CASES.good), chat.provider.has(link)], [true, false]);
  });

  test(`${name}: a rejection holds for one model, also in another process`, async () => {
    const chat = await withExpiredLink(adapter);
    const { model } = chat;
    assert.deepEqual([await chat.ask('One.'), await chat.ask('Two.')], [3, 1]);
    chat.model = 'claude-sonnet-5';
    assert.deepEqual([await chat.ask('Three.'), await chat.ask('Four.')], [3, 1]);

    chat.model = model;
    chat.store = Chat.createClient({ baseUrl: process.env.FASTPACA_URL, windowCacheBytes: 0, onWarning() {} });
    assert.equal(await chat.ask('Five.'), 1);
  });
}
