import { type Attempts, HeldCalls } from './held.js';
import { isStoreOverloaded } from './overload.js';
import { after, onAbort } from './wait.js';
import type { Work } from './work.js';

/** After `overloaded`, the limit is this part of the requests in flight, from MIN_LIMIT to MAX_LIMIT. */
const CUT = 0.75;
const MIN_LIMIT = 16;
/** Hundreds pile up before a node rejects the first, and that many would delay its heartbeats. */
const MAX_LIMIT = 32;
/**
 * The limits of many clients add up. So this replaces MIN_LIMIT while calls wait, and the store
 * rejects CROWDED_SHARE of the recent calls. That is more than the share of one leader in three.
 * Only a call's first rejection counts: one that never fits must not slow down the rest.
 */
const CROWDED_LIMIT = 2;
const CROWDED_SHARE = 0.4;
/**
 * Suffices for CROWDED_MS after that, because lower limits reduce the rejections. The limit then
 * rises again, which costs a store that is still crowded some of its throughput.
 */
const STILL_CROWDED_SHARE = 0.15;
const CROWDED_MS = 30_000;
/** The span of the moving average that measures the share. */
const RECENT_CALLS = 32;
/** A rejected body of this length does not count, or else a few slow uploads would hold all places. */
const LARGE_BODY = 128 * 1024;
/**
 * How long the limit lasts after a request was last rejected or held back, and how long it may stay
 * below MIN_LIMIT after a rejection.
 */
const LASTS_MS = 10_000;

interface Call extends Attempts {
  /** The path below /v1. */
  target: string;
  /** The time at which it times out. */
  end: number;
  signal: AbortSignal | undefined;
  /** Runs only if the call has to wait. */
  classify(): Work;
}

/**
 * Limits a client's requests in flight while the store is overloaded. Backoff alone does not: new
 * calls keep coming, and rejecting all their attempts would take the CPU that serves the others.
 * A call beyond the limit sleeps until a request that ends passes its place on.
 */
export class Throttle {
  private inFlight = 0;
  private limit = 0;
  private until = 0;
  /** LASTS_MS after the last rejection. */
  private calmAt = 0;
  /** Of the recent calls. */
  private rejectedShare = 0;
  /** The end of STILL_CROWDED_SHARE. */
  private crowdedUntil = 0;
  private recovery: ReturnType<typeof setTimeout> | undefined;
  private readonly held = new HeldCalls();

  /**
   * Makes an attempt when the limit allows it. Returns undefined if the call times out first, or if
   * too many calls are waiting.
   */
  async run<R extends { value: unknown } | { error: { code: string; message: string } }>(call: Call, attempt: () => Promise<R>): Promise<R | undefined> {
    call.signal?.throwIfAborted();
    const isFull = !this.hasPlace() && Date.now() < this.until;
    if (!isFull && this.held.length === 0) {
      this.inFlight++;
    } else if (!(await this.waitForPlace(call))) {
      call.signal?.throwIfAborted();
      return undefined;
    }
    try {
      const result = await attempt();
      if ('value' in result) {
        // One more for each round of requests, as in TCP.
        this.limit += 1 / Math.max(this.limit, MIN_LIMIT);
        if (!call.rejected) this.rejectedShare -= this.rejectedShare / RECENT_CALLS;
      } else if (isStoreOverloaded(result.error, call.target)) {
        this.cutLimit(call);
      }
      return result;
    } finally {
      this.inFlight--;
      this.admitHeldCalls();
    }
  }

  /** Rounds the limit down, or else a cut could never get from 3 requests to 2. */
  private hasPlace(): boolean {
    return this.inFlight + 1 <= this.limit;
  }

  private waitForPlace(call: Call): Promise<boolean> {
    return new Promise(resolve => {
      const wake = (admitted: boolean): void => {
        clearTimeout(timer);
        release?.();
        resolve(admitted);
      };
      const held = this.held.add(call.classify(), call, () => wake(true));
      if (!held) {
        resolve(false);
        return;
      }
      const giveUp = (): void => {
        this.held.remove(held);
        this.scheduleRecovery();
        wake(false);
      };
      const timer = after(call.end - held.since, giveUp);
      const release = call.signal && onAbort(call.signal, giveUp);
      this.admitHeldCalls();
    });
  }

  private cutLimit(past: Attempts): void {
    this.recoverLimit();
    let lowest = Math.min(this.limit, MIN_LIMIT);
    if (!past.rejected && past.size < LARGE_BODY) {
      const isCrowded = this.countRejection();
      if (isCrowded && this.held.length > 0) lowest = CROWDED_LIMIT;
    }
    this.limit = Math.min(Math.max(this.inFlight * CUT, lowest), MAX_LIMIT);
    this.calmAt = Date.now() + LASTS_MS;
    this.until = this.calmAt;
  }

  /** Reports whether the store is crowded. */
  private countRejection(): boolean {
    this.rejectedShare += (1 - this.rejectedShare) / RECENT_CALLS;
    if (this.rejectedShare >= CROWDED_SHARE) this.crowdedUntil = Date.now() + CROWDED_MS;
    return this.rejectedShare >= STILL_CROWDED_SHARE && Date.now() < this.crowdedUntil;
  }

  private recoverLimit(): void {
    if (Date.now() < this.calmAt) return;
    this.limit = Math.max(this.limit, MIN_LIMIT);
    this.rejectedShare = 0;
    this.crowdedUntil = 0;
  }

  /** The limit has to recover even if no request ends. Without held calls, no timer keeps the process alive. */
  private scheduleRecovery(): void {
    clearTimeout(this.recovery);
    const isNeeded = this.held.length > 0 && this.limit < MIN_LIMIT;
    this.recovery = isNeeded ? after(Math.max(this.calmAt - Date.now(), 0), () => this.admitHeldCalls()) : undefined;
  }

  private admitHeldCalls(): void {
    this.recoverLimit();
    while (this.held.length > 0 && this.hasPlace()) {
      this.held.take(this.limit < MIN_LIMIT).admit();
      this.inFlight++;
      this.until = Date.now() + LASTS_MS;
    }
    this.scheduleRecovery();
  }
}
