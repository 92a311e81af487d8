import type { Work } from './work.js';

/** Bounds the calls in each lane. */
const MAX_HELD_CALLS = 10_000;
/**
 * A lane is backlogged while its oldest call has waited longer. The newest then goes first, or
 * else a lasting overload would make every call wait until just before its timeout.
 */
const FAIR_WAIT_MS = 2_000;
/** Replaces FAIR_WAIT_MS for begun work, because a late reply is better than a lost one. */
const BEGUN_FAIR_WAIT_MS = 15_000;
/**
 * The length at which a backlog of fresh calls rejects new ones. A burst is served whole, but the
 * excess of a lasting overload would only fill memory.
 */
const MAX_BACKLOG = 1_000;
/** After so many places for begun work, another call gets one, so that a bulk load starves no turn. */
const BEGUN_RUN = 3;
/**
 * Replaces BEGUN_RUN once the client's own replies have waited over URGENT_WAIT_MS. An agent's turn
 * leads to a dozen writes, so the larger share would begin more turns than can finish. Other
 * replies do not count: their backlog may be a bulk load, which fewer turns would not shorten.
 */
const URGENT_RUN = 31;
const URGENT_WAIT_MS = 5_000;
/**
 * A client that has held no turn or read for so long only appends. It cannot tell its own replies,
 * and has no turn to starve, so all of them count.
 */
const APPENDS_ONLY_AFTER_MS = 30_000;
/** After so many places for a backlog of fresh calls, a retry that has waited over FAIR_WAIT_MS gets one. */
const FRESH_RUN = 3;

/** Sums up the earlier attempts of a call. */
export interface Attempts {
  sent: boolean;
  /** With `overloaded`. */
  rejected: boolean;
  /** The length of the body. */
  size: number;
}

export interface HeldCall extends Work {
  number: number;
  since: number;
  lane: Lane;
  admit(): void;
}

/** The oldest call is first. */
type Lane = HeldCall[];

/** The calls that wait for a place, and their order. */
export class HeldCalls {
  /** `own` and `others` have begun work. */
  private readonly own: Lane = [];
  private readonly others: Lane = [];
  private readonly fresh: Lane = [];
  private readonly rejected: Lane = [];
  /** The plain appends of all lanes, by context. */
  private readonly appends = new Map<string, Lane>();
  private added = 0;
  /** The places that begun work has got since another call got one. */
  private run = 0;
  /** The places that fresh calls have got while a retry was due. */
  private passed = 0;
  /** When the last turn or read was held. */
  private readAt = -Infinity;
  private otherIsNext = false;

  get length(): number {
    return this.own.length + this.others.length + this.fresh.length + this.rejected.length;
  }

  /** Returns undefined if too many calls are waiting. */
  add(work: Work, past: Attempts, admit: () => void): HeldCall | undefined {
    if (!work.begun && !work.plain) this.readAt = Date.now();
    let lane = this.fresh;
    if (work.own) lane = this.own;
    else if (work.begun) lane = this.others;
    else if (past.rejected) lane = this.rejected;
    else if (!past.sent && lane.length >= MAX_BACKLOG && hasWaited(lane, FAIR_WAIT_MS)) return undefined;
    if (lane.length >= MAX_HELD_CALLS) return undefined;
    this.added++;
    const call = { ...work, number: this.added, since: Date.now(), lane, admit };
    lane.push(call);
    if (call.plain) {
      const appends = this.appends.get(call.context) ?? [];
      appends.push(call);
      this.appends.set(call.context, appends);
    }
    return call;
  }

  remove(call: HeldCall): void {
    call.lane.splice(call.lane.indexOf(call), 1);
    if (!call.plain) return;
    const appends = this.appends.get(call.context)!;
    appends.splice(appends.indexOf(call), 1);
    if (appends.length === 0) this.appends.delete(call.context);
  }

  /** Removes the call that gets the next place. There must be one. `crowded` says that the limit is below its usual minimum. */
  take(crowded: boolean): HeldCall {
    let call = this.choose(crowded);
    // A program may not have awaited the append of its question. That gets the reply's place.
    const append = this.appends.get(call.context)?.[0];
    if (append && append.number < call.number) call = append;
    this.remove(call);
    return call;
  }

  private choose(crowded: boolean): HeldCall {
    const begun = this.own.length + this.others.length;
    if (begun === this.length) return this.chooseBegun();
    const longestRun = this.isUrgent() ? URGENT_RUN : BEGUN_RUN;
    if (begun > 0 && this.run < longestRun) {
      this.run++;
      return this.chooseBegun();
    }
    this.run = 0;
    return this.chooseOther(crowded);
  }

  private isUrgent(): boolean {
    const onlyAppends = Date.now() - this.readAt > APPENDS_ONLY_AFTER_MS;
    return hasWaited(this.own, URGENT_WAIT_MS) || (onlyAppends && hasWaited(this.others, URGENT_WAIT_MS));
  }

  /** Alternates between the two lanes, so that a bulk load buries no reply. */
  private chooseBegun(): HeldCall {
    const isOther = this.own.length === 0 || (this.otherIsNext && this.others.length > 0);
    this.otherIsNext = !isOther;
    return nextOf(isOther ? this.others : this.own, BEGUN_FAIR_WAIT_MS);
  }

  private chooseOther(crowded: boolean): HeldCall {
    // A job's workers never leave the fresh lane empty, and its retries must still finish.
    const isDue = hasWaited(this.rejected, FAIR_WAIT_MS);
    // A crowded store rejects so many calls that their share would displace fresh ones.
    const mayPass = !hasWaited(this.fresh, FAIR_WAIT_MS) || (this.passed >= FRESH_RUN && !crowded);
    if (this.fresh.length === 0 || (isDue && mayPass)) {
      this.passed = 0;
      return this.rejected[0]!;
    }
    if (isDue) this.passed++;
    return nextOf(this.fresh, FAIR_WAIT_MS);
  }
}

function hasWaited(lane: Lane, ms: number): boolean {
  return lane.length > 0 && Date.now() - lane[0]!.since > ms;
}

function nextOf(lane: Lane, fairWaitMs: number): HeldCall {
  return lane.at(hasWaited(lane, fairWaitMs) ? -1 : 0)!;
}
