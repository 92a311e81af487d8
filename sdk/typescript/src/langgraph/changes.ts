/**
 * Finds the edits and deletions that other programs have made in a thread's conversation, so that a loaded state has
 * them. A saver announces its own in an edits record, since an older checkpoint must still have those messages.
 */
import type { BaseMessage } from '@langchain/core/messages';
import type { LiveEntry } from './diff.js';
import { keyOf, keysOf, messageOf } from './messages.js';
import { RECORD_ROLE, idOf, type CheckpointRecord, type EditsRecord, type Entry, type Packer } from './records.js';
import { restoredKey } from './restored.js';
import type { Thread } from './thread.js';

/** The new form of messages by id, or undefined for a deleted one. */
export type Changed = Map<unknown, BaseMessage | undefined>;
/** A message and its edited form, or undefined if it was deleted. */
export type Change = [original: BaseMessage, current: BaseMessage | undefined];

type Place = Pick<CheckpointRecord, 'namespace' | 'checkpoint' | 'announces'>;

/** Reads the changes for one call of the saver. */
export class Changes {
  private announced: Set<number> | undefined;

  constructor(
    private readonly thread: Thread,
    private readonly packer: Packer,
  ) {}

  /** Returns the seqs of a checkpoint's conversation after those changes. */
  async currentSeqs(seqs: number[], checkpoint: Place): Promise<number[]> {
    const { thread } = this;
    const live = await thread.liveView();
    const liveSeqs = new Set(live.map(({ seq }) => seq));
    const gone = seqs.filter(seq => !liveSeqs.has(seq));
    if (gone.length === 0 || !(await this.applyTo(checkpoint))) return seqs;
    const entries = new Map((await thread.entries(gone)).map(entry => [entry.seq, entry]));
    // The purge of a redacted version leaves the new one, at the place of an entry that has lost its id.
    const moved = gone.every(seq => entries.has(seq)) ? [] : ((await thread.context.info({ edits: true })).edits?.moved ?? []);
    const changes = new Map<number, number[]>();
    for (const seq of gone) {
      const entry = entries.get(seq);
      if (entry && (entry.role === RECORD_ROLE || (await this.isAnnounced(seq)))) continue;
      const atPlace = moved.find(([place]) => place === seq)?.[1];
      const id = entry?.id ?? `msg_${seq}`;
      const replacement = live.findLast(one => (entry ? one.id === id : one.seq === atPlace));
      if (replacement) {
        await this.adopt(replacement);
        changes.set(seq, [replacement.seq]);
      } else {
        changes.set(seq, entry ? await this.editOnOtherBranch(id) : []);
      }
    }
    return seqs.flatMap(seq => changes.get(seq) ?? seq);
  }

  /** Returns the seq of the newest version of a message if only a saver has removed it, or none. */
  private async editOnOtherBranch(id: string): Promise<number[]> {
    const [newest] = await Array.fromAsync(this.thread.context.versions<Entry>(id));
    return newest && (await this.isAnnounced(newest.seq)) ? [newest.seq] : [];
  }

  /** Returns the changes to messages that have no seq, as in a delta channel. */
  async ofMessages(messages: BaseMessage[]): Promise<Changed> {
    const { thread, packer } = this;
    const byId = new Map((await thread.liveView()).map(entry => [entry.id, entry]));
    const keys = await keysOf(messages, packer, thread.parsed);
    const changed: Changed = new Map();
    for (const [n, { id }] of messages.entries()) {
      const live = byId.get(id);
      if (!id || live?.key === keys[n]) continue;
      const former = (await Array.fromAsync(thread.context.versions<Entry>(id))).filter(({ seq }) => seq !== live?.seq);
      if (former.length === 0) continue;
      const [newest] = former;
      const isSavers = await this.isAnnounced(newest.seq);
      if (!live && !isSavers) {
        changed.set(id, undefined);
        continue;
      }
      // Any other text is an edit by the graph, which the live view is about to get.
      const own = former.filter(({ metadata }) => metadata?.langgraph);
      const restored = await Promise.all(own.map(entry => restoredKey(keyOf(entry), packer)));
      const copy = own.find((entry, at) => keyOf(entry) === keys[n] || restored[at] === keys[n]);
      // Time travel may have taken another program's edit out of the live view since.
      if (!copy || (isSavers && (await this.isAnnounced(copy.seq)))) continue;
      if (!live && own.includes(newest)) thread.remember(newest.seq, keyOf(newest));
      const current = live ?? newest;
      await this.adopt(current);
      changed.set(id, await messageOf(JSON.parse(thread.keys.get(current.seq)!) as Entry, packer));
    }
    return changed;
  }

