/** Sends one request with undici's `dispatch`, and collects its response without streams. */
import { Buffer, constants } from 'node:buffer';
import { type Dispatcher, getGlobalDispatcher, util } from 'undici';
import type { TextResponse } from './text-fetch.js';
import { onAbort } from './wait.js';

/** A longer body would not fit into a string. */
const MAX_BODY_BYTES = constants.MAX_STRING_LENGTH;

const decoder = new TextDecoder();

/** The headers of a response, with names in lower case. */
type Fields = Record<string, string | string[] | undefined>;

interface Request {
  method: string;
  headers: Record<string, string>;
  body: string | undefined;
}

/** Resolves when the head of the response has arrived, and follows no redirect. Its errors are those of fetch. */
export function dispatch(url: URL, { method, headers, body }: Request, signal?: AbortSignal | null): Promise<TextResponse> {
  signal?.throwIfAborted();
  const handler = new Handler(url, signal);
  const options = { origin: url.origin, path: url.pathname + url.search, method: method as Dispatcher.HttpMethod, headers, body };
  try {
    getGlobalDispatcher().dispatch(options, handler);
  } catch (cause) {
    handler.onError(cause as Error);
  }
  return handler.head.promise;
}

/** Gets the events of one request. It has the methods of undici 6, and those that replace them since undici 7. */
class Handler {
  readonly head = Promise.withResolvers<TextResponse>();
  /** Set once the head has arrived. */
  private body: PromiseWithResolvers<string> | undefined;
  private readonly chunks: Uint8Array[] = [];
  private size = 0;
  /** Closes the connection. It is set once the request has one. */
  private cancel: ((reason: Error) => void) | undefined;
  private readonly release: (() => void) | undefined;

  constructor(
    private readonly url: URL,
    private readonly signal: AbortSignal | null | undefined,
  ) {
    this.release = signal ? onAbort(signal, () => this.abort(signal.reason)) : undefined;
  }

  onConnect(cancel: (reason: Error) => void): void {
    this.cancel = cancel;
    // The caller has given up while the connection was being made, so the request must not be sent.
    if (this.signal?.aborted) cancel(this.signal.reason);
  }

  onHeaders(status: number, lines: Buffer[], _resume: unknown, statusText: string): boolean {
    this.onResponseStart(undefined, status, util.parseHeaders(lines), statusText);
    return true;
  }

  onData(chunk: Uint8Array): boolean {
    this.size += chunk.length;
    if (this.size > MAX_BODY_BYTES) {
      this.abort(new RangeError(`the response is larger than ${MAX_BODY_BYTES} bytes; request a smaller page`));
      return false;
    }
    this.chunks.push(chunk);
    return true;
  }

  onComplete(): void {
    this.release?.();
    const { chunks } = this;
    this.body?.resolve(decoder.decode(chunks.length === 1 ? chunks[0] : Buffer.concat(chunks)));
  }

  onError(cause: Error): void {
    this.fail(new TypeError(this.body ? 'terminated' : 'fetch failed', { cause }));
  }

  onRequestStart(controller: { abort(reason: Error): void }): void {
    this.onConnect(reason => controller.abort(reason));
  }

  onResponseStart(_controller: unknown, status: number, fields: Fields, statusText = ''): void {
    if (status < 200) return; // such as 103 Early Hints; the response is still to come
    this.body = Promise.withResolvers();
    const text = this.body.promise;
    text.catch(() => {}); // nobody reads the body of a redirect
    this.head.resolve({
      ok: status < 300,
      status,
      statusText,
      type: 'basic',
      url: this.url.href,
      headers: { get: name => valueOf(fields, name) },
      body: null,
      bodyUsed: false,
      text: () => text,
    });
  }

  onResponseData(_controller: unknown, chunk: Uint8Array): void {
    this.onData(chunk);
  }

  onResponseEnd(): void {
    this.onComplete();
  }

  onResponseError(_controller: unknown, cause: Error): void {
    this.onError(cause);
  }

  private abort(reason: Error): void {
    this.fail(reason);
    this.cancel?.(reason);
  }

  private fail(reason: unknown): void {
    this.release?.();
    (this.body ?? this.head).reject(reason);
  }
}

/** Returns a header as Headers.get does. */
function valueOf(fields: Fields, name: string): string | null {
  const value = fields[name.toLowerCase()];
  return Array.isArray(value) ? value.join(', ') : (value ?? null);
}
