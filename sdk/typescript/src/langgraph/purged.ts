/** Recognizes purged messages, which a run in progress still has in its state. */
import { sha256 } from '../adapters/common.js';
import type { Entry } from './records.js';

/** The purged messages of one thread. A key has the message's text, so only its digest is kept. */
export class PurgedMessages {
  private readonly ids = new Set<string | undefined>();
  /** Each digest leads to those of all keys of its message. */
  private readonly digests = new Map<string, string[]>();

  /** Notes a message by its stored key and by those that it has once restored. A run may hold any of them. */
  async add(key: string, ...restored: string[]): Promise<void> {
    const { id } = JSON.parse(key) as Entry;
    // Without an id, a purged message cannot be told from a new one with the same text.
    if (!id) return;
    this.ids.add(id);
    const digests = await Promise.all([key, ...restored].map(sha256));
    for (const digest of digests) this.digests.set(digest, digests);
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