  /** Reports whether a checkpoint gets the changes. Savers before 0.14 announced nothing, so their older checkpoints stay as they are. */
  async applyTo({ namespace, checkpoint, announces }: Place): Promise<boolean> {
    if (namespace !== '' || announces) return namespace === '';
    for await (const latest of this.thread.records<CheckpointRecord>(idOf('checkpoints', ''), 1)) return latest.checkpoint === checkpoint;
    return false;
  }

  /** Returns the key of the live message with this id, if there is one. */
  async liveKeyOf(id: string): Promise<string | undefined> {
    const live = (await this.thread.liveView()).findLast(entry => entry.id === id);
    if (!live) return undefined;
    await this.adopt(live);
    return this.thread.keys.get(live.seq);
  }

  /** Reports whether a saver has taken an entry out of the live view. */
  async isAnnounced(seq: number): Promise<boolean> {
    if (!this.announced) {
      const records = await Array.fromAsync(this.thread.records<EditsRecord>(idOf('edits'), 1000));
      this.announced = new Set(records.flatMap(({ seqs }) => seqs));
    }
    return this.announced.has(seq);
  }

  /** Makes another program's entry a message of the saver. */
  private async adopt(entry: Pick<LiveEntry, 'seq'>): Promise<void> {
    if (this.thread.keys.has(entry.seq)) return;
    const [stored] = await this.thread.entries([entry.seq]);
    if (stored) await adoptEntry(this.thread, this.packer, stored);
  }
}

/** Gives a thread the key of an entry that a list refers to, although another program has written it. */
export async function adoptEntry(thread: Thread, packer: Packer, stored: Entry): Promise<void> {
  // Its metadata must not reach the serializer.
  const [key] = await keysOf([await messageOf({ ...stored, metadata: undefined }, packer)], packer);
  thread.remember(stored.seq, key);
  const live = (await thread.liveView()).find(({ seq }) => seq === stored.seq);
  if (live) Object.assign(live, { key, foreign: false });
}

/** Is `Thread.current` for messages. */
export async function currentMessages(thread: Thread, packer: Packer, messages: readonly BaseMessage[]): Promise<BaseMessage[]> {
  const changed: Changed = new Map();
  for (const [id, key] of await thread.replacements()) {
    changed.set(id, key === undefined ? undefined : await messageOf(JSON.parse(key) as Entry, packer));
  }
  return withChanges(messages, changed) as BaseMessage[];
}

/** Returns a seed or a write in which the changed messages are replaced, or left out. */
export function withChanges(value: unknown, changed: Changed): unknown {
  const snapshot = value as { lg_name?: string; value?: unknown } | undefined;
  if (snapshot?.lg_name === 'DeltaSnapshot') {
    return Object.assign(Object.create(Object.getPrototypeOf(snapshot) as object) as object, snapshot, { value: withChanges(snapshot.value, changed) });
  }
  const items = [value].flat() as ({ id?: unknown } | undefined)[];
  if (!items.some(item => changed.has(item?.id))) return value;
  return items.flatMap(item => (changed.has(item?.id) ? (changed.get(item?.id) ?? []) : item));
}
