/**
 * Keeps the history of the OpenAI Agents SDK, so that any process can go on with a conversation.
 *
 *     const session = new FastpacaSession({ sessionId: 'chat-1', baseUrl: 'http://localhost:4000' });
 *     await run(agent, 'Is the A-19 in stock?', { session });
 *
 * A session is the context with its id, and each item a message.
 */
import type { AgentInputItem, Session } from '@openai/agents';
import { append, batches, clientOf, collect, found, readWindow, settingsFor, sha256, type AdapterOptions } from './adapters.js';
import type { FastpacaClient } from './client.js';
import type { Context } from './context.js';
import { FastpacaError } from './errors.js';
import { liveSource, windowSource } from './foreign.js';
import { RunStart, fitInput, type ModelInput } from './openai-agents-input.js';
import { costOf, fitOldItems, itemsOf, markOperation, toMessage, type StoredItem } from './openai-agents-items.js';
import type { RequestOptions } from './transport.js';
import type { ContextConfig, TurnRecord } from './types.js';

export interface FastpacaSessionOptions extends AdapterOptions {
  /** The id of the context. Default: a random one */
  sessionId?: string;
  /**
   * Has `getItems()` return the newest part of the conversation that fits into so many tokens, with
   * the summary of the rest if there is one. Without it agents get the whole history. A run reads
   * it once, so also pass `inputFilter` to the run.
   */
  budgetTokens?: number;
  /** Settings for a new context, such as `metadata` with the user's id. */
  context?: ContextConfig;
}

/** A change of the history that is made once, however often it is asked for. */
export interface HistoryTransaction {
  operationId: string;
  transaction:
    | { type: 'append_items'; items: AgentInputItem[] }
    | { type: 'replace_suffix'; expectedSuffix: AgentInputItem[]; replacement: AgentInputItem[] };
}

const PAGE = 1000;
/** The history, or the operation's key, is no longer as it was a moment before. */
const CHANGED = new Set<string>(['conflict', 'idempotency_key_reused']);

export class FastpacaSession implements Session {
  private readonly client: FastpacaClient;
  private readonly options: FastpacaSessionOptions;
  private readonly id: string;
  private start: RunStart | undefined;
  /** What the model has got in the current run, unless that is not known exactly. */
  private record: TurnRecord | undefined;

  constructor(options: FastpacaSessionOptions = {}) {
    const { sessionId, budgetTokens, context, ...client } = options;
    this.client = clientOf(client);
    this.options = { budgetTokens, context: settingsFor(budgetTokens, context) };
    this.id = sessionId ?? crypto.randomUUID();
  }

  async getSessionId(): Promise<string> {
    return this.id;
  }

  /** Returns the newest items, oldest first; all without a limit. */
  async getItems(limit?: number): Promise<AgentInputItem[]> {
    const { budgetTokens } = this.options;
    const context = await this.context();
    if (limit === undefined && budgetTokens !== undefined) {
      const read = await found(readWindow<StoredItem>(context, { budgetTokens, record: true }));
      const window = fitOldItems(read?.messages ?? [], budgetTokens);
      const items = await itemsOf(window, windowSource(context, budgetTokens));
      this.record = window.length === read?.messages.length ? read.record : undefined;
      this.start = new RunStart(items, window.reduce((sum, message) => sum + costOf(message), 0));
      return items;
    }
    if (limit !== undefined && limit <= 0) return [];
    const fromSeq = limit === undefined ? undefined : -limit;
    const messages = await collect(context.messages<StoredItem>({ fromSeq, view: 'live', pageSize: PAGE }));
    return (await itemsOf(messages, liveSource(context, fromSeq))).slice(fromSeq);
  }

  /**
   * A `callModelInputFilter` that keeps every model call of a run within `budgetTokens`, however
   * many tools it calls. The session still stores all items.
   */
  readonly inputFilter = ({ modelData }: { modelData: ModelInput }): ModelInput => {
    const { budgetTokens } = this.options;
    if (budgetTokens === undefined) return modelData;
    const fitted = fitInput(modelData, budgetTokens, this.start);
    if (fitted.input.length < modelData.input.length) this.record = undefined;
    return fitted;
  };

