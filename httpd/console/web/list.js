// All conversations: search by id, metadata and words, the one with the newest message first.

import { may, readAccess } from './access.js';
import { ApiError, contextPath, get } from './api.js';
import { Connection } from './connection.js';
import { actions, titleOf } from './manage.js';
import { ago, clock, compact, el, foreign, keepFocus, notice, put, some } from './dom.js';
import { describeEmpty } from './empty.js';
import { fieldText } from './exact.js';
import { Hits } from './hits.js';
import { findMetadata, pairOf, parseSearch, suggest } from './query.js';
import { gone, size } from './seqs.js';
import { chatOf, foldSides, groupSides } from './sides.js';
import { getMessages, openingWords } from './text.js';

const pageLength = 50;
const loadedMax = 1000; // contexts for one page, with the side requests
const typingPause = 200; // before a search begins, in milliseconds
const every = 5000; // between two reads of the rows that are shown, in milliseconds

/**
 * The parameters of GET /v1/contexts for a search; undefined if only messages can match it.
 * @param {import('./query.js').Search} search
 */
function toQuery({ metadata, period, start }) {
  const inReach = start.startsWith(may.prefix) || may.prefix.startsWith(start);
  if (Object.keys(period).length || !inReach) return undefined;
  return { ...metadata, ...(start && { prefix: start }), order: '-last_message_at' };
}

/**
 * Reads contexts until it has so many that are no side requests. The result is complete for the
 * times after its field "reach".
 * @param {Record<string, string>} query
 * @param {string | null} cursor
 * @param {number} wanted
 */
async function readContexts(query, cursor, wanted) {
  /** @type {any[]} */
  const found = [];
  do { // pages may be short, even empty
    const page = await get('/v1/contexts?' + new URLSearchParams({ ...query, limit: String(Math.min(wanted, loadedMax)), ...(cursor && { cursor }) }));
    found.push(...page.contexts);
    cursor = page.next_cursor;
  } while (cursor && found.length < loadedMax && found.filter(context => !chatOf(context)).length < wanted);
  return { found, cursor, reach: cursor ? found.at(-1).last_message_at : '' };
}

export class List extends HTMLElement {
  /** @param {string} search */
  constructor(search) {
    super();
    this.search = search;
    this.turn = 0;
    this.hits = new Hits({ status: 'active' });
    this.deletedHits = new Hits({ status: 'tombstoned' });
    this.connection = new Connection(() => this.refresh(), every);
    /** @type {Record<string, string> | undefined} The query of the rows that are shown. */
    this.query = undefined;
    this.reach = '';
    /** Whether the search has failed for a reason that may pass. */
    this.retry = false;
    /** @type {Promise<void>} Previews are read one after the other. */
    this.previews = Promise.resolve();
    /** @type {string | null} */
    this.cursor = null;
    /** @type {any[]} The contexts of all pages that are shown. */
    this.contexts = [];
    /** @type {Map<string, {node: HTMLElement, shows: string}>} The rows by id, each with the JSON of its contexts. */
    this.rows = new Map();
    /** Whether the search has messages to show. */
    this.hasHits = Promise.resolve(false);
  }

