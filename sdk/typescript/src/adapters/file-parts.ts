/** Finds and replaces the files in the messages of the AI SDK and of LangChain. */
import { stringify } from '../json.js';
import { sha256 } from './common.js';

/** What the model reads in the place of a file. The gateway has the same note. */
export const FILE_NOTE = '[a file that is no longer available]';

const FILE_TYPE = /^(input_)?(image|audio|video|file|document|media|text-plain|container_upload)([-_]file)?([-_](url|data|id|reference))?$/;
/** These may have a cache breakpoint, which moves from call to call. */
const OPTION_FIELDS = ['providerOptions', 'cache_control'];
/** A longer value is the file itself, whose beginning may have its type. */
const MAX_NAME_LENGTH = 4096;
const HEAD_LENGTH = 128;
const DIGEST_LENGTH = 16;

export type ContentPart = Record<string, any> & { type: string };

export interface HasContent {
  content: unknown;
}

export function isFile(part: ContentPart): boolean {
  return FILE_TYPE.test(part.type);
}

export function isNote(part: ContentPart): boolean {
  return part.text === FILE_NOTE;
}

/** Returns a note with the cache breakpoint of its file. */
export function noteFor(file: ContentPart): ContentPart {
  const options = Object.entries(file).filter(([field]) => OPTION_FIELDS.includes(field));
  return { type: 'text', text: FILE_NOTE, ...Object.fromEntries(options) };
}

/** Returns the parts of messages. A tool's result counts as the parts that it has. */
export function partsIn(messages: readonly HasContent[]): ContentPart[] {
  const parts: ContentPart[] = [];
  for (const { content } of messages) {
    for (const part of listOf(content)) parts.push(...listOf(resultPartsOf(part) ?? [part]));
  }
  return parts;
}

/** Returns a message with other parts. It is a copy of the same class, unless all parts have stayed. */
export function mapParts<M extends HasContent>(message: M, replace: (part: ContentPart) => ContentPart): M {
  if (partsIn([message]).every(part => replace(part) === part)) return message;
  const content = (message.content as ContentPart[]).map(part => {
    const inner = resultPartsOf(part)?.map(replace);
    if (!inner) return replace(part);
    return part.output ? { ...part, output: { ...part.output, value: inner } } : { ...part, content: inner };
  });
  return Object.assign(Object.create(Object.getPrototypeOf(message)), message, { content });
}

function listOf(content: unknown): ContentPart[] {
  return Array.isArray(content) ? content.filter(part => part?.type) : [];
}

/** Returns the parts of a result that is a part itself, as in the AI SDK and in Claude's own blocks. */
function resultPartsOf(part: ContentPart): ContentPart[] | undefined {
  const { type, output, content } = Object(part);
  if (type === 'tool-result' && output?.type === 'content') return output.value;
  return type === 'tool_result' && Array.isArray(content) ? content : undefined;
}

/** Identifies a file without keeping its content. */
export async function digestOf(file: ContentPart): Promise<string> {
  const fields = Object.entries(file).filter(([field]) => !OPTION_FIELDS.includes(field));
  return (await sha256(stringify(fields))).slice(0, DIGEST_LENGTH);
}

/** Returns a file without its content: what an error may quote of it. */
export function outlineOf(value: unknown): unknown {
  if (value instanceof URL) return outlineOf(value.href);
  if (typeof value === 'string') return value.length > MAX_NAME_LENGTH ? value.slice(0, HEAD_LENGTH) : value;
  const isBytes = ArrayBuffer.isView(value) || Array.isArray(value);
  if (typeof value !== 'object' || value === null || isBytes) return undefined;
  const fields = Object.entries(value).filter(([field]) => !OPTION_FIELDS.includes(field));
  return Object.fromEntries(fields.map(([field, inner]) => [field, outlineOf(inner)]));
}
