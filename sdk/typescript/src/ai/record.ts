/** Keeps the record of a window exact where the model gets more or less than that window. */
import { type Stored } from './messages.js';
import { QUOTATION_SEQ } from './recall.js';
import { isEdited, isSummaryStale } from '../adapters/edits.js';
import { union } from '../adapters/preview.js';
import type { ContextWindow, TurnRecord } from '../types.js';
import { isSame } from '../json.js';

/** Messages in the format of `useChat`, and their record. A summary has the seq 0. */
export interface Selection {
  messages: Stored[];
  record: TurnRecord | undefined;
}

/** The seqs of the messages that the model does not get, and of those that it gets in part. */
export interface Losses {
  whole: number[];
  partial: number[];
}

export function seqsIn(ranges: unknown = []): number[] {
  return (ranges as number[][]).flatMap(([from, to]) => Array.from({ length: to - from + 1 }, (_, n) => from + n));
}

export function rangesOf(seqs: Iterable<number>): number[][] {
  return union([...seqs].map(seq => [seq, seq]));
}

/** Returns a selection with these steps. The first of them take the places of `replaced`, and the others come last. */
export function withSteps(selection: Selection, steps: Stored[], replaced: Stored[]): Selection {
  const old = replaced.map(({ seq }) => seq);
  const record = recordAfter(selection, { whole: old, partial: [] }, 'edited');
  const updated = selection.messages.map(message => steps[old.indexOf(message.seq)] ?? message);
  // A background call may finish after its step was cut. That step is older than the others.
  const isNewer = (step: Stored) => !updated.some(({ id, fastpaca_step }) => id === step.id && fastpaca_step! > step.fastpaca_step!);
  return {
    messages: [...updated, ...steps.filter(step => !updated.includes(step) && isNewer(step))],
    record: record && { ...record, sent: union([...record.sent, ...steps.map(({ seq }) => [seq, seq])]) },
  };
}

/** Returns a selection that began as the window `earlier`, without the messages that were edited or purged until `now`. */
export function withoutEdited(selection: Selection, earlier: ContextWindow<Stored>, now: ContextWindow<Stored>): Selection {
  const ends = endsOf(selection.messages);
  const edited = seqsIn(selection.record?.sent).filter(seq => isEdited(now, seq));
  const stale = new Set(edited.map(seq => ends.find(end => end >= seq) ?? seq));
  if (isSummaryStale(earlier, now)) stale.add(0);

  const moved: number[] = [];
  const messages = selection.messages.flatMap(message => {
    if (!stale.has(message.seq)) return message;
    // Only its seq may have changed, as when the run of another tab moves the question.
    const place = now.messages.findIndex(({ id, parts }) => id === message.id && isSame(parts, message.parts));
    const seq = now.seqs?.[place];
    if (!seq) return [];
    moved.push(seq);
    return { ...message, seq };
  });
  const record = recordAfter(selection, { whole: [...stale], partial: [] }, 'edited');
  return { messages, record: record && { ...record, sent: union([...record.sent, ...rangesOf(moved)]) } };
}

/** Returns the seqs of messages, ascending. One that is converted from several stored ones has the seq of the last. */
function endsOf(messages: Stored[]): number[] {
  return messages.map(({ seq }) => seq).sort((a, b) => a - b);
}

/** Returns the record of a selection after these losses. `reason` is their key in `left_out`. */
export function recordAfter({ messages, record }: Selection, { whole, partial }: Losses, reason: string): TurnRecord | undefined {
  if (!record || whole.length + partial.length === 0) return record;
  const ends = endsOf(messages);
  const sent = seqsIn(record.sent);
  const sourcesOf = (seqs: number[]) => sent.filter(seq => seqs.includes(ends.find(end => end >= seq) ?? seq));
  const lost = new Set(sourcesOf(whole));
  const shortened = [...seqsIn(record.shortened), ...sourcesOf(partial)].filter(seq => !lost.has(seq));
  const leftOut = { ...(record.left_out as Record<string, number[][]> | undefined) };
  if (lost.size > 0) leftOut[reason] = union([...(leftOut[reason] ?? []), ...rangesOf(lost)]);
  return {
    ...record,
    sent: rangesOf(sent.filter(seq => !lost.has(seq))),
    shortened: rangesOf(shortened),
    left_out: leftOut,
    summary: whole.includes(0) ? undefined : record.summary,
    ...(whole.includes(QUOTATION_SEQ) && { recalled: undefined, recalled_from: undefined }),
  };
}
