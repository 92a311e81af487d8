/** Remembers the files that a model has rejected, so that later turns do not begin with a failed call. */
import type { Context } from '../context.js';
import { realTransportOf } from './common.js';

/** A rejection may have been a passing fault, so the model gets the file again after this time. */
const REMEMBER_MS = 10 * 60_000;
/** Pairs of a conversation and a model. */
const MAX_ENTRIES = 1000;
const MAX_FILES_PER_ENTRY = 256;

type Entries = Map<string, { digests: string[]; until: number }>;

/** The entries live as long as a client's cache of windows, which by default the clients of all requests share. */
const entriesByCache = new WeakMap<object, Entries>();

/** The digests of the files that one model has rejected in one conversation. */
export class RejectedFiles {
  /** Oldest first. */
  private readonly entries: Entries = new Map();
  private readonly key: string = '';

  constructor(context: Context, model: string) {
    const transport = realTransportOf(context);
    if (!transport) return;
    this.entries = entriesByCache.get(transport.windows) ?? this.entries;
    entriesByCache.set(transport.windows, this.entries);
    // The URL includes the owner.
    this.key = JSON.stringify([transport.urlOf('/contexts'), context.id, model]);
  }

  get(): string[] {
    const entry = this.entries.get(this.key);
    return entry && Date.now() < entry.until ? entry.digests : [];
  }

  set(digests: string[]): void {
    const now = Date.now();
    this.entries.delete(this.key);
    for (const [key, { until }] of this.entries) {
      if (now < until && this.entries.size < MAX_ENTRIES) break;
      this.entries.delete(key);
    }
    this.entries.set(this.key, { digests: digests.slice(-MAX_FILES_PER_ENTRY), until: now + REMEMBER_MS });
  }
}
