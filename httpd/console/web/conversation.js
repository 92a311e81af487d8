// A conversation: its history on the left, and on the right what the model gets of it.

import { ApiError, contextPath, get } from './api.js';
import { Budget } from './budget.js';
import { showMessage, showRequest } from './details.js';
import { clock, compact, count, el, foreign, notice, put, svg } from './dom.js';
import { Follower } from './follow.js';
import { Log } from './log.js';
import { actions, titleOf, views } from './manage.js';
import { Rows } from './rows.js';
import { getMessages } from './text.js';
import { Window, reasons } from './window.js';

/** @typedef {import('./text.js').Preview} Preview */
/** @typedef {{text: string, ended?: string}} Draft */

const refreshPause = 250; // between two reads of the window while messages arrive, in milliseconds
const states = { live: 'Live', paused: 'Paused', waiting: 'Connecting…', ended: 'Ended' };

/**
 * The text of a message in one line, with tool calls and their results in their own colours.
 * @param {Preview} message
 */
const line = message => (message.blocks.length ? message.blocks.map(block => el('span', { class: 'part ' + block.kind },
  block.kind === 'call' && ['→ ', foreign(block.name ?? 'tool'), ' '],
  block.kind === 'result' && ['← ', block.name && foreign(block.name), ' '],
  block.kind === 'file' && '📄 ', block.kind === 'other' && '▫ ', foreign(block.text), ' ')) : el('span', { class: 'dim' }, 'no text'));

export class Conversation extends HTMLElement {
  /** @param {string} id */
  constructor(id) {
    super();
    this.id_ = id;
    /** @type {any} */
    this.context = undefined;
    /** @type {Window | undefined} */
    this.window = undefined;
    /** @type {Map<number, number>} */
    this.places = new Map();
    /** @type {Map<string, Draft>} */
    this.drafts = new Map();
    this.log = new Log(id, () => this.rows.refresh(), error => notice(error.message));
    this.rows = new Rows();
    this.budget = new Budget();
    this.turn = 0;
  }

  async connectedCallback() {
    put(this, el('p', { class: 'dim', role: 'status' }, 'Loading…'));
    try {
      await this.read();
    } catch (error) {
      const missing = error instanceof ApiError && error.status === 404;
      put(this, el('div', { class: 'empty' }, el('h1', {}, missing ? 'No such conversation' : 'This conversation cannot be shown'),
        el('p', {}, missing ? ['No conversation has the id ', foreign(this.id_), '.'] : /** @type {Error} */ (error).message),
        el('p', {}, el('a', { href: '#/' }, 'All conversations'))));
      return;
    }
    if (!this.isConnected) return;
    this.build();
    this.follower = new Follower(this.id_, this.context.version, event => this.event(event), state => this.showState(state));
    if (this.context.status === 'active') this.follower.start();
    else this.showState('ended');
  }

  disconnectedCallback() {
    this.follower?.close();
    clearTimeout(this.timer);
  }

  /** Reads the context and its window. */
  async read() {
    const budget = this.budget.budget ? `&budget_tokens=${this.budget.budget}` : '';
    const turn = ++this.turn;
    const [context, answer] = await Promise.all([
      get(`${contextPath(this.id_)}?edits=true`), getMessages(`${contextPath(this.id_)}/context?explain=true${budget}`)]);
    if (turn !== this.turn) return;
    this.context = context;
    this.log.last = Math.max(this.log.last, context.last_seq);
    this.places = new Map((context.edits?.moved ?? []).map((/** @type {[number, number]} */ [place, seq]) => [seq, place]));
    this.window = new Window(answer);
    this.budget.own = context.token_budget;
    this.budget.trigger = context.trigger_ratio;
  }

  build() {
    this.heading = el('h1');
    this.chips = el('span', { class: 'chips' });
    this.state = el('button', { class: 'state', onclick: () => (this.follower?.wanted ? this.follower.stop() : this.follower?.start()) });
    this.sentence = el('p', { class: 'sentence', role: 'status' });
    this.problem = el('p', { class: 'error', role: 'alert' });
    this.map = el('div', { class: 'map' });
    this.legend = el('div', { class: 'legend' });
    this.budget.addEventListener('change', () => this.refreshSoon(80));

    this.newer = el('button', { class: 'newer', hidden: true, onclick: () => this.rows.focusRow(this.rows.count - 1) }, 'New below ↓');

    this.rows.setAttribute('role', 'table');
    this.rows.setAttribute('tabindex', '0');
    this.rows.setAttribute('aria-label', 'History, and what the model gets of it');
    this.rows.fill = (index, row) => this.fillRow(index, row);
    this.rows.onview = (from, to) => this.view(from, to);

    put(this, el('header', { class: 'title' }, el('div', {}, this.heading, this.chips), el('div', { class: 'tools' }, views(this.id_, 'Window'), this.state,
      actions(() => this.context, () => this.refresh()))),
    el('section', { class: 'panel', 'aria-label': 'What the model gets' },
      el('div', { class: 'spread' }, this.sentence, el('button', { onclick: () => showRequest(this.id_, this.budget.budget) }, 'See the request')),
      this.problem, this.budget),
    this.map, this.legend,
    el('div', { class: 'heads', 'aria-hidden': 'true' }, el('span', {}, 'History'), el('span', {}, 'What the model gets')),
    this.newer, this.rows);
    this.show();
    requestAnimationFrame(() => this.rows.reveal(this.rows.count - 1, true));
  }

