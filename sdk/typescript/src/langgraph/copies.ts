/**
 * Tells a thread's messages from those that were copied from another thread, as by a fork. Both have the saver's
 * mark, but the state lacks the copies. They stay, like another program's messages, until the state has them.
 */
import type { LiveEntry } from './diff.js';
import { idOf, type CheckpointRecord } from './records.js';
import type { Thread } from './thread.js';

/** Returns the seq of the last copy, or 0. Copies precede the first checkpoint, and all checkpoints pass this seq on. */
export async function lastCopyIn(thread: Thread): Promise<number> {
  let last = 0;
  for (const { seq } of await thread.liveView()) {
    const isMarked = thread.keys.has(seq);
    if (isMarked && seq < (thread.firstShown ?? Infinity)) last = Math.max(last, seq);
  }
  if (last === 0) return 0;
  const known = thread.checkpoints.find(({ namespace }) => namespace === '');
  if (known) return known.copied ?? 0;
  for await (const stored of thread.records<CheckpointRecord>(idOf('checkpoints', ''), 1)) return stored.copied ?? 0;
  return last;
}

/** Marks the copies in the live view as foreign, except those that `keys` or a recent checkpoint have. */
export async function setCopiesAside(thread: Thread, keys: readonly string[]): Promise<void> {
  const last = await lastCopyIn(thread);
  if (last === 0) return;
  // By id, because the graph may have changed a message that it has copied into its state.
  const ids = new Set(keys.map(key => (JSON.parse(key) as LiveEntry).id));
  const held = new Set(thread.lists.flatMap(({ seqs }) => seqs));
  for (const entry of await thread.liveView()) {
    if (entry.seq > last || !thread.keys.has(entry.seq)) continue;
    const isOwn = held.has(entry.seq) || (entry.id !== undefined && ids.has(entry.id));
    entry.foreign = !isOwn;
    entry.key = isOwn ? thread.keys.get(entry.seq) : undefined;
  }
}