  connectedCallback() {
    document.title = 'Conversations · Fastpaca';
    this.field = el('input', {
      type: 'search', value: this.search, 'aria-label': 'Search by words, id or metadata', placeholder: 'Words, an id, customer=17 or after:2026-01-24',
      autocomplete: 'off', spellcheck: 'false', autocapitalize: 'off', 'aria-keyshortcuts': '/', oninput: () => this.type(),
    });
    this.status = el('p', { class: 'dim', role: 'status' });
    this.newer = el('button', { class: 'link', hidden: true, onclick: () => this.load(true) }, 'Show newer conversations');
    this.items = el('ul', { class: 'contexts' });
    this.more = el('button', { hidden: true, onclick: () => this.load(false) }, 'Show more');
    put(this, el('header', { class: 'title' }, el('h1', {}, 'Conversations'),
      el('form', { role: 'search', onsubmit: (/** @type {Event} */ event) => { event.preventDefault(); this.open(); } }, this.field)),
    el('div', { class: 'spread count' }, this.status, this.newer), this.items, this.more, this.hits, this.deletedHits);
    this.slash = (/** @type {KeyboardEvent} */ event) => {
      if (event.key !== '/' || /** @type {Element} */ (event.target).closest('input, select, textarea, dialog')) return;
      event.preventDefault();
      this.field.focus();
    };
    document.addEventListener('keydown', this.slash);
    // Any click may lead to another view. Back returns to the place that is noted here.
    this.notePlace = () => history.replaceState({ rows: this.rows.size, top: this.parentElement?.scrollTop }, '');
    document.addEventListener('click', this.notePlace, { capture: true });
    this.returnTo(history.state ?? {});
    this.connection.start();
  }

  /** @param {{rows?: number, top?: number}} place */
  async returnTo({ rows = 0, top = 0 }) {
    await this.load(true, Math.max(rows, pageLength));
    await this.hasHits;
    if (top) this.parentElement?.scrollTo({ top });
  }

  disconnectedCallback() {
    document.removeEventListener('keydown', /** @type {any} */ (this.slash));
    document.removeEventListener('click', /** @type {any} */ (this.notePlace), { capture: true });
    clearTimeout(this.timer);
    this.turn++;
    this.connection.close();
  }

  /**
   * A token for single conversations cannot list, but says which it is for.
   * @param {string[]} ids
   */
  showOwn(ids) {
    put(this.status, 'Your token opens:');
    put(this.items, ids.map(id => el('li', {}, el('a', { class: 'name', href: '#/c/' + encodeURIComponent(id) }, foreign(id)))));
  }

  type() {
    clearTimeout(this.timer);
    this.timer = setTimeout(() => this.load(true), typingPause);
  }

  /** Enter opens the conversation with exactly this id, or else the only result. */
  async open() {
    clearTimeout(this.timer);
    await this.load(true);
    const { turn } = this;
    const named = this.rows.get(this.field.value.trim())?.node.querySelector('a');
    const links = this.items.querySelectorAll('a.name');
    const only = !named && links.length === 1 && !await this.hasHits && links[0];
    if (turn !== this.turn || !this.isConnected) return;
    if (named || only) (named || only).click();
    else links[0]?.focus();
  }

  /**
   * @param {boolean} anew Whether to search, or else to show a further page.
   * @param {number} [wanted] The rows that a search reads.
   */
  async load(anew, wanted = pageLength) {
    if (!this.isConnected) return;
    const turn = ++this.turn;
    this.retry = false;
    try {
      await (anew ? this.find(turn, wanted) : this.extend(turn));
    } catch (error) {
      if (turn !== this.turn) return;
      if (!anew) { // the rows stay
        notice(/** @type {Error} */ (error).message);
        return;
      }
      this.retry = !ApiError.isRejection(error);
      this.clear();
      put(this.status, el('span', { class: 'error' }, /** @type {Error} */ (error).message));
    }
  }

  clear() {
    this.query = undefined;
    this.cursor = null;
    this.contexts = [];
    this.newer.hidden = true;
    this.draw();
  }

