// What a message says, whichever provider's form it has. docs/messages.md lists the forms.

import { cut } from './dom.js';

/**
 * A part of a message as people read it. id joins a tool call with its result. source is the URL of a file.
 * @typedef {{kind: 'text' | 'call' | 'result' | 'reasoning' | 'file' | 'other', text: string, name?: string, id?: string,
 *   failed?: boolean, source?: string}} Block
 */

/** @param {unknown} value */
const plain = value => (typeof value === 'string' ? value : value === undefined ? '' : JSON.stringify(value));

/**
 * The text of a tool's result, which providers wrap in one to three layers.
 * @param {any} value
 * @returns {string}
 */
function resultText(value) {
  if (Array.isArray(value) && value.length && value.every(part => typeof part?.text === 'string')) return value.map(part => part.text).join('\n');
  if (value && typeof value === 'object' && !Array.isArray(value)) {
    const names = Object.keys(value);
    if (names.length === 1 && 'output' in value) return resultText(value.output);
    if (names.length === 2 && 'type' in value && 'value' in value) return resultText(value.value);
  }
  return plain(value);
}

/**
 * @param {any} p
 * @returns {Block[]}
 */
function toolBlocks(p) {
  const id = p.tool_call_id ?? p.toolCallId ?? p.tool_use_id ?? p.toolUseId ?? p.call_id ?? p.id;
  const name = p.name ?? p.toolName ?? p.tool_name ?? p.function?.name ?? (/^tool-(?!call|result)/.test(p.type) ? p.type.slice(5) : undefined);
  const given = p.payload ?? p.input ?? p.args ?? p.arguments ?? p.function?.arguments;
  const got = p.output ?? p.result ?? p.response ?? p.content ?? p.errorText;
  /** @type {Block[]} */
  const blocks = [];
  if (!/result|output|response/.test(p.type)) blocks.push({ kind: 'call', name: name ?? 'tool', id, text: plain(given) });
  const failed = Boolean(p.is_error ?? p.isError) || p.status === 'error' || p.state === 'output-error' || String(p.output?.type).startsWith('error');
  const files = Array.isArray(got) ? got.filter(part => sourceOf(part)) : [];
  const rest = files.length ? got.filter((/** @type {any} */ part) => !files.includes(part)) : got;
  if (got !== undefined) blocks.push({ kind: 'result', name, id, text: resultText(rest), failed }, ...files.flatMap(partBlocks));
  return blocks;
}

/**
 * The URL of the file in a part; a data URL if the part has the file itself.
 * @param {any} p
 * @returns {string | undefined}
 */
function sourceOf(p) {
  if (!/image|file|media/.test(p?.type) && !p?.inlineData && !p?.image) return undefined;
  const value = p.image_url?.url ?? p.image_url ?? p.url ?? p.source?.url ?? p.source?.data ?? p.inlineData?.data ?? p.image?.source?.bytes ?? p.image ?? p.data ?? p.base64;
  if (typeof value !== 'string') return undefined;
  const type = p.source?.media_type ?? p.inlineData?.mimeType ?? p.mediaType ?? p.mimeType ?? p.mime_type ?? `image/${p.image?.format ?? 'png'}`;
  return /^(data|https?):/.test(value) ? value : `data:${type};base64,${value}`;
}

/**
 * @param {any} p A part of a message.
 * @returns {Block[]}
 */
