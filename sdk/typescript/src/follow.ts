/** Follows a stream of events over restarts of nodes and cuts of the network. */
import { FastpacaError, unexpected } from './errors.js';
import { parseEvents } from './sse.js';
import type { RequestOptions, Transport } from './transport.js';
import { onAbort, overloadPauseOf, pauseOf, sleep } from './wait.js';

/** The server sends a ping every 30 seconds. A connection that is silent for so long is dead. */
const SILENCE_MS = 90_000;

/** What follow yields: an event with its cursor, or the news that the connection is a new one. */
export type Followed<E> = { event: E; cursor: string | undefined } | 'reopened';

/**
 * Yields the events of a path until the stream is complete. The first connection has to succeed
 * within the client's time-out. Later ones are tried for as long as it takes.
 */
export async function* follow<E extends { type: string }>(
  transport: Transport,
  path: string,
  query: RequestOptions['query'],
  signal: AbortSignal | undefined,
): AsyncGenerator<Followed<E>> {
  let cursor = query?.cursor;
  let opened = false;
  for (let round = 0; ; round++) {
    let pause: number | undefined;
    const connection = new AbortController();
    const release = signal && onAbort(signal, () => connection.abort(signal.reason));
    try {
      const options = {
        query: { ...query, cursor },
        headers: { Accept: 'text/event-stream' },
        signal: connection.signal,
        stream: true,
      };
      const response = await transport.send('GET', path, options, async answer => answer);
      if (response.status === 204) return; // the context was deleted, and we know it
      if (!response.headers.get('Content-Type')?.startsWith('text/event-stream'))
        throw unexpected(response, 'no events');
      if (opened) yield 'reopened';
      opened = true;
      for await (const { data, id } of parseEvents(bytesOf(response.body!, connection))) {
        round = 0;
        const event: E = JSON.parse(data);
        yield { event, cursor: id };
        signal?.throwIfAborted();
        cursor = id ?? cursor;
        if (event.type === 'tombstoned') return;
      }
    } catch (error) {
      signal?.throwIfAborted();
      if (!opened || (error instanceof FastpacaError && !passes(error))) throw error;
      // The call has given up in place of its next backoff, so this is the longest one.
      if (error instanceof FastpacaError && error.code === 'overloaded') pause = overloadPauseOf(Infinity);
    } finally {
      release?.();
      connection.abort();
    }
    await sleep(pause ?? pauseOf(round), signal);
  }
}

/** Says whether a stream that was open should be tried again after this error. */
function passes({ code, status }: FastpacaError): boolean {
  return code === 'no_answer' || [408, 429, 502, 503, 504].includes(status);
}

/** Yields the bytes of a body, and cuts the connection after a long silence. */
async function* bytesOf(body: ReadableStream<Uint8Array>, connection: AbortController): AsyncGenerator<Uint8Array> {
  const reader = body.getReader();
  for (;;) {
    const timer = setTimeout(() => connection.abort(new Error('the stream was silent')), SILENCE_MS);
    try {
      const { done, value } = await reader.read();
      if (done) return;
      yield value;
    } finally {
      clearTimeout(timer);
    }
  }
}