  /**
   * @param {number} turn
   * @param {number} wanted
   */
  async find(turn, wanted) {
    const text = this.field.value;
    history.replaceState(null, '', text ? '#/?q=' + encodeURIComponent(text) : '#/');
    this.query = undefined;
    const search = parseSearch(text, await findMetadata(text));
    if (turn !== this.turn) return;
    this.hasHits = Promise.all([this.hits.search(search), may.inspect && this.deletedHits.search(search)]).then(found => found.some(Boolean));
    if (may.contexts) {
      this.showOwn(may.contexts);
      return;
    }
    const query = toQuery(search);
    const { found, cursor, reach } = query ? await readContexts(query, null, wanted) : { found: [], cursor: null, reach: '' };
    if (turn !== this.turn) return;
    this.query = query;
    this.cursor = cursor;
    this.reach = reach;
    this.contexts = found;
    this.newer.hidden = true;
    this.draw();
    if (found.length) return;
    const hasHits = await this.hasHits;
    const empty = !text.trim() && await describeEmpty();
    if (turn !== this.turn) return;
    const hasOnlyWords = search.start === text.trim() && !search.unknown.length;
    put(this.status, empty || [
      !hasHits && 'Nothing matches. The search looks at words in messages and titles, and at the start of ids. ',
      hasOnlyWords && suggest(search.start),
      search.unknown.length > 0 && ['No conversation has the metadata ', foreign(search.unknown.join(' or ')), ', so it was searched for as text.'],
    ].flat());
  }

  /** @param {number} turn */
  async extend(turn) {
    if (!this.query) return;
    const { found, cursor, reach } = await readContexts(this.query, this.cursor, pageLength);
    if (turn !== this.turn) return;
    const before = this.rows.size;
    this.cursor = cursor;
    this.reach = reach;
    this.contexts = [...this.contexts, ...found];
    this.draw();
    this.items.children[before]?.querySelector('a').focus();
  }

  /**
   * Shows what its user has done to a conversation. The other rows keep their places.
   * @param {string} id
   */
  async reread(id) {
    try {
      const now = await get(contextPath(id));
      this.contexts = this.contexts.map(context => (context.id === id ? now : context));
    } catch (error) {
      const isPurged = error instanceof ApiError && error.status === 404;
      if (isPurged) this.contexts = this.contexts.filter(context => context.id !== id);
    }
    this.draw();
    // The next read shows any other failure, and drops the forks that a purge has erased.
    if (this.contexts.length) this.connection.update();
    else this.load(true);
  }

  async refresh() {
    await this.refreshRows();
    await Promise.all([this.hits.refresh(), this.deletedHits.refresh()]);
  }

  /** Brings the rows up to date in their places. New ones wait for a click, since they would move the row that somebody aims at. */
  async refreshRows() {
    const { query, turn } = this;
    if (!query) {
      await readAccess(); // to learn whether the server is there
      if (this.retry) await this.load(true);
      return;
    }
    const { found, reach } = await readContexts(query, null, Math.max(pageLength, this.rows.size));
    if (turn !== this.turn) return;
    if (!this.contexts.length) {
      if (found.length) await this.load(true);
      return;
    }
    const now = new Map(found.map(context => [context.id, context]));
    // A message moves a context to the front, so one that the read should have reached is gone.
    this.contexts = this.contexts.filter(({ id, last_message_at: at }) => now.has(id) || at <= reach).map(context => now.get(context.id) ?? context);
    this.draw();
    const shown = new Set(this.contexts.map(context => context.id));
    this.newer.hidden = !found.some(({ id, last_message_at: at }) => !shown.has(id) && at > this.reach);
    if (!this.contexts.length) await this.load(true);
  }

  draw() {
    const rows = new Map([...groupSides(this.contexts)].map(([context, sides]) => [context.id, this.row(context, sides)]));
    this.rows = rows;
    const nodes = [...rows.values()].map(row => row.node);
    keepFocus(this.items, () => put(this.items, nodes));
    for (const time of this.items.querySelectorAll('time')) time.textContent = ago(time.dateTime);
    this.more.hidden = !this.cursor;
    const total = nodes.length ? `${some(nodes.length, 'conversation')}${this.cursor ? ', the most recent' : ''}` : '';
    if (this.status.textContent !== total) put(this.status, total); // a screen reader reads it aloud
  }

