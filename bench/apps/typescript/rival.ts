/** Keeps each conversation in a list of Redis, as ../go/rival.go does. */
import { countTokens } from 'gpt-tokenizer/encoding/o200k_base';
import { Redis } from 'ioredis';

/** The tokens of a message beside its text. */
const MESSAGE_OVERHEAD = 4;
/** So many messages stay even if they exceed the budget. */
const STEP_MESSAGES = 2;

export interface Message {
  role: string;
  content: string | null;
  tool_calls?: { function: { name: string; arguments: string } }[];
}

/** A message with what the cut needs. One from Redis stays JSON until it is known to be in the window. */
interface Entry {
  tokens: number;
  isResult: boolean;
  message: Message | string;
}

/** What the process remembers of a conversation. */
interface Chat {
  /** The messages of the last window. */
  size: number;
  /** The length of the list when that window was made. */
  length: number;
  /** Empty unless windows are kept. */
  window: Entry[];
}

export class Rival {
  private readonly db: Redis;
  private readonly chats = new Map<string, Chat>();

  constructor(address: string, private readonly keepsWindows: boolean) {
    this.db = new Redis(`redis://${address}`);
  }

  async turn(id: string, messages: Message[], budget: number): Promise<Message[]> {
    const chat = this.chats.get(id) ?? { size: 0, length: 0, window: [] };
    this.chats.set(id, chat);
    const added = messages.map(count);
    const rows = messages.map((message, i) => `${added[i].tokens} ${message.role[0]}${JSON.stringify(message)}`);
    // So many rows nearly always hold the next window.
    const wanted = Math.floor((chat.size * 9) / 8) + 8;
    let window: Entry[];
    if (this.keepsWindows) {
      const length = await this.db.rpush(id, ...rows);
      const noOtherWriter = length === chat.length + added.length;
      window = noOtherWriter ? cut(chat.window.concat(added), budget).window : await this.read(id, undefined, wanted, budget);
      chat.length = length;
      chat.window = window;
    } else {
      const replies = await this.db.pipeline().rpush(id, ...rows).lrange(id, -wanted, -1).exec();
      const [[pushError], [readError, newest]] = replies!;
      if (pushError || readError) throw pushError ?? readError;
      window = await this.read(id, newest as string[], wanted, budget);
    }
    chat.size = window.length;
    return window.map(messageOf);
  }

  /** Returns the window. rows are the newest wanted ones, if they have been read. It reads more until they fill the budget. */
  private async read(id: string, rows: string[] | undefined, wanted: number, budget: number): Promise<Entry[]> {
    rows ??= await this.db.lrange(id, -wanted, -1);
    const { window, full } = cut(rows.map(entryOf), budget);
    if (full || rows.length < wanted) return window;
    return this.read(id, undefined, 2 * wanted, budget);
  }
}

function count(message: Message): Entry {
  const calls = (message.tool_calls ?? []).map((call) => call.function.name + call.function.arguments);
  const tokens = MESSAGE_OVERHEAD + countTokens((message.content ?? '') + calls.join(''));
  return { tokens, isResult: message.role === 'tool', message };
}

/** A row has the count, a space, the role's first letter and the JSON. */
function entryOf(row: string): Entry {
  const space = row.indexOf(' ');
  return { tokens: parseInt(row, 10), isResult: row[space + 1] === 't', message: row.slice(space + 2) };
}

function messageOf(entry: Entry): Message {
  if (typeof entry.message === 'string') entry.message = JSON.parse(entry.message) as Message;
  return entry.message;
}

/** Returns the newest entries that fit, and whether the budget has left any out. */
function cut(entries: Entry[], budget: number): { window: Entry[]; full: boolean } {
  let from = entries.length;
  while (from > 0 && (entries[from - 1].tokens <= budget || entries.length - from < STEP_MESSAGES)) {
    from--;
    budget -= entries[from].tokens;
  }
  const full = from > 0;
  // A provider rejects a tool result without its call.
  while (entries[from].isResult) from++;
  return { window: entries.slice(from), full };
}
