// The window of a conversation: which messages the model gets, and why it does not get the others.

import { count, some } from './dom.js';
import { preview } from './text.js';

/** @typedef {import('./text.js').Preview} Preview */

/** The reasons of the API, in the words of the page. */
export const reasons = {
  budget: { label: 'over the budget', why: 'It is older than the messages that fit into the budget.' },
  policy: { label: 'cut by the policy', why: 'The policy of this conversation has cut it from the window.' },
  summary: { label: 'in a summary', why: 'A summary or a compaction replaces it.' },
  edited: { label: 'replaced or removed', why: 'A newer message has replaced it, or it was removed.' },
  incomplete: { label: 'incomplete', why: 'No model provider accepts it there: a tool call without its result, a result without its call, a reply before the first question, or an empty text.' },
};

/** @typedef {keyof typeof reasons} Reason */

/**
 * Finds the range that a message is in.
 * @template {{from_seq: number, to_seq: number}} T
 * @param {T[]} ranges In ascending order.
 * @param {number} seq
 */
function rangeOf(ranges, seq) {
  let low = 0;
  for (let high = ranges.length; low < high;) {
    const middle = (low + high) >> 1;
    if (ranges[middle].to_seq < seq) low = middle + 1;
    else high = middle;
  }
  return ranges[low]?.from_seq <= seq ? ranges[low] : undefined;
}

/** An answer of GET .../context?explain=true. */
export class Window {
  /** @param {any} answer */
  constructor(answer) {
    this.version = answer.version;
    this.used = answer.used_tokens;
    this.length = answer.messages.length;
    this.overBudget = Boolean(answer.over_budget);
    this.wantsSummary = Boolean(answer.needs_compaction);
    /** @type {{from_seq: number, to_seq: number, reason: Reason}[]} */
    this.leftOut = answer.left_out ?? [];
    /**
     * Messages without a seq, such as summaries, with the seq that they follow.
     * @type {{after: number, message: Preview, stable: boolean}[]}
     */
    this.extras = [];
    /** @type {Map<number, {message: Preview, stable: boolean}>} */
    this.messages = new Map();
    this.stable = answer.stable_messages;
    this.stableTokens = 0;
    this.messageTokens = 0;

    const summary = answer.segments.findLast((/** @type {any} */ s) => s.type === 'summary');
    answer.messages.forEach((/** @type {any} */ m, /** @type {number} */ i) => {
      const entry = { message: preview(m), stable: i < this.stable };
      this.messageTokens += entry.message.tokens;
      if (entry.stable) this.stableTokens += entry.message.tokens;
      if (m.seq) this.messages.set(m.seq, entry);
      else this.extras.push({ after: summary?.to_seq ?? 0, ...entry });
    });
  }

  /**
   * Why the model does not get a message; undefined if it does, or if the message is newer than
   * this answer.
   * @param {number} seq
   */
  reason(seq) {
    return rangeOf(this.leftOut, seq)?.reason;
  }

  /** The history from its first message to its last, as runs that share their fate. */
  runs(/** @type {number} */ last) {
    /** @type {{from: number, to: number, reason?: Reason}[]} */
    const runs = [];
    let next = 1;
    for (const range of this.leftOut) {
      if (range.from_seq > next) runs.push({ from: next, to: range.from_seq - 1 });
      runs.push({ from: range.from_seq, to: range.to_seq, reason: range.reason });
      next = range.to_seq + 1;
    }
    if (next <= last) runs.push({ from: next, to: last });
    return runs;
  }

  /**
   * What a request with a prompt cache costs, as a share of its full price. Cached input costs
   * about a tenth.
   */
  get price() {
    return this.messageTokens ? 1 - 0.9 * (this.stableTokens / this.messageTokens) : 1;
  }

  /** @param {number} last */
  sentence(last) {
    const given = this.messages.size;
    const extra = this.extras.length === 1 ? ' and a summary' : this.extras.length ? ` and ${count(this.extras.length)} of a compaction` : '';
    return last === given ? `The model gets all ${some(last, 'message')}${extra}` : `The model gets ${count(given)} of ${some(last, 'message')}${extra}`;
  }
}
