/** Spares a thread's old messages `JSON.parse` when they are loaded, and `JSON.stringify` when they are saved. */
import { copyOf } from '../window-cache.js';
import type { Entry } from './records.js';

interface Parsed {
  key: string;
  entry: Entry;
}

/** The entries that this release makes of their messages. An earlier one, or another program, may have stored another form. */
const confirmedEntries = new WeakSet<Entry>();

/** Keys with their parsed forms. Those never change, so the savers of a client share them. */
export class ParsedKeys {
  private readonly byKey = new Map<string, Entry>();
  private readonly byId = new Map<string | undefined, Parsed>();

  add(key: string, entry: Entry): void {
    this.byKey.set(key, entry);
    this.byId.set(entry.id, { key, entry });
  }

  /** Returns the parsed form of a key, if there is one. The caller must not change it. */
  peek(key: string): Entry | undefined {
    return this.byKey.get(key);
  }

  /** Returns an entry that the caller may change. Its strings are shared, which makes `plainKey` fast. */
  entryOf(key: string): Entry {
    if (!this.byKey.has(key)) this.add(key, JSON.parse(key) as Entry);
    return copyOf(this.byKey.get(key)) as Entry;
  }

  /** Returns the key with this id and its parsed form, if `confirm` has got that key. */
  confirmed(id: string | undefined): Parsed | undefined {
    const known = this.byId.get(id);
    return known && confirmedEntries.has(known.entry) ? known : undefined;
  }

  /** Notes that a key was just made of a message. Returns the known string if it is equal, since that compares faster. */
  confirm(id: string | undefined, key: string): string {
    const known = this.byId.get(id);
    if (known?.key !== key) return key;
    confirmedEntries.add(known.entry);
    return known.key;
  }

  clear(): void {
    this.byKey.clear();
    this.byId.clear();
  }
}
