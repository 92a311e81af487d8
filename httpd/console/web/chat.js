// What both views of a conversation share: the header, and keeping up with the conversation.

import { ApiError, contextPath, get } from './api.js';
import { Connection } from './connection.js';
import { refreshDialogs } from './details.js';
import { el, foreign, keepFocus, put } from './dom.js';
import { follow } from './follow.js';
import { controls, titleOf, views } from './manage.js';

// In milliseconds.
const every = 5000; // between two looks at the context while no event arrives
const reopenPause = 1000; // after the end of a stream

/**
 * A view reads its context every few seconds, and the rest when that has changed. Events only make
 * it read sooner and bring drafts, so it also keeps up without a stream, as a deleted one must.
 */
export class Chat extends HTMLElement {
  /**
   * @param {string} id
   * @param {'Transcript' | 'Window'} name
   */
  constructor(id, name) {
    super();
    this.id_ = id;
    this.path = contextPath(id);
    /** @type {any} As read with edits=true. */
    this.context = undefined;
    this.connection = new Connection(signal => this.keepUp(signal), every);
    /** When the conversation that is shown was created; '' until one is shown. */
    this.created = '';
    /** The context before the last read of the view, as JSON. */
    this.seen = '';
    this.streaming = false;
    this.heading = el('h1');
    this.chips = el('span', { class: 'chips' });
    this.views = views(id, name);
    this.tools = el('div', { class: 'tools' });
    /** The status that the tools are for. */
    this.status = '';
    this.header = el('header', { class: 'title' }, el('div', {}, this.heading, this.chips), this.tools);
  }

  /** Reads the view for the first time, and builds it. */
  async open() {}

  /** Reads the view again, and shows it. */
  async refresh() {}

  /** Drops the messages that refresh does not read again. */
  forget() {}

  /** @param {any} _event An event of docs/api.md#events, or {type: 'closed'} after the last one of a stream. */
  event(_event) {}

  connectedCallback() {
    put(this, el('p', { class: 'dim', role: 'status' }, 'Loading…'));
    this.connection.start();
  }

  disconnectedCallback() {
    this.connection.close();
  }

  /** Reads the view now, after its user has changed something. */
  update() {
    this.seen = '';
    this.connection.update();
  }

  /** @param {AbortSignal} signal */
  async keepUp(signal) {
    try {
      await this.readChanges(signal);
    } catch (error) {
      this.seen = '';
      const missing = error instanceof ApiError && error.status === 404;
      if (!this.created) this.showFailure(missing);
      else if (missing) this.startOver();
      // That it does not exist is up to date, too.
      if (!missing) throw error;
    }
  }

  /** @param {AbortSignal} signal */
  async readChanges(signal) {
    const context = await get(this.path);
    // Another conversation may have taken the id of one that was purged.
    if (this.created && this.created !== context.created_at) {
      this.startOver();
      return;
    }
    if (JSON.stringify(context) !== this.seen) {
      this.seen = JSON.stringify(context);
      if (!this.streaming) this.forget(); // no event has said what was edited
      if (this.isConnected) refreshDialogs();
      await (this.created ? this.refresh() : this.open());
      this.created = context.created_at;
    }
    if (context.status === 'active' && !this.streaming && !signal.aborted) this.stream(context.version, signal);
  }

  /** Has the view replaced by a new one, so that no text of a purged conversation stays. */
  startOver() {
    if (this.isConnected) window.dispatchEvent(new Event('view-outdated'));
  }

  /**
   * @param {number} version
   * @param {AbortSignal} signal
   */
  async stream(version, signal) {
    this.streaming = true;
    const opened = await follow(this.id_, version, signal, event => {
      this.event(event);
      if (event.type === 'draft') return;
      this.seen = '';
      this.connection.updateSoon();
    });
    this.streaming = false;
    this.event({ type: 'closed' });
    // A stream that was rejected is tried again with the next regular read.
    if (opened) setTimeout(() => this.connection.updateSoon(), reopenPause);
  }

  /** @param {boolean} missing If not, the connection says why. */
  showFailure(missing) {
    if (!this.isConnected) return;
    const heading = missing ? 'No such conversation' : 'This conversation cannot be shown';
    document.title = `${heading} · Fastpaca`;
    keepFocus(this, () => put(this, el('div', { class: 'empty' }, el('h1', {}, heading),
      missing && el('p', {}, 'No conversation has the id ', foreign(this.id_), '.'),
      el('p', {}, el('a', { href: '#/' }, 'All conversations')))));
  }

  /** @param {...import('./dom.js').Child} chips The view's own. */
  showHeader(...chips) {
    const { context } = this;
    const title = titleOf(context);
    put(this.heading, foreign(title));
    if (this.isConnected) document.title = `${title} · Fastpaca`;
    put(this.chips, title !== context.id && el('code', {}, foreign(context.id)),
      context.status !== 'active' && el('span', { class: 'chip edited' }, 'deleted'), chips);
    if (this.status === context.status) return; // an open menu stays open
    this.status = context.status;
    keepFocus(this.tools, () => put(this.tools, this.views, controls(() => this.context, () => this.update())));
  }
}
