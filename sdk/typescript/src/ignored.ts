/** Judges the names that a server has ignored in a request. */
import { FastpacaError } from './errors.js';

/** A current server ignores these too: for a token with the scope `view`, or in a page of the log. An earlier one may ignore `brief`, which only saves bytes. */
const CONDITIONAL = ['incarnation', 'format', 'limit', 'before_seq', 'brief'];
/** "..." stands for further names. Only writes need the incarnation, so a token that may only view misses nothing. */
const HARMLESS = ['...', 'incarnation', 'brief'];

/** Returns the names that deserve a warning. Fails if one is among the `parameters` that a method of this client has sent. */
export function ignoredIn(call: string, { headers }: Response, parameters: readonly string[]): string[] {
  const names = headers.get('X-Fastpaca-Ignored')?.split(/,\s*/) ?? [];
  const unknown = names.find(name => parameters.includes(name) && !CONDITIONAL.includes(name));
  if (unknown === undefined) return names.filter(name => !HARMLESS.includes(name));
  const message = `${call}: the server is older than this client, and has ignored "${unknown}"; upgrade the server: 501 Not Implemented`;
  throw new FastpacaError(message, { status: 501, code: 'server_too_old' });
}

/** Returns the cause and remedy for an ignored name. */
export function ignoredWarning(call: string, name: string): string {
  // Metadata has no unknown fields, so only an owner can be the cause.
  const isOverruled = /^(merge_)?metadata\./.test(name);
  if (isOverruled) return `the client's owner overruled "${name}" in ${call}; to give a chat to another user, use a client without an owner`;
  return `the server ignored "${name}" in ${call}; check its spelling or upgrade the server`;
}
