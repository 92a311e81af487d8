// The input tokens of each turn as a bar, with cuts and summaries marked.

import { compact, count, el, put } from './dom.js';

/** @typedef {import('./record.js').Turn} Turn */

export class Usage extends HTMLElement {
  /** @param {(turn: Turn) => void} select */
  constructor(select) {
    super();
    this.select = select;
  }

  /**
   * @param {Turn[]} turns In order.
   * @param {number | undefined} selected The seq of a reply.
   */
  show(turns, selected) {
    this.hidden = !turns.length;
    const peak = Math.max(0, ...turns.map(turn => turn.input));
    const input = turns.reduce((sum, turn) => sum + turn.input, 0);
    const cached = turns.reduce((sum, turn) => sum + turn.cached, 0);
    const bars = turns.map((turn, i) => this.bar(turn, turns[i - 1], peak, turn.seq === selected));
    put(this,
      el('p', { class: 'dim' },
        el('span', {}, peak ? `Input per turn, up to ${compact(peak)} tokens · ${Math.round((100 * cached) / input)}% cached` : 'These records have no usage'),
        el('span', { class: 'keys', 'aria-hidden': 'true' }, el('span', { class: 'cached' }, 'cached'), el('span', { class: 'uncached' }, 'uncached'),
          el('span', { class: 'budget' }, '▼ cut'), el('span', { class: 'summary' }, '◆ summary'))),
      el('div', { class: 'bars', role: 'group', 'aria-label': 'Input tokens of the turns that are shown' }, bars));
  }

  /**
   * @param {Turn} turn
   * @param {Turn | undefined} before
   * @param {number} peak
   * @param {boolean} selected
   */
  bar(turn, before, peak, selected) {
    const summarized = before !== undefined && turn.summary > before.summary;
    const events = `${turn.cut ? ', after a cut' : ''}${summarized ? ', after a summary' : ''}`;
    const label = `Reply ${count(turn.seq)}: ${count(turn.input)} tokens, ${count(turn.cached)} cached${events}`;
    const piece = (/** @type {string} */ kind, /** @type {number} */ tokens) => {
      const node = el('span', { class: kind });
      node.style.height = `${peak ? (72 * tokens) / peak : 0}%`; // the rest is for the marks
      return node;
    };
    // The keyboard selects a reply in the transcript, so hundreds of bars are no stops for it.
    return el('button', { tabindex: -1, title: label, 'aria-label': label, 'aria-pressed': String(selected), onclick: () => this.select(turn) },
      el('span', { class: 'marks', 'aria-hidden': 'true' }, turn.cut && el('span', { class: 'budget' }, '▼'), summarized && el('span', { class: 'summary' }, '◆')),
      piece('uncached', turn.input - turn.cached), piece('cached', turn.cached));
  }
}
customElements.define('fp-usage', Usage);
