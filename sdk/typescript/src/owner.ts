/** Checks that a conversation is that of a user. */
import { FastpacaError } from './errors.js';
import type { ContextConfig, ContextInfo, OwnedConfig, Owner } from './types.js';

/** Rejects an owner without a user: every conversation that lacks an owner would match it. */
export function requireOwner(owner: Owner, { allowsNull = false } = {}): void {
  // Null can be a value, as in { user: 'u7', org: null }, but names nobody. Undefined usually means a missing login.
  const values: unknown[] = Object.values(owner ?? {}).filter(value => value !== null || !allowsNull);
  if (values.length === 0 || values.some(value => value === undefined || value === null)) {
    throw new TypeError("owner needs a value for each field, as in { user: 'u7' }; leave it out only for a call that may reach all users");
  }
}

/** Fails if options or settings have an `owner` without a user, as in { owner: session?.owner }. Leaving it out means no owner. */
export function requireGivenOwner(given: unknown): void {
  if (!('owner' in Object(given))) return;
  const { owner } = given as { owner: Owner };
  // Each call judges the other types itself. A saver's owner may be a function.
  const hasOtherType = Boolean(owner) && typeof owner !== 'object';
  if (!hasOtherType) requireOwner(owner, { allowsNull: true });
}

/**
 * Fails as for a missing conversation unless it has this owner, so that ids cannot be probed. With
 * `active`, it also fails for a deleted one.
 */
export function checkOwner(info: ContextInfo, owner: Owner, { active = false } = {}): void {
  if (!hasOwner(info, owner) || (active && info.status !== 'active')) throw notOwned();
}

export function notOwned(): FastpacaError {
  return new FastpacaError('no chat of this user has this id', { status: 404, code: 'context_not_found' });
}

/** Reports whether a conversation is that of this user. */
export function hasOwner({ metadata }: ContextInfo, owner: Owner): boolean {
  return Object.entries(owner).every(([name, value]) => ownerValue(metadata?.[name]) === ownerValue(value));
}

/** An integer equals its decimal string, as in lists. One above 2^53 may have been rounded to another user's id. */
function ownerValue(value: unknown): unknown {
  return Number.isSafeInteger(value) ? String(value) : value;
}

/** Returns the settings of a new conversation, with the owner moved into the metadata. */
export function withOwnerFields(given: OwnedConfig | undefined, owner: Owner): ContextConfig {
  const { owner: _, ...settings } = given ?? {};
  settings.metadata = { ...settings.metadata, ...owner };
  // The server applies it last, so it could replace the owner.
  const merged = Object.entries(settings.mergeMetadata ?? {});
  const kept = merged.filter(([name]) => !Object.hasOwn(owner, name));
  if (kept.length < merged.length) settings.mergeMetadata = Object.fromEntries(kept);
  return settings;
}

export function isOwner(value: unknown): value is Owner {
  return typeof value === 'object' && value !== null && !Array.isArray(value) && Object.keys(value).length > 0;
}

/** Reports a problem of one method. */
export type Warn = (problem: string) => void;

/**
 * The owner that a call names. A conversation must have the `required` fields, which come from the option
 * `owner`. The `stated` ones come from elsewhere, such as `context`. Conversations that earlier releases
 * created that way may lack them, so only another value fails.
 */
export class Ownership {
  private readonly stated: [name: string, value: unknown][];

  constructor(
    readonly required: Owner | undefined,
    stated: Owner | undefined,
    private readonly warn: Warn,
  ) {
    this.stated = Object.entries(stated ?? {}).filter(([name]) => !Object.hasOwn(required ?? {}, name));
  }

  /** Returns undefined if a call names no owner, neither in its option nor in its settings. */
  static of(owner: Owner | undefined, settings: OwnedConfig | undefined, warn: Warn): Ownership | undefined {
    requireGivenOwner(settings);
    const stated = settings?.owner;
    if (isOwner(stated)) return new Ownership(owner, stated, warn);
    if (stated !== undefined) warn("cannot check context.owner, which names nobody; pass fields, as in { user: 'u7' }");
    return owner === undefined ? undefined : new Ownership(owner, undefined, warn);
  }

  get fields(): Owner {
    return { ...(Object.fromEntries(this.stated) as Owner), ...this.required };
  }

  /** Reports whether the call may use this conversation. */
  admits(info: ContextInfo): boolean {
    return hasOwner(info, this.required ?? {}) && !this.namesAnother(info);
  }

  /** Fails unless the call may use this conversation. `active` is as for `checkOwner`, and applies to a required owner. */
  check(info: ContextInfo, { active = false } = {}): void {
    if (this.required) checkOwner(info, this.required, { active });
    this.checkStated(info);
  }

  checkStated(info: ContextInfo): void {
    if (this.namesAnother(info)) throw notOwned();
    for (const [name, value] of this.stated) {
      if (value === null || info.metadata?.[name] != null) continue;
      this.warn(`cannot check the owner of a chat whose metadata lacks "${name}", and lets every user in; add it with updateMetadata()`);
    }
  }

  private namesAnother(info: ContextInfo): boolean {
    return this.stated.some(([name, value]) => {
      const stored: unknown = info.metadata?.[name];
      // The id of a database driver is an object, which is stored as its JSON.
      return stored != null && JSON.stringify(ownerValue(stored)) !== JSON.stringify(ownerValue(value));
    });
  }
}
