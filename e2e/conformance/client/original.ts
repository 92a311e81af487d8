// Programs as people wrote them for the client of the original system. They have to compile and run
// as they are.
import assert from 'node:assert/strict';
import { convertToModelMessages, simulateReadableStream, streamText, type UIMessage } from 'ai';
import { MockLanguageModelV3 } from 'ai/test';
import {
  Context,
  FastpacaClient,
  createClient,
  type AppendResponse,
  type ContextConfig,
  type ContextPolicy,
  type ContextWindow,
  type FastpacaClientConfig,
  type FastpacaMessage,
  type FastpacaMessagePart,
} from '@fastpaca/fastpaca';

const config: FastpacaClientConfig = {
  baseUrl: `${process.env.FASTPACA_URL}/v1`,
  apiKey: process.env.FASTPACA_API_KEY,
};
const fastpaca = createClient(config);
assert(fastpaca instanceof FastpacaClient);

const says = (role: string, text: string): FastpacaMessage => ({ role, parts: [{ type: 'text', text }] });

function textOf(message: { parts: FastpacaMessagePart[] }): string {
  return message.parts.map(part => (part.type === 'text' ? String(part.text) : '')).join('');
}

async function quickstart(): Promise<void> {
  const ctx = await fastpaca.context('quickstart', { budget: 1_000_000 });
  assert(ctx instanceof Context);
  const first: AppendResponse = await ctx.append(says('user', 'How do I deploy this?'));
  assert.deepEqual([first.seq, first.version], [1, 1]);
  assert(first.token_estimate > 0);
  await ctx.append(
    {
      role: 'assistant',
      parts: [
        { type: 'text', text: 'I look it up.' },
        { type: 'tool_call', name: 'manual', payload: { article: 'deploy' } },
      ],
      metadata: { reason: 'asked for steps' },
    },
    { tokenCount: 12 },
  );
  const { used_tokens, messages, needs_compaction, version, segments }: ContextWindow = await ctx.context();
  assert.deepEqual([version, needs_compaction, segments!.length], [2, false, 1]);
  assert(used_tokens >= 12);
  assert.equal(textOf(messages[0]!), 'How do I deploy this?');
}

async function pagination(): Promise<void> {
  const ctx = await fastpaca.context('pages', {});
  for (let n = 1; n <= 7; n++) await ctx.append(says('user', `Message ${n}`));
  const all: string[] = [];
  for (let offset = 0; ; offset += 3) {
    const { messages } = await ctx.getTail({ offset, limit: 3 });
    if (messages.length === 0) break;
    all.unshift(...messages.map(textOf));
  }
  assert.deepEqual(
    all,
    ['1', '2', '3', '4', '5', '6', '7'].map(n => `Message ${n}`),
  );
}

async function compaction(): Promise<void> {
  const ctx = await fastpaca.context('full', { budget: 100, trigger: 0.5, policy: { strategy: 'manual', config: {} } });
  for (let n = 1; n <= 8; n++)
    await ctx.append(says(n % 2 ? 'user' : 'assistant', `Message ${n} is rather long, is it not?`));
  const { needs_compaction, messages, version } = await ctx.context();
  assert(needs_compaction);
  assert((await ctx.context({ budgetTokens: 30 })).messages.length < messages.length);
  const compacted = await ctx.compact([says('system', 'Six messages were here.'), ...messages.slice(-2)], {
    ifVersion: version,
  });
  assert.equal(compacted.version, version + 1);
  const after = await ctx.context();
  assert.deepEqual(
    after.messages.map(textOf).map(text => text.slice(0, 9)),
    ['Six messa', 'Message 7', 'Message 8'],
  );
  assert.equal((await ctx.getTail({ limit: 100 })).messages.length, 8, 'users keep all');
}

