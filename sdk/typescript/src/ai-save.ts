/** Makes the stored conversation what a list of messages says, with as few writes as possible. */
import type { UIMessage } from 'ai';
import { batches } from './adapters.js';
import { canonical, hasContent, settle } from './ai-messages.js';
import { isCode, refuse, type Chat, type Shown } from './ai-turn.js';
import type { ContextConfig } from './types.js';

/** Times that a save begins again because somebody else has written. */
const TRIES = 20;

/** Saves `sent` as the end of the chat, or with `replace` as all of it. */
export async function save(chat: Chat, sent: readonly UIMessage[], config?: ContextConfig, replace = false): Promise<void> {
  if (sent.length === 1 && sent[0]!.role === 'assistant' && !sent[0]!.id) throw unrelated();
  const wanted = sent.map((message, n) => (n === sent.length - 1 ? message : settle(message)));
  const messages = wanted
    .filter(message => message.role !== 'assistant' || hasContent(message))
    // Without generateMessageId the reply has no id. The next save brings the browser's.
    .map(message => (message.id ? message : { ...message, id: crypto.randomUUID() }));
  // A reply that failed at once is no request to clear the chat.
  if (messages.length === 0 && sent.length > 0 && !replace) return;
  for (let attempt = 0; ; attempt++) {
    const { shown, version } = await chat.load(1);
    const start = replace ? 0 : await startOf(chat, messages, shown);
    try {
      return await write(chat, messages, shown.slice(start), version, config);
    } catch (error) {
      if (!isCode(error, 'conflict') || attempt === TRIES) throw error;
    }
  }
}

/** Returns the place in the stored chat where `messages` begin. What is before it stays. */
async function startOf(chat: Chat, messages: UIMessage[], stored: Shown[]): Promise<number> {
  if (messages.length === 0 || stored.length === 0) return 0;
  const places = new Map(stored.map(({ message }, n) => [message.id, n]));
  const shared = messages.findIndex(({ id }) => places.has(id));
  if (shared >= 0) {
    // New messages before the first shared one replace the stored ones only if they cover them all.
    const place = places.get(messages[shared]!.id)!;
    return place <= shared ? 0 : place;
  }
  // A list that begins with the first message that the chat ever had is a whole chat, too.
  if ((await chat.context.message(1))?.id === messages[0]!.id) return 0;
  throw unrelated();
}

function unrelated(): Error {
  const advice = 'pass originalMessages with the whole chat to toUIMessageStreamResponse, or set replace: true to overwrite it';
  return refuse(400, 'invalid_message', `saveChat: the messages share no id with the stored chat, so nothing was saved; ${advice}`);
}

async function write(chat: Chat, messages: UIMessage[], stored: Shown[], version: number, config?: ContextConfig): Promise<void> {
  const isChanged = (message: UIMessage, n: number) => canonical(message) !== canonical(stored[n]!.message);
  // Another program's message may have no id or span several, so it cannot be replaced in place.
  const differs = messages.findIndex((message, n) => message.id !== stored[n]?.message.id || (stored[n]!.foreign && isChanged(message, n)));
  const same = differs < 0 ? messages.length : differs;
  const changed = messages.slice(0, same).filter(isChanged);
  const added = [...batches(messages.slice(same))];
  let ifVersion = stored.length > 0 ? version : undefined;
  if (stored.length > same) {
    ({ version: ifVersion } = await chat.context.rewrite(stored[same]!.seq, added.shift(), { ifVersion }));
  }
  for (const batch of [...batches(changed), ...added]) {
    ({ version: ifVersion } = await chat.context.upsert(batch, { create: true, context: config, ifVersion }));
  }
}