  /**
   * The row of a conversation. It keeps its element until the conversation or its side requests change.
   * @param {any} context
   * @param {any[]} sides
   */
  row(context, sides) {
    const shows = JSON.stringify([context, sides]);
    const old = this.rows.get(context.id);
    if (old?.shows === shows) return old;
    const node = this.item(context, old?.node.querySelector('.what .preview:not(:has(button))')?.textContent ?? '');
    if (sides.length) {
      const folded = foldSides(sides, id => this.firstWords(id, ''));
      folded.toggleAttribute('open', Boolean(old?.node.querySelector('.sides[open]')));
      node.append(folded);
    }
    return { node, shows };
  }

  /**
   * @param {any} context
   * @param {string} words Its first words, if they were shown before.
   * @returns {HTMLElement}
   */
  item(context, words) {
    const chat = chatOf(context);
    const title = titleOf(context);
    const metadata = Object.entries(context.metadata).filter(([name, value]) => name !== 'title' && ['string', 'number', 'boolean'].includes(typeof value))
      .map(([name]) => [name, fieldText(context.metadata, name)]);
    const full = Math.min(1, context.used_tokens / context.token_budget);
    return el('li', { class: context.status, 'data-owner': context.id },
      el('div', { class: 'what' }, el('a', { class: 'name', href: '#/c/' + encodeURIComponent(context.id) }, foreign(title)),
        title !== context.id && el('code', {}, foreign(context.id)),
        context.status !== 'active' && el('span', { class: 'chip edited' }, 'deleted'),
        chat && el('a', { class: 'chip', href: '#/c/' + encodeURIComponent(chat) }, 'side request of ', foreign(chat)),
        metadata.slice(0, 4).map(([name, value]) => el('button', { class: 'tag', title: 'Search for this', onclick: () => this.filter(name, value) }, foreign(`${name}=${value.slice(0, 40)}`))),
        title === context.id && context.last_seq > 0 && this.firstWords(context.id, words)),
      this.length(context),
      el('span', { class: 'fill' }, el('meter', { min: 0, max: 1, high: context.trigger_ratio, optimum: 0, value: full, 'aria-label': `Window ${Math.round(full * 100)}% full` }),
        el('span', { class: 'dim' }, `${compact(context.used_tokens)} of ${compact(context.token_budget)} tokens`)),
      el('time', { class: 'dim', datetime: context.last_message_at, title: clock(context.last_message_at) }, ago(context.last_message_at)),
      el('div', { class: 'tools' }, actions(() => context, () => this.reread(context.id))));
  }

  /**
   * The number of messages that people see. The log also has replaced ones and LangGraph's records,
   * so for a conversation with edits the element is filled later.
   * @param {any} context
   */
  length(context) {
    const node = el('span', { class: 'dim' }, !context.edited && some(context.last_seq, 'message'));
    if (!context.edited) return node;
    this.previews = this.previews.then(async () => {
      if (!node.isConnected) return;
      const now = await get(contextPath(context.id) + '?edits=true');
      put(node, some(now.last_seq - size(gone(now)), 'message'));
    }).catch(() => undefined); // the row is usable without it
    return node;
  }

  /**
   * The start of a conversation without a title. The element is filled later.
   * @param {string} id
   * @param {string} meanwhile
   */
  firstWords(id, meanwhile) {
    const node = el('span', { class: 'preview dim' }, meanwhile && foreign(meanwhile));
    const show = async (/** @type {boolean} */ small) => {
      const { messages } = await getMessages(`${contextPath(id)}/messages?view=live&limit=3&small=${small}`);
      put(node, foreign(openingWords(messages)));
    };
    const showAnyway = () => show(false).catch(error => notice(error.message));
    this.previews = this.previews.then(async () => {
      if (node.isConnected) await show(true);
    }).catch(error => {
      // Large files are read only on request. After any other error, the row is usable without its words.
      if (error.status === 413 && !meanwhile) put(node, el('button', { class: 'link', onclick: showAnyway }, 'Show first words'));
    });
    return node;
  }

  /**
   * @param {string} name
   * @param {string} value
   */
  filter(name, value) {
    this.field.value = pairOf(name, value);
    this.type();
    this.field.focus();
  }
}
customElements.define('fp-list', List);
