// A conversation as people read it: the live view, a page at a time.

import { ApiError, contextPath, get } from './api.js';
import { bubble } from './bubble.js';
import { showMessage } from './details.js';
import { count, el, foreign, json, notice, put } from './dom.js';
import { Follower } from './follow.js';
import { actions, titleOf, views } from './manage.js';
import { renderMarkdown } from './markdown.js';
import { getMessages } from './text.js';
import { Window, reasons } from './window.js';

const pageLength = 50;
const shownMax = 500; // messages; past it those at the other end leave the page
const refreshPause = 250; // between two reads while messages arrive, in milliseconds

export class Transcript extends HTMLElement {
  /**
   * @param {string} id
   * @param {number | undefined} seq The message to open at; undefined: the newest.
   */
  constructor(id, seq) {
    super();
    this.path = contextPath(id);
    this.id_ = id;
    this.target = seq;
    /** @type {any} */
    this.context = undefined;
    /** @type {any} The response with the messages that are shown. */
    this.page = undefined;
    /** @type {Map<number, HTMLElement>} */
    this.nodes = new Map();
    /** @type {Map<string, HTMLElement>} */
    this.drafts = new Map();
    this.turn = 0;
    /** @type {ReturnType<typeof setTimeout> | undefined} */
    this.timer = undefined;
    this.heading = el('h1');
    this.chips = el('span', { class: 'chips' });
    this.sentence = el('span');
    this.settings = el('dl');
    this.messages = el('div', { class: 'messages' });
    this.writing = el('div', { class: 'messages' });
    this.earlier = el('button', { class: 'more', onclick: () => this.extend(true) }, 'Show earlier messages');
    this.later = el('button', { class: 'more', onclick: () => this.extend(false) }, 'Show later messages');
    this.scroller = el('section', { class: 'scroller', tabindex: 0, 'aria-label': 'Messages' }, this.earlier, this.messages, this.later, this.writing);
  }

  async connectedCallback() {
    put(this, el('p', { class: 'dim', role: 'status' }, 'Loading…'));
    try {
      this.context = await get(this.path + '?edits=true');
      const place = this.target === undefined ? undefined : this.placeOf(this.target);
      await this.read(place === undefined ? `from_seq=-${pageLength}` : `from_seq=${Math.max(1, place - pageLength / 2)}`, pageLength);
    } catch (error) {
      const missing = error instanceof ApiError && error.status === 404;
      put(this, el('div', { class: 'empty' }, el('h1', {}, missing ? 'No such conversation' : 'This conversation cannot be shown'),
        el('p', {}, missing ? ['No conversation has the id ', foreign(this.id_), '.'] : /** @type {Error} */ (error).message),
        el('p', {}, el('a', { href: '#/' }, 'All conversations'))));
      return;
    }
    if (!this.isConnected) return;
    put(this, el('header', { class: 'title' }, el('div', {}, this.heading, this.chips),
      el('div', { class: 'tools' }, views(this.id_, 'Transcript'), actions(() => this.context, () => this.refresh()))),
    el('details', { class: 'settings' }, el('summary', {}, this.sentence, ' · settings'), this.settings), this.scroller);
    await this.show();
    const hit = this.nodes.get(this.target ?? 0);
    hit?.classList.add('found');
    for (const step of hit?.querySelectorAll('details') ?? []) step.open = true;
    if (hit) hit.scrollIntoView({ block: 'center' });
    else if (this.target === undefined) this.scroller.scrollTop = this.scroller.scrollHeight;
    if (!this.isConnected || this.context.status !== 'active') return;
    this.follower = new Follower(this.id_, this.page.version, event => this.event(event), () => undefined);
    this.follower.start();
  }

  disconnectedCallback() {
    this.follower?.close();
    clearTimeout(this.timer);
  }

  /**
   * The position of a message in the live view: an edited one stands where its original stood.
   * @param {number} seq
   * @returns {number}
   */
  placeOf(seq) {
    return this.context.edits?.moved.find((/** @type {[number, number]} */ move) => move[1] === seq)?.[0] ?? seq;
  }

  /**
   * Reads the context, its window and the messages to show.
   * @param {string} range The parameter that says where they are.
   * @param {number} limit
   */
  async read(range, limit) {
    const turn = ++this.turn;
    const [context, answer, page] = await Promise.all([get(this.path + '?edits=true'), getMessages(this.path + '/context?explain=true'),
      getMessages(`${this.path}/messages?view=live&limit=${limit}&${range}`)]);
    if (turn !== this.turn) return;
    this.context = context;
    this.page = page;
    this.window = new Window(answer);
    /** @type {any[]} */
    this.summary = answer.messages.filter((/** @type {any} */ message) => !message.seq);
  }

