/** Checks the owner in the settings of a write. */
import type { Context } from './context.js';
import { hasCode } from './errors.js';
import type { Ownership, Warn } from './owner.js';
import { pin } from './pin.js';
import type { ContextInfo, Owner } from './types.js';

/**
 * The owner that each handle was last checked for, as JSON. A check holds as long as one of `getOrCreate`:
 * for that handle. A client lives much longer, and another user may get the id after a purge.
 */
const checkedFor = new WeakMap<Context, string>();
/** The owner that each handle's token was not allowed to check, as JSON. */
const forbiddenFor = new WeakMap<Context, string>();

/** Notes that `info`, which was read with `forPin`, has passed the check. */
export function rememberOwner(context: Context, info: ContextInfo, owner: Owner): void {
  checkedFor.set(context, JSON.stringify(owner));
  pin(context, info, owner);
}

/** Makes the next write check again, after the conversation has gone or its metadata has changed. */
export function forgetOwner(context: Context): void {
  checkedFor.delete(context);
  forbiddenFor.delete(context);
}

interface OwnedWrite<T> {
  ownership: Ownership;
  warn: Warn;
  /** Reads the conversation. */
  read(): Promise<ContextInfo>;
  /** Creates a missing one. It is undefined if the write must not do that. */
  make: (() => Promise<ContextInfo>) | undefined;
  /** Must not create the conversation. */
  write(): Promise<T>;
  /** Sends the write as if it named no owner. */
  writeUnchecked(): Promise<T>;
}

/** Sends a write unless the conversation is another user's. Only the first write of a handle takes another request. */
export async function writeAsOwner<T>(context: Context, { ownership, warn, read, make, write, writeUnchecked }: OwnedWrite<T>): Promise<T> {
  const owner = JSON.stringify(ownership.fields);
  if (forbiddenFor.get(context) === owner) return writeUnchecked();
  if (checkedFor.get(context) === owner) {
    try {
      return await write();
    } catch (error) {
      if (!make || !hasCode(error, 'context_not_found')) throw error;
    }
  }
  let info: ContextInfo;
  try {
    info = await readOrMake(read, make);
  } catch (error) {
    if (!hasCode(error, 'forbidden')) throw error;
    // The server checks the conversations of a token itself. A browser's token creates one only with a write.
    warn('cannot check context.owner, because its token may not read or create the conversation');
    forbiddenFor.set(context, owner);
    return writeUnchecked();
  }
  ownership.check(info);
  rememberOwner(context, info, ownership.fields);
  return write();
}

async function readOrMake(read: () => Promise<ContextInfo>, make: (() => Promise<ContextInfo>) | undefined): Promise<ContextInfo> {
  try {
    return await read();
  } catch (error) {
    if (!make || !hasCode(error, 'context_not_found')) throw error;
    return make();
  }
}
