// Sets of messages, as ranges of seqs.

/** @typedef {[number, number][]} Seqs Ascending ranges that do not overlap, with both ends included. */

/**
 * @param {Seqs} seqs
 * @param {number} seq
 */
export const has = (seqs, seq) => seqs.some(([from, to]) => from <= seq && seq <= to);

/** @param {Seqs} seqs */
export const size = seqs => seqs.reduce((sum, [from, to]) => sum + to - from + 1, 0);

/**
 * @param {Seqs} seqs
 * @param {Seqs} others
 * @returns {Seqs}
 */
export function without(seqs, others) {
  /** @type {Seqs} */
  const rest = [];
  let i = 0;
  for (const [start, to] of seqs) {
    let from = start;
    for (; i < others.length && others[i][0] <= to; i++) {
      if (others[i][0] > from) rest.push([from, others[i][0] - 1]);
      from = Math.max(from, others[i][1] + 1);
      if (others[i][1] > to) break; // it may cover the next range too
    }
    if (from <= to) rest.push([from, to]);
  }
  return rest;
}

/**
 * The messages that were replaced or removed.
 * @param {any} context As read with edits=true.
 * @returns {Seqs}
 */
export function gone(context) {
  /** @type {Seqs} */
  const moved = (context.edits?.moved ?? []).map((/** @type {number[]} */ [, seq]) => [seq, seq]);
  return without(context.edits?.away ?? [], moved.sort((a, b) => a[0] - b[0]));
}

/**
 * How many of the seqs 1 to last are not hidden.
 * @param {Seqs} hidden
 * @param {number} last
 */
export const shownThrough = (hidden, last) => hidden.reduce((sum, [from, to]) => sum - Math.max(0, Math.min(to, last) - from + 1), last);

/**
 * The nth seq that is not hidden, counted from 1.
 * @param {Seqs} hidden
 * @param {number} n
 */
export function nthShown(hidden, n) {
  let seq = n;
  for (const [from, to] of hidden) {
    if (from > seq) break;
    seq += to - from + 1;
  }
  return seq;
}