function partBlocks(p) {
  if (typeof p === 'string') return [{ kind: 'text', text: p }];
  if (!p || typeof p !== 'object') return [{ kind: 'other', text: plain(p) }];
  const type = String(p.type ?? '');
  if (/reasoning|thinking/.test(type) || p.thought || p.reasoningContent) {
    const summary = Array.isArray(p.summary) ? p.summary.map((/** @type {any} */ s) => s?.text ?? '').join('\n') : undefined;
    return [{ kind: 'reasoning', text: plain(p.thinking ?? p.text ?? summary ?? p.reasoningContent?.reasoningText?.text ?? '') }];
  }
  if (p.functionCall) return [{ kind: 'call', name: p.functionCall.name, id: p.functionCall.id, text: plain(p.functionCall.args) }];
  if (p.functionResponse) return [{ kind: 'result', name: p.functionResponse.name, id: p.functionResponse.id, text: resultText(p.functionResponse.response), failed: Boolean(p.functionResponse.response?.error) }];
  if (p.toolUse) return toolBlocks({ ...p.toolUse, type: 'tool_use' });
  if (p.toolResult) return toolBlocks({ ...p.toolResult, type: 'tool_result' });
  if (/^(dynamic-)?tool|^function_call/.test(type)) return toolBlocks(p);
  if (typeof p.text === 'string') return [{ kind: 'text', text: p.text }];
  if (typeof p.refusal === 'string') return [{ kind: 'text', text: p.refusal }];
  if (/image|file|audio|video|document/.test(type) || p.inlineData || p.fileData || p.image || p.document) {
    return [{ kind: 'file', text: plain(p.filename ?? p.name ?? p.title ?? (/image/.test(type) ? 'image' : type || 'file')), source: sourceOf(p) }];
  }
  return [{ kind: 'other', text: type === 'step-start' ? '' : type || plain(p) }];
}

/** @type {Map<string, string>} */
const langChainRoles = new Map([['human', 'user'], ['ai', 'assistant'], ['system', 'system'], ['tool', 'tool'], ['function', 'tool']]);

/**
 * A message of LangChain, which has its role in its type, in the form of Chat Completions.
 * Others are returned as they are.
 * @param {any} message
 */
function fromLangChain(message) {
  if (message.role) return message;
  const type = message.type === 'constructor' && Array.isArray(message.id) ? message.id.at(-1) : message.type;
  const fields = message.kwargs ?? message.data ?? message;
  const role = fields.role ?? langChainRoles.get(String(type).replace(/Message(Chunk)?$/, '').toLowerCase());
  return role ? { ...fields, role, content: fields.content ?? fields.content_blocks } : message;
}

/**
 * The parts of a message in order.
 * @param {any} stored
 * @returns {Block[]}
 */
export function blocks(stored) {
  if (stored.erased) return [{ kind: 'other', text: 'purged' }];
  const message = fromLangChain(stored);
  if (message.role === 'tool' && message.tool_call_id) {
    return [{ kind: 'result', id: message.tool_call_id, name: message.name, text: resultText(message.content), failed: message.status === 'error' }];
  }
  if (!message.role && message.type) return partBlocks(message);
  const content = message.parts ?? message.content ?? [];
  const list = (Array.isArray(content) ? content : [content]).flatMap(partBlocks);
  // LangChain lists a call again that is in the content, and only there always with its input.
  const calls = (message.tool_calls ?? []).flatMap((/** @type {any} */ call) => toolBlocks({ ...call, type: 'tool_call' }));
  const listed = new Set(calls.map((/** @type {Block} */ call) => call.id));
  const images = Array.isArray(message.images) ? message.images.filter((/** @type {unknown} */ data) => typeof data === 'string') : [];
  return [
    ...list.filter(block => block.kind !== 'call' || !block.id || !listed.has(block.id)),
    ...images.flatMap((/** @type {string} */ data) => partBlocks({ type: 'image', data })),
    ...calls,
  ];
}

/** @param {any} message */
export const roleOf = message => String(fromLangChain(message).role ?? (/output/.test(message.type) ? 'tool' : message.type === 'function_call' ? 'assistant' : message.type) ?? 'message');

const previewLength = 280;

/**
 * What stays in memory of a message, so that a conversation of any size can be looked through.
 * @typedef {{seq?: number, role: string, tokens: number, at: string, id?: string, size: number, blocks: Block[]}} Preview
 */

/**
 * @param {any} message
 * @returns {Preview}
 */
export function preview(message) {
  const all = blocks(message);
  return {
    seq: message.seq, role: roleOf(message), tokens: message.token_count ?? 0, at: message.inserted_at, id: message.id,
    size: all.reduce((sum, block) => sum + block.text.length, 0),
    blocks: all.slice(0, 8).map(block => ({ ...block, source: undefined, text: cut(block.text.slice(0, 2 * previewLength).replace(/\s+/g, ' ').trim(), previewLength) })),
  };
}
