// The messages of a conversation, loaded page by page as they come into view.

import { contextPath } from './api.js';
import { getMessages, preview } from './text.js';

/** @typedef {import('./text.js').Preview} Preview */

const pageLength = 100;
const pagesKept = 200;

/**
 * Keeps a preview of the messages seen last; the rest is read again when it comes back into view.
 */
export class Log {
  /**
   * @param {string} id
   * @param {() => void} onload
   * @param {(error: Error) => void} onerror
   */
  constructor(id, onload, onerror) {
    this.id = id;
    this.onload = onload;
    this.onerror = onerror;
    /** @type {Map<number, (Preview | undefined)[]>} */
    this.pages = new Map();
    this.last = 0;
    this.from = 1;
    this.to = 0;
    this.busy = false;
  }

  /** @param {number} seq */
  get(seq) {
    return this.pages.get(Math.floor((seq - 1) / pageLength))?.[(seq - 1) % pageLength];
  }

  /** @param {any} message */
  add(message) {
    const number = Math.floor((message.seq - 1) / pageLength);
    const page = this.pages.get(number) ?? [];
    page[(message.seq - 1) % pageLength] = preview(message);
    this.pages.delete(number); // and put it last: the first is dropped
    this.pages.set(number, page);
    if (this.pages.size > pagesKept) this.pages.delete(/** @type {number} */ (this.pages.keys().next().value));
  }

  forget() {
    this.pages.clear();
  }

  /**
   * Loads the messages that are in view, if any is missing. Scrolling on changes what is loaded
   * next.
   * @param {number} from
   * @param {number} to
   */
  view(from, to) {
    this.from = Math.max(1, from);
    this.to = Math.min(this.last, to);
    if (!this.busy) this.load();
  }

  /** The first message in view that is not there. */
  missing() {
    for (let seq = this.from; seq <= this.to; seq++) if (!this.get(seq)) return seq;
    return 0;
  }

  async load() {
    this.busy = true;
    try {
      for (let seq = this.missing(), before = 0; seq; before = seq, seq = this.missing()) {
        if (seq === before) return; // the server has none there
        const limit = pageLength - ((seq - 1) % pageLength);
        const answer = await getMessages(`${contextPath(this.id)}/messages?from_seq=${seq}&limit=${limit}`);
        for (const message of answer.messages) this.add(message);
        this.onload();
      }
    } catch (error) {
      this.onerror(/** @type {Error} */ (error));
    } finally {
      this.busy = false;
    }
  }
}
