// The record of a turn, which the gateway stores with a reply: what the model saw, and what it cost.

import { explain } from './reasons.js';
import { gone, has, without } from './seqs.js';

/** @typedef {import('./seqs.js').Seqs} Seqs */
/** @typedef {import('./reasons.js').Fate} Fate */

// Any client can write metadata, so every field is checked.
const whole = (/** @type {any} */ value) => (Number.isSafeInteger(value) && value > 0 ? Number(value) : 0);
const word = (/** @type {any} */ value) => (typeof value === 'string' ? value.slice(0, 128) : '');
const entries = (/** @type {any} */ value) => Object.entries(value instanceof Object ? value : {}).slice(0, 100);

/**
 * @param {any} value
 * @returns {Seqs}
 */
function seqs(value) {
  const ascends = (/** @type {any} */ range, /** @type {number} */ i) => whole(range?.[0]) > (i ? value[i - 1][1] : 0) && whole(range[1]) >= range[0];
  return Array.isArray(value) && value.every(ascends) ? value.map(range => [range[0], range[1]]) : [];
}

/** @type {Record<string, Fate>} */
export const fates = {
  sent: { tone: 'given', label: 'seen', given: true },
  shortened: {
    tone: 'budget', label: 'shortened', given: true, why: 'The model got it with fewer tokens: a tool result was cut or cleared, or tool steps were left out.',
    remedy: 'Raise max_tool_result_tokens, keep_tool_results or the budget.',
  },
  recalled: { tone: 'active', label: 'recalled', given: true, why: 'It was outside the window, and recall quoted it.' },
  replaced: { tone: 'edited', label: 'replaced since', given: true, why: 'The model got it. It was replaced or removed afterwards.' },
  newer: { tone: 'edited', label: 'written later', why: 'It was written or edited after the request.' },
};

export class Turn {
  /**
   * The turn of a reply. A record that a client has copied with its message is not that message's own.
   * @param {any} message
   */
  static of(message) {
    const record = message?.metadata?.fastpaca_turn;
    return record && record.seq === message.seq && message.role !== 'user' ? new Turn(message, record) : undefined;
  }

  /**
   * @param {any} message
   * @param {any} record
   */
  constructor(message, record) {
    /** @type {number} */
    this.seq = message.seq;
    /** @type {string} */
    this.at = message.inserted_at;
    this.model = word(record.model);
    this.finish = word(record.finish);
    this.input = whole(record.usage?.input);
    this.cached = Math.min(whole(record.usage?.cached), this.input);
    this.cacheWrite = Math.min(whole(record.usage?.cache_write), this.input - this.cached);
    this.cachesForAnHour = record.cache === '1h';
    this.output = whole(record.usage?.output);
    this.budget = whole(record.budget);
    this.summary = whole(record.summary);
    this.cut = record.cut === true;
    this.filesLeftOut = whole(record.files_left_out);
    this.hasLostHistory = Boolean(record.history_lost);
    this.partsLeftOut = whole(record.parts_left_out);
    this.notStored = whole(record.not_stored);
    this.notCopied = whole(record.not_copied);
    this.sent = seqs(record.sent);
    this.shortened = seqs(record.shortened);
    this.recalled = seqs(record.recalled);
    this.recalledFrom = entries(record.recalled_from).map(([id, list]) => ({ id, seqs: seqs(list) }));
    this.recallPartial = record.recall_partial === true;
    this.leftOut = entries(record.left_out).map(([reason, list]) => ({ reason, seqs: seqs(list) }));
  }

  /**
   * What became of a message that stands before the reply; undefined for a part of the reply itself.
   * @param {any} message
   * @param {any} context
   * @returns {Fate | undefined}
   */
  fate(message, context) {
    const { seq } = message;
    if (has(this.shortened, seq)) return fates.shortened;
    if (has(this.sent, seq)) return fates.sent;
    if (has(this.recalled, seq)) return fates.recalled;
    const reason = this.leftOut.find(group => has(group.seqs, seq))?.reason;
    if (!reason && message.inserted_at === this.at && seq <= this.seq) return undefined;
    if (!reason && (seq > this.seq || message.inserted_at > this.at)) return fates.newer;
    return explain(reason ?? '', context, this.budget || context.token_budget);
  }

  /**
   * The messages that the model did not get as they are now, by fate.
   * @param {any} context As read with edits=true.
   * @returns {{fate: Fate, seqs: Seqs}[]}
   */
  exceptions(context) {
    const removed = gone(context);
    const missing = this.leftOut.map(group => ({
      fate: explain(group.reason, context, this.budget || context.token_budget),
      seqs: without(without(without(group.seqs, this.sent), this.recalled), removed),
    }));
    return [
      ...missing,
      { fate: fates.shortened, seqs: without(this.shortened, removed) },
      { fate: fates.recalled, seqs: without(this.recalled, removed) },
      { fate: fates.replaced, seqs: without(this.sent, without(this.sent, removed)) },
    ].filter(group => group.seqs.length);
  }
}
