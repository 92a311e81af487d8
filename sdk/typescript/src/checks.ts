/**
 * Checks the options and filters of all methods, so that none is dropped in silence. Types catch a wrong name only in a
 * literal. An unknown name only warns, because programs share one object among methods. A restriction without a value fails.
 */
import { Deletions } from './deletions.js';
import { CONFIG, DESTRUCTIVE, OPTIONS, SETTINGS, type Method } from './option-names.js';
import { rejectOwnerIn, requireOwner } from './owner.js';
import { erases, isHonored, lacksValue, narrowFilter, rejectFlag, requireFilterValues, requireValues, restrictionOf, withIfVersion } from './restrictions.js';
import { fold, rightSpelling } from './spelling.js';
import type { CallOptions } from './transport.js';
import type { ContextConfig, OwnedConfig, Owner } from './types.js';

type Fields = Record<string, any>;

interface Owned {
  owner?: Owner;
  metadata?: Fields;
}

/** The methods whose settings may name an owner. */
const CREATING: Method[] = ['create', 'getOrCreate'];
/** Matches the folded names, other than `dryRun`, that request a preview. */
const PREVIEW = /^(is)?(dry(run)?|preview|simulate|simulation|pretend|whatif|noop)(only|mode)?$|^(check|count|list|test|validate)only$/;
/** Matches how a query string or a variable turns a flag on. */
const YES = /^(true|1|yes|on)$/i;

export class Checks {
  readonly deletions = new Deletions();

  constructor(private readonly warnOnce: (topic: string, message: string) => void) {}

  /** Warns of unknown options. Returns the others, so that a method which passes them on causes no second warning. */
  options<T>(method: Method, given: T): T {
    const names = OPTIONS[method];
    if (erases(method)) rejectPreview(method, given, names);
    else if (DESTRUCTIVE.includes(method)) rejectDryRun(method, given, names);
    requireFilterValues(method, given);
    const known = this.known(method, given, names, name => isHonored(method, name, (given as Fields)[name]));
    const options = withIfVersion(method, given, known);
    if (!('create' in names) || !isObject(options)) return options;
    const context = this.settings(method, options.context);
    return context === options.context ? options : { ...options, context };
  }

  /** Like `options`, for the settings of a conversation. */
  settings<T extends ContextConfig | undefined>(method: Method, given: T): T {
    const acceptsOwner = CREATING.includes(method);
    if (!acceptsOwner) rejectOwnerIn(method, given);
    const names = acceptsOwner ? { ...SETTINGS, owner: 1 } : SETTINGS;
    // The result of `info` is valid as settings. Its counters mean nothing here, but its `ttl_seconds` does.
    const isInfo = isObject(given) && 'last_seq' in given;
    const isCounter = (name: string) => isInfo && !rightSpelling(name, [...Object.keys(SETTINGS), 'owner']);
    return this.known(method, given, names, isCounter);
  }

  /** Like `options`, for any argument that may have these names. */
  known<T>(method: string, given: T, names: object, isHarmless?: (name: string) => boolean): T {
    if (!isObject(given)) {
      if (given) this.warn(method, `ignores a ${typeof given} in place of its options; pass an object`);
      return given;
    }
    // The owner of a saver may be a function.
    if ('owner' in given && typeof given.owner !== 'function') requireOwner(given.owner);
    rejectOwnerIn(method, given.context);
    const unknown = Object.keys(given).filter(name => !Object.hasOwn(names, name));
    if (unknown.length === 0) return given;
    for (const name of unknown) {
      if (!requestsSomething(name, given[name]) || isHarmless?.(name)) continue;
      this.warn(method, `has no option "${name}" here; ${remedy(method, name, Object.keys(names))}`);
    }
    // `query` and `body` reach the request of a method that has none of its own.
    const kept = [...Object.keys(names), 'query', 'body'].filter(name => name in given);
    const marks = Object.getOwnPropertySymbols(given); // such as that of `forPin`
    return Object.fromEntries([...kept, ...marks].map(name => [name, Reflect.get(given, name)])) as T;
  }

  /** Checks the options of an adapter: its own `names`, and a client or the settings for one. */
  adapter(method: string, given: Fields, names: object): void {
    this.known(method, given, { ...names, client: 1, ...CONFIG });
    // In place of a missing client from `forOwner`, the adapter would make one that reaches all users.
    requireValues(method, given, ['client']);
    if (!given.client) return;
    for (const name of Object.keys(CONFIG)) {
      if (given[name] !== undefined) this.warn(method, `ignores "${name}", because it has a client; pass it to createClient()`);
    }
  }

  /** Returns the settings of `create`, with the owner in their metadata. */
  creation(given: OwnedConfig): ContextConfig {
    const settings = this.settings('create', given);
    if (settings.owner === undefined) return settings;
    const metadata = withOwner(settings);
    rejectConflict(settings.owner, settings.mergeMetadata); // the server applies it last
    return { ...settings, metadata };
  }

  /** Returns the metadata that a list, search or feed must match. */
  filter(method: Method, given: Owned): Fields | undefined {
    if (isObject(given.metadata) && Symbol.iterator in given.metadata) {
      throw new TypeError(`${method}() cannot read a Map or array as metadata, and has sent nothing; pass a plain object`);
    }
    requireValues(method, given, method === 'search' ? ['metadata', 'context'] : ['metadata']);
    requireFieldValues(method, 'metadata', given.metadata);
    return given.owner === undefined ? given.metadata : withOwner(given);
  }

