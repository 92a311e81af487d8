/**
 * Messages that other programs have stored: by an import, through the gateway, or with another SDK.
 * An adapter restores its own messages exactly, and has the server convert these.
 */
import { asUnformatted, readWindow, type Limit } from './common.js';
import type { Context, WindowOptions } from '../context.js';
import { SERVER_FIELDS } from '../server-fields.js';
import { isOmittedReply } from './stand-ins.js';

type Format = NonNullable<WindowOptions['format']>;
type Fields = Record<string, unknown>;

/** A window or a page in a format. */
interface Converted {
  messages: Fields[];
  seqs?: number[];
}

/** Reads the stored messages once more, in a format. */
export type Source = (format: Format) => Promise<Converted[]>;

const PAGE = 1000;
const ROLES: Record<string, string> = { developer: 'system', model: 'assistant' };
const PLAIN_FIELDS = new Set(['id', 'role', 'content', 'parts', 'metadata', ...SERVER_FIELDS]);

export function windowSource(context: Context, limit: Limit): Source {
  return async format => [await readWindow<Fields>(context, { ...limit, ...asUnformatted(limit), format, explain: true })];
}

/** Spares the steps of a run the request of a source, while their windows have the same foreign messages. */
export class SourceCache {
  private last: { names: string; converted: Converted[] } | undefined;

  of(foreign: readonly object[], source: Source): Source {
    // A policy that shortens a message also changes its count.
    const names = (foreign as Fields[]).map(message => SERVER_FIELDS.map(name => message[name])).join();
    return async format => {
      if (this.last?.names !== names) this.last = { names, converted: await source(format) };
      return structuredClone(this.last.converted);
    };
  }
}

export function liveSource(context: Context, first: number | undefined): Source {
  return async format => {
    const pages: Converted[] = [];
    for (let fromSeq: number | null | undefined = first; fromSeq !== null; ) {
      const page: Converted & { next_seq: number | null } = await context.page<Fields>({ view: 'live', format, fromSeq, pageSize: PAGE });
      pages.push(page);
      fromSeq = page.next_seq;
    }
    return pages;
  };
}

/** Reads the positions from `start` to before `end`. Each page grows back to a question, so none splits a reply. */
export function backwardSource(context: Context, start: number, end: number): Source {
  return async format => {
    const pages: Converted[] = [];
    for (let beforeSeq = end; beforeSeq > start; ) {
      const page = await context.page<Fields>({ view: 'live', format, beforeSeq, pageSize: Math.min(beforeSeq - start, PAGE) });
      pages.unshift(page);
      beforeSeq = page.prev_seq ?? 0;
    }
    return pages;
  };
}

/**
 * Returns for each stored message what it becomes in a format, or undefined if it is the adapter's
 * own. A message that is made of several stored ones is listed with the last of them. Plain text
 * needs no request unless `always` is set, and then has a string as its `content` in every format.
 */
export async function convertForeign<S extends object>(
  stored: readonly S[],
  isOwn: (message: S) => boolean,
  format: Format,
  source: Source,
  { always = false } = {},
): Promise<(Fields[] | undefined)[]> {
  const needsServer = always || stored.some(message => !isOwn(message) && !isPlain(message as Fields));
  const converted = needsServer ? bySeq(await source(format)) : undefined;
  return stored.map(message => {
    if (isOwn(message)) return undefined;
    const text = asText(message as Fields);
    // A format may join system messages, also with the adapter's own.
    if (!converted || text.role === 'system') return [text];
    const seq = Number(text.seq ?? 0);
    const messages = converted.get(seq) ?? [];
    converted.delete(seq); // all messages of a summary share the 0
    return messages;
  });
}

/** Returns undefined if the server has ignored the format, as it does for a token that may only view. */
function bySeq(pages: Converted[]): Map<number, Fields[]> | undefined {
  if (pages.some(({ messages, seqs }) => messages.length > 0 && !seqs)) return undefined;
  const converted = new Map<number, Fields[]>();
  for (const { messages, seqs = [] } of pages) {
    for (const [n, message] of messages.entries()) {
      if (roleOf(message) === 'system') continue;
      if (isOmittedReply({ messages, seqs }, n)) continue; // the application may store a history that it has read
      if (!converted.has(seqs[n])) converted.set(seqs[n], []);
      converted.get(seqs[n])!.push(message);
    }
  }
  return converted;
}

const roleOf = ({ role }: Fields): unknown => (Object.hasOwn(ROLES, String(role)) ? ROLES[String(role)] : role);

function isPlain(message: Fields): boolean {
  const content = message.parts ?? message.content;
  const role = roleOf(message);
  const onlyText = typeof content === 'string' || (Array.isArray(content) && content.every(part => part?.type === 'text'));
  return role === 'system' || ((role === 'user' || role === 'assistant') && onlyText && Object.keys(message).every(name => PLAIN_FIELDS.has(name)));
}

/** Returns a message with only its text as content. A browser may have written its metadata, so that goes. */
export function asText({ parts, ...message }: Fields): Fields {
  const content = parts ?? message.content;
  const texts = Array.isArray(content) ? content.map(part => part?.text) : [content];
  return { ...message, metadata: undefined, role: roleOf(message), content: texts.filter(text => typeof text === 'string').join('\n\n') };
}