  /** Shows what read has found. */
  show() {
    const window = /** @type {Window} */ (this.window);
    const { context } = this;
    put(this.heading, foreign(titleOf(context)));
    document.title = `${titleOf(context)} · Fastpaca`;
    put(this.chips, titleOf(context) !== context.id && el('code', {}, foreign(context.id)),
      context.status !== 'active' && el('span', { class: 'chip edited' }, 'deleted'),
      window.wantsSummary && el('span', { class: 'chip budget' }, 'needs a summary'),
      window.overBudget && el('span', { class: 'chip incomplete' }, 'over its budget'));
    put(this.sentence, window.sentence(this.log.last));
    put(this.problem);
    this.budget.show();
    this.budget.draw(window);
    this.drawMap();
    this.recount();
  }

  recount() {
    const end = this.rows.atEnd;
    const before = this.rows.count;
    this.rows.count = this.log.last + (this.window?.extras.length ?? 0) + this.drafts.size;
    if (before && this.rows.count > before && !end) this.newer.hidden = false;
    this.rows.classList.toggle('none', !this.rows.count);
    this.rows.refresh();
    if (end && this.rows.isConnected) requestAnimationFrame(() => this.rows.reveal(this.rows.count - 1, true));
  }

  /**
   * The whole history as one strip, and the reasons with their numbers. Both lead to the messages.
   */
  drawMap() {
    const { last } = this.log;
    const runs = this.window?.runs(last) ?? [];
    /** @type {Map<string, {length: number, to: number}>} */
    const totals = new Map();
    for (const run of runs) {
      const total = totals.get(run.reason ?? 'given') ?? { length: 0, to: 0 };
      totals.set(run.reason ?? 'given', { length: total.length + run.to - run.from + 1, to: run.to });
    }
    this.frame = svg('rect', { class: 'frame', height: 12 });
    put(this.map, last > 0 && svg('svg', {
      viewBox: `0 0 ${last} 12`, preserveAspectRatio: 'none', 'aria-hidden': 'true',
      onclick: (/** @type {MouseEvent} */ event) => {
        const box = this.map.getBoundingClientRect();
        this.go(Math.ceil(((event.clientX - box.left) / box.width) * last));
      },
    }, runs.map(run => svg('rect', { class: run.reason ?? 'given', x: run.from - 1, width: run.to - run.from + 1, height: 12 })), this.frame));
    put(this.legend, [...totals].map(([reason, total]) => el('button', {
      class: 'chip ' + reason, title: 'Go to the newest', onclick: () => this.go(total.to),
    }, `${count(total.length)} ${reason === 'given' ? 'for the model' : reasons[/** @type {import('./window.js').Reason} */ (reason)].label}`)));
  }

  /**
   * Finds what stands in a row: a message of the log, one without a seq such as a summary, or a
   * draft.
   * @param {number} index
   * @returns {{seq: number} | {extra: {message: Preview, stable: boolean}} | {draft: [string, Draft]} | undefined}
   */
  at(index) {
    const extras = this.window?.extras ?? [];
    let low = 0;
    for (let high = extras.length; low < high;) {
      const middle = (low + high) >> 1;
      if (extras[middle].after + middle < index) low = middle + 1;
      else high = middle;
    }
    if (low < extras.length && extras[low].after + low === index) return { extra: extras[low] };
    const seq = index - low + 1;
    if (seq <= this.log.last) return { seq };
    const draft = [...this.drafts][seq - this.log.last - 1];
    return draft && { draft };
  }

  /** @param {number} seq */
  indexOf(seq) {
    return seq - 1 + (this.window?.extras.filter(extra => extra.after < seq).length ?? 0);
  }

  /** @param {number} seq */
  go(seq) {
    this.rows.focusRow(this.indexOf(seq));
  }

  /**
   * @param {number} from
   * @param {number} to
   */
  view(from, to) {
    const extras = this.window?.extras.length ?? 0;
    this.log.view(from - extras + 1, to + 1);
    if (to >= this.rows.count) this.newer.hidden = true;
    this.frame?.setAttribute('x', String(from));
    this.frame?.setAttribute('width', String(Math.max(0, Math.min(to, this.log.last) - from)));
  }

  /**
   * @param {number} index
   * @param {HTMLElement} row
   */
  fillRow(index, row) {
    const focused = row.contains(document.activeElement);
    const what = this.at(index);
    row.className = 'row';
    if (!what) put(row);
    else if ('draft' in what) this.fillDraft(row, what.draft);
    else if ('extra' in what) {
      row.classList.add('given', 'extra');
      put(row, el('div', { role: 'cell', class: 'cell dim' }, 'Not a message of the history'),
        el('div', { role: 'cell', class: 'cell window' }, this.head('summary', what.extra.message, what.extra.stable), el('div', { class: 'text' }, line(what.extra.message))));
    } else this.fillMessage(row, what.seq);
    if (focused) row.querySelector('button')?.focus({ preventScroll: true });
  }

