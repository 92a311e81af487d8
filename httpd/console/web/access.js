// What the key or token may do. The server decides; the page only offers nothing that it would reject.

import { get } from './api.js';

export const may = {
  /** Read windows, removed messages and the records of turns. The scope view may not. */
  inspect: false,
  write: false,
  purge: false,
  seeCluster: false,
  drain: false,
  /** @type {string[] | undefined} The conversations of a token that names them. */
  contexts: undefined,
  /** @type {Record<string, string> | undefined} The metadata that a token is limited to. */
  metadata: undefined,
  /** The start of all ids that it reaches. */
  prefix: '',
};

/** Fills may for the current key. */
export async function readAccess() {
  const { role, prefix, scopes, contexts, metadata } = await get('/v1/console/access');
  may.inspect = Boolean(role || scopes?.includes('read'));
  may.write = role === 'write' || role === 'admin';
  may.purge = role === 'admin';
  may.seeCluster = Boolean(role) && !prefix;
  may.drain = role === 'admin' && !prefix;
  may.contexts = contexts;
  may.metadata = metadata;
  may.prefix = prefix ?? '';
}
