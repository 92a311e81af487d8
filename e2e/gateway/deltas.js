// Sends each stream of delta-streams.js through the gateway to an official SDK, and compares the
// reply that the SDK assembles with the stored one. The provider streams what the question lists.
import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { test } from 'node:test';
import Anthropic from '@anthropic-ai/sdk';
import OpenAI from 'openai';
import * as streams from './delta-streams.js';

const { FASTPACA_URL: url, FASTPACA_API_KEY: apiKey } = process.env;
const anthropic = new Anthropic({ baseURL: url, apiKey, maxRetries: 0 });
const openai = new OpenAI({ baseURL: `${url}/v1`, apiKey, maxRetries: 0 });

// Returns a copy as JSON has it, without the fields for which omit is true.
const without = (value, omit) => JSON.parse(JSON.stringify(value, (name, field) => (omit(name, field) ? undefined : field)));
// OpenAI's SDK adds these for its own parsing.
const isParsed = name => name === 'parsed' || name === 'parsed_arguments';

const protocols = {
  messages: {
    async assemble(question, options) {
      const reply = await anthropic.beta.messages.stream({ model: 'm', max_tokens: 100, messages: [question] }, options).finalMessage();
      return [reply];
    },
    comparable: ({ role, content }) => without({ role, content }, name => name === 'parsed_output'),
  },
  chat: {
    async assemble(question, options) {
      return [await openai.chat.completions.stream({ model: 'm', messages: [question] }, options).finalMessage()];
    },
    // Where the SDK has null for no content, the gateway may store "", which all providers accept.
    comparable: message => without(message, (name, field) => isParsed(name) || field === null || (name === 'content' && field === '')),
  },
  responses: {
    async assemble(question, options) {
      const reply = await openai.responses.stream({ model: 'm', input: [question] }, options).finalResponse();
      return reply.output;
    },
    comparable: item => without(item, isParsed),
  },
};

// Returns the messages after the question, without the fields that the store adds.
async function storedReply(context) {
  const response = await fetch(`${url}/v1/contexts/${context}/messages`, { headers: { Authorization: `Bearer ${apiKey}` } });
  const { messages } = await response.json();
  const added = ['seq', 'inserted_at', 'token_count', 'metadata'];
  return messages.slice(1).map(message => Object.fromEntries(Object.entries(message).filter(([name]) => !added.includes(name))));
}

// The earlier OpenAI SDK cannot assemble these streams, whoever sends them. Only the newest has a reply to compare.
const errorsOfEarlierSDK = {
  'chat: custom tool': /missing choices\[0\]\.tool_calls\[0\]\.function\.name/,
  'responses: hosted tools': /Unhandled response stream event.*shell_call_command/,
};
const expectedErrors = process.env.FASTPACA_TEST_EARLIER ? errorsOfEarlierSDK : {};

for (const [protocol, { assemble, comparable }] of Object.entries(protocols)) {
  for (const [name, events] of Object.entries(streams[protocol])) {
    const title = `${protocol}: ${name}`;
    test(title, async () => {
      const context = `${protocol}-${name.replaceAll(' ', '-')}`;
      const reply = assemble({ role: 'user', content: JSON.stringify(events) }, { headers: { 'X-Fastpaca-Context': context } });
      if (title in expectedErrors) {
        await assert.rejects(reply, expectedErrors[title]);
        return;
      }
      const assembled = await reply;
      const stored = await storedReply(context);
      assert.deepEqual(stored.map(comparable), assembled.map(comparable));
    });
  }
}

test('each type of delta that the SDKs declare has a stream', async () => {
  const covered = JSON.stringify({ ...streams });
  for (const file of ['@anthropic-ai/sdk/resources/beta/messages/messages.d.ts', 'openai/resources/responses/responses.d.ts']) {
    const declarations = await readFile(`node_modules/${file}`, 'utf8');
    const types = [...declarations.matchAll(/type: '([a-z_.]+[._]delta)'/g)].map(match => match[1]);
    assert.ok(types.length > 5, `the layout of ${file} has changed`);
    assert.deepEqual(types.filter(type => !covered.includes(`"${type}"`)), []);
  }
});
