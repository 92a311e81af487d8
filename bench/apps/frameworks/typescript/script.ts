// What the applications of all frameworks share: the model's script, and connections to the stores.
import pg from 'pg';

import { createClient } from '../../../../sdk/typescript/src/index.js';
import { nodeFetch } from '../../../../sdk/typescript/src/node.js';

export interface Exchange {
  question: string;
  outputs: string[];
  reply: string;
  keep: number;
}

/** Connects to a store, and returns the function that handles one question. */
export type Application = (store: string, address: string, script: Script) => Promise<(chat: string, question: string) => Promise<unknown>>;

/** The model's output: a call of the tool, or else the reply. */
export type Output = { callId: string; input: { page: number } } | { text: string };

export const TOOL = { name: 'read_page', description: 'Returns a page of the manual.' };
export const OWNER = { user: 'u7' };

/** Script plays the model and the tool in the current exchange. */
export class Script {
  exchange!: Exchange;
  budget = 0;
  /** What the model has received in each call. */
  windows: unknown[] = [];

  begin(exchange: Exchange, budget: number): void {
    this.exchange = exchange;
    this.budget = budget;
    this.windows = [];
  }

  callModel(window: unknown): Output {
    const page = this.windows.length;
    this.windows.push(window);
    if (page === this.exchange.outputs.length) return { text: this.exchange.reply };
    return { callId: `call_${crypto.randomUUID()}`, input: { page } };
  }

  readonly readPage = async ({ page }: { page: number }): Promise<string> => this.exchange.outputs[page];

  /** Returns the current exchange, and `keep` earlier ones. */
  trim<M>(messages: M[], isQuestion: (message: M) => boolean): M[] {
    let from = messages.length;
    let questions = 0;
    while (from > 0 && questions <= this.exchange.keep) {
      from--;
      if (isQuestion(messages[from])) questions++;
    }
    return messages.slice(from);
  }
}

export function connectFastpaca(address: string): ReturnType<typeof createClient> {
  return createClient({ baseUrl: `http://${address}`, fetch: nodeFetch() });
}

export function connectPostgres(url: string): pg.Pool {
  // Idle connections stay, or else the pauses between rounds would cost new ones.
  return new pg.Pool({ connectionString: url, idleTimeoutMillis: 0 });
}