  async addItems(items: AgentInputItem[]): Promise<void> {
    for (const batch of batches(items.map(toMessage))) {
      const { results } = await append(this.client, this.id, batch, this.options.context, { record: this.record });
      // A run may store its question and its steps before the reply.
      this.record?.sent.push([results[0].seq, results.at(-1)!.seq]);
    }
  }

  async popItem(): Promise<AgentInputItem | undefined> {
    for (;;) {
      const newest = await this.newest(1);
      if (newest.messages.length === 0) return undefined;
      const context = await this.context();
      const item = (await itemsOf(newest.messages, liveSource(context, -1))).at(-1);
      // Nothing is found if another process has taken it meanwhile.
      const taken = await found(context.remove(newest.messages[0].seq!));
      if (taken && item) return item;
    }
  }

  /** Empties the session. The server's log keeps the items until the context is purged. */
  async clearSession(): Promise<void> {
    await found((await this.context()).rewrite(1));
  }

  /** Puts the items in the place of all others, in one step. */
  async replaceHistoryWithCompaction(items: AgentInputItem[]): Promise<void> {
    await (await this.context()).rewrite(1, items.map(toMessage), { create: true, context: this.options.context });
  }

  /**
   * Changes the history once, however often it is asked to. The runner saves tool calls this way
   * whose answer a guardrail has blocked.
   */
  async applyHistoryTransaction({ operationId, transaction }: HistoryTransaction): Promise<void> {
    const replaces = transaction.type === 'replace_suffix';
    const expected = replaces ? transaction.expectedSuffix : [];
    const items = replaces ? transaction.replacement : transaction.items;
    if (items.length === 0) {
      if (!replaces) return;
      throw new Error('a transaction of a session needs items to add; use popItem() to remove items');
    }
    const id = `operation-${operationId}`;
    const operation = await sha256(canonical(transaction));
    const messages = items.map(toMessage);
    messages[0] = markOperation(messages[0], id, operation);
    while (!(await this.isDone(id, operation))) {
      try {
        if (expected.length === 0) {
          await append(this.client, this.id, messages, this.options.context, { idempotencyKey: id });
        } else {
          const newest = await this.newest(expected.length);
          const suffix = await itemsOf(newest.messages, liveSource(await this.context(), -expected.length));
          if (canonical(suffix) !== canonical(expected)) {
            throw new Error('the newest items of the session are not those that the transaction replaces');
          }
          await (await this.context()).rewrite(newest.messages[0].seq!, messages, { ifVersion: newest.version });
        }
        return;
      } catch (error) {
        // Else look again
        if (!(error instanceof FastpacaError) || !CHANGED.has(error.code)) throw error;
      }
    }
  }

  private async isDone(id: string, operation: string): Promise<boolean> {
    const path = `/messages/${encodeURIComponent(id)}`;
    const done = await found(this.call<{ messages: StoredItem[] }>('GET', path, { query: { all: true } }));
    if (done === undefined) return false;
    if (done.messages[0].metadata?.agents?.operation === operation) return true;
    throw new Error(`the session has carried out the operation ${id} with another transaction`);
  }

  private async newest(count: number): Promise<{ messages: StoredItem[]; version: number }> {
    const page = await found(this.call('GET', '/messages', { query: { view: 'live', from_seq: -count, limit: count } }));
    return page ?? { messages: [], version: 0 };
  }

  private context(): Promise<Context> {
    return this.client.context(this.id);
  }

  private call<T = any>(method: string, path: string, options: RequestOptions): Promise<T> {
    return this.client.request(method, `/contexts/${encodeURIComponent(this.id)}${path}`, options);
  }
}

/** Equal values have the same text, whatever the order of their members. */
function canonical(value: unknown): string {
  return JSON.stringify(value, (_, member) => {
    if (typeof member !== 'object' || member === null || Array.isArray(member)) return member;
    return Object.fromEntries(Object.entries(member).sort(([a], [b]) => (a < b ? -1 : 1)));
  });
}
