/** Converts the messages of a window for the model. */
import { convertToModelMessages, type ModelMessage, type ToolSet } from 'ai';
import { hasSignature } from '../adapters/thinking.js';
import { splitFiles } from './files.js';
import { toUI, type Part, type Stored } from './messages.js';
import { isSame } from '../json.js';

/** The notes that the server puts in the place of a tool's result, or of its middle. */
const CLEARED = /^\[Tool result removed to save space: seq \d+\]$/;
const SHORTENED = /\n\[\.\.\. \d+ tokens omitted(?: from seq (\d+))? \.\.\.\]\n/;
/** The notes in the JSON of a result that has kept a file, and so its structure. */
const SHORTENED_INSIDE = /\d+ (tokens|items|files) omitted|"files_omitted"/;
const TEXT_OMITTED = '\n[... text omitted ...]\n';

/** Converts one message, or steps of one reply that depend on each other. Returns the messages of each. */
export type Convert = (steps: Stored[]) => Promise<ModelMessage[][]>;

/** Stands between two steps. The SDK converts it to a user message without content. */
const DIVIDER = { type: 'steering-message', parts: [] };

/**
 * Returns a conversion that applies `toModelOutput` of the tools. That function cannot read a result
 * which the server has shortened, and may hide some of it. So it gets the whole result,
 * from `partsAt`, and its output is shortened alike.
 */
export function converter(tools: ToolSet = {}, partsAt: (seq: number) => Promise<Part[]>): Convert {
  return async steps => {
    const stepOf = (id: string) => steps.find(step => step.parts?.some(({ toolCallId }) => toolCallId === id)) ?? steps[0];
    const options = { tools: guard(tools, (id, seq) => partsAt(seq ?? stepOf(id).seq)) };
    if (steps.length === 1) return [await convertToModelMessages([toUI(steps[0])], options)];

    const parts = steps.flatMap(step => [DIVIDER, ...(step.parts ?? [])]).slice(1);
    const converted: ModelMessage[][] = [[]];
    for (const message of await convertToModelMessages([toUI({ ...steps[0], parts })], options)) {
      const isDivider = message.role === 'user' && message.content.length === 0 && converted.length < steps.length;
      if (isDivider) converted.push([]);
      else converted.at(-1)!.push(message);
    }
    return converted;
  };
}

/** `partsAt` gets no seq for the note of a preview, which names none. */
function guard(tools: ToolSet, partsAt: (toolCallId: string, seq?: number) => Promise<Part[]>): ToolSet {
  const guarded = { ...tools };
  const storedPart = async ({ toolCallId }: { toolCallId: string }, seq?: number) => (await partsAt(toolCallId, seq)).find(part => part.toolCallId === toolCallId);
  for (const [name, tool] of Object.entries(tools)) {
    const own = tool.toModelOutput?.bind(tool);
    if (!own) continue;
    const shorten = async (call: Parameters<typeof own>[0], [note, seq]: string[]) => {
      const whole = await storedPart(call, seq ? Number(seq) : undefined);
      const value = whole ? shortenLike(await own({ ...call, output: whole.output }), call.output) : note;
      return { type: 'text' as const, value };
    };
    const shortenInside = async (call: Parameters<typeof own>[0]) => {
      const output = (await storedPart(call))?.output ?? call.output;
      const converted = await own({ ...call, output });
      return shortenAroundFiles(converted, { type: 'json', value: output }, { type: 'json', value: call.output }) as typeof converted;
    };
    const toModelOutput = (call: Parameters<typeof own>[0]) => {
      if (typeof call?.output === 'object' && SHORTENED_INSIDE.test(JSON.stringify(call.output))) return shortenInside(call);
      const text = typeof call?.output === 'string' ? call.output : '';
      if (CLEARED.test(text)) return { type: 'text' as const, value: text };
      const note = SHORTENED.exec(text);
      return note ? shorten(call, note) : own(call);
    };
    guarded[name] = { ...tool, toModelOutput };
  }
  return guarded;
}

/** Returns the text of a tool's output for the model, cut as the server has cut another form of it into `served`. */
export function shortenLike({ type, value }: Part, served: string): string {
  const note = SHORTENED.exec(served)?.[0];
  if (note === undefined) return served;
  let text = typeof value === 'string' ? value : JSON.stringify(value ?? '');
  if (type === 'content') text = value.map((part: Part) => part.text ?? '').join('\n');
  return withoutMiddle(text, served.length, note);
}

/** Returns the application's form of the output `whole`, with as much text and as many files as the server has left in `served`. */
export function shortenAroundFiles(own: Part, whole: Part, served: Part): Part {
  if (isSame(whole, served)) return own;
  if (isSame(whole, own)) return served;
  const { text, files } = piecesOf(own);
  const left = piecesOf(served);
  const hasLostFiles = left.files.length < piecesOf(whole).files.length;
  const kept = hasLostFiles ? files.slice(0, left.files.length) : files;
  if (text.length <= left.text.length && kept.length === files.length) return own;

  const filesNote = kept.length < files.length ? `\n[${files.length - kept.length} of ${files.length} files omitted]` : '';
  const cutTo = (length: number) => withoutMiddle(text, length, TEXT_OMITTED) + filesNote;
  if (kept.length === 0) return { ...own, type: 'text', value: cutTo(left.text.length) };
  if (own.type === 'content') return { ...own, value: [{ type: 'text', text: cutTo(left.text.length) }, ...kept] };
  // liftFiles finds the files in this list, and escapes the text once more.
  const growth = JSON.stringify(text).length / text.length;
  return { ...own, value: [cutTo(left.text.length / growth), ...kept] };
}

/** Returns the text and the files of a tool's output. Those in JSON become data URLs. */
function piecesOf({ type, value = '' }: Part): { text: string; files: unknown[] } {
  if (typeof value === 'string') return { text: value, files: [] };
  if (type === 'content') {
    const parts: Part[] = value;
    return { text: parts.flatMap(part => part.text ?? []).join('\n'), files: parts.filter(part => part.type !== 'text') };
  }
  const { text, files } = splitFiles(value);
  return { text, files: files.map(({ mediaType, data }) => `data:${mediaType};base64,${data}`) };
}

export function withoutMiddle(text: string, length: number, note: string): string {
  if (text.length <= length) return text;
  const half = Math.max(Math.floor((length - note.length) / 2), 0);
  // Providers reject half a surrogate pair.
  const head = text.slice(0, half).replace(/[\ud800-\udbff]$/, '');
  const tail = text.slice(text.length - half).replace(/^[\udc00-\udfff]/, '');
  return head + note + tail;
}

/** Returns a message without Claude's signed thinking. */
export function withoutThinking(message: ModelMessage): ModelMessage {
  if (message.role !== 'assistant' || typeof message.content === 'string') return message;
  return { ...message, content: message.content.filter(part => part.type !== 'reasoning' || !hasSignature(part.providerOptions)) };
}
