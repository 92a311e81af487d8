/** Messages as the store has them, and as `useChat` and the model need them. */
import type { UIMessage } from 'ai';
import { asText } from './foreign.js';

/** A part of any type, as the store and the browser send it. */
export interface Part {
  type: string;
  [member: string]: any;
}

/** A message as the store has it. */
export interface Stored {
  seq: number;
  id?: string;
  role: string;
  parts?: Part[];
  content?: unknown;
  metadata?: object;
  /** The draft of the answer to this message, or of the rest of this answer. */
  answer_key?: string;
}

const STOPPED = 'The answer ended before this tool had finished.';

export const isTool = (part: Part): boolean => part.type === 'dynamic-tool' || part.type.startsWith('tool-');

/** Types of parts such as `tool_call` and `input_image`. Those of the AI SDK have an underscore only in a name. */
const FOREIGN_PART = /^(?!tool-|data-).*_|^image$/;

export const hasUIRole = ({ role }: { role?: unknown }): boolean => role === 'user' || role === 'assistant' || role === 'system';

/** Reports whether a message was stored in the format of `useChat`. */
export function isUI(message: Stored): boolean {
  const isUIPart = (part: Part) => typeof part?.type === 'string' && !FOREIGN_PART.test(part.type);
  return message.id !== undefined && hasUIRole(message) && Array.isArray(message.parts) && message.parts.every(isUIPart);
}

/** Returns a message in the format of `useChat`, or one of plain text, without the fields that the store adds. */
export function toUI<M extends UIMessage>({ seq, id, role, parts, content, metadata }: Stored): M {
  const { fastpaca_turn: _, ...own } = (metadata ?? {}) as Record<string, unknown>;
  return {
    id: id ?? `msg_${seq}`,
    role,
    ...(Object.keys(own).length > 0 && { metadata: own }),
    parts: parts ?? (typeof content === 'string' ? [{ type: 'text', text: content }] : []),
  } as unknown as M;
}

/** Returns a reply that a page has missed. Of one that another program has stored it has the text. */
export function toReply(stored: Stored): UIMessage {
  return toUI(isUI(stored) ? stored : { ...stored, parts: undefined, content: asText({ ...stored }).content });
}

/** Returns JSON that is the same for the same value, whatever the order of its members. */
export function canonical(value: unknown): string {
  return JSON.stringify(value, (_, member) =>
    member && typeof member === 'object' && !Array.isArray(member)
      ? Object.fromEntries(Object.entries(member).sort(([a], [b]) => (a < b ? -1 : 1)))
      : member,
  );
}

/** Says whether there is something to store: a model that failed at once leaves only a step. */
export const hasContent = (message: UIMessage): boolean => message.parts.some(part => part.type !== 'step-start');

/**
 * Returns an answer that ended early in a form that models accept later: a call without a result
 * would make every following request fail.
 */
export function settle<M extends UIMessage>(message: M): M {
  const parts = (message.parts as Part[])
    .filter(part => !(isTool(part) && part.state === 'input-streaming'))
    .map(part => {
      if (part.state === 'streaming') return { ...part, state: 'done' };
      if (!isTool(part)) return part;
      if (part.state === 'approval-responded' && !part.approval?.approved) return { ...part, state: 'output-denied' };
      const open = part.state === 'input-available' || part.state === 'approval-responded';
      return open ? { ...part, state: 'output-error', errorText: STOPPED } : part;
    });
  return { ...message, parts };
}

/**
 * Returns a stored answer with what the user has added to its tool calls: approvals, and results of
 * tools that run in the browser. Nothing else is taken from the browser's copy. `news` says whether
 * there was something.
 */
export function mergeTools(stored: Part[], sent: Part[]): { parts: Part[]; news: boolean } {
  let news = false;
  const parts = stored.map(part => {
    if (!isTool(part)) return part;
    const copy = sent.find(({ toolCallId }) => toolCallId === part.toolCallId);
    const waits = part.state === 'input-available' || part.state === 'approval-requested';
    if (!copy || !waits || copy.state === part.state) return part;
    const { state, output, errorText, approval } = copy;
    if (state === 'approval-responded' && part.state === 'approval-requested' && approval?.id === part.approval?.id) {
      news = true;
      const { approved, reason } = approval;
      return { ...part, state, approval: { ...part.approval, approved: approved === true, reason } };
    }
    if (part.state !== 'input-available' || !['output-available', 'output-error'].includes(state)) return part;
    news = true;
    return { ...part, state, output, errorText };
  });
  return { parts, news };
}
