/**
 * Tells the calls of one run of a graph from all others, and remembers which thread it has seen.
 *
 * A run holds all messages of its thread, so its next write would undo a deletion. But a later run may use the id,
 * even before the first one ends, and a program may copy checkpoints to it.
 *
 * LangGraph gives a saver no name for a run. It makes a config for each run, reads the thread with that, and derives
 * from it the configs of all writes, nodes and subgraphs. So the first read leaves a `Run` in that config.
 */
import type { RunnableConfig } from '@langchain/core/runnables';
import { FastpacaError } from '../errors.js';

/** A symbol is copied with the config, but reaches neither JSON nor traces. */
const RUN = Symbol('run of FastpacaSaver');

/** No thread has this identity. */
const NEVER_CREATED = 'never';

const THREAD_ERASED = 'the thread was deleted or has expired during this run, which stores nothing more; a new run may use its id';

/** The thread that a run has seen no longer exists. Another attempt cannot succeed. */
export class ThreadErased extends FastpacaError {
  constructor() {
    super(THREAD_ERASED, { status: 404, code: 'context_not_found' });
  }
}

/** One run, on one thread. */
export class Run {
  /** The number of messages that the root graph had when the run began. Infinity if its checkpoint does not say. */
  knownMessages = Infinity;
  /** See `RungHolder`. */
  rungs: unknown;
  /** The version at which it has first seen its thread. */
  firstVersion: number | undefined;
  /** The identity of the thread which it has read or written, if any. */
  private seenThread: string | undefined;

  constructor(
    readonly contextId: string,
    readonly writer?: unknown,
  ) {}

  /** Ties the run to the first thread that it sees. */
  noteThread(identity: string | undefined, version: number | undefined): void {
    this.seenThread ??= identity;
    this.firstVersion ??= version;
  }

  /** Ties the run to a thread that was erased before the run could read it. */
  noteErased(): void {
    this.seenThread = NEVER_CREATED;
  }

  /** `identity` is that of the thread which has the id now, if any. */
  hasLostThread(identity: string | undefined): boolean {
    return this.seenThread !== undefined && this.seenThread !== identity;
  }
}

/** Returns the run that a call belongs to, if any. */
export function runOf({ configurable = {} }: RunnableConfig, contextId: string): Run | undefined {
  const run: Run | undefined = Reflect.get(configurable, RUN);
  // A node may run a graph on another thread.
  return run?.contextId === contextId ? run : undefined;
}

/** Marks the config of a read, if that is the first call of a run, and then returns the run. */
export function beginRun(config: RunnableConfig, contextId: string): Run | undefined {
  // Only the config of a run has a writer. Any other config is the application's, and stays as it is.
  const writer: unknown = Reflect.get(config, 'writer');
  if (typeof writer !== 'function') return undefined;
  const known = runOf(config, contextId);
  const isSubgraph = Boolean(config.configurable?.checkpoint_ns);
  // A new run may begin with the `configurable` that an earlier one has streamed.
  if (known && (isSubgraph || known.writer === writer)) return undefined;
  const run = new Run(contextId, writer);
  Reflect.set(config.configurable!, RUN, run);
  return run;
}
