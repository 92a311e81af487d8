/** Puts back what a regenerate has removed, if no new reply comes of it. */
import { batches } from '../adapters/common.js';
import type { Stored } from './messages.js';
import { SAVE_TRIES, isCode, placeOf, type Chat, type Turn } from './turn.js';

/** Messages that are read at a time. */
const PAGE = 1000;

/** Restores the messages of `turn.removed`, unless the question has another reply or was edited. */
export async function restore(chat: Chat, turn: Turn): Promise<void> {
  if (!turn.removed) return;
  const removed = await read(chat, turn.removed);
  for (let attempt = 0; removed.length > 0; attempt++) {
    const place = await placeOf(chat, turn);
    if (!place) return;
    // The steps of the reply that has failed carry its key, and go.
    const later = place.behind.filter(message => message.answer_key !== turn.key);
    const [first, ...others] = batches([...removed, ...later]);
    try {
      await chat.context.rewrite(turn.anchor, first, { ifVersion: place.version });
    } catch (error) {
      if (!isCode(error, 'conflict') || attempt === SAVE_TRIES) throw error;
      continue;
    }
    for (const batch of others) await chat.context.append(batch);
    return;
  }
}

/** Reads messages from the log, so that one that was purged meanwhile stays purged. */
async function read(chat: Chat, seqs: number[]): Promise<Stored[]> {
  const wanted = new Set(seqs);
  const last = Math.max(...seqs);
  const bySeq = new Map<number, Stored>();
  for await (const message of chat.context.messages<Stored & { erased?: boolean }>({ view: 'log', fromSeq: Math.min(...seqs), pageSize: PAGE })) {
    if (wanted.has(message.seq) && !message.erased) bySeq.set(message.seq, message);
    if (message.seq >= last) break;
  }
  return seqs.flatMap(seq => bySeq.get(seq) ?? []);
}
