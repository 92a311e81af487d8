// The messages that match a search, below the list of conversations or above a transcript.

import { ApiError, get } from './api.js';
import { ago, el, foreign, put, some } from './dom.js';
import { highlight } from './highlight.js';

const perConversation = 3; // hits, so that one long conversation does not hide the others
const listedMax = 20; // hits below the list of conversations
const requestedMax = 100; // the most hits that the server returns
const bound = /"[^"]*"|(?<!\S)(after|before):(\d\S*)/g;

/**
 * Turns what people type into parameters: `after:2026-01-24 kuber` is a period and the start of a word.
 * @param {string} text
 */
function parametersOf(text) {
  const query = new URLSearchParams();
  const words = text.replace(bound, (all, name, time) => {
    if (!name) return all; // a phrase
    query.set(name, time);
    return '';
  }).trim();
  // The last word may not be complete yet.
  if (/[\p{L}\p{N}]/u.test(words)) query.set('q', words.replace(/[\p{L}\p{N}\p{M}]$/u, '$&*'));
  return query;
}

/**
 * The hits that are shown below the list of conversations.
 * @param {any[]} found
 */
function listed(found) {
  const rank = (/** @type {any} */ hit) => found.filter(other => other.context_id === hit.context_id).indexOf(hit);
  return found.filter(hit => rank(hit) < perConversation).slice(0, listedMax);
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

export class Hits extends HTMLElement {
  /** @param {(seq: number) => void} [go] Shows a hit of the conversation that is open. */
  constructor(go) {
    super();
    this.go = go;
  }

  /**
   * Searches, and returns the number of hits.
   * @param {string} words Nothing is shown for none.
   * @param {URLSearchParams} list A query whose context or metadata are the scope.
   * @param {string} [cursor]
   * @returns {Promise<number>}
   */
  async search(words, list, cursor) {
    this.abort?.abort();
    const { signal } = (this.abort = new AbortController());
    put(this);
    const query = parametersOf(words);
    if (query.size === 0) return 0;
    for (const [name, value] of list) {
      if (name === 'context' || name.startsWith('metadata[')) query.set(name, value);
    }
    if (!this.go) query.set('status', 'active');
    // An older node behind the same address rejects this, instead of overlooking a star.
    query.set('per_context', String(this.go ? requestedMax : perConversation + 1));
    query.set('limit', String(requestedMax));
    if (cursor) query.set('cursor', cursor);
    try {
      const { hits: found, next_cursor: next } = await get('/v1/search?' + query, signal);
      const hits = this.go ? found : listed(found);
      const isPart = hits.length < found.length || found.length === requestedMax;
      put(this, (hits.length > 0 || next || this.go) && el('h2', {}, isPart && 'The best ', some(hits.length, 'matching message')),
        el('ul', { class: 'hits' }, hits.map((/** @type {any} */ hit) => el('li', {}, this.link(hit, query.get('q') ?? ''), linkToRest(hit, hits, found, words)))),
        next && el('p', { class: 'dim' }, `Only the newest ${this.go ? 'messages' : 'conversations'} were searched. `,
          el('button', { onclick: () => this.search(words, list, next) }, 'Search older ones')));
      return hits.length;
    } catch (error) {
      if (!signal.aborted && !(error instanceof ApiError && error.status === 401)) put(this, el('p', { class: 'error' }, /** @type {Error} */ (error).message));
      return 0;
    }
  }

  /**
   * @param {any} hit
   * @param {string} words
   */
  link(hit, words) {
    const onclick = this.go && ((/** @type {Event} */ event) => {
      event.preventDefault(); // the selected reply stays selected
      put(this);
      this.go?.(Math.max(hit.seq, 1));
    });
    return el('a', { href: `#/c/${encodeURIComponent(hit.context_id)}?seq=${hit.seq}`, onclick }, highlight(hit.snippet, words),
      el('span', { class: 'meta' }, !this.go && foreign((hit.seq && hit.title) || hit.context_id), el('span', {}, hit.seq ? `message ${hit.seq}, ${hit.role}` : 'title'),
        hit.inserted_at && el('time', { datetime: hit.inserted_at, title: hit.inserted_at }, ago(hit.inserted_at))));
  }

  disconnectedCallback() {
    this.abort?.abort();
  }
}
customElements.define('fp-hits', Hits);
