/**
 * Gives reasoning, shell, computer, patch and hosted tool items of the Agents SDK their form in
 * OpenAI's Responses API. Only in that form does the server count their tokens, and keep a call
 * together with its result and its reasoning.
 */
import { rawReasoningOf } from './resent.js';
import { stringify } from '../json.js';

type Fields = Record<string, unknown>;
type Path = (string | number)[];

/** An item without its long strings, and the paths of each in the item and in the message. */
export interface Skeleton {
  item: Fields;
  shared: [inItem: Path, inMessage: Path][];
}

/** Shorter strings are simply stored twice. */
const MIN_SHARED_LENGTH = 100;
const HOSTED_TYPE = /^(web_search_call|file_search_call|code_interpreter_call|image_generation_call|mcp_(call|list_tools|approval_request|approval_response))$/;
const RENAMED: Record<string, string> = {
  callId: 'call_id',
  exitCode: 'exit_code',
  maxOutputLength: 'max_output_length',
  moveTo: 'move_to',
  timeoutMs: 'timeout_ms',
};

/** Returns the Responses form of an item, or undefined if it has none. */
export function responsesForm(item: Fields): Fields | undefined {
  const { id, status } = item;
  const provider = (item.providerData ?? {}) as Fields;
  const output = (item.output ?? {}) as Fields;
  switch (item.type) {
    case 'reasoning': {
      const content = rawReasoningOf(item).map(text => ({ type: 'reasoning_text', text }));
      return {
        type: 'reasoning',
        id,
        summary: textsOf(item.content).map(text => ({ type: 'summary_text', text })),
        content: content.length > 0 ? content : undefined,
        encrypted_content: provider.encrypted_content ?? provider.encryptedContent,
      };
    }
    case 'computer_call_result':
      return { type: 'computer_call_output', id, call_id: item.callId, output: { type: 'computer_screenshot', image_url: output.data } };
    case 'function_call_result':
      return { type: 'function_call_output', id, call_id: item.callId, output: outputOf(output) };
    case 'hosted_tool_call': {
      const type = provider.type ?? item.name;
      const result = type === 'image_generation_call' ? { result: item.output } : { output: item.output };
      return typeof type === 'string' && HOSTED_TYPE.test(type) ? { id, status, ...result, ...provider, type } : undefined;
    }
    case 'tool_search_call':
    case 'tool_search_output':
      return { ...item, providerData: undefined, callId: undefined, call_id: item.call_id ?? item.callId ?? provider.call_id };
    case 'compaction':
    case 'computer_call':
    case 'shell_call':
    case 'shell_call_output':
    case 'apply_patch_call':
    case 'apply_patch_call_output':
      return renamed(item) as Fields;
    default:
      return undefined;
  }
}

function textsOf(parts: unknown): unknown[] {
  return Array.isArray(parts) ? parts.map((part: Fields) => part.text) : [];
}

/** Converts a function's output that is a single text, image or file. */
function outputOf({ type, text, image, file }: Fields): unknown {
  if (type !== 'image' && type !== 'file') return text ?? '';
  const source = image ?? file;
  const { data, url, fileId, id, mediaType, filename } = (typeof source === 'string' ? { url: source } : (source ?? {})) as Fields;
  const location = typeof data === 'string' && !data.startsWith('data:') ? `data:${mediaType};base64,${data}` : (data ?? url);
  const field = type === 'image' ? 'image_url' : /^https?:/.test(String(location)) ? 'file_url' : 'file_data';
  return [{ type: `input_${type}`, [field]: typeof location === 'string' ? location : undefined, file_id: fileId ?? id, filename }];
}

function renamed(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(renamed);
  if (typeof value !== 'object' || value === null) return value;
  const fields = Object.entries(value).filter(([name]) => name !== 'providerData');
  return Object.fromEntries(fields.map(([name, field]) => [Object.hasOwn(RENAMED, name) ? RENAMED[name] : name, renamed(field)]));
}

/** Returns what must be stored beside `message` to restore `item` exactly. */
export function skeletonOf(item: Fields, message: Fields): Skeleton {
  const places = new Map<string, Path>();
  mapStrings(message, [], (text, path) => {
    places.set(text, path);
    return text;
  });
  const shared: Skeleton['shared'] = [];
  const rest = mapStrings(JSON.parse(stringify(item)), [], (text, path) => {
    const place = text.length >= MIN_SHARED_LENGTH && places.get(text);
    if (place) shared.push([path, place]);
    return place ? '' : text;
  });
  return { item: rest as Fields, shared };
}

/** Restores an item. A policy may have shortened the message's texts or replaced them by a note. */
export function restore({ item, shared }: Skeleton, message: Fields): Fields {
  const places = new Map(shared.map(([inItem, inMessage]) => [JSON.stringify(inItem), inMessage]));
  const restored = mapStrings(item, [], (text, path) => {
    const place = places.get(JSON.stringify(path));
    const value = place?.reduce<unknown>((part, step) => (typeof part === 'string' ? part : (part as Fields | undefined)?.[step]), message);
    return typeof value === 'string' ? value : text;
  }) as Fields;
  if (item.type !== 'shell_call_output' || message.type !== item.type) return restored;
  if (JSON.stringify(renamed(restored.output)) === JSON.stringify(message.output)) return restored;
  // A policy has joined all that the commands have printed, so the texts are no longer at their paths.
  const output = (message.output as Fields[]).map(({ outcome, ...printed }) => {
    const { type, exit_code: exitCode } = outcome as Fields;
    return { ...printed, outcome: { type, exitCode } };
  });
  return { ...restored, output };
}

function mapStrings(value: unknown, path: Path, map: (text: string, path: Path) => string): unknown {
  if (typeof value === 'string') return map(value, path);
  if (Array.isArray(value)) return value.map((element, i) => mapStrings(element, [...path, i], map));
  if (typeof value !== 'object' || value === null) return value;
  return Object.fromEntries(Object.entries(value).map(([name, field]) => [name, mapStrings(field, [...path, name], map)]));
}
