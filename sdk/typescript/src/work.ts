/** Classifies requests for the queue of an overloaded client. All clients share the cases in client/testdata/work.json. */
import { OpenTurns } from './turns.js';

/** The part of a request that decides its place in the queue. */
export interface Work {
  /** Begun work stores the output of a model or a tool, which is already paid for. */
  begun: boolean;
  /** Begun work for a turn of this client. Other replies may be copies, as in a bulk load. */
  own: boolean;
  /** The escaped id of the conversation if the request writes messages, and otherwise empty. */
  context: string;
  /** It writes messages, and reads no window. */
  plain: boolean;
}

/** The method and path of a request that writes messages. */
const MESSAGE_WRITE = /^POST \/contexts\/[^/]+\/(messages|messages\/upsert|steps|rewrite)$|^PUT \/contexts\/[^/]+\/messages\/[^/]+$/;
/** The method and target of a request that reads a model's input: a window or the history. */
const INPUT_READ = /^GET \/contexts\/[^/?]+\/(context|tail|messages)(\?|$)|[?&]window=true(&|$)/;
/** The role of an assistant or a tool, or the type of such an item without a role. */
const OUTPUT_ROLE = /^(assistant|model|ai|gpt|bot|chatbot|agent|tool|tool_?result|function|ipython|reasoning|\w+_call|\w+_output)(Message(Chunk)?)?$/i;

export class Classifier {
  /** The number of running tasks of `asBegunWork`, by escaped id. */
  private readonly tasks = new Map<string, number>();
  private readonly turns = new OpenTurns();

  /** Remembers the conversation of a successful request, if that has read a window or the history. */
  note(method: string, target: string): void {
    const context = contextOf(target);
    if (context && INPUT_READ.test(`${method.toUpperCase()} ${target}`)) this.turns.add(context);
  }

  /** Is for an adapter whose framework reads the history, which may take no such request. */
  beginTurn(id: string): void {
    this.turns.add(encodeURIComponent(id));
  }

  /**
   * Makes all calls to a conversation begun work while `task` runs. Storing a reply may take calls
   * that do not show it, such as the write of a checkpoint.
   */
  async asBegunWork<T>(id: string, task: () => Promise<T>): Promise<T> {
    const context = encodeURIComponent(id);
    this.tasks.set(context, (this.tasks.get(context) ?? 0) + 1);
    try {
      return await task();
    } finally {
      const left = this.tasks.get(context)! - 1;
      if (left > 0) this.tasks.set(context, left);
      else this.tasks.delete(context);
    }
  }

  /** `target` is the path below /v1, with its query. */
  workOf(method: string, target: string, json = 'null'): Work {
    const [path = '', rawQuery] = target.split('?');
    const context = contextOf(target);
    const inTask = this.tasks.has(context);
    const hasTurn = this.turns.has(context);
    if (!MESSAGE_WRITE.test(`${method.toUpperCase()} ${path}`)) return { begun: inTask, own: inTask && hasTurn, context: '', plain: false };
    const query = new URLSearchParams(rawQuery);
    const isCopy = query.get('import') === 'true'; // the other store still has its replies
    const body: unknown = isCopy ? null : JSON.parse(json);
    const begun = inTask || endsInOutput(body);
    return { begun, own: begun && hasTurn, context, plain: query.get('window') !== 'true' };
  }
}

/** Returns the escaped id of the conversation that a path names, or ''. */
function contextOf(target: string): string {
  return /^\/contexts\/([^/?]+)/.exec(target)?.[1] ?? '';
}

/** Reports whether the last message of a write is an assistant's or a tool's. */
export function endsInOutput(body: unknown): boolean {
  const messages = fieldOf(body, 'message', 'messages');
  const last: unknown = Array.isArray(messages) ? messages.at(-1) : messages;
  const role = fieldOf(last, 'role', 'type');
  if (typeof role === 'string' && OUTPUT_ROLE.test(role)) return true;
  const parts = fieldOf(last, 'content', 'parts');
  return Array.isArray(parts) && parts.some(isToolResult);
}

/** Recognizes the results that Anthropic, Bedrock and Gemini put into a user's message. */
function isToolResult(part: unknown): boolean {
  return fieldOf(part, 'type') === 'tool_result' || Boolean(fieldOf(part, 'toolResult', 'functionResponse', 'function_response'));
}

/** Returns the first of these fields that a value has. */
function fieldOf(value: unknown, ...names: string[]): unknown {
  const fields = (value ?? {}) as Record<string, unknown>;
  return names.map(name => fields[name]).find(field => field !== undefined);
}
