/**
 * Says which signed thinking an adapter removes from a window.
 *
 * Claude binds its thinking to the messages before it, and rejects it after a cut, a summary or an edit. The
 * server names those messages. Other models sign their reasoning too, often in the same shape, and need it
 * back in a tool loop.
 */
import type { ContextWindow } from '../types.js';
import { hasSeq } from './preview.js';

/** Providers and models that sign as Claude does, or that serve its API. */
const OTHER_MAKERS = /google|gemini|gemma|deepseek|kimi|minimax|glm|qwen|gpt|grok|nova/i;
/** Claude 3 and 4 do not bind their thinking, and may reject a tool loop that begins without it. */
const UNBOUND = /claude-([a-z]+-)?[34]\b/i;
/** A write that begins with so many messages of the history is a copy of it. A user may repeat the first question. */
const OPENING = 2;

type Named = Pick<ContextWindow, 'stale_thinking'> | undefined;

/** Reports whether the server has named a message. */
export function isStale(window: Named, seq = 0): boolean {
  return hasSeq(window?.stale_thinking ?? [], seq);
}

/**
 * Is `isStale` for each message, for a framework that reads once, before its question. The server expects a read
 * before each reply. If the question or a tool result has moved the cut, such a framework has still written the rest
 * of that turn with the window from before.
 */
export function staleInTurns(window: Named, messages: readonly { seq?: number; isQuestion: boolean }[]): boolean[] {
  const marks: boolean[] = [];
  for (const { seq, isQuestion } of messages) {
    const continues = marks.at(-1) === true && !isQuestion;
    marks.push(continues || isStale(window, seq));
  }
  return marks;
}

/**
 * Reports whether stale thinking has to go. `author` has the names of its provider and model. An alias or a profile
 * of Bedrock may hide any Claude, so an unknown author keeps only the thinking that Claude 4 needs.
 */
export function mustRemove(author: string, inRunningTurn: boolean): boolean {
  if (!/claude/i.test(author)) return !inRunningTurn && !OTHER_MAKERS.test(author);
  return !(inRunningTurn && UNBOUND.test(author));
}

/** Reports whether the data of an AI SDK provider, by the provider's name, has a signature for Claude's API or for Bedrock. */
export function hasSignature(byProvider: Record<string, unknown> | undefined): boolean {
  return ['anthropic', 'bedrock', 'amazonBedrock'].some(name => {
    const { signature, redactedData } = Object(byProvider?.[name]);
    return Boolean(signature || redactedData);
  });
}

/**
 * Notices that a conversation was deleted under a run. The run's thinking is then bound to messages that are gone,
 * and every later run would fail.
 */
export class HistoryWatch<M> {
  /** The newest seq that the run has read or stored. */
  seq = 0;
  private isLost = false;
  private opening: string[] = [];

  constructor(private readonly nameOf: (message: M) => string) {}

  /** Begins a run that has read these messages. */
  noteRead(messages: readonly M[], seqs: readonly number[]): void {
    this.isLost = false;
    this.seq = seqs.reduce((newest, seq) => Math.max(newest, seq), 0);
    this.opening = messages.slice(0, OPENING).map(this.nameOf);
  }

  /**
   * Notes an append, and reports whether its messages have lost their history. `before` is `seq` from before the
   * request, since concurrent appends return in any order.
   */
  isLostAt(messages: readonly M[], results: readonly { seq: number }[], before: number): boolean {
    if (results.length === 0) return this.isLost; // from a program's fake of the client
    // The seqs of a new conversation start over.
    if (results[0].seq <= before && !this.isCopy(messages)) this.isLost = true;
    this.seq = Math.max(this.seq, results.at(-1)!.seq);
    return this.isLost;
  }

  private isCopy(messages: readonly M[]): boolean {
    return this.opening.length > 0 && this.opening.every((name, n) => n < messages.length && name === this.nameOf(messages[n]));
  }
}
