/** Recognizes purged messages, which a run in progress still has in its state. */
import { sha256 } from '../adapters/common.js';
import type { LiveEntry } from './diff.js';
import type { Entry, Packer } from './records.js';
import { restoredKey } from './restored.js';

/** An entry of an earlier live view. It may have `digests` in place of its keys. */
export type SeenEntry = LiveEntry & { digests?: Promise<string[]> };

/** Reports whether a copy of the entry can be recognized. Without an id, it cannot be told from a new message with the same text. */
export function isRecognizable({ id, key, digests }: SeenEntry): boolean {
  return Boolean(id) && (key !== undefined || digests !== undefined);
}

/** The purged messages of one thread. A key has the message's text, so only its digest is kept. */
export class PurgedMessages {
  private readonly ids = new Set<string | undefined>();
  /** Each digest leads to those of all keys of its message. */
  private readonly digests = new Map<string, string[]>();
  /** The last result of `withoutText`, by seq, so that each message is hashed once. */
  private hashed = new Map<number, SeenEntry>();

  constructor(private readonly packer: Packer) {}

  get size(): number {
    return this.ids.size;
  }

  /** Notes that a recognizable entry was purged. */
  async add(entry: SeenEntry): Promise<void> {
    const digests = await this.digestsOf(entry);
    this.ids.add(entry.id);
    for (const digest of digests) this.digests.set(digest, digests);
  }

  /** Returns the recognizable entries, with digests in place of their keys. */
  withoutText(entries: readonly SeenEntry[]): SeenEntry[] {
    const hashed = new Map<number, SeenEntry>();
    for (const entry of entries.filter(isRecognizable)) {
      const { seq, id } = entry;
      hashed.set(seq, this.hashed.get(seq) ?? { seq, id, digests: this.digestsOf(entry) });
    }
    this.hashed = hashed;
    return [...hashed.values()];
  }

  /** Returns the digests of a message's stored key and of those that it has once restored. A run may hold any of them. */
  private async digestsOf({ key, storedKey = key, digests }: SeenEntry): Promise<string[]> {
    if (digests) return digests;
    const keys = new Set([storedKey!, key!, await restoredKey(key!, this.packer)]);
    return Promise.all([...keys].map(sha256));
  }

  async forget(keys: readonly string[]): Promise<void> {
    for (const [key] of await this.among(keys)) {
      for (const digest of this.digests.get(await sha256(key)) ?? []) this.digests.delete(digest);
    }
  }

  /** Returns the ids of the purged messages among these, by key. */
  async among(keys: readonly string[]): Promise<Map<string, string | undefined>> {
    const purged = new Map<string, string | undefined>();
    if (this.ids.size === 0) return purged;
    for (const key of keys) {
      const { id } = JSON.parse(key) as Entry;
      if (this.ids.has(id) && this.digests.has(await sha256(key))) purged.set(key, id);
    }
    return purged;
  }

  /** Returns the keys of the other messages. */
  async dropFrom(keys: readonly string[]): Promise<string[]> {
    const purged = await this.among(keys);
    return purged.size === 0 ? [...keys] : keys.filter(key => !purged.has(key));
  }
}