  /** Shows what read has found. Messages that were shown before keep their elements. */
  async show() {
    const { context, page } = this;
    const window = /** @type {Window} */ (this.window);
    put(this.heading, foreign(titleOf(context)));
    document.title = `${titleOf(context)} · Fastpaca`;
    put(this.chips, titleOf(context) !== context.id && el('code', {}, foreign(context.id)),
      context.status !== 'active' && el('span', { class: 'chip edited' }, 'deleted'),
      window.wantsSummary && el('span', { class: 'chip budget' }, 'needs a summary'));
    put(this.sentence, `The window has ${count(window.used)} of ${count(context.token_budget)} tokens`);
    put(this.settings, ['token_budget', 'trigger_ratio', 'policy', 'token_estimator', 'ttl_seconds', 'metadata', 'created_at', 'updated_at']
      .filter(name => name in context).flatMap(name => [el('dt', {}, name), el('dd', {}, el('code', {}, foreign(json(context[name]).replace(/\s*\n\s*/g, ' '))))]));

    const covered = window.extras[0]?.after ?? 0;
    let summary = (this.summary ?? []).map(message => bubble(message, undefined));
    if (page.messages.length && this.placeOf(page.messages[0].seq) > covered + 1 && page.prev_seq) summary = [];
    /** @type {HTMLElement[]} */
    const list = [];
    const before = this.nodes;
    this.nodes = new Map();
    for (const message of page.messages) {
      const { seq } = message;
      const node = before.get(seq) ?? bubble(message, () => showMessage(this.id_, seq, this.window, next => (location.hash = `#/c/${encodeURIComponent(this.id_)}?seq=${next}`)));
      const reason = window.reason(seq);
      node.classList.toggle('dropped', Boolean(reason));
      put(/** @type {Element} */ (node.querySelector('.why')), reason && el('span', { class: 'chip ' + reason, title: reasons[reason].why }, reasons[reason].label));
      if (this.placeOf(seq) > covered) list.push(...summary.splice(0));
      list.push(node);
      this.nodes.set(seq, node);
    }
    if (!page.next_seq) list.push(...summary);
    put(this.messages, list.length ? list : el('p', { class: 'empty dim' }, 'No messages.'));
    this.earlier.hidden = !page.prev_seq;
    this.later.hidden = !page.next_seq;
    this.writing.hidden = Boolean(page.next_seq);
    await renderMarkdown(this.messages);
  }

  /**
   * Shows one more page, and keeps the messages in view where they are.
   * @param {boolean} earlier
   */
  async extend(earlier) {
    const { messages, next_seq: next } = this.page;
    const anchor = /** @type {HTMLElement} */ (this.nodes.get(messages.at(earlier ? 0 : -1).seq));
    const top = anchor.getBoundingClientRect().top;
    const kept = messages.slice(earlier ? 0 : pageLength - shownMax, earlier ? shownMax - pageLength : undefined);
    const end = kept.length < messages.length ? this.placeOf(kept.at(-1).seq) + 1 : next ?? this.context.last_seq + 1;
    try {
      await this.read(earlier ? `before_seq=${end}` : `from_seq=${this.placeOf(kept[0].seq)}`, kept.length + pageLength);
      await this.show();
      this.scroller.scrollTop += anchor.getBoundingClientRect().top - top;
    } catch (error) {
      notice(/** @type {Error} */ (error).message);
    }
  }

  /** Reads the shown messages again and, if they include the newest, what has come since. */
  async refresh() {
    const { scroller, page } = this;
    const atEnd = !page.next_seq && scroller.scrollHeight - scroller.scrollTop - scroller.clientHeight < 80;
    const { length } = page.messages;
    const limit = page.next_seq ? length : Math.min(length + pageLength, shownMax);
    const from = atEnd || !length ? -Math.min(Math.max(length + 1, pageLength), limit) : this.placeOf(page.messages[0].seq);
    try {
      await this.read(`from_seq=${from}`, limit);
      await this.show();
      if (atEnd) scroller.scrollTop = scroller.scrollHeight;
    } catch (error) {
      if (error instanceof ApiError && error.status === 404) put(this.messages); // purged
      notice(/** @type {Error} */ (error).message);
    }
  }

  /** @param {any} event An event of docs/api.md#events. */
  event(event) {
    if (event.type === 'open') {
      this.drafts.clear(); // those that are open come again
    } else if (event.type === 'draft' && !event.ended) {
      const node = this.drafts.get(event.key) ?? el('div', { class: 'verbatim', dir: 'auto' });
      if (!event.offset) put(node);
      node.append(event.text ?? (event.chunks ?? []).map((/** @type {any} */ chunk) => chunk.delta ?? '').join(''));
      this.drafts.set(event.key, node);
    } else {
      this.drafts.delete(event.draft ?? event.key);
      if (event.type === 'reset') this.nodes.clear();
      this.timer ??= setTimeout(() => {
        this.timer = undefined;
        this.refresh();
      }, refreshPause);
    }
    put(this.writing, [...this.drafts.values()].map(node => el('article', { class: 'message' }, el('header', { class: 'meta' }, el('b', {}, 'Being written')), node)));
  }
}
customElements.define('fp-transcript', Transcript);
