/** Keeps a checkpoint usable if one of its pending writes removes a message that was purged. */
import { BaseMessage } from '@langchain/core/messages';
import type { CheckpointPendingWrite } from '@langchain/langgraph-checkpoint';
import { REMOVE_ALL } from './delta.js';
import { isMessageList } from './messages.js';

/** Drops the removals of messages that their channel lacks, which LangGraph's reducer rejects. */
export function withoutVoidRemovals(writes: CheckpointPendingWrite[], channels: Record<string, unknown>): CheckpointPendingWrite[] {
  if (writes.length === 0) return writes;
  const ids = new Map<string, Set<unknown>>();
  for (const [name, value] of Object.entries(channels)) {
    if (isMessageList(value)) ids.set(name, new Set([REMOVE_ALL, ...value.map(({ id }) => id)]));
  }
  return writes.map(([task, channel, value]) => {
    const known = ids.get(channel);
    return [task, channel, known ? applicable(value, known) : value];
  });
}

/** Returns a write without removals of other ids than these. Adds those of its messages. */
function applicable(value: unknown, ids: Set<unknown>): unknown {
  const items: unknown[] = Array.isArray(value) ? value : [value];
  const kept: unknown[] = [];
  for (const item of items) {
    const isRemoval = BaseMessage.isInstance(item) && item.type === 'remove';
    if (isRemoval && !ids.has(item.id)) continue;
    ids.add((item as { id?: unknown } | null | undefined)?.id);
    kept.push(item);
  }
  return kept.length === items.length ? value : kept;
}
