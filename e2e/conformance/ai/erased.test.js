// A user is erased while a reply is being written, and another user starts a chat with the same id.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createClient } from '@fastpaca/fastpaca';
import { answerChat } from '@fastpaca/fastpaca/ai';
import { streamText, tool } from 'ai';
import { z } from 'zod';
import { call, client, gate, model, stored, until, words } from './rig.js';

const question = text => ({ id: 'q1', role: 'user', parts: [{ type: 'text', text }] });
const tools = { salary: tool({ inputSchema: z.object({}), execute: () => 'secret' }) };

/** Starts a reply of `script`, and returns its response. */
function reply(id, script, options) {
  const answer = ({ args }) => streamText({ model: model(script), ...args, stopWhen: ({ steps }) => steps.length === 2, onError: () => {} });
  return answerChat({ id, message: question('What is my salary?') }, answer, { client, tools, onError: () => {}, ...options });
}

/** Returns a client whose drafts wait for `held`, so that none notices the moment without a chat. `accepted` lists its later writes that succeeded. */
function slowClient(held) {
  const accepted = [];
  const state = { isHolding: false };
  const slow = async (url, init) => {
    const isLate = state.isHolding && init.method !== 'GET';
    if (isLate) await held.opened;
    const response = await fetch(url, init);
    if (isLate && response.ok) accepted.push(`${init.method} ${url}`);
    return response;
  };
  return { client: createClient({ baseUrl: process.env.FASTPACA_URL, fetch: slow }), accepted, state };
}

const REPLIES = { 'a text': () => words('It is secret.'), 'a tool step': () => [call('salary', {})] };
const OWNERS = { 'with an owner': { owner: { user: 'ann' } }, 'without an owner': {} };

for (const [kind, parts] of Object.entries(REPLIES)) {
  for (const [access, options] of Object.entries(OWNERS)) {
    test(`${kind} ${access} stays out of the next chat with its id`, async () => {
      const id = crypto.randomUUID();
      const replaced = gate();
      const { client: slow, accepted, state } = slowClient(replaced);
      const script = async function* () {
        await replaced.opened;
        yield* parts();
      };
      const response = await reply(id, script, { client: slow, ...options });
      const chat = client.conversation(id);
      const key = (await chat.message('q1')).answer_key;
      await until(async () => (await chat.draftState(key)).open);

      state.isHolding = true;
      await chat.purge();
      // The new chat has the version, the seq and the message id that the run expects.
      await chat.append(question('Hello'), { create: true, context: { metadata: { user: 'bob' } } });
      replaced.open();

      assert.match(await response.text(), /could not be stored/);
      assert.deepEqual(await stored(id), ['Hello']);
      assert.deepEqual(accepted, []);
    });
  }
}

test('a purge stops the model in the middle of a step', async () => {
  const id = crypto.randomUUID();
  let signal;
  const endless = async function* (call) {
    signal = call.signal;
    yield await gate().opened; // which never opens
  };
  const response = await reply(id, endless, { owner: { user: 'ann' } });
  await until(() => signal);
  await client.conversation(id).purge();
  await until(() => signal.aborted);
  assert.match(await response.text(), /could not be stored/);
});
