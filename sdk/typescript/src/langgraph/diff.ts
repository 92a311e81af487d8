/** Differences between message lists, so that a step stores only what it changed. */
import type { ListRecord } from './records.js';

/** Up to this many older messages are edited one request at a time; more are rewritten. */
const MAX_SINGLE_EDITS = 32;
/** A list may have this many more bases below it than it has messages. */
const SPARE_DEPTH = 16;

/** A list record, resolved. */
export interface List {
  seq: number;
  depth: number;
  seqs: number[];
}

/** Returns the shortest encoding of `seqs`: on one of `bases`, or on its own. */
export function encodeList(seqs: number[], bases: readonly List[]): Pick<ListRecord, 'base' | 'depth' | 'items'> {
  let best: ReturnType<typeof encodeList> = { depth: 0, items: seqs };
  for (const base of bases) {
    if (base.depth >= seqs.length + SPARE_DEPTH) continue;
    const items = itemsOn(base.seqs, seqs);
    if (items.length < best.items.length) best = { base: base.seq, depth: base.depth + 1, items };
    if (best.items.length <= 2) break;
  }
  return best;
}

function itemsOn(base: number[], seqs: number[]): ListRecord['items'] {
  const places = new Map(base.map((seq, place) => [seq, place]));
  const items: ListRecord['items'] = [];
  for (const seq of seqs) {
    const last = items.at(-1);
    const place = places.get(seq);
    if (Array.isArray(last) && base[last[1]] === seq) last[1]++;
    else items.push(place === undefined ? seq : [place, place + 1]);
  }
  return items;
}

/** Returns the seqs of a list, given those of its base. It may reuse the array `base`. */
export function decodeList(items: ListRecord['items'], base: number[]): number[] {
  const [first, ...rest] = items;
  // A chain of appends would take quadratic time if each step copied its base.
  if (Array.isArray(first) && first[0] === 0 && first[1] === base.length && rest.every(item => typeof item === 'number')) {
    for (const seq of rest) base.push(seq);
    return base;
  }
  return items.flatMap(item => (typeof item === 'number' ? item : base.slice(...item)));
}

/** An entry of the live view. `key` is absent for a record or another program's message. */
export interface LiveEntry {
  seq: number;
  id?: string;
  key?: string;
  /** The key of the stored form, if `key` has become that of the restored message. */
  storedKey?: string;
  /** Another program wrote it. */
  foreign?: boolean;
  /** Windows lack the tool calls that its key has. Clients up to 0.8 stored calls without text in that way. */
  hidesCalls?: boolean;
}

/** The edits that turn the live view into a prefix of a list, in the order to apply them. */
export interface Plan {
  /** This entry and all after it go. */
  cut?: LiveEntry;
  /** Each entry is replaced by the message with `key`, or removed. */
  edits: { entry: LiveEntry; key?: string }[];
  /** The length of the prefix. */
  kept: number;
}

/** Returns the edits after which the messages `keys` from `kept` on can simply be appended. */
export function planEdits(live: readonly LiveEntry[], keys: readonly string[]): Plan {
  const edits: (Plan['edits'][number] & { kept: number })[] = [];
  let kept = 0;
  let inner = 0; // edits that come before an unchanged entry
  let nextId: { of: number; id: unknown } | undefined;
  for (const entry of live) {
    const key = keys[kept];
    if (entry.foreign || (key !== undefined && entry.key === key)) {
      if (!entry.foreign) kept++;
      inner = edits.length;
      continue;
    }
    if (key !== undefined && nextId?.of !== kept) nextId = { of: kept, id: (JSON.parse(key) as LiveEntry).id };
    const replaces = key !== undefined && entry.key !== undefined && entry.id === nextId?.id && isAddressable(entry, live);
    edits.push({ entry, key: replaces ? key : undefined, kept });
    if (replaces) kept++;
  }
  const singles = inner <= MAX_SINGLE_EDITS ? inner : 0;
  const first = edits[singles];
  return { cut: first?.entry, edits: edits.slice(0, singles), kept: first?.kept ?? kept };
}

/** Reports whether a request that names the entry's id reaches this entry. */
export function isAddressable(entry: LiveEntry, live: readonly LiveEntry[]): boolean {
  return /^[\w-]{1,255}$/.test(entry.id ?? '') && live.every(other => other === entry || other.id !== entry.id);
}
