/** Converts the messages of a window for the model. */
import { convertToModelMessages, type ModelMessage, type ToolSet } from 'ai';
import { toUI, type Part, type Stored } from './ai-messages.js';

/** The notes that the server puts in the place of a tool's result, or of its middle. */
const CLEARED = /^\[Tool result removed to save space: seq \d+\]$/;
const SHORTENED = /\n\[\.\.\. \d+ tokens omitted(?: from seq (\d+))? \.\.\.\]\n/;

/** Converts one message. */
export type Convert = (message: Stored) => Promise<ModelMessage[]>;

/**
 * Returns a conversion that applies `toModelOutput` of the tools. That function cannot read a result
 * which the server has shortened to a text, and may hide some of it. So it gets the whole result,
 * from `partsAt`, and its output is shortened alike.
 */
export function converter(tools: ToolSet = {}, partsAt: (seq: number) => Promise<Part[]>): Convert {
  return async message => convertToModelMessages([toUI(message)], { tools: guard(tools, seq => partsAt(seq ?? message.seq)) });
}

/** `partsAt` gets no seq for the note of a preview, which names none. */
function guard(tools: ToolSet, partsAt: (seq?: number) => Promise<Part[]>): ToolSet {
  const guarded = { ...tools };
  for (const [name, tool] of Object.entries(tools)) {
    const own = tool.toModelOutput?.bind(tool);
    if (!own) continue;
    const shorten = async (call: Parameters<typeof own>[0], [note, seq]: string[]) => {
      const parts = await partsAt(seq ? Number(seq) : undefined);
      const whole = parts.find(({ toolCallId }) => toolCallId === call.toolCallId);
      const value = whole ? shortenLike(await own({ ...call, output: whole.output }), call.output) : note;
      return { type: 'text' as const, value };
    };
    const toModelOutput = (call: Parameters<typeof own>[0]) => {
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
  if (text.length <= served.length) return text;
  const half = Math.floor((served.length - note.length) / 2);
  // Providers reject half a surrogate pair.
  const head = text.slice(0, half).replace(/[\ud800-\udbff]$/, '');
  const tail = text.slice(text.length - half).replace(/^[\udc00-\udfff]/, '');
  return head + note + tail;
}
