/**
 * Keeps a file of an earlier question from failing every later turn. After a rejection, the server says which files
 * get a note in their place. Notes are for the model's input alone, and are never stored.
 */
import type { Context } from '../context.js';
import { FastpacaError, expecting } from '../errors.js';
import { realTransportOf } from './common.js';
import { describeFailure } from './failure.js';
import { digestOf, isFile, isNote, mapParts, noteFor, outlineOf, partsIn, type ContentPart, type HasContent } from './file-parts.js';

const LEFT_OUT =
  'a model call has failed with the files of earlier questions, so the model gets notes in their place; ' +
  'the conversation keeps the files: edit the message with the rejected one, or use a model that can read it';

/** The input of a model call. */
export interface Input<M> {
  messages: readonly M[];
  /** The index of the newest question. The files from there on always stay. */
  question: number;
}

/** Holds the field `rungs` of a record during one run, whose steps may not be stored yet. Only the server reads it. */
export interface RungHolder {
  rungs?: unknown;
}

export interface CallOptions {
  context: Context;
  model: string;
  holder: RungHolder;
  /** The server must see no text of the conversation. */
  isPrivate?: boolean;
  /** The call fetches the files that this selects, and no model. */
  downloads?: (part: ContentPart) => boolean;
}

interface Advice {
  leave_out: number[];
  rungs?: unknown;
  state: unknown;
}

/** The files that one model call goes without. */
export class OldFiles {
  private advice: Advice | undefined;
  /** The digests of those files. It is undefined until the server was asked. */
  private leftOut: Set<string> | undefined;

  constructor(private readonly options: CallOptions) {}

  /** Returns the messages with a note for each file that is left out. */
  async withNotes<M extends HasContent>(input: Input<M>, note = noteFor): Promise<M[]> {
    if (!this.leftOut && this.options.holder.rungs) await this.ask(input);
    if (!this.leftOut?.size) return [...input.messages];
    const files = await this.filesOf(input);
    const replaced = files.filter(({ age, digest }) => age !== 'new' && this.leftOut!.has(digest));
    const notes = new Map(replaced.map(({ part }) => [part, note(part)]));
    return input.messages.map(message => mapParts(message, part => notes.get(part) ?? part));
  }

  /** Reports an error, and returns whether the call should be repeated. */
  blame(input: Input<HasContent>, error: unknown): Promise<boolean> {
    return this.ask(input, describeFailure(error, Boolean(this.options.isPrivate)));
  }

  /** Follows a call that has succeeded. Only that shows that the files were the cause. */
  accept(): void {
    if (this.advice) this.options.holder.rungs = this.advice.rungs ?? null;
    this.advice = undefined;
  }

  private async ask(input: Input<HasContent>, error?: object): Promise<boolean> {
    const { context, model, holder, isPrivate, downloads } = this.options;
    const transport = realTransportOf(context);
    const files = await this.filesOf(input);
    if (!transport || files.every(({ age }) => age === 'new')) return false;
    const call = {
      model,
      download: Boolean(downloads),
      files: files.map(({ age, digest, part }) => ({ age, digest, part: error && !isPrivate ? outlineOf(part) : undefined })),
      rungs: holder.rungs,
      state: this.advice?.state,
      error,
    };
    try {
      const path = `/contexts/${encodeURIComponent(context.id)}/context/preview`;
      const { next } = await transport.send<{ next: Advice | null }>('POST', path, { body: { call } }, expecting('next'));
      if (!next) return false;
      this.advice = next;
      this.leftOut = new Set(next.leave_out.map(n => files[n].digest));
      return true;
    } catch (failure) {
      if (failure instanceof FastpacaError) return false; // it must not hide the model's own error
      throw failure;
    }
  }

  private filesOf({ messages, question }: Input<HasContent>) {
    const replied = messages.slice(0, question).findLastIndex(isReply);
    const files = messages.flatMap((message, n) => {
      const older = n < replied ? 'old' : 'unanswered';
      return partsIn([message]).filter(this.options.downloads ?? isFile).map(part => ({ part, age: n < question ? older : 'new' }));
    });
    return Promise.all(files.map(async file => ({ ...file, digest: await digestOf(file.part) })));
  }
}

/** The AI SDK has roles, and LangChain has types. */
function isReply(message: object): boolean {
  const { role, type } = Object(message);
  return role === 'assistant' || type === 'ai';
}

/** Reports whether an input has files, or notes for them, before its question. Other calls need no `callSparingly`. */
export function hasOldFiles({ messages, question }: Input<HasContent>): boolean {
  return partsIn(messages.slice(0, Math.max(question, 0))).some(part => isFile(part) || isNote(part));
}

/**
 * Calls a model, and again as the server advises. Returns its result and the number of notes.
 * `call` also gets a mark for each message that follows a note, since Claude's thinking is bound to the file.
 */
export async function callSparingly<M extends HasContent, R>(
  options: CallOptions,
  input: Input<M>,
  call: (messages: M[], stale: boolean[]) => R | Promise<R>,
): Promise<{ result: R; leftOut: number }> {
  const files = new OldFiles(options);
  for (;;) {
    const messages = await files.withNotes(input);
    const first = messages.findIndex(message => partsIn([message]).some(isNote));
    let result: R;
    try {
      result = await call(messages, messages.map((_, n) => first >= 0 && n >= first));
    } catch (error) {
      // The last error is thrown, because an earlier one may be about an old file, and hide that of the new one.
      if (await files.blame(input, error)) continue;
      throw error;
    }
    files.accept();
    const leftOut = partsIn(messages).filter(isNote).length;
    if (leftOut > 0) realTransportOf(options.context)?.warnOnce('old files', LEFT_OUT);
    return { result, leftOut };
  }
}
