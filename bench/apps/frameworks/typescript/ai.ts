// A chat route of the AI SDK, with rows in Postgres, with loadChat and saveChat, or with answerChat.
import { convertToModelMessages, generateId, type LanguageModel, simulateReadableStream, stepCountIs, streamText, tool, type UIMessage } from 'ai';
import { z } from 'zod';

import { answerChat, loadChat, saveChat } from '../../../../sdk/typescript/src/ai.js';
import { type Application, connectFastpaca, connectPostgres, type Output, OWNER, type Script, TOOL } from './script.js';

type Model = Extract<LanguageModel, { specificationVersion: 'v3' }>;
type StreamPart = Awaited<ReturnType<Model['doStream']>>['stream'] extends ReadableStream<infer Part> ? Part : never;

/** Loads a whole chat, and saves it after an exchange. `stored` of its messages are not new. */
interface History {
  load(chat: string): Promise<UIMessage[]>;
  save(chat: string, messages: UIMessage[], stored: number): Promise<unknown>;
}

const DELTA = /[^]{1,120}/g;
const MAX_STEPS = 20;
const USAGE = {
  inputTokens: { total: undefined, noCache: undefined, cacheRead: undefined, cacheWrite: undefined },
  outputTokens: { total: undefined, text: undefined, reasoning: undefined },
};

function partsOf(output: Output): StreamPart[] {
  if ('callId' in output) {
    return [
      { type: 'tool-call', toolCallId: output.callId, toolName: TOOL.name, input: JSON.stringify(output.input) },
      { type: 'finish', usage: USAGE, finishReason: { unified: 'tool-calls', raw: undefined } },
    ];
  }
  const deltas = output.text.match(DELTA) ?? [];
  return [
    { type: 'text-start', id: 't' },
    ...deltas.map((delta): StreamPart => ({ type: 'text-delta', id: 't', delta })),
    { type: 'text-end', id: 't' },
    { type: 'finish', usage: USAGE, finishReason: { unified: 'stop', raw: undefined } },
  ];
}

function scriptedModel(script: Script): Model {
  return {
    specificationVersion: 'v3',
    provider: 'scripted',
    modelId: 'm',
    supportedUrls: {},
    doGenerate: () => Promise.reject(new Error('the benchmark only streams')),
    async doStream({ prompt }) {
      const chunks = partsOf(script.callModel(prompt));
      return { stream: simulateReadableStream({ chunks, initialDelayInMs: null, chunkDelayInMs: null }) };
    },
  };
}

/** A row for each message, as in Vercel's template for a chatbot. */
async function postgresHistory(url: string): Promise<History> {
  const pool = connectPostgres(url);
  await pool.query('create table message (n bigserial, chat text, id text, role text, parts json, primary key (chat, n))');
  const insert = 'insert into message (chat, id, role, parts) select $1, * from json_to_recordset($2) as m(id text, role text, parts json)';
  return {
    load: async chat => (await pool.query('select id, role, parts from message where chat = $1 order by n', [chat])).rows,
    save: (chat, messages, stored) => pool.query(insert, [chat, JSON.stringify(messages.slice(stored))]),
  };
}

function fastpacaHistory(address: string): History {
  const client = connectFastpaca(address);
  return {
    load: chat => loadChat(chat, { client: client.forOwner(OWNER), includeSystem: false }),
    save: (chat, messages) => saveChat({ id: chat, messages }, { client: client.forOwner(OWNER) }),
  };
}

function questionOf(text: string): UIMessage {
  return { id: generateId(), role: 'user', parts: [{ type: 'text', text }] };
}

export const open: Application = async (store, address, script) => {
  const tools = { [TOOL.name]: tool({ description: TOOL.description, inputSchema: z.object({ page: z.number() }), execute: script.readPage }) };
  const call = { model: scriptedModel(script), stopWhen: stepCountIs(MAX_STEPS) };

  if (store === 'fastpaca') {
    const client = connectFastpaca(address);
    return async (chat, question) => {
      const writes: Promise<unknown>[] = [];
      const response = await answerChat({ id: chat, message: questionOf(question) }, ({ args }) => streamText({ ...call, ...args }), {
        client: client.forOwner(OWNER),
        budgetTokens: script.budget,
        tools,
        waitUntil: write => void writes.push(write),
      });
      await response.text();
      await Promise.all(writes);
    };
  }

  const history = store === 'postgres' ? await postgresHistory(address) : fastpacaHistory(address);
  return async (chat, question) => {
    const stored = await history.load(chat);
    const originalMessages = [...stored, questionOf(question)];
    const window = await convertToModelMessages(script.trim(originalMessages, m => m.role === 'user'));
    const response = streamText({ ...call, tools, messages: window }).toUIMessageStreamResponse({
      originalMessages,
      generateMessageId: generateId,
      onFinish: async ({ messages }) => void (await history.save(chat, messages, stored.length)),
    });
    await response.text();
  };
};