  /** Returns the metadata of the conversations that a token opens. */
  token(given: Owned & { contexts?: unknown }): Fields | undefined {
    requireValues('createToken', given, ['contexts']);
    // Under an owner, a token without `contexts` opens all chats.
    const { context } = given as Fields;
    if (given.contexts === undefined && (typeof context === 'string' || Array.isArray(context))) {
      throw new TypeError('createToken() has no option "context", and has sent nothing; pass { contexts: [id] }');
    }
    const metadata = this.filter('createToken', given);
    // A token for `contexts` would open them whoever owns them.
    if (given.owner && given.contexts !== undefined) {
      const advice = 'to share one chat of an owner, call forOwner(owner).createToken({ contexts: [id] })';
      throw new TypeError(`createToken() accepts "owner" or "contexts", not both, and has sent nothing; ${advice}`);
    }
    return metadata;
  }

  /** Returns the filter of a purge, with the owner in its metadata. The server rejects every other mistake in it. */
  purge(method: Method, given: Owned, options: object | undefined): object {
    requireFilterValues(method, given);
    requireValues(method, given, ['metadata']);
    requireFieldValues(method, 'metadata', given?.metadata);
    requireFieldValues(method, 'exceptMetadata', (given as Fields)?.exceptMetadata);
    const filter: Owned = narrowFilter(method, given, options);
    if (!isObject(filter) || !('owner' in filter)) return filter;
    const { owner: _, ...rest } = filter;
    // The owner's fields would hide this from the server.
    if ('metadata' in filter && Object.keys(filter.metadata ?? {}).length === 0) {
      throw new TypeError("metadata is empty; leave it out to purge all of the owner's conversations");
    }
    return { ...rest, metadata: withOwner(filter) };
  }

  /** Returns the check that must precede a call which erases in one conversation, if its options need one. */
  restriction(method: string, options: CallOptions | undefined): ReturnType<typeof restrictionOf> {
    return restrictionOf(method, options, this.deletions);
  }

  /** Reports a problem once for each method. */
  warn(method: string, problem: string): void {
    const message = `${method}() ${problem}`;
    this.warnOnce(message, message);
  }
}

/** Fails if the options request a dry run, in any spelling, that the method would ignore. */
export function rejectDryRun(method: string, given: unknown, names: object = {}): void {
  rejectIgnored(method, given, names, name => rightSpelling(name, ['dryRun']) !== undefined);
}

/** Is `rejectDryRun` for an argument that has only options, where other words for a preview count too. */
export function rejectPreview(method: string, given: unknown, names: object = {}): void {
  rejectFlag(method, given);
  rejectDryRun(method, given, names);
  rejectIgnored(method, given, names, name => requestsPreview(method, name, (given as Fields)[name]));
}

function requestsPreview(method: string, name: string, value: unknown): boolean {
  // One chat's row in a sidebar may have the start of its text as `preview`.
  const isText = method !== 'purgeContexts' && fold(name) === 'preview' && typeof value === 'string' && !YES.test(value);
  return PREVIEW.test(fold(name)) && !isText;
}

function rejectIgnored(method: string, given: unknown, names: object, isPreview: (name: string) => boolean): void {
  if (!isObject(given)) return;
  const ignored = Object.keys(given).find(name => given[name] && !(name in names) && isPreview(name));
  if (ignored === undefined) return;
  const advice = 'dryRun' in names ? 'write "dryRun"' : 'only purgeContexts() and promoteWith() have a dry run';
  throw new TypeError(`${method}() has no option "${ignored}", and has sent nothing; ${advice}`);
}

export function isOmittedByJSON(value: unknown): boolean {
  return ['undefined', 'function', 'symbol'].includes(typeof value);
}

function requestsSomething(name: string, value: unknown): boolean {
  if (fold(name) === 'dryrun') return Boolean(value);
  return value !== undefined;
}

function remedy(method: string, name: string, names: string[]): string {
  if (name === 'owner') {
    if (method === 'purgeContexts' || method === 'previewPurge') return 'put it in the filter';
    if (method === 'create' || method === 'getOrCreate') return 'put it in the settings';
    if (method.startsWith('saver.')) return 'pass it to FastpacaSaver';
    return 'use a client from forOwner()';
  }
  const right = rightSpelling(name, names);
  return right ? `write "${right}"` : `it accepts ${names.join(', ') || 'none'}`;
}

/** Fails if a field of a filter has no value, as in { org, user: session?.user }. */
function requireFieldValues(method: string, option: string, fields: Fields | undefined): void {
  for (const [name, value] of Object.entries(fields ?? {})) {
    if (value === null || isOmittedByJSON(value)) throw lacksValue(method, `${option}.${name}`);
  }
}

/** Returns the metadata with the owner's fields. Fails unless the owner names a user. */
export function withOwner({ owner, metadata }: Owned): Fields {
  requireOwner(owner);
  rejectConflict(owner, metadata);
  return { ...metadata, ...owner };
}

function rejectConflict(owner: Owner, metadata: Fields | undefined): void {
  const [name] = conflictingFields(owner, metadata);
  if (name !== undefined) throw new TypeError(`owner and metadata have different values for "${name}"; set it only in owner`);
}

/** Returns the owner's fields for which the metadata has another value. It compares values as text, as lists do: 7 equals '7'. */
export function conflictingFields(owner: Owner, metadata: Fields | undefined): string[] {
  return Object.keys(owner).filter(name => {
    const other: unknown = metadata?.[name];
    return other !== undefined && String(other) !== String(owner[name]);
  });
}

function isObject(value: unknown): value is Fields {
  return typeof value === 'object' && value !== null;
}
