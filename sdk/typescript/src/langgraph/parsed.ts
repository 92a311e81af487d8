/** Spares a thread's old messages `JSON.parse` when they are loaded, and `JSON.stringify` when they are saved. */
import { copyOf } from '../window-cache.js';
import { storedFields } from './messages.js';
import type { Entry } from './records.js';

/** Keys with their parsed forms. Those never change, so the savers of a client share them. */
export class ParsedKeys {
  private readonly byKey = new Map<string, Entry>();
  private readonly byId = new Map<string | undefined, { key: string; entry: Entry }>();

  add(key: string, entry: Entry): void {
    this.byKey.set(key, entry);
    this.byId.set(entry.id, { key, entry });
  }

  /** Returns the parsed form of a key, if there is one. The caller must not change it. */
  peek(key: string): Entry | undefined {
    return this.byKey.get(key);
  }

  /** Returns an entry that the caller may change. Its strings are shared, which makes `keyOf` fast. */
  entryOf(key: string): Entry {
    if (!this.byKey.has(key)) this.add(key, JSON.parse(key) as Entry);
    return copyOf(this.byKey.get(key)) as Entry;
  }

  /** Returns the key of a message whose fields are plain JSON. It compares all of them, since a graph may change any in place. */
  keyOf(message: Partial<Entry>): string {
    const fields = storedFields(message);
    const known = this.byId.get(message.id);
    return known && hasSameJSON(fields, known.entry) ? known.key : JSON.stringify(fields);
  }

  clear(): void {
    this.byKey.clear();
    this.byId.clear();
  }
}

/** Reports whether a value has the same JSON text as a parsed one. */
function hasSameJSON(value: unknown, parsed: unknown): boolean {
  if (typeof value !== 'object' || typeof parsed !== 'object' || value === null || parsed === null) return value === parsed;
  if (Array.isArray(parsed)) {
    return Array.isArray(value) && value.length === parsed.length && parsed.every((element, n) => hasSameJSON(value[n], element));
  }
  if (Array.isArray(value)) return false;
  const names = Object.keys(parsed);
  let count = 0;
  for (const name of Object.keys(value)) {
    const field: unknown = Reflect.get(value, name);
    if (field === undefined) continue;
    if (name !== names[count] || !hasSameJSON(field, Reflect.get(parsed, name))) return false;
    count++;
  }
  return count === names.length;
}
