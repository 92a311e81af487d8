/** Messages as the store has them, and as `useChat` and the model need them. */
import type { UIMessage } from 'ai';
import { asText } from '../adapters/foreign.js';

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
  /** Its number, if it is a step of a reply. */
  fastpaca_step?: number;
  inserted_at?: string;
}

export const INTERRUPTED = 'This tool was interrupted, and may or may not have taken effect.';

export const isTool = (part: Part): boolean => part.type === 'dynamic-tool' || part.type.startsWith('tool-');

export const isStepStart = (part: Part): boolean => part.type === 'step-start';

/** Reports whether an id is that of the server's note for a reply that was cut. */
export const isNoteId = (id = ''): boolean => /^omitted_\d+$/.test(id);

/** Types of parts such as `tool_call` and `input_image`. Those of the AI SDK have an underscore only in a name. */
const FOREIGN_PART = /^(?!tool-|data-).*_|^image$/;

export const hasUIRole = ({ role }: { role?: unknown }): boolean => role === 'user' || role === 'assistant' || role === 'system';

/** Reports whether a message was stored in the format of `useChat`. */
export function isUI(message: Stored): boolean {
  const isUIPart = (part: Part) => typeof part?.type === 'string' && !FOREIGN_PART.test(part.type);
  return message.id !== undefined && hasUIRole(message) && Array.isArray(message.parts) && message.parts.every(isUIPart);
}

/** Reports whether a message has the record of a model call. */
export const hasRecord = ({ metadata }: Stored): boolean => 'fastpaca_turn' in (metadata ?? {});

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

/** Returns stored messages as `useChat` has them: the steps of a reply are one message. */
export function joinSteps(stored: Stored[]): UIMessage[] {
  const messages: UIMessage[] = [];
  for (const message of stored.map(toUI)) {
    const last = messages.at(-1);
    const continues = message.role === 'assistant' && last?.role === 'assistant' && last.id === message.id;
    if (continues) messages[messages.length - 1] = { ...message, parts: [...last.parts, ...message.parts] };
    else messages.push(message);
  }
  return messages;
}

/** Returns a reply that a page has missed. Of one that another program has stored it has the text. */
export function toReply(stored: Stored): UIMessage {
  return toUI(isUI(stored) ? stored : { ...stored, parts: undefined, content: asText({ ...stored }).content });
}

/** Says whether there is something to store: a model that failed at once leaves only a step. */
export const hasContent = (message: UIMessage): boolean => message.parts.some(part => !isStepStart(part));

/** Gives up the approved calls of a writer that has died. They may have run, and must not run again. */
export function abandonApproved(parts: Part[]): Part[] {
  const isApproved = (part: Part) => part.state === 'approval-responded' && part.approval?.approved;
  return parts.map(part => (isApproved(part) ? { ...part, state: 'output-error', errorText: INTERRUPTED } : part));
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
