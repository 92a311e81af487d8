/**
 * Finds the owner of a saver's call, which may also be in the settings of a new thread.
 *
 * A function for those settings may be slow, or hand them over only once. So for a missing thread it runs only at the
 * creation. For existing threads it runs until its first result, and from then on only if a result has had `owner`.
 */
import type { RunnableConfig } from '@langchain/core/runnables';
import { Ownership, type Warn } from '../owner.js';
import type { OwnedConfig, Owner } from '../types.js';
import type { Run } from './run.js';

/** The keys of configs that a saver remembers. With others, each run calls the function once. */
const MAX_KEYS = 1024;

type SettingsFunction = (threadId: string, config: RunnableConfig) => OwnedConfig;

/** The user for whom one call runs, and the run that it belongs to. */
export interface Caller {
  run: Run | undefined;
  /** Reports whether the call may have an owner, without running the function. */
  mayHaveOwner(): boolean;
  /** Returns the owner that an existing thread must have. */
  ownership(): Ownership | undefined;
  /** Returns the owner of a thread that the call creates with these settings. */
  ownershipOfNew(settings: OwnedConfig): Ownership | undefined;
}

/** Makes the callers of one saver. */
export class Callers {
  /** A result of the function has had `owner`. */
  private namesOwners = false;
  /**
   * The keys of the configs whose results had no owner. A config with another key may name a user whom those lacked,
   * as a run does after an administrator's `getState`.
   */
  private readonly keys = new Set<string>();

  constructor(private readonly settings: OwnedConfig | SettingsFunction | undefined) {}

  /** `required` comes from the option `owner`. */
  of(required: Owner | undefined, threadId: string, config: RunnableConfig, run: Run | undefined, warn: Warn): Caller {
    const { settings } = this;
    if (typeof settings !== 'function') {
      const fixed = Ownership.of(required, settings, warn);
      return { run, mayHaveOwner: () => fixed !== undefined, ownership: () => fixed, ownershipOfNew: () => fixed };
    }
    let ownership = Ownership.of(required, undefined, warn);
    let hasSettings = false;
    const adopt = (result: OwnedConfig | undefined): Ownership | undefined => {
      hasSettings = true;
      if (result) this.note(config, result);
      ownership = Ownership.of(required, result, warn);
      return ownership;
    };
    return {
      run,
      mayHaveOwner: () => required !== undefined || this.needsSettings(config, run),
      ownership: () => {
        if (hasSettings || !this.needsSettings(config, run)) return ownership;
        if (run) run.hasAskedForOwner = true;
        return adopt(resultOf(settings, threadId, config));
      },
      ownershipOfNew: adopt,
    };
  }

  private needsSettings(config: RunnableConfig, run: Run | undefined): boolean {
    if (this.namesOwners) return true;
    // A function that fails for every existing thread never has a result.
    return !run?.hasAskedForOwner && !keysOf(config).every(key => this.keys.has(key));
  }

  private note(config: RunnableConfig, result: OwnedConfig): void {
    if ('owner' in result) this.namesOwners = true;
    if (this.namesOwners || this.keys.size >= MAX_KEYS) return;
    for (const key of keysOf(config)) this.keys.add(key);
  }
}

/** Returns the keys that the application has given a value, and always `thread_id`. */
function keysOf({ configurable = {} }: RunnableConfig): string[] {
  return ['thread_id', ...Object.keys(configurable).filter(key => configurable[key] && !/^(__|checkpoint_)/.test(key))];
}

/** A function may expect the config of a run, which calls such as `getState` and `deleteThread` lack. Those calls then name no owner. */
function resultOf(settings: SettingsFunction, threadId: string, config: RunnableConfig): OwnedConfig | undefined {
  try {
    return Object(settings(threadId, config));
  } catch {
    return undefined;
  }
}
