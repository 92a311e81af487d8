// The bar and the slider that answer "what would the model get with 8k?"

import { compact, count, el, keepFocus, put, svg } from './dom.js';
import { cutsByBudget, expectsSummaries } from './reasons.js';

const smallest = 100;
const largest = 2_000_000; // tokens; larger than any model's context
const steps = 400;         // of the slider, which is logarithmic

/**
 * Two digits are exact enough for a question that begins with "what if".
 * @param {number} step
 */
function toTokens(step) {
  const exact = smallest * (largest / smallest) ** (step / steps);
  const unit = 10 ** (Math.floor(Math.log10(exact)) - 1);
  return Math.round(exact / unit) * unit;
}

/** The budgets of the slider. They all differ, so that each press of an arrow key chooses another. */
const stops = [...new Set(Array.from({ length: steps + 1 }, (_, step) => toTokens(step)))];

/**
 * What a prompt cache will save in the next request. The transcript shows what it has saved in past ones.
 * @param {import('./window.js').Window} window
 */
function describeCache(window) {
  if (!window.length) return '';
  const prefix = window.stable === 1 ? 'first message stays' : `first ${count(window.stable)} messages stay`;
  const price = `${Math.max(1, Math.round(window.price * 100))}% of its full price`;
  if (window.stable >= window.length) {
    return `The ${prefix} the same in the next requests. With cache reads and writes, the input costs about ${price}.`;
  }
  const kept = window.stable ? `only the ${prefix}` : 'no message stays';
  const later = cutsByBudget(window.context) ? ' The turns after it use the cache again.' : '';
  return `The next turn will probably cut the window, so ${kept} in the prompt cache. The input of that turn costs about ${price}.${later}`;
}

/**
 * A choice of the ceiling. Its event "change" says that budget is another; undefined is the
 * conversation's own.
 */
export class Budget extends HTMLElement {
  constructor() {
    super();
    this.own = 8000;
    /** @type {number | undefined} */
    this.budget = undefined;
    this.slider = el('input', { type: 'range', min: 0, max: stops.length - 1, 'aria-label': 'Budget in tokens', oninput: () => this.choose(stops[Number(this.slider.value)]) });
    this.number = el('input', { type: 'number', min: 1, max: largest, step: 1, inputmode: 'numeric', 'aria-label': 'Budget in tokens, exactly', onchange: () => this.choose(Number(this.number.value)) });
    /** Whether the field has a number that is not chosen yet. */
    this.typing = false;
    this.number.addEventListener('input', () => (this.typing = true));
    this.number.addEventListener('blur', () => (this.typing = false));
    this.back = el('button', { class: 'link', onclick: () => this.choose(undefined) });
    this.save = el('button', { hidden: true }, 'Use this budget…');
    this.maySave = false;
    this.bar = el('div', { class: 'meter' });
    this.facts = el('p', { class: 'dim facts' });
  }

  connectedCallback() {
    put(this, this.bar, el('div', { class: 'tools' },
      el('span', { class: 'question' }, 'What if the budget were'), this.slider, this.number, el('span', {}, 'tokens?'), this.back, this.save), this.facts);
    this.show();
  }

  /** @param {number | undefined} budget */
  choose(budget) {
    const valid = budget === undefined || (Number.isInteger(budget) && budget >= 1);
    this.budget = valid && budget !== this.own ? budget : undefined;
    this.typing = false;
    this.show();
    this.dispatchEvent(new Event('change'));
  }

  get tokens() {
    return this.budget ?? this.own;
  }

  show() {
    this.slider.value = String(stops.findLastIndex(stop => stop <= this.tokens));
    this.slider.setAttribute('aria-valuetext', `${count(this.tokens)} tokens`);
    // Writing even the same number would drop the user's selection.
    if (!this.typing && this.number.value !== String(this.tokens)) this.number.value = String(this.tokens);
    put(this.back, `Back to ${count(this.own)} tokens`);
    keepFocus(this, () => {
      this.back.hidden = this.budget === undefined;
      this.save.hidden = this.budget === undefined || !this.maySave;
    });
  }

  /** @param {import('./window.js').Window} window */
  draw(window) {
    const scale = Math.max(this.tokens, window.used) / 100;
    const width = (/** @type {number} */ tokens) => Math.max(0, Math.min(100, tokens / scale));
    const stable = window.messageTokens ? window.used * (window.stableTokens / window.messageTokens) : 0;
    const trigger = this.tokens * window.context.trigger_ratio;
    // Under the policy budget, nothing happens at the trigger.
    const event = expectsSummaries(window.context) ? 'summary due' : window.context.policy.strategy !== 'budget' && 'the policy cuts';
    put(this.bar, svg('svg', {
      viewBox: '0 0 100 10', preserveAspectRatio: 'none', role: 'img',
      'aria-label': `${count(window.used)} of ${count(this.tokens)} tokens are used.${event ? ` Above ${count(Math.round(trigger))}: ${event}.` : ''}`,
    },
    svg('rect', { class: 'all', width: width(this.tokens), height: 10 }),
    svg('rect', { class: window.used > this.tokens ? 'over' : 'used', width: width(window.used), height: 10 }),
    svg('rect', { class: 'stable', width: width(stable), height: 10 }),
    event && svg('rect', { class: 'trigger', x: width(trigger) - 0.15, width: 0.3, height: 10 })),
    el('p', { class: 'dim', 'aria-hidden': 'true' }, el('span', {}, `${count(window.used)} of ${count(this.tokens)} tokens`),
      event && el('span', {}, `│ ${event} at ${compact(trigger)} tokens`)));
    put(this.facts, describeCache(window));
  }
}
customElements.define('fp-budget', Budget);
