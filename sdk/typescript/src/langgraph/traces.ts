/** Remembers enough of a saver's idle threads to notice a purge, and to recognize copies of the purged messages. */
import type { PurgedMessages, SeenEntry } from './purged.js';

/** The traces that were least recently used are dropped beyond this many threads, or messages in all. The newest one always stays. */
const MAX_THREADS = 1000;
const MAX_MESSAGES = 100_000;

/** A thread after its last call. It has text only until the thread is collected. */
export interface Trace {
  readonly createdAt: string;
  readonly incarnation: string | undefined;
  readonly lastSeq: number;
  readonly purged: PurgedMessages;
  /** The last live view. Entries after `lastSeq` belong to a write that has failed. */
  readonly live: readonly SeenEntry[];
}

/** Returns the entries of a trace that the server has stored. */
export function storedIn({ live, lastSeq }: Trace): SeenEntry[] {
  return live.filter(({ seq }) => seq <= lastSeq);
}

/** The traces of one saver, by owner and id. */
export class Traces {
  /** Least recently used first. A thread goes on changing its live view, so the size is noted here. */
  private readonly byName = new Map<string, { trace: Trace; size: number }>();
  private size = 0;

  get(name: string): Trace | undefined {
    return this.byName.get(name)?.trace;
  }

  /** Replaces the trace of a thread. One that does not exist has none. */
  set(name: string, trace: Trace | undefined): void {
    this.delete(name);
    if (!trace) return;
    const size = trace.live.length + trace.purged.size;
    for (const oldest of this.byName.keys()) {
      if (this.byName.size < MAX_THREADS && this.size + size <= MAX_MESSAGES) break;
      this.delete(oldest);
    }
    this.byName.set(name, { trace, size });
    this.size += size;
  }

  /** Replaces the text with digests. After each call, that would be wasted on a saver that ends with its request. */
  dropText(name: string): void {
    const kept = this.byName.get(name);
    if (!kept) return;
    const { trace } = kept;
    kept.trace = { ...trace, live: trace.purged.withoutText(storedIn(trace)) };
  }

  private delete(name: string): void {
    this.size -= this.byName.get(name)?.size ?? 0;
    this.byName.delete(name);
  }
}
