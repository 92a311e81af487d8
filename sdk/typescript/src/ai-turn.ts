/**
 * Finds the place of an answer in the stored conversation, and puts the answer there.
 *
 * A question carries the key of its answer's draft, as `answer_key`. An answer that goes on after
 * an approval or a tool's result carries it itself. So any back end finds the draft again, and an
 * answer whose question has been edited meanwhile knows that nobody waits for it.
 */
import type { UIMessage } from 'ai';
import { found } from './adapters.js';
import { hasUIRole, isTool, isUI, mergeTools, toReply, toUI, type Stored } from './ai-messages.js';
import type { FastpacaClient } from './client.js';
import type { Context } from './context.js';
import { FastpacaError, type ErrorCode } from './errors.js';
import { convertForeign, liveSource } from './foreign.js';
import type { ContextConfig, ContextWindow, TurnRecord } from './types.js';
import type { WriteOptions } from './transport.js';

/** Messages that are read at a time. */
const PAGE = 1000;
/** Newest messages that are searched for a question. */
const TAIL = 100;
/** A regenerate that removes more messages than this cannot restore them after a failure. */
const RESTORE_MAX = 10_000;
/** Times that an answer is put in its place while others write to the conversation. */
export const SAVE_TRIES = 20;
/** An answer costs money: a store that restarts gets this long to take it. */
const SAVE_TIMEOUT_MS = 120_000;
/** A request that comes twice waits so long for the first one to begin its draft. */
const BEGIN_TRIES = 10;
const BEGIN_PAUSE_MS = 100;

interface Page {
  messages: Stored[];
  version: number;
  next_seq: number | null;
}

/** A message as `useChat` shows it. One that another program has stored may span several seqs. */
export interface Shown {
  /** The first of them. */
  seq: number;
  message: UIMessage;
  foreign: boolean;
}

/** An answer that is to be written. */
export interface Turn {
  key: string;
  /** Id of the message that carries the key. */
  anchor: string;
  /** Version of the conversation when the answer began. */
  version: number;
  /** The answer that goes on, if it is no new one. */
  begun?: UIMessage;
  /** The seqs of the messages that a regenerate has removed, from the anchor's earlier form on. */
  removed?: number[];
  /** The window for the model, if the request that stored the question has returned it. */
  window?: ContextWindow<Stored> | undefined;
}

/** What a request leads to: a new answer, one that is being written, or one that is there. */
export type Opened = { turn: Turn } | { running: string } | { answered: UIMessage };

/** Answers of this program, by their keys. They hear of a stop at once, others in seconds. */
export const running = new Map<string, AbortController>();

/** The conversation of a chat, and the calls that only this adapter needs. */
export class Chat {
  private readonly path: string;

  constructor(
    private readonly client: FastpacaClient,
    readonly context: Context,
  ) {
    this.path = `/contexts/${encodeURIComponent(context.id)}`;
  }

  /** Returns a page of the live view, or an empty one if there is no conversation. */
  async page(from_seq: number, limit: number): Promise<Page> {
    const page = await found(this.context.page<Stored>({ view: 'live', fromSeq: from_seq, pageSize: limit }));
    return page ?? { messages: [], version: 0, next_seq: null };
  }

  /** Reads the live view to its end. `version` is the first page's: a change meanwhile is a conflict. */
  async load(first: number): Promise<{ shown: Shown[]; version: number }> {
    const { messages, version, next_seq } = await this.page(first, PAGE);
    for (let from = next_seq; from !== null; ) {
      const page = await this.page(from, PAGE);
      messages.push(...page.messages);
      from = page.next_seq;
    }
    // The newest messages may begin with the last step of a reply, whose other steps belong to it.
    const always = first < 0 && messages[0]?.role === 'assistant' && !isUI(messages[0]);
    const converted = await convertForeign(messages, isUI, 'ai-sdk', liveSource(this.context, first), { always });
    const shown: Shown[] = [];
    let start: number | undefined; // of the foreign messages that a later one will stand for
    for (const [n, stored] of messages.entries()) {
      const forms = converted[n]?.filter(hasUIRole);
      if (!forms) shown.push({ seq: stored.seq, message: toUI(stored), foreign: false });
      start ??= stored.seq;
      for (const form of forms ?? []) {
        shown.push({ seq: start, message: toUI({ ...stored, parts: undefined, ...form, metadata: stored.metadata }), foreign: true });
        start = stored.seq;
      }
      if (forms?.length !== 0) start = undefined;
    }
    return { shown, version };
  }

