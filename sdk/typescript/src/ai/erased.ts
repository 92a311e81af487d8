/** Keeps `saveChat` from storing a chat again that was erased since `loadChat` has read it for a reply. */
import type { UIMessage } from 'ai';
import { realTransportOf } from '../adapters/common.js';
import { refuse, type Chat } from './turn.js';

/** An older load was for a program that keeps its messages, and may continue a chat that has expired since. */
const MAX_REPLY_MS = 15 * 60_000;

/**
 * Each load, by the object of its newest message. An id would also match the messages of a page, which begins its run
 * after the load, and may continue a chat that has expired or begin a new one with the same greeting.
 */
const loads = new WeakMap<UIMessage, { chat: string; at: number }>();

/** The name includes the store, since a program may move a chat to another one. */
const nameOf = ({ context }: Chat): string => realTransportOf(context)?.urlOf(`/${context.id}`) ?? context.id;

export function noteLoad(chat: Chat, messages: readonly UIMessage[]): void {
  const newest = messages.at(-1);
  if (newest) loads.set(newest, { chat: nameOf(chat), at: Date.now() });
}

/** Fails if the messages for a missing chat are a load of it and the first reply to that. */
export function rejectErased(chat: Chat, messages: readonly UIMessage[]): void {
  const isLoaded = (message: UIMessage): boolean => {
    const load = loads.get(message);
    return load?.chat === nameOf(chat) && load.at > Date.now() - MAX_REPLY_MS;
  };
  const newest = messages.map(isLoaded).lastIndexOf(true);
  if (newest < 0) return;
  const roles = messages.slice(newest).map(({ role }) => role);
  // A list without a new reply to a question is a copy. One with several replies is from a later run.
  const endsInFirstReply = roles.indexOf('assistant', 1) === roles.length - 1;
  if (!endsInFirstReply || !roles.includes('user')) return;
  const problem = 'saveChat: the chat was deleted or has expired since loadChat read it, so nothing was saved; set replace: true to store it again';
  throw refuse(404, 'context_not_found', problem);
}
