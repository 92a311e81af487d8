/**
 * Items of the OpenAI Agents SDK as messages. A message has the form of OpenAI's Responses, which
 * the server can show to any model. Members that only the Agents SDK knows are in
 * `metadata.agents`.
 */
import type { AgentInputItem } from '@openai/agents';
import { convertForeign, type Source } from '../adapters/foreign.js';
import { withoutStoreFields } from '../server-fields.js';
import { countOf } from './resent.js';
import { responsesForm, restore, skeletonOf, type Skeleton } from './responses.js';

type Members = Record<string, any>;

/** A message of the server. Other programs may have written it. */
export interface StoredItem extends Members {
  seq?: number;
  metadata?: { agents?: Hidden };
}

interface Hidden {
  /** Members of the item, in addition to those of the message. */
  item?: Members;
  /** The same for each part of its content or output. */
  parts?: Members[];
  /** The item has a plain text as output, not an object with it. */
  plain?: true;
  /** `item` is the whole item, not an addition to the message. */
  whole?: true;
  /** With `whole`: strings of the item that are stored in the message. */
  shared?: Skeleton['shared'];
  /** The message begins what an operation wrote, and has its id: a hash of the operation. */
  operation?: string;
}

const CHARACTERS_PER_TOKEN = 4;
/** An inline image counts as this many characters. */
const MEDIA_CHARACTERS = 6000;

export function toMessage(item: AgentInputItem): Members {
  return { token_count: countOf(item), ...storedForm(item) };
}

function storedForm(item: AgentInputItem): Members {
  const { providerData, ...rest } = item as Members;
  const hidden: Hidden = { item: { providerData } };
  const about = { metadata: { agents: hidden } };
  if (rest.type === 'function_call') {
    const { callId, ...call } = rest;
    return { ...call, call_id: callId, ...about };
  }
  if (rest.type === 'function_call_result' && isOutput(rest.output)) {
    const { callId, name, output, ...result } = rest;
    hidden.item!.name = name;
    if (typeof output === 'string') hidden.plain = true;
    const shown = Array.isArray(output) ? showParts(output, hidden) : (output.text ?? output);
    return { ...result, type: 'function_call_output', call_id: callId, output: shown, ...about };
  }
  if ((rest.type ?? 'message') === 'message' && typeof rest.role === 'string') {
    if (typeof rest.content === 'string') return { ...rest, ...about };
    if (rest.content?.length > 0) return { ...rest, content: showParts(rest.content, hidden), ...about };
  }
  const shown = responsesForm(item);
  if (shown) return { ...shown, metadata: { agents: { ...skeletonOf(item, shown), whole: true } } };
  // The server cannot count what is in the metadata.
  return { role: 'agents', parts: [{ type: 'item' }], token_count: tokensOf(item), metadata: { agents: { item, whole: true } } };
}

/**
 * Leaves out the oldest exchanges of a window until it fits. Version 0.2 stored all items but
 * messages and function calls in the metadata, where the server counted them as nearly nothing.
 */
export function fitOldItems(window: StoredItem[], budgetTokens: number): StoredItem[] {
  const costs = window.map(costOf);
  if (costs.every((cost, n) => cost === (window[n].token_count ?? 0))) return window;
  const isPinned = ({ role, seq }: StoredItem) => role === 'system' || seq === undefined; // or a summary
  let used = costs.reduce((sum, cost) => sum + cost, 0);
  let start = 0;
  for (const [n, message] of window.entries()) {
    if (message.role === 'user') start = n;
    if (message.role === 'user' && used <= budgetTokens) break;
    if (!isPinned(message)) used -= costs[n];
  }
  return window.filter((message, n) => n >= start || isPinned(message));
}

/** Returns the tokens of a stored item. */
export function costOf({ role, token_count = 0, metadata }: StoredItem): number {
  return role === 'agents' ? Math.max(token_count, tokensOf(metadata?.agents?.item)) : token_count;
}

/** Estimates the tokens of an item. Inline images and encrypted reasoning are not text. */
function tokensOf(item: unknown): number {
  const text = JSON.stringify(item ?? '', (name, value) => {
    if (name === 'encrypted_content' || name === 'encryptedContent') return undefined;
    return typeof value === 'string' && value.startsWith('data:') ? ' '.repeat(Math.min(value.length, MEDIA_CHARACTERS)) : value;
  });
  return Math.ceil(text.length / CHARACTERS_PER_TOKEN);
}

