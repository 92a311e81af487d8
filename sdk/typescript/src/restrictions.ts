/**
 * Finds what restricts a call that erases, among options that its type lacks. The call honors each
 * restriction, or fails before it sends anything. Programs share one object among calls, so other names only warn.
 */
import type { Context } from './context.js';
import type { Deletions } from './deletions.js';
import { FastpacaError, hasCode } from './errors.js';
import { requireOwner } from './owner.js';
import { fold } from './spelling.js';
import type { CallOptions } from './transport.js';
import type { ContextInfo } from './types.js';

type Fields = Record<string, any>;
type Test = (info: ContextInfo, value: any) => boolean;

/** Options by their folded name, so that `if_version` counts as `ifVersion`. */
const PRECONDITIONS = new Map<string, Test>([
  ['ifversion', (info, version) => info.version === version],
  ['ifmetadataversion', (info, version) => (info.metadata_version ?? 0) === version],
]);

/**
 * The fields of a purge's filter that also restrict the delete or purge of one conversation. `metadata` does not:
 * programs share it with `getOrCreate`, where it is a setting, such as a first title.
 */
const FILTER_FIELDS = new Map<string, Test>([
  ['prefix', (info, prefix) => info.id.startsWith(prefix)],
  ['status', (info, status) => info.status === status],
  ['updatedbefore', (info, time) => new Date(info.updated_at) < new Date(time)],
  ['exceptmetadata', (info, fields) => !Object.entries(fields).some(([name, values]) => [values].flat().some(value => hasValue(info, name, value)))],
]);

/** These leave the history as it is. */
const EDITS = ['compact', 'rewrite', 'remove'];
/** The server checks the `ifVersion` of these. */
const VERSIONED = [...EDITS, 'purge', 'purgeMessage', 'purgeSummary'];
const SOFT_DELETES = ['delete', 'deleteContext'];
const ERASING = [...VERSIONED, ...SOFT_DELETES, 'purgeContexts', 'deleteThread', 'saveChat'];
/** A filter selects whole conversations. The purge of one message would change what it selects for the next. */
const FILTERED = [...SOFT_DELETES, 'purge'];
/** These select conversations by the fields of a filter. */
const SELECTING = [...FILTERED, 'contexts', 'contextsPage', 'search', 'purgeContexts', 'previewPurge'];

/** Fails if one of these options is passed without a value. Ignoring it would widen the call, as for a missing login. */
export function requireValues(method: string, given: unknown, names: readonly string[]): void {
  const fields: Fields = Object(given);
  const missing = names.find(name => name in fields && fields[name] == null);
  if (missing !== undefined) throw lacksValue(method, missing);
}

/** Is `requireValues` for the fields of a filter, in any spelling. */
export function requireFilterValues(method: string, given: unknown): void {
  if (!SELECTING.includes(method)) return;
  requireValues(method, given, Object.keys(Object(given)).filter(name => FILTER_FIELDS.has(fold(name))));
}

export function lacksValue(method: string, name: string): TypeError {
  return new TypeError(`${method}() has got no value for "${name}", and has sent nothing; pass a value, or leave it out`);
}

export function erases(method: string): boolean {
  return ERASING.includes(method);
}

/** Compares values as text, as lists do. */
function hasValue(info: ContextInfo, name: string, value: unknown): boolean {
  return String(info.metadata?.[name] ?? null) === String(value);
}

/** Returns the options that have a value. */
function entriesOf(options: unknown): [name: string, value: any][] {
  return typeof options === 'object' ? Object.entries(options ?? {}).filter(([, value]) => value != null) : [];
}

/** Is `entriesOf` without a list's `status: 'all'`, which restricts nothing. */
function restrictingEntriesOf(options: unknown): [name: string, value: any][] {
  return entriesOf(options).filter(([name, value]) => fold(name) !== 'status' || value !== 'all');
}

function testOf(method: string, name: string): Test | undefined {
  return PRECONDITIONS.get(fold(name)) ?? (FILTERED.includes(method) ? FILTER_FIELDS.get(fold(name)) : undefined);
}

/** Reports whether a method honors an option that its type lacks, so that it needs no warning. */
export function isHonored(method: string, name: string, value: unknown): boolean {
  if (value == null) return false;
  if (name === 'owner') return ERASING.includes(method) || method === 'previewPurge';
  return ERASING.includes(method) && method !== 'purgeContexts' && testOf(method, name) !== undefined;
}

/** Fails for `true` in place of the options of a call that erases, which may mean a preview. */
export function rejectFlag(method: string, options: unknown): void {
  if (options !== true || !ERASING.includes(method)) return;
  const advice = method === 'purgeContexts' ? 'write { dryRun: true } for a preview' : 'leave it out, since this call has no preview';
  throw new TypeError(`${method}() has got true in place of its options, and has sent nothing; ${advice}`);
}

/** Returns the preconditions among the options, in the spelling that they have there. */
export function preconditionsIn(options: object): Fields {
  return Object.fromEntries(entriesOf(options).filter(([name]) => PRECONDITIONS.has(fold(name))));
}

/**
 * Returns a check to run before a call erases in one conversation, or undefined if the options need none.
 * The check takes a request of its own, so a write between the two goes unnoticed.
 * It returns false for a missing conversation if the call has a result for one, and fails otherwise.
 */