  message(id: string): Promise<{ message: Stored; version: number } | undefined> {
    return found(this.client.request('GET', `${this.path}/messages/${encodeURIComponent(id)}`));
  }

  /** Replaces a message. */
  replace(message: { id?: string }, if_version: number, options?: WriteOptions): Promise<{ version: number }> {
    return this.context.putMessage(message.id!, message, { ...options, ifVersion: if_version });
  }

  async isOpen(key: string | undefined): Promise<boolean> {
    return key !== undefined && (await this.context.draftState(key)).open;
  }

  openDraft(key: string, signal: AbortSignal): Promise<Response> {
    return this.client.open('GET', `${this.path}/drafts/${key}/ui-stream`, { signal });
  }

  /** Returns the key of the newest answer, whether it is finished or not. */
  async newestKey(): Promise<string | undefined> {
    const { messages } = await this.page(-TAIL, TAIL);
    return messages.filter(message => message.answer_key).at(-1)?.answer_key;
  }

  /** Says whether the conversation ends with the message that waits for this answer. */
  async waits(key: string): Promise<boolean> {
    const { messages } = await this.page(-1, 1);
    return messages[0]?.answer_key === key;
  }

  /** Returns the seqs of a message and all after it, or undefined if it is the last or not found. */
  async seqsFrom(id: string): Promise<number[] | undefined> {
    for (const count of [TAIL, RESTORE_MAX]) {
      const { messages } = await this.page(-count, count);
      const place = messages.findIndex(message => message.id === id);
      if (place < 0 && messages.length === count) continue;
      return place >= 0 && place < messages.length - 1 ? messages.slice(place).map(({ seq }) => seq) : undefined;
    }
    return undefined;
  }

  /** Stops the answer that is being written, if there is one. */
  async stop(): Promise<void> {
    const key = await this.newestKey();
    if (!key) return;
    await this.context.stopDraft(key);
    running.get(key)?.abort();
  }
}

export const refuse = (status: number, code: ErrorCode, message: string): FastpacaError =>
  new FastpacaError(message, { status, code });

export const isCode = (error: unknown, ...codes: string[]): boolean =>
  error instanceof FastpacaError && codes.includes(error.code);

/**
 * Stores what the user has sent: a question, an edited one, or an answer to a tool call. With
 * `again` the message gets a new answer, and everything behind it goes.
 */
export function open(chat: Chat, sent: UIMessage, again: boolean, config?: ContextConfig, budgetTokens?: number): Promise<Opened> {
  return sent.role === 'user' ? ask(chat, sent, again, config, budgetTokens) : goOn(chat, sent, again);
}

async function ask(chat: Chat, sent: UIMessage, again: boolean, config?: ContextConfig, budgetTokens?: number): Promise<Opened> {
  const { id, role, metadata, parts } = sent; // other members of the browser's message stay out
  const key = crypto.randomUUID();
  const message = { id, role, metadata, parts, answer_key: key };
  if (again) {
    await chat.stop();
    const rewritten = await found(chat.context.rewrite(id, [message]));
    if (rewritten) return { turn: { key, anchor: id, version: rewritten.version } };
  }
  const how = { onSameId: 'skip', create: true, context: config, budgetTokens, format: 'ai-sdk', record: true } as const;
  const { results, version, window } = await chat.context.upsertAndRead<Stored>([message], how);
  if (results[0]!.status !== 'skipped') return { turn: { key, anchor: id, version, window } };
  return (await earlier(chat, id)) ?? ask(chat, sent, true, config, budgetTokens);
}

