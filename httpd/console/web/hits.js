// The messages that match a search, below the list of conversations or above a transcript.

import { ApiError, get } from './api.js';
import { ago, clock, el, foreign, put, some } from './dom.js';
import { markWords } from './highlight.js';

const perConversation = 3; // hits, so that one long conversation does not hide the others
const requestedMax = 100; // the most hits that the server returns

/**
 * The hits that are shown below the list of conversations.
 * @param {any[]} found
 */
function listed(found) {
  const rank = (/** @type {any} */ hit) => found.filter(other => other.context_id === hit.context_id).indexOf(hit);
  return found.filter(hit => rank(hit) < perConversation);
}

/**
 * The link to all hits of a conversation. It follows the last one that is shown, if there are more.
 * @param {any} hit
 * @param {any[]} shown
 * @param {any[]} found
 * @param {string} words
 */
function linkToRest(hit, shown, found, words) {
  const last = (/** @type {any[]} */ hits) => hits.filter(other => other.context_id === hit.context_id).at(-1);
  if (hit !== last(shown) || hit === last(found)) return undefined;
  const href = `#/c/${encodeURIComponent(hit.context_id)}?q=${encodeURIComponent(words)}`;
  return el('a', { class: 'rest', href }, 'More matches in this conversation');
}

/** @param {any} hit */
const keyOf = hit => `${hit.seq} ${hit.context_id}`;

export class Hits extends HTMLElement {
  /**
   * @param {{context: string} | {status: 'active' | 'tombstoned'}} scope
   * @param {(seq: number) => void} [go] Shows a hit of the conversation that is open.
   */
  constructor(scope, go) {
    super();
    this.scope = scope;
    this.go = go;
    this.ofDeleted = 'status' in scope && scope.status === 'tombstoned';
    /** The search without its metadata, for links. */
    this.words = '';
  }

  /**
   * Searches, and returns whether there is something to show: hits, or the reason for none.
   * @param {import('./query.js').Search} search Nothing is shown for one without words or a period.
   */
  async search({ q, period, metadata, words }) {
    this.abort?.abort();
    this.words = words;
    put(this);
    if (!q && !Object.keys(period).length) return false;
    /** @type {Record<string, string>} */
    const query = { ...this.scope, ...metadata, ...period, limit: String(requestedMax) };
    if (q) query.q = q;
    if (q && !this.go) query.per_context = String(perConversation + 1);
    await this.load(query, []);
    return this.querySelector('li, p') !== null;
  }

  /**
   * @param {Record<string, string>} query
   * @param {any[]} before The hits that stay.
   */
  async load(query, before) {
    this.abort?.abort();
    this.abort = new AbortController();
    const { signal } = this.abort;
    try {
      const response = await get('/v1/search?' + new URLSearchParams(query), signal);
      const hadFocus = this.contains(document.activeElement);
      this.show(query, before, response);
      if (hadFocus) (this.querySelectorAll('a')[before.length] ?? this.querySelector('button'))?.focus();
    } catch (error) {
      // The search of the active conversations has said what is wrong with the query.
      const isRepeated = this.ofDeleted && ApiError.isRejection(error);
      if (!signal.aborted && !isRepeated) put(this, el('p', { class: 'error' }, /** @type {Error} */ (error).message));
    }
  }

  /**
   * @param {Record<string, string>} query
   * @param {any[]} before
   * @param {{hits: any[], partial: boolean, next_cursor?: string}} response
   */
  show(query, before, { hits: page, partial, next_cursor: cursor }) {
    const known = new Set(before.map(keyOf));
    const found = [...before, ...page.filter(hit => !known.has(keyOf(hit)))];
    const hits = query.per_context ? listed(found) : found;
    const isFull = page.length === requestedMax;
    const isPart = isFull || hits.length < found.length;
    const where = this.ofDeleted ? ' in deleted conversations' : '';
    put(this,
      (hits.length > 0 || partial || this.go) && el('h2', {}, isPart && (query.q ? 'The best ' : 'The newest '), some(hits.length, 'matching message'), where,
        el('span', { class: 'dim' }, ` at ${clock(new Date().toISOString())}`)),
      hits.length > 0 && el('ul', { class: 'hits' }, hits.map(hit => el('li', {}, this.link(hit, query.q ?? ''), hits !== found && linkToRest(hit, hits, found, this.words)))),
      isFull && (query.q ? el('p', { class: 'dim' }, 'There may be more. Add words in quotes, or a period.') : this.earlier(query, found, page)),
      partial && !cursor && el('p', { class: 'dim' }, 'Some old messages could not be read. The archive may be down.'),
      cursor && el('p', { class: 'dim' }, `Only the newest ${this.go ? 'messages' : 'conversations'} were searched. `,
        el('button', { onclick: () => this.load({ ...query, cursor }, []) }, 'Search older ones')));
  }

  /**
   * The way to the rest of a period, whose messages come newest first.
   * @param {Record<string, string>} query
   * @param {any[]} found
   * @param {any[]} page The last response's hits.
   */
  earlier(query, found, page) {
    const last = page[page.length - 1].inserted_at;
    // A batch has one time, so the next page includes the last time again, unless that fills a page.
    const isStuck = page[0].inserted_at === last;
    const before = new Date(Date.parse(last) + (isStuck ? 0 : 1)).toISOString();
    /** @type {Record<string, string>} */
    const next = { ...query, before };
    delete next.cursor; // it is valid for one period
    return el('p', { class: 'dim' }, isStuck && `The transcript may have more messages of ${clock(last)}. `,
      el('button', { onclick: () => this.load(next, found) }, 'Show earlier matches'));
  }

  /**
   * @param {any} hit
   * @param {string} q
   */
  link(hit, q) {
    const onclick = this.go && ((/** @type {Event} */ event) => {
      event.preventDefault(); // the selected reply stays selected
      put(this);
      this.go?.(Math.max(hit.seq, 1));
    });
    const snippet = foreign(hit.snippet);
    markWords(snippet, q);
    // A title has the seq 0, and its conversation opens at the end.
    const href = `#/c/${encodeURIComponent(hit.context_id)}${hit.seq ? '?' + new URLSearchParams({ seq: hit.seq, q: this.words }) : ''}`;
    return el('a', { href, onclick }, snippet,
      el('span', { class: 'meta' }, !this.go && foreign((hit.seq && hit.title) || hit.context_id), el('span', {}, hit.seq ? `message ${hit.seq}, ${hit.role}` : 'title'),
        hit.inserted_at && el('time', { datetime: hit.inserted_at, title: ago(hit.inserted_at) }, clock(hit.inserted_at))));
  }

  disconnectedCallback() {
    this.abort?.abort();
  }
}
customElements.define('fp-hits', Hits);