export function restrictionOf(method: string, options: CallOptions | undefined, deletions: Deletions): ((context: Context) => Promise<boolean>) | undefined {
  const isForServer = (name: string) => VERSIONED.includes(method) && fold(name) === 'ifversion';
  const conditions = restrictingEntriesOf(options).filter(([name]) => testOf(method, name) && !isForServer(name));
  if (conditions.length === 0) return undefined;
  const { signal, timeoutMs, headers, create }: Fields = options!;
  return async context => {
    let info: ContextInfo;
    try {
      info = await context.info({ signal, timeoutMs, headers } as CallOptions);
    } catch (error) {
      // A purge returns its earlier receipt, and the others create the conversation.
      const allowsMissing = method === 'purge' || method === 'saveChat' || (method === 'rewrite' && create);
      if (allowsMissing && hasCode(error, 'context_not_found')) return false;
      throw error;
    }
    // A sweep's own soft delete must not fail its filter, unless that selects deleted conversations.
    const selectsDeleted = conditions.some(([name, value]) => fold(name) === 'status' && value !== 'active');
    const listed = selectsDeleted ? info : deletions.undo(info);
    const [failed] = conditions.find(([name, value]) => !testOf(method, name)!(listed, value)) ?? [];
    if (failed === undefined) {
      if (SOFT_DELETES.includes(method) && info.status === 'active') deletions.add(info.id, info);
      return true;
    }
    const message = `${method}() has erased nothing, because the conversation does not match the option "${failed}"; leave it out to erase anyway: 409 Conflict`;
    throw new FastpacaError(message, { status: 409, code: 'conflict', details: { version: info.version } });
  };
}

/** Returns the options with `ifVersion` in place of another spelling, so that the server checks it together with the write. */
export function withIfVersion<T>(method: string, given: unknown, known: T): T {
  if (!VERSIONED.includes(method)) return known;
  const [, version] = entriesOf(given).find(([name]) => fold(name) === 'ifversion') ?? [];
  if (version === undefined) return known;
  return { ...known, ifVersion: (known as Fields)['ifVersion'] ?? version };
}

/** Fails if the options of a purge by filter have a restriction that its filter lacks. For `metadata`, see `addedMetadata`. */
export function rejectMisplaced(filter: Fields, options: unknown): void {
  for (const [name, value] of restrictingEntriesOf(options)) {
    const problem = `purgeContexts() has no option "${name}", and has sent nothing`;
    if (PRECONDITIONS.has(fold(name))) throw new TypeError(`${problem}; pass ifVersion to the purge() of each conversation`);
    if (!FILTER_FIELDS.has(fold(name)) || JSON.stringify(filter?.[name]) === JSON.stringify(value)) continue;
    throw misplaced(name, 'sent');
  }
}

function misplaced(name: string, done: 'sent' | 'erased'): TypeError {
  const advice = `put it in the filter, as in purgeContexts({ ...filter, ${name} }), or leave it out`;
  return new TypeError(`purgeContexts() has no option "${name}", and has ${done} nothing; ${advice}`);
}

/** Returns the `metadata` in the options of a purge that its filter lacks, if there is any. The filter has its owner in its metadata. */
export function addedMetadata(filter: Fields, options: unknown): Fields | undefined {
  const required: Fields = filter?.['metadata'] ?? {};
  const added: Fields = {};
  for (const [option, metadata] of entriesOf(options).filter(([name]) => fold(name) === 'metadata')) {
    if (typeof metadata !== 'object' || Symbol.iterator in metadata) throw misplaced(option, 'sent');
    for (const [name, value] of Object.entries(metadata)) {
      const isRequired = Object.hasOwn(required, name);
      if (isRequired && String(required[name]) === String(value)) continue;
      // An undefined value is usually a missing login. Metadata must not turn a filter that selects nothing into a purge.
      if (isRequired || value === undefined || !selectsAny(filter)) throw misplaced(option, 'sent');
      added[name] = value;
    }
  }
  return Object.keys(added).length > 0 ? added : undefined;
}

/**
 * Returns the filter with the added metadata, and fails if that spares a conversation. The metadata may be a setting, such as
 * a first title, or a restriction, such as { pinned: false }. Both look alike, so the purge runs only if it is the same for both.
 */
export async function narrowIfSame(filter: Fields, added: Fields, idsOf: (filter: Fields) => Promise<string[]>): Promise<Fields> {
  const narrowed = { ...filter, metadata: { ...filter['metadata'], ...added } };
  const selected = await idsOf(filter);
  let matching: Set<string>;
  try {
    matching = new Set(await idsOf(narrowed));
  } catch (error) {
    // A filter accepts fewer fields and values than the settings do.
    throw hasCode(error, 'invalid_query') ? misplaced('metadata', 'erased') : error;
  }
  if (selected.some(id => !matching.has(id))) throw misplaced('metadata', 'erased');
  return narrowed;
}

/** Reports whether a filter has a field that selects conversations. The server rejects one without. */
function selectsAny(filter: Fields): boolean {
  return filter?.['owner'] !== undefined || filter?.['metadata'] !== undefined || filter?.['updatedBefore'] !== undefined;
}

/** Returns the filter of a purge, narrowed to the owner in its options. */
export function narrowFilter(method: string, filter: Fields, options: Fields | undefined): Fields {
  const owner: unknown = options?.['owner'];
  if (owner === undefined) return filter;
  requireOwner(owner);
  // An owner must not turn a filter that selects nothing into a purge.
  if (!selectsAny(filter)) throw new TypeError(`${method}() has no option "owner", and has sent nothing; put it in the filter, as in ${method}({ owner })`);
  if ('owner' in filter) requireOwner(filter['owner']);
  const fields: Fields = { ...filter['owner'] };
  for (const [name, value] of Object.entries(owner)) {
    if (name in fields && String(fields[name]) !== String(value)) {
      throw new TypeError(`${method}() has two owners with different values for "${name}", and has sent nothing; set it only in the filter`);
    }
    fields[name] = value;
  }
  return { ...filter, owner: fields };
}
