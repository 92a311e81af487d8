/**
 * Keeps a file of an earlier question from failing every later turn. After a rejection, the model gets a note in
 * its place. Notes are for the model's input alone, and are never stored.
 */
import type { Context } from '../context.js';
import { realTransportOf } from './common.js';
import { digestOf, isFile, isNote, labelsOf, mapParts, noteFor, partsIn, type ContentPart, type HasContent } from './file-parts.js';
import { RejectedFiles } from './rejected-files.js';
import { isRejection, namedBy, ofTypeIn, speaksOfFiles } from './rejection.js';

const LEFT_OUT =
  'a model call has failed with the files of earlier questions, so the model gets notes in their place; ' +
  'the conversation keeps the files: edit the message with the rejected one, or use a model that can read it';

/** Remembered among the digests after one call that has needed notes for no stated reason. */
const SUSPECTED = 'suspected';

/** The input of a model call. */
export interface Input<M> {
  messages: readonly M[];
  /** The index of the newest question. The files from there on always stay. */
  question: number;
}

/** Chooses the files that one model call goes without. */
export class OldFiles {
  private readonly rejected: RejectedFiles;
  /** The digests of those files. */
  private readonly leftOut: Set<string>;
  /** Each failure of a call gets one repeat. The second is for an error that has named only some of the bad files. */
  private repeat: 'none' | 'without named' | 'without all' = 'none';
  private hasChanged = false;
  /** The digests that no error has given a reason for. One such error may be a passing fault. */
  private doubtful: string[] = [];
  private readonly wasSuspected: boolean;

  /** `matters` selects the parts that can cause a failure. */
  constructor(
    context: Context,
    model: string,
    private readonly matters: (part: ContentPart) => boolean = isFile,
  ) {
    this.rejected = new RejectedFiles(context, model);
    this.leftOut = new Set(this.rejected.get());
    this.wasSuspected = this.leftOut.delete(SUSPECTED);
    this.hasChanged = this.wasSuspected;
  }

  /** Returns the messages with a note for each file that is left out. */
  async withNotes<M extends HasContent>(input: Input<M>, note = noteFor): Promise<M[]> {
    if (this.leftOut.size === 0) return [...input.messages];
    const files = await this.filesOf(input);
    // The user has attached a file again, so this call tests it.
    for (const { digest } of files.filter(({ isOld }) => !isOld)) {
      if (this.leftOut.delete(digest)) this.hasChanged = true;
    }
    const replaced = files.filter(({ digest }) => this.leftOut.has(digest));
    const notes = new Map(replaced.map(({ part }) => [part, note(part)]));
    return input.messages.map(message => mapParts(message, part => notes.get(part) ?? part));
  }

  /** Leaves out the files that may have caused an error. Returns false if no repeat of the call can help. */
  async blame(input: Input<HasContent>, error: unknown): Promise<boolean> {
    if (this.repeat === 'without all') return false;
    const sent = (await this.filesOf(input)).filter(({ digest }) => !this.leftOut.has(digest));
    const current = new Set(sent.filter(({ isOld }) => !isOld).map(({ digest }) => digest));
    const old = sent.filter(({ digest }) => !current.has(digest));
    const named = namedBy(error, sent);
    const namedOld = named.filter(file => old.includes(file));
    const blamesQuestion = named.length > 0 && namedOld.length === 0;
    if (old.length === 0 || blamesQuestion) return false;

    const suspects = namedOld.length > 0 ? namedOld : ofTypeIn(error, old);
    const keepsOthers = this.repeat === 'none' && suspects.length > 0;
    for (const { digest } of keepsOthers ? suspects : old) this.leftOut.add(digest);
    const isOfDownload = this.matters !== isFile;
    const isConfirmed = keepsOthers || this.wasSuspected || isOfDownload || speaksOfFiles(error);
    if (!isConfirmed) this.doubtful = old.map(({ digest }) => digest);
    this.repeat = keepsOthers ? 'without named' : 'without all';
    this.hasChanged = true;
    return true;
  }

  /** Keeps the choice for later calls. Only a call that has succeeded shows that the files were the cause. */
  remember(): void {
    const confirmed = [...this.leftOut].filter(digest => !this.doubtful.includes(digest));
    if (this.hasChanged) this.rejected.set(this.doubtful.length > 0 ? [...confirmed, SUSPECTED] : confirmed);
    this.hasChanged = false;
  }

  private filesOf({ messages, question }: Input<HasContent>) {
    const files = messages.flatMap((message, n) => partsIn([message]).filter(this.matters).map(part => ({ part, isOld: n < question })));
    return Promise.all(files.map(async file => ({ ...file, ...labelsOf(file.part), digest: await digestOf(file.part) })));
  }
}

/** Reports whether an input has files, or notes for them, before its question. Other calls need no `callSparingly`. */
export function hasOldFiles({ messages, question }: Input<HasContent>): boolean {
  return partsIn(messages.slice(0, Math.max(question, 0))).some(part => isFile(part) || isNote(part));
}

/**
 * Calls a model, and again without old files if it rejects the call. Returns its result and the number of notes.
 * `call` also gets a mark for each message that follows a note, since Claude's thinking is bound to the file.
 */
export async function callSparingly<M extends HasContent, R>(
  context: Context,
  model: string,
  input: Input<M>,
  call: (messages: M[], stale: boolean[]) => R | Promise<R>,
): Promise<{ result: R; leftOut: number }> {
  const files = new OldFiles(context, model);
  for (;;) {
    const messages = await files.withNotes(input);
    const first = messages.findIndex(message => partsIn([message]).some(isNote));
    let result: R;
    try {
      result = await call(messages, messages.map((_, n) => first >= 0 && n >= first));
    } catch (error) {
      // The last error is thrown, because an earlier one may be about an old file, and hide that of the new one.
      if (isRejection(error) && (await files.blame(input, error))) continue;
      throw error;
    }
    files.remember();
    const leftOut = partsIn(messages).filter(isNote).length;
    if (leftOut > 0) realTransportOf(context)?.warnOnce('old files', LEFT_OUT);
    return { result, leftOut };
  }
}
