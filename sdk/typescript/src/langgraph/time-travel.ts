/**
 * Gives a checkpoint for time travel the edits and deletions that its seqs do not show. The first checkpoint of a run has
 * the input as it was given, and a replay applies that again. A replay also stores messages again, and another program
 * then changes only that newest copy.
 */
import { coerceMessageLikeToMessage, type BaseMessage, type BaseMessageLike } from '@langchain/core/messages';
import type { CheckpointTuple } from '@langchain/langgraph-checkpoint';
import { withChanges, type Change, type Changed } from './changes.js';
import { isMessageList } from './messages.js';
import type { Reader } from './reader.js';
import type { CheckpointRecord } from './records.js';

/** LangGraph's channel for the input. */
const START = '__start__';

/** Applies those changes to a checkpoint that was just loaded by its id. */
export async function prepareTimeTravel(reader: Reader, record: CheckpointRecord, tuple: CheckpointTuple, channel: string): Promise<void> {
  if (!(await reader.changes.applyTo(record))) return;
  const values = tuple.checkpoint.channel_values;
  const conversation = values[channel];
  if (isMessageList(conversation)) values[channel] = withChanges(conversation, await reader.changes.ofMessages(conversation));

  const input = Object(values[START]) as Record<string, unknown>;
  const messages = messagesIn(input[channel] ?? []);
  if (messages.length === 0) return;
  const later: CheckpointRecord[] = [];
  for await (const listed of reader.list('')) {
    if (listed.checkpoint === record.checkpoint) break;
    if (listed.record) later.push(listed.record);
  }
  if (later.length === 0) return; // the run has stored no message yet, and may say a deleted one again

  const changed = await reader.changes.ofMessages(messages);
  // Older versions of LangGraph give a message its id only after this checkpoint, and some reducers give none.
  for await (const [original, current] of changesAfter(reader, record, later, channel, messages.length)) {
    changed.set(textOf(original), current);
  }
  if (changed.size === 0) return;
  input[channel] = withChanged(input[channel], changed);
  tuple.pendingWrites = tuple.pendingWrites?.map(([task, name, value]) => [task, name, name === channel ? withChanged(value, changed) : value]);
}

/** Yields the changes to the `count` messages that each run has made of an input. `later` is newest first. */
async function* changesAfter(reader: Reader, record: CheckpointRecord, later: CheckpointRecord[], channel: string, count: number): AsyncGenerator<Change> {
  const holders = new Set([record.checkpoint]);
  for (const child of [...later].reverse()) {
    if (child.parent === undefined || !holders.has(child.parent)) continue;
    if (Object.hasOwn(child.values, START)) {
      holders.add(child.checkpoint); // a replay begins with a copy of the checkpoint
    } else if (Object.hasOwn(child.values, channel)) {
      yield* reader.changesAtEnd(child, channel, count);
    } else {
      // A delta channel has them only in the writes.
      const writes = await reader.writes('', child.parent);
      const written = writes.flatMap(([, name, value]) => (name === channel ? messagesIn(value) : []));
      const changed = await reader.changes.ofMessages(written);
      yield* written.filter(({ id }) => changed.has(id)).map((message): Change => [message, changed.get(message.id)]);
    }
  }
}

/** Returns a message for each item of a value, or none if the value is something else. */
function messagesIn(value: unknown): BaseMessage[] {
  try {
    return [value].flat().map(item => coerceMessageLikeToMessage(item as BaseMessageLike));
  } catch {
    return [];
  }
}

/** Identifies a message that had no id in the input. */
function textOf({ type, content }: BaseMessage): string {
  return JSON.stringify([type, content]);
}

/** Returns a value in which the changed messages are replaced, or left out. */
function withChanged(value: unknown, changed: Changed): unknown {
  const names = messagesIn(value).map(message => (changed.has(message.id) ? message.id : textOf(message)));
  if (!names.some(name => changed.has(name))) return value;
  const items = [value].flat().map((item, n) => (changed.has(names[n]) ? changed.get(names[n]) : item));
  return items.filter(item => item !== undefined);
}
