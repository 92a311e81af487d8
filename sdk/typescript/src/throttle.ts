import { after, onAbort } from './wait.js';

/** After `overloaded`, the limit is this part of the requests in flight, from MIN_LIMIT to MAX_LIMIT. */
const CUT = 0.75;
const MIN_LIMIT = 16;
/** Hundreds pile up before a node rejects the first, and that many would delay its heartbeats. */
const MAX_LIMIT = 32;
/** How long the limit lasts after a request was last rejected or held back. */
const LASTS_MS = 10_000;
/** Bounds the calls that wait to be sent. */
const MAX_HELD_CALLS = 10_000;
/**
 * The queue is backlogged while its oldest call has waited longer. The newest then goes first, or
 * else a lasting overload would make every call wait until just before its timeout.
 */
const FAIR_WAIT_MS = 2_000;
/**
 * The length at which a backlogged queue rejects new calls. A burst is served whole, but the excess
 * of a lasting overload would only fill memory.
 */
const MAX_BACKLOG = 1_000;

interface HeldCall {
  since: number;
  /** Ends the wait, and takes the call out of the queue. */
  wake(admitted: boolean): void;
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
  /** The oldest call is first. */
  private readonly held: HeldCall[] = [];

  /**
   * Makes an attempt when the limit allows it. Returns undefined if that is not before the time
   * `end`, or if too many calls are waiting. `isNew` is false for a retry.
   */
  async run<R extends { value: unknown } | { error: { code: string } }>(
    isNew: boolean,
    end: number,
    signal: AbortSignal | undefined,
    attempt: () => Promise<R>,
  ): Promise<R | undefined> {
    signal?.throwIfAborted();
    const limited = Date.now() < this.until || this.held.length > 0;
    if (!limited || this.inFlight < this.limit) {
      this.inFlight++;
    } else if (!(await this.waitForPlace(isNew, end, signal))) {
      signal?.throwIfAborted();
      return undefined;
    }
    try {
      const result = await attempt();
      if ('value' in result) {
        // One more for each round of requests, as in TCP.
        this.limit += 1 / Math.max(this.limit, MIN_LIMIT);
      } else if (result.error.code === 'overloaded') {
        this.limit = Math.min(Math.max(this.inFlight * CUT, MIN_LIMIT), MAX_LIMIT);
        this.until = Date.now() + LASTS_MS;
      }
      return result;
    } finally {
      this.inFlight--;
      this.admitHeldCalls();
    }
  }

  private async waitForPlace(isNew: boolean, end: number, signal: AbortSignal | undefined): Promise<boolean> {
    const excess = isNew && this.held.length >= MAX_BACKLOG && this.backlogged();
    if (excess || this.held.length >= MAX_HELD_CALLS) return false;
    return new Promise(resolve => {
      const call: HeldCall = {
        since: Date.now(),
        wake: admitted => {
          clearTimeout(timer);
          release?.();
          this.held.splice(this.held.indexOf(call), 1);
          resolve(admitted);
        },
      };
      const timer = after(end - call.since, () => call.wake(false));
      const release = signal && onAbort(signal, () => call.wake(false));
      this.held.push(call);
    });
  }

  private backlogged(): boolean {
    return Date.now() - this.held[0]!.since > FAIR_WAIT_MS;
  }

  private admitHeldCalls(): void {
    while (this.held.length > 0 && this.inFlight < this.limit) {
      const next = this.backlogged() ? this.held.length - 1 : 0;
      this.held[next]!.wake(true);
      this.inFlight++;
      this.until = Date.now() + LASTS_MS;
    }
  }
}
