/** Sends a search, so that an older server gives an error instead of other hits. */
import { FastpacaError, expecting } from './errors.js';
import type { CallOptions, RequestOptions, Transport } from './transport.js';
import type { SearchResult } from './types.js';

/** The parameters that came with `word*`. An older server rejects or ignores them. */
const NEWER = ['per_context', 'after', 'before'];
const PREFIX_WORD = /[\p{L}\p{N}\p{M}]\*(?![\p{L}\p{N}])/u;

export const timeOf = (time: string | Date | undefined): string | undefined => (time instanceof Date ? time.toISOString() : time);

export async function sendSearch(transport: Transport, query: NonNullable<RequestOptions['query']>, options: CallOptions): Promise<SearchResult> {
  // This limits nothing, but fails on a server that would overlook the star.
  if (PREFIX_WORD.test(String(query.q))) query.per_context ??= 100;
  try {
    return await transport.send('GET', '/search', { ...options, query, optional: NEWER }, readHits);
  } catch (error) {
    const unknown = error instanceof FastpacaError && NEWER.some(name => error.message.includes(`unknown parameter "${name}"`));
    throw unknown ? needsUpgrade() : error;
  }
}

async function readHits(response: Response): Promise<SearchResult> {
  const result = await expecting('hits')(response);
  const ignored = response.headers.get('X-Fastpaca-Ignored')?.split(/,\s*/) ?? [];
  if (NEWER.some(name => ignored.includes(name))) throw needsUpgrade();
  return result;
}

function needsUpgrade(): FastpacaError {
  return new FastpacaError('this server cannot search with word*, per_context, after or before; upgrade the server', { status: 400, code: 'invalid_query' });
}