/** Gives a message the id of an operation. */
export function markOperation(message: Members, id: string, operation: string): Members {
  const { agents } = message.metadata;
  const item = agents.whole ? agents.item : { ...agents.item, id: message.id };
  return { ...message, id, metadata: { agents: { ...agents, item, operation } } };
}

/** Returns the items of stored messages. The server converts those of other programs, which `source` reads. */
export async function itemsOf(stored: StoredItem[], source: Source): Promise<AgentInputItem[]> {
  return (await itemsOfEach(stored, source)).flat();
}

/** Like `itemsOf`, with a list for each message. */
export async function itemsOfEach(stored: StoredItem[], source: Source): Promise<AgentInputItem[][]> {
  const converted = await convertForeign(stored, ({ metadata }) => Boolean(metadata?.agents), 'responses', source);
  const names = new Map<string, string>();
  return stored.map((message, n) => converted[n]?.flatMap(item => fromResponses(item, names)) ?? [fromMessage(message)]) as AgentInputItem[][];
}

/** Returns the item of a message that this module has made. */
function fromMessage(stored: StoredItem): Members {
  const message = withoutStoreFields(stored);
  const hidden = stored.metadata!.agents!;
  if (hidden.whole) return restore({ item: hidden.item!, shared: hidden.shared ?? [] }, message);
  const { id, ...own } = message;
  const item: Members = { ...(hidden.operation ? own : message), ...hidden.item };
  if (item.type === 'function_call' || item.type === 'function_call_output') {
    item.callId = item.call_id;
    delete item.call_id;
  }
  if (Array.isArray(item.content)) item.content = readParts(item.content, hidden);
  if (item.type === 'function_call_output') {
    item.type = 'function_call_result';
    if (Array.isArray(item.output)) item.output = readParts(item.output, hidden);
    else if (!hidden.plain) item.output = { type: 'text', text: item.output };
  }
  return item;
}

/** Gives an item of Responses the names that the Agents SDK has for its fields. `names` has the tools of earlier calls. */
function fromResponses(item: Members, names: Map<string, string>): Members[] {
  const { type, id, role, call_id: callId, output, content } = item;
  const status = item.status ?? 'completed';
  switch (type) {
    case 'function_call':
      names.set(callId, item.name);
      return [{ type, id, callId, name: item.name, arguments: item.arguments, status }];
    case 'function_call_output': {
      const shown = Array.isArray(output) ? readParts(output, {}) : { type: 'text', text: output };
      return [{ type: 'function_call_result', callId, name: names.get(callId) ?? callId, status, output: shown }];
    }
    case 'reasoning': {
      const summary = (item.summary ?? []).map(({ text }: Members) => ({ type: 'input_text', text }));
      return [{ type, id, content: summary, providerData: { encrypted_content: item.encrypted_content } }];
    }
  }
  if (!content || !['user', 'assistant', 'system'].includes(role)) return [];
  if (role !== 'assistant') return [{ type: 'message', role, content: Array.isArray(content) ? readParts(content, {}) : content }];
  const parts: Members[] = Array.isArray(content) ? content : [{ text: content }];
  return [{ type: 'message', role, status, content: parts.map(({ text, refusal }) => ({ type: 'output_text', text: text ?? refusal })) }];
}

function isOutput(output: any): boolean {
  if (Array.isArray(output)) return output.length > 0;
  return typeof output === 'string' || (output?.type === 'text' && Object.keys(output).length === 2);
}

/** Files have other names in Responses. */
function showParts(parts: Members[], hidden: Hidden): Members[] {
  hidden.parts = parts.map(({ providerData }) => ({ providerData }));
  return parts.map(({ providerData, image, file, ...part }) => {
    if (typeof image === 'string') return { ...part, image_url: image };
    if (typeof file === 'string') return { ...part, file_data: file };
    if (file?.url) return { ...part, file_url: file.url };
    return { ...part, file_id: (image ?? file)?.id };
  });
}

function readParts(parts: Members[], { parts: more = [] }: Hidden): Members[] {
  return parts.map(({ image_url, file_data, file_url, file_id, ...part }, i) => {
    const read = { ...part, ...more[i] };
    if (image_url !== undefined) read.image = image_url;
    if (file_data !== undefined) read.file = file_data;
    if (file_url !== undefined) read.file = { url: file_url };
    if (file_id !== undefined) read[part.type === 'input_image' ? 'image' : 'file'] = { id: file_id };
    return read;
  });
}
