// Requests to the server that this page comes from, and to no other.

import { parseExact } from './exact.js';

const keyName = 'fastpaca.key';
const requestTimeout = 30_000;

/** The API key or token. It lives as long as the tab. */
export const key = {
  get: () => sessionStorage.getItem(keyName) ?? '',
  /** @param {string} value */
  set: value => (value ? sessionStorage.setItem(keyName, value) : sessionStorage.removeItem(keyName)),
};

/** An answer of the server that is not a success, or none at all (status 0). */
export class ApiError extends Error {
  /**
   * @param {number} status
   * @param {any} body
   */
  constructor(status, body) {
    super(body?.message ?? `The server returned ${status}.`);
    this.status = status;
    this.body = body;
  }

  /**
   * Whether an error is the fault of the request, so that repeating it will not help.
   * @param {unknown} error
   */
  static isRejection(error) {
    return error instanceof ApiError && [400, 403, 414, 422, 431].includes(error.status);
  }
}

/**
 * Turns a path of the API into a URL, also behind a proxy that serves the console below a path.
 * @param {string} path
 */
export const address = path => new URL(path.replace(/^\//, ''), document.baseURI.replace(/#.*/, '')).href;

/**
 * The command that requests a path, with a placeholder for the key if the page has needed one.
 * @param {string} path
 * @param {string} [method]
 */
export function curl(path, method) {
  const words = ['curl', method && `-X ${method}`, `'${address(path).replace(/'/g, '%27')}'`, key.get() && '-H "Authorization: Bearer $FASTPACA_API_KEY"'];
  return words.filter(Boolean).join(' ');
}

/**
 * Sends a request and returns the response, whatever its status. Without a signal, it has a timeout.
 * @param {string} path
 * @param {RequestInit} [init]
 */
export async function send(path, init = {}) {
  const headers = new Headers(init.headers);
  if (key.get()) headers.set('Authorization', 'Bearer ' + key.get());
  const signal = init.signal ?? AbortSignal.timeout(requestTimeout);
  return fetch(address(path), { ...init, headers, signal, credentials: 'omit', cache: 'no-store' }).catch(failWithoutResponse);
}

/** @returns {never} */
function failWithoutResponse() {
  throw new ApiError(0, { message: 'The server does not respond. It may be restarting.' });
}

/**
 * Calls the API and returns the text of the response. A 401 also asks for the key.
 * @param {string} method
 * @param {string} path
 * @param {unknown} [body]
 * @param {AbortSignal} [signal]
 * @param {Record<string, string>} [headers]
 */
async function callForText(method, path, body, signal, headers = {}) {
  const limit = AbortSignal.timeout(requestTimeout);
  const response = await send(path, {
    method,
    signal: signal ? AbortSignal.any([signal, limit]) : limit,
    headers: body === undefined ? headers : { ...headers, 'Content-Type': 'application/json' },
    body: body === undefined ? undefined : JSON.stringify(body),
  });
  const text = await response.text().catch(failWithoutResponse);
  if (response.ok) return text;
  if (response.status === 401) window.dispatchEvent(new Event('key-wanted'));
  if (response.status === 503 && await isRemoved()) throw new ApiError(503, { message: 'This node was removed. Its Cluster page names the others.' });
  throw new ApiError(response.status, parse(text, response.status));
}

/** A removed node says of each shard that it has no leader, and that will not pass. */
async function isRemoved() {
  const health = await send('/health/ready').then(response => response.json()).catch(() => undefined);
  return health?.reason === 'removed';
}

/**
 * @param {string} text
 * @param {number} status
 */
function parse(text, status) {
  try {
    return text ? parseExact(text) : undefined;
  } catch {
    throw new ApiError(status, { message: `The response is not JSON (status ${status}). Is there a proxy in between?` });
  }
}

/**
 * Calls the API and returns the JSON of the response.
 * @param {Parameters<typeof callForText>} request
 * @returns {Promise<any>}
 */
export const call = async (...request) => parse(await callForText(...request), 200);

/** @param {string} path */
export const getText = path => callForText('GET', path);

/**
 * @param {string} path
 * @param {AbortSignal} [signal]
 */
export const get = (path, signal) => call('GET', path, undefined, signal);

/** @param {string} id */
export const contextPath = id => '/v1/contexts/' + encodeURIComponent(id);
