// A conversation's events as they come.

import { contextPath, send } from './api.js';

/**
 * Reads the events of a stream of Server-Sent Events until it ends.
 * @param {ReadableStream<Uint8Array>} body
 * @returns {AsyncGenerator<any>}
 */
async function* read(body) {
  const reader = body.pipeThrough(/** @type {any} */ (new TextDecoderStream())).getReader();
  let rest = [''];
  for (;;) {
    const { value, done } = await reader.read();
    if (done) return;
    const lines = value.split('\n');
    rest.push(lines[0]); // a message may come in thousands of pieces: join them once
    if (lines.length === 1) continue;
    lines[0] = rest.join('');
    rest = [/** @type {string} */ (lines.pop())];
    for (const line of lines) if (line.startsWith('data: ')) yield JSON.parse(line.slice(6));
  }
}

/**
 * Passes on the events after a version until the stream ends, and returns whether it had opened.
 * @param {string} id
 * @param {number} version
 * @param {AbortSignal} signal
 * @param {(event: any) => void} onevent
 */
export async function follow(id, version, signal, onevent) {
  let opened = false;
  try {
    const response = await send(`${contextPath(id)}/events?drafts=true&cursor=${version}`, { signal });
    opened = response.status === 200;
    if (opened && response.body) for await (const event of read(response.body)) onevent(event);
  } catch {
    // The view's next read finds out why.
  }
  return opened;
}
