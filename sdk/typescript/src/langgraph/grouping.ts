/** Lets the writes of a task share the request of a checkpoint that the same run has already queued. */
import type { Run } from './run.js';

/**
 * LangGraph puts a step's checkpoint a number of microtasks after the writes of its last task. Writes
 * wait for at most so many. A timer would add latency, and hang under the fake timers of a test.
 */
const MAX_MICROTASKS = 256;

/** A call of `put` whose turn has not come. */
export class QueuedPut {
  /** Each adds the records of a task's writes to the current write. */
  readonly writes: (() => Promise<void>)[] = [];
  /** Each stores a task's writes with a request of their own, if the call fails. */
  readonly fallbacks: Promise<void>[] = [];
  /** Says whether the call has succeeded, once it has ended. */
  succeeded: Promise<boolean> = Promise.resolve(false);

  constructor(readonly run: Run | undefined) {}
}

/** Returns the first queued call of a run, if there is one or one is about to come. */
export async function nextPutOf(run: Run | undefined, queued: ReadonlySet<QueuedPut>): Promise<QueuedPut | undefined> {
  if (!run) return undefined;
  for (let waited = 0; waited < MAX_MICROTASKS; waited++) {
    for (const put of queued) {
      if (put.run === run) return put;
    }
    await undefined;
  }
  return undefined;
}
