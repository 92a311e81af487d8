/**
 * A faster transport for Node.js. It needs the package undici.
 *
 *     const fastpaca = createClient({ fetch: nodeFetch() });
 */
import { dispatch } from './node-dispatch.js';
import { type TextRequest, type TextResponse, registerTextFetch } from './text-fetch.js';

const METHODS = new Set(['GET', 'POST', 'PUT', 'PATCH', 'DELETE']);
const REDIRECTS = new Set([301, 302, 303, 307, 308]);
/** Headers for which fetch has rules of its own. */
const MANAGED_HEADER = /^(accept-encoding|connection|content-length|expect|host|keep-alive|transfer-encoding|upgrade)$/;
/** A value that fetch sends unchanged. It would trim the newline after a key from a file, for example. */
const PLAIN_VALUE = /^[!-~]([ -~]*[!-~])?$/;
/** Headers that fetch does not send to another origin. */
const CREDENTIAL = /^(authorization|cookie|proxy-authorization)$/i;

/**
 * Returns a `fetch` with which the client needs less CPU for each call: it skips the web streams of the
 * global `fetch`, and uses undici's global dispatcher directly. Proxies and certificates that are set with
 * `setGlobalDispatcher` apply. Mocks and tracers that replace the global `fetch` do not see those calls.
 *
 * Event streams, `open` and direct calls of the returned function use the global `fetch`.
 */
export function nodeFetch(): typeof fetch {
  const send: typeof fetch = (input, init) => fetch(input, init);
  registerTextFetch(send, fetchText);
  return send;
}

/** Sends an ordinary request through the dispatcher, and leaves any other to fetch. */
async function fetchText(address: string, init: TextRequest): Promise<TextResponse> {
  const url = new URL(address);
  const headers = plainHeaders(init.headers ?? {});
  const fetchRejects = url.username !== '' || url.password !== '' || (init.method === 'GET' && init.body !== undefined);
  if (!headers || fetchRejects || !METHODS.has(init.method)) return fetch(address, init);

  const response = await dispatch(url, { method: init.method, headers, body: init.body }, init.signal);
  const location = REDIRECTS.has(response.status) ? response.headers.get('Location') : null;
  // Only reads get further: the client follows the redirects of a write itself.
  if (location === null || init.redirect === 'manual') return response;
  const target = new URL(location, url);
  if (target.protocol !== 'http:' && target.protocol !== 'https:') return response;
  const kept = Object.entries(init.headers ?? {}).filter(([name]) => target.origin === url.origin || !CREDENTIAL.test(name));
  return fetch(target, { ...init, headers: kept });
}

/** Returns the headers to send, or undefined if fetch would change, join or reject one of them. */
function plainHeaders(given: Record<string, string>): Record<string, string> | undefined {
  const headers: Record<string, string> = {};
  for (const [spelling, value] of Object.entries(given)) {
    const name = spelling.toLowerCase();
    const isPlain = typeof value === 'string' && PLAIN_VALUE.test(value);
    if (!isPlain || name in headers || MANAGED_HEADER.test(name)) return undefined;
    headers[name] = value;
  }
  headers['accept'] ??= '*/*';
  headers['user-agent'] ??= 'node'; // as fetch sends it; firewalls reject requests without one
  headers['accept-encoding'] = 'identity'; // nothing here decompresses
  return headers;
}