async function policies(): Promise<void> {
  const keepTwo: ContextPolicy = { strategy: 'last_n', config: { limit: 2 } };
  const ctx = await fastpaca.context('policies', { budget: 20, trigger: 0.1, policy: keepTwo });
  for (let n = 1; n <= 4; n++) await ctx.append(says(n % 2 ? 'user' : 'assistant', `Message ${n}`));
  assert.deepEqual((await ctx.context()).messages.map(textOf), ['Message 3', 'Message 4']);

  const lean: ContextConfig = {
    id: 'lean',
    token_budget: 1000,
    trigger_ratio: 0.01,
    policy: { strategy: 'skip_parts', config: { skip_kinds: ['tool', 'reasoning'], limit: 10 } },
  };
  const agent = await fastpaca.context(lean.id!, {
    budget: lean.token_budget,
    trigger: lean.trigger_ratio,
    policy: lean.policy,
  });
  await agent.append(says('user', 'Look it up, and tell me in one sentence what there is to know.'));
  await agent.append({
    role: 'assistant',
    parts: [
      { type: 'reasoning', text: 'Well, well.' },
      { type: 'text', text: 'Done.' },
    ],
  });
  await agent.append(says('user', 'Thanks.'));
  const types = (await agent.context()).messages.flatMap(message =>
    message.parts.map((part: FastpacaMessagePart) => part.type),
  );
  assert.deepEqual(types, ['text', 'text', 'text']);
}

async function errors(): Promise<void> {
  const ctx = await fastpaca.context('errors', { metadata: { user: 'u1' } });
  await ctx.append(says('user', 'One'));
  await assert.rejects(ctx.append(says('user', 'Two'), { ifVersion: 0 }), /Conflict$/);
  await assert.rejects(ctx.context({ ifVersion: 7 }), /Conflict$/);
  await fastpaca.deleteContext('errors');
  await assert.rejects(ctx.append(says('user', 'Three')), /Conflict$/);

  // A page of a chat that does not exist yet is empty.
  const missing = await fastpaca.context('nobody');
  const page = await missing.getTail({ limit: 100 }).catch((error: any) => {
    assert(error instanceof Error);
    assert.match(error.message, /Not Found$/);
    if (error.message?.includes('404')) return { messages: [] as FastpacaMessage[] };
    throw error;
  });
  assert.deepEqual(page.messages, []);
  const stranger = createClient({ ...config, apiKey: 'wrong' });
  await assert.rejects((await stranger.context('errors')).context(), /Unauthorized$/);
}

/** A route of Next.js. `onFinish` gets parts: [] where the provider fails. */
async function chat(request: Request, model: MockLanguageModelV3): Promise<Response> {
  const { messages, contextId } = await request.json();
  const ctx = await fastpaca.context(contextId, {
    budget: 128_000,
    trigger: 0.7,
    policy: { strategy: 'last_n', config: { limit: 400 } },
  });
  const lastMessage: UIMessage = messages[messages.length - 1];
  if (lastMessage) await ctx.append(lastMessage);
  const { messages: contextMessages } = await ctx.context();
  return streamText({
    model,
    messages: await convertToModelMessages(contextMessages),
    maxRetries: 0,
    onError() {},
  }).toUIMessageStreamResponse({
    generateMessageId: () => 'answer-1',
    onFinish: async ({ responseMessage }) => {
      await ctx.append(responseMessage);
    },
  });
}

async function route(): Promise<void> {
  const usage = {
    inputTokens: { total: 1, noCache: 1, cacheRead: 0, cacheWrite: 0 },
    outputTokens: { total: 1, text: 1, reasoning: 0 },
  };
  const works = new MockLanguageModelV3({
    doStream: async () => ({
      stream: simulateReadableStream({
        chunks: [
          { type: 'text-start', id: '1' },
          { type: 'text-delta', id: '1', delta: 'Yes, it is.' },
          { type: 'text-end', id: '1' },
          { type: 'finish', finishReason: { unified: 'stop', raw: 'stop' }, usage },
        ],
      }),
    }),
  });
  const fails = new MockLanguageModelV3({
    doStream: async () => {
      throw new Error('the provider is down');
    },
  });
  for (const [id, model] of [
    ['works', works],
    ['fails', fails],
  ] as const) {
    const question: UIMessage = {
      id: 'q1',
      role: 'user',
      parts: [{ type: 'text', text: 'In stock?' }],
      metadata: { page: 3 },
    };
    const body = JSON.stringify({ contextId: id, messages: [question] });
    await (await chat(new Request('http://chat/', { method: 'POST', body }), model)).text();
    const { messages } = await (await fastpaca.context(id)).getTail();
    assert.deepEqual(
      messages.map(message => message.id),
      ['q1', 'answer-1'],
      'ids are kept',
    );
    assert.deepEqual(messages[0]!.metadata, { page: 3 });
    assert.equal(textOf(messages[1]!), id === 'works' ? 'Yes, it is.' : '');
  }
}

for (const program of [quickstart, pagination, compaction, policies, errors, route]) {
  await program().catch(error => {
    throw new Error(`${program.name} failed`, { cause: error });
  });
}
console.log('all as expected');
