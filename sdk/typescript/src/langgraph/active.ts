/**
 * Keeps a saver's threads only while they are in use. An idle thread is in the client's window cache,
 * which has a limit and is emptied by a purge. The saver has only its trace.
 */
import type { Thread } from './thread.js';
import { Traces, type Trace } from './traces.js';

/** Connects a thread to the saver's `ActiveThreads`. */
export interface Keeper {
  /** Returns the trace of the thread's predecessor, if any. */
  trace(): Trace | undefined;
  leave(trace: Trace | undefined): void;
  hold(thread: Thread, holder: object): void;
}

/** The threads of one saver, by owner and id. A call in flight keeps its own thread alive. */
export class ActiveThreads {
  private readonly byName = new Map<string, WeakRef<Thread>>();
  private readonly byHolder = new WeakMap<object, Thread>();
  private readonly traces = new Traces();
  private readonly collected = new FinalizationRegistry<string>(name => {
    // A new thread may have taken the name since.
    if (this.byName.get(name)?.deref()) return;
    this.byName.delete(name);
    this.traces.dropText(name);
  });

  getOrAdd(name: string, create: (keeper: Keeper) => Thread): Thread {
    const known = this.byName.get(name)?.deref();
    if (known) return known;
    const thread = create({
      trace: () => this.traces.get(name),
      leave: trace => this.traces.set(name, trace),
      hold: (held, holder) => this.hold(held, holder),
    });
    this.byName.set(name, new WeakRef(thread));
    this.collected.register(thread, name);
    return thread;
  }

  /** Keeps a thread for as long as `holder` exists, also after a purge. Only the thread can tell which of the holder's messages were purged. */
  hold(thread: Thread, holder: object | undefined): void {
    if (holder) this.byHolder.set(holder, thread);
  }
}
