// Whether the page shows what is there now. Each view has one connection, whose state is in the bar.

import { clock } from './dom.js';

// In milliseconds.
const lateAfter = 4000; // without a response, until the view is marked as old
const retryPause = 2000; // after a read that has failed
const gatherPause = 250; // between two reads while changes arrive

const states = {
  live: { text: 'Live', label: 'Live. Pause' },
  waiting: { text: 'Connecting…', label: 'Connecting. Pause' },
  paused: { text: 'Paused', label: 'Paused. Resume' },
};

const button = /** @type {HTMLElement} */ (document.getElementById('state'));
const reason = /** @type {HTMLElement} */ (document.getElementById('reason'));

/** Reads a view again and again, one read at a time. The view is live while its reads succeed. */
export class Connection {
  /**
   * @param {(signal: AbortSignal) => Promise<void>} read Brings the view up to date, or throws. A stream that it opens must end with signal.
   * @param {number} every Milliseconds between two reads.
   */
  constructor(read, every) {
    this.read = read;
    this.every = every;
    this.open = false;
    this.paused = false;
    this.reading = false;
    /** Whether something has changed since the last read began. */
    this.changed = false;
    /** The time of the last read that has succeeded. */
    this.readAt = '';
    this.problem = '';
    this.streams = new AbortController();
  }

  /** A hidden tab rests: browsers open six connections to a server at most, for all tabs together. */
  get wanted() {
    return this.open && !this.paused && !document.hidden;
  }

  start() {
    this.open = true;
    button.hidden = false;
    button.onclick = () => {
      this.paused = !this.paused;
      this.restOrResume();
    };
    document.onvisibilitychange = () => this.restOrResume();
    this.show();
    this.update();
  }

  close() {
    this.open = false;
    this.restOrResume();
    button.hidden = true;
    reason.textContent = '';
    document.body.classList.remove('stale');
  }

  restOrResume() {
    if (this.wanted) {
      this.update();
      return;
    }
    clearTimeout(this.timer);
    this.changed = false;
    this.streams.abort();
    this.show();
  }

  /** Reads after a short pause, in which further changes gather. */
  updateSoon() {
    if (this.changed || !this.wanted) return;
    this.changed = true;
    if (!this.reading) this.plan(gatherPause);
  }

  /** Reads now, or after the read in flight. A paused view does so too, to show what its user has done. */
  async update() {
    if (!this.open) return;
    this.changed = this.reading;
    if (this.reading) return;
    this.reading = true;
    clearTimeout(this.timer);
    if (!this.wanted) this.streams.abort(); // as in a tab that was opened in the background
    else if (this.streams.signal.aborted) this.streams = new AbortController();
    // A frozen server accepts requests and never responds.
    const late = setTimeout(() => {
      if (this.readAt) this.problem ||= 'The server has not responded yet.';
      this.show();
    }, lateAfter);
    try {
      await this.read(this.streams.signal);
      this.readAt = new Date().toISOString();
      this.problem = '';
    } catch (error) {
      this.problem = /** @type {Error} */ (error).message;
      this.streams.abort();
    }
    clearTimeout(late);
    this.reading = false;
    this.show();
    if (this.changed) this.plan(gatherPause);
    else if (this.wanted) this.plan(this.problem ? retryPause : this.every);
  }

  /** @param {number} pause */
  plan(pause) {
    clearTimeout(this.timer);
    this.timer = setTimeout(() => this.update(), pause);
  }

  show() {
    if (!this.open) return;
    /** @type {keyof typeof states} */
    let state = this.readAt && !this.problem ? 'live' : 'waiting';
    if (this.paused) state = 'paused';
    button.className = 'state quiet ' + state;
    button.setAttribute('aria-label', states[state].label);
    /** @type {Element} */ (button.firstElementChild).textContent = states[state].text;
    const age = state !== 'live' && this.readAt ? `Not updated since ${clock(this.readAt)}. ` : '';
    // A screen reader reads each new text aloud.
    if (reason.textContent !== age + this.problem) reason.textContent = age + this.problem;
    document.body.classList.toggle('stale', Boolean(this.problem));
  }
}