  /**
   * @param {string} label
   * @param {Preview} message
   * @param {boolean} [stable]
   */
  head(label, message, stable) {
    return el('div', { class: 'meta' }, el('b', { class: 'role ' + message.role }, foreign(label)), el('span', {}, `${count(message.tokens)} tokens`),
      stable && el('span', { class: 'cached', title: 'Part of the stable prefix, which a provider can cache' }, 'stable'));
  }

  /**
   * @param {HTMLElement} row
   * @param {number} seq
   */
  fillMessage(row, seq) {
    const message = this.log.get(seq);
    const reason = this.window?.reason(seq);
    const given = this.window?.messages.get(seq);
    const place = this.places.get(seq);
    row.classList.add(reason ?? 'given');
    put(row, el('div', { role: 'cell', class: 'cell' },
      el('button', { tabindex: -1, class: 'open', onclick: () => showMessage(this.id_, seq, this.window, next => this.go(next)) },
        el('span', { class: 'meta' }, el('span', { class: 'seq' }, count(seq)), message && [el('b', { class: 'role ' + message.role }, foreign(message.role)),
          el('span', {}, `${compact(message.tokens)} tokens`), el('time', { datetime: message.at }, clock(message.at)),
          place && el('span', {}, `replaces ${count(place)}`)]),
        el('span', { class: 'text' }, message ? line(message) : '…'))),
    el('div', { role: 'cell', class: 'cell window' }, reason
      ? el('span', { class: 'chip ' + reason, title: reasons[reason].why }, reasons[reason].label)
      : given ? [this.head(given.message.role, given.message, given.stable), el('div', { class: 'text' }, line(given.message))]
        : el('span', { class: 'dim' }, '…')));
  }

  /**
   * @param {HTMLElement} row
   * @param {[string, Draft]} entry
   */
  fillDraft(row, [, draft]) {
    row.classList.add('draft');
    put(row, el('div', { role: 'cell', class: 'cell' },
      el('div', { class: 'meta' }, el('b', {}, draft.ended ? `Draft, ${draft.ended}` : 'Being written'), el('span', {}, `${count(draft.text.length)} characters`)),
      el('div', { class: 'text end' }, foreign(draft.text.slice(-280)))),
    el('div', { role: 'cell', class: 'cell window' }, el('span', { class: 'dim' }, 'Not in the window until it is appended')));
  }

  /** @param {'live' | 'paused' | 'waiting' | 'ended'} state */
  showState(state) {
    this.state.className = 'state ' + state;
    this.state.disabled = state === 'ended';
    this.state.setAttribute('aria-label', { live: 'Live. Pause', paused: 'Paused. Resume', waiting: 'Connecting. Pause', ended: 'No more events' }[state]);
    put(this.state, states[state]);
  }

  /** @param {any} event An event of docs/api.md#events. */
  event(event) {
    switch (event.type) {
      case 'open': // drafts that are open come again
        this.drafts.clear();
        return this.recount();
      case 'message':
        this.drafts.delete(event.draft);
        // An event has no blocks. The log reads the message when its row is in view.
        this.log.last = Math.max(this.log.last, event.seq);
        return this.recount();
      case 'draft':
        return this.takeDraft(event);
      case 'compaction':
        notice(`Compacted: messages ${count(event.range.from_seq)} to ${count(event.range.to_seq)}.`);
        break;
      case 'edit':
      case 'reset':
        this.log.forget();
        break;
      case 'tombstoned':
        notice('This conversation was deleted.');
        break;
      case 'context':
        break;
      default:
        return undefined;
    }
    return this.refreshSoon(refreshPause);
  }

  /** @param {any} event */
  takeDraft(event) {
    const draft = this.drafts.get(event.key) ?? { text: '' };
    if (event.ended === 'saved') this.drafts.delete(event.key);
    else if (event.ended) this.drafts.set(event.key, { ...draft, ended: event.ended });
    else this.drafts.set(event.key, { text: (event.offset ? draft.text : '') + (event.text ?? chunkText(event.chunks)) });
    this.recount();
  }

  /** @param {number} wait */
  refreshSoon(wait) {
    if (this.timer) return;
    this.timer = setTimeout(() => {
      this.timer = undefined;
      this.refresh();
    }, wait);
  }

  async refresh() {
    try {
      await this.read();
      if (this.isConnected) this.show();
    } catch (error) {
      const { body, message } = /** @type {ApiError} */ (error);
      put(this.problem, body?.needed_tokens ? `The latest user message and tool step need ${count(body.needed_tokens)} tokens. ` : message,
        body?.needed_tokens && el('button', { class: 'link', onclick: () => this.budget.choose(body.needed_tokens) }, `Try ${count(body.needed_tokens)}`));
    }
  }
}
customElements.define('fp-conversation', Conversation);

/** @param {any[] | undefined} chunks Of the AI SDK's UI message stream. */
const chunkText = chunks => (chunks ?? []).map(chunk => chunk.delta ?? '').join('');
