/**
 * Recognizes a packed message after it has been restored. Its key can then differ from the stored one,
 * although nobody has edited it. Storing it again would withdraw a summary that covers it.
 */
import type { Context } from './context.js';
import type { LiveEntry } from './langgraph-diff.js';
import { keysOf, messageOf } from './langgraph-messages.js';
import type { Entry, Packer } from './langgraph-records.js';

/** An entry of the live view, and the key that its message has now. */
export interface Restored {
  entry: LiveEntry;
  /** The entry's index in the live view. */
  place: number;
  key: string;
  /** Windows lack the entry's tool calls, which the new key shows. Clients up to 0.8 stored such entries. */
  hidesCalls: boolean;
}

/** Returns the entries whose message is among `keys` only in its restored form. */
export async function findRestored(live: readonly LiveEntry[], keys: readonly string[], packer: Packer): Promise<Restored[]> {
  const wanted = new Set(keys);
  const restored: Restored[] = [];
  for (const [place, entry] of live.entries()) {
    if (entry.key === undefined || wanted.has(entry.key)) continue;
    const stored = JSON.parse(entry.key) as Entry;
    if (!stored.metadata?.packed) continue;
    const [key] = await keysOf([await messageOf(stored, packer)], packer);
    if (!wanted.has(key)) continue;
    const hidesCalls = !stored.tool_calls && Boolean((JSON.parse(key) as Entry).tool_calls);
    restored.push({ entry, place, key, hidesCalls });
  }
  return restored;
}

/** Returns how many entries of the live view the context's summary covers. */
export async function countSummarized(context: Context, live: readonly LiveEntry[]): Promise<number> {
  const { segments = [] } = await context.window();
  const through = segments.find(({ type }) => type === 'summary')?.to_seq ?? 0;
  // An edited message has a newer seq at its old place, so the last older one marks the end.
  return live.map(({ seq }) => seq <= through).lastIndexOf(true) + 1;
}