/** Returns what became of the same request when it came before. */
async function earlier(chat: Chat, id: string): Promise<Opened | undefined> {
  for (let attempt = 0; attempt < BEGIN_TRIES; attempt++) {
    const { messages } = await chat.page(-TAIL, TAIL);
    const place = messages.findIndex(message => message.id === id);
    const next = messages[place + 1];
    if (place >= 0 && next?.role === 'assistant') return { answered: toReply(next) };
    const key = messages[place]?.answer_key;
    if (!key) return undefined;
    if (await chat.isOpen(key)) return { running: key };
    await new Promise(resolve => setTimeout(resolve, BEGIN_PAUSE_MS));
  }
  return undefined;
}

/** Continues an answer, after an approval or a tool's result. */
async function goOn(chat: Chat, sent: UIMessage, again: boolean): Promise<Opened> {
  for (let attempt = 0; ; attempt++) {
    const stored = await chat.message(sent.id);
    if (stored?.message.role !== 'assistant') {
      throw refuse(400, 'invalid_message', 'the last message must be a user message or a stored reply');
    }
    const { message, version } = stored;
    const { parts, news } = mergeTools(message.parts ?? [], sent.parts);
    if (!news && !again) {
      if (await chat.isOpen(message.answer_key)) return { running: message.answer_key! };
      const last = parts.at(-1);
      if (!last || !isTool(last) || last.state === 'approval-requested') return { answered: toReply(message) };
    }
    const key = crypto.randomUUID();
    const next = { ...message, parts, answer_key: key };
    try {
      const { version: written } = again
        ? await chat.context.rewrite(sent.id, [next], { ifVersion: version })
        : await chat.replace(next, version);
      return { turn: { key, anchor: sent.id, version: written, begun: toUI(next) } };
    } catch (error) {
      // Else somebody was faster
      if (!isCode(error, 'conflict') || attempt === SAVE_TRIES) throw error;
    }
  }
}

/**
 * Puts an answer behind its question, also when other messages came there meanwhile. Returns false
 * if the question is gone, or gets another answer.
 */
export async function save(chat: Chat, turn: Turn, message: UIMessage, record?: TurnRecord): Promise<boolean> {
  const how = { idempotencyKey: turn.key, timeoutMs: SAVE_TIMEOUT_MS };
  let ifVersion = turn.version;
  let behind: Stored[] = [];
  for (let attempt = 0; ; attempt++) {
    try {
      if (turn.begun) await chat.replace(message, ifVersion, how);
      else if (behind.length === 0) await chat.context.append(message, { ...how, ifVersion, record });
      else await chat.context.rewrite(behind[0]!.seq, [message, ...behind], { ...how, ifVersion });
      return true;
    } catch (error) {
      if (isCode(error, 'payload_too_large') && behind.length > 0) {
        behind = []; // then it stands at the end
        continue;
      }
      if (!isCode(error, 'conflict') || attempt === SAVE_TRIES) throw error;
    }
    const place = await placeOf(chat, turn);
    if (!place) return false;
    ifVersion = place.version;
    behind = place.behind;
  }
}

/** Returns the messages behind the question of a turn, or undefined if it waits no more. */
export async function placeOf(
  chat: Chat,
  { anchor, key, begun }: Turn,
): Promise<{ version: number; behind: Stored[] } | undefined> {
  const { messages, version } = await chat.page(-TAIL, TAIL);
  const place = messages.findIndex(message => message.id === anchor);
  if (place >= 0 && !begun) {
    return messages[place]!.answer_key === key ? { version, behind: messages.slice(place + 1) } : undefined;
  }
  const stored = await chat.message(anchor);
  return stored?.message.answer_key === key ? { version: stored.version, behind: [] } : undefined;
}
