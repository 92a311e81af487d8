/** Splits a transcript entry that is too large for one request over several messages. */
import type { Context } from '../context.js';
import { stringify } from '../json.js';

/** The server accepts 8 MiB in a request by default. The rest is left for the envelope. */
const MAX_MESSAGE_BYTES = 7 << 20;
/** A character takes at most 3 bytes of UTF-8, or 2 if it needs an escape. */
const CHUNK_CHARACTERS = 1 << 20;

/** A message as it is stored. The last chunk has the entry's id, and `count` says how many came before. */
export interface Chunked {
  id: string;
  metadata: { claude_chunk?: { text: string; count?: number } };
}

/** Returns the message itself if it fits a request, else its chunks. */
export function split(message: { id: string }): object[] {
  const json = stringify(message);
  if (json.length * 3 <= MAX_MESSAGE_BYTES || new TextEncoder().encode(json).length <= MAX_MESSAGE_BYTES) return [message];
  const count = Math.ceil(json.length / CHUNK_CHARACTERS) - 1;
  return Array.from({ length: count + 1 }, (_, n) => ({
    id: n === count ? message.id : chunkId(message.id, n),
    role: 'claude',
    parts: [{ type: 'entry' }],
    token_count: 0,
    metadata: { claude_chunk: { text: json.slice(n * CHUNK_CHARACTERS, (n + 1) * CHUNK_CHARACTERS), count: n === count ? count : undefined } },
  }));
}

/** Puts each split message in the place of its last chunk. The other chunks stay as they are. */
export async function join<M extends Chunked>(context: Context, messages: M[]): Promise<M[]> {
  const byId = new Map(messages.map(message => [message.id, message]));
  const joined: M[] = [];
  for (const message of messages) {
    const { text = '', count } = message.metadata.claude_chunk ?? {};
    let json = '';
    for (let n = 0; n < (count ?? 0); n++) {
      const id = chunkId(message.id, n);
      const chunk = (byId.get(id) ?? (await context.message<M>(id)))?.metadata.claude_chunk;
      if (!chunk) throw new Error(`the transcript ${context.id} lacks ${id}; remove the message ${message.id} to load the rest`);
      json += chunk.text;
    }
    joined.push(count === undefined ? message : { ...message, ...(JSON.parse(json + text) as object) });
  }
  return joined;
}

function chunkId(id: string, n: number): string {
  return `${id}:chunk-${n}`;
}
