/** Writes an answer: to the page that asked, to its draft, and at last into the conversation. */
import type { UIMessage, UIMessageChunk } from 'ai';
import { readWindow } from './adapters.js';
import { collect, fromChunks, toChunks } from './ai-chunks.js';
import { hasContent, settle, toUI, type Stored } from './ai-messages.js';
import { restore } from './ai-restore.js';
import { stepsWithin, type PrepareStep } from './ai-steps.js';
import { running, save, type Chat, type Turn } from './ai-turn.js';
import type { Draft } from './draft.js';
import type { TurnRecord } from './types.js';

/** The result of `streamText`, or a stream of UI message chunks. */
export type Answer = ReadableStream<UIMessageChunk> | { toUIMessageStream(): ReadableStream<UIMessageChunk> };

/**
 * Returns the answer to the messages of a window. With tools, pass `prepareStep` to `streamText`:
 * it keeps the later steps within the budget, too.
 */
export type Answerer<M extends UIMessage> = (chat: { messages: M[]; signal: AbortSignal; prepareStep?: PrepareStep }) => Answer | Promise<Answer>;

/** A model gets this long to end its stream after it was stopped. */
const STOP_GRACE_MS = 1_000;
const FAILED = 'An error occurred.';
const LOST = 'The reply could not be stored. Reload the page.';

/** One answer while it is written. It goes on when its page has gone. */
export class AnswerWriter {
  /** What the page gets. It ends when the answer is stored. */
  readonly stream: ReadableStream<UIMessageChunk>;
  private page: ReadableStreamDefaultController<UIMessageChunk> | undefined;
  private readonly draft: Draft;
  /** Its reason is the standard's: by that, SDKs tell a stop from a failure. */
  private readonly stop = new AbortController();
  private readonly chunks: UIMessageChunk[] = [];
  private record: TurnRecord | undefined;

  constructor(
    private readonly chat: Chat,
    private readonly turn: Turn,
    private readonly onError: (error: unknown) => void,
  ) {
    this.stream = new ReadableStream({
      start: controller => void (this.page = controller),
      cancel: () => void (this.page = undefined),
    });
    this.draft = chat.context.draft({ key: turn.key });
    this.draft.signal.addEventListener('abort', () => this.stop.abort(), { once: true });
    running.set(turn.key, this.stop);
  }

  /** Asks the model. */
  async begin<M extends UIMessage>(
    answer: Answerer<M>,
    budgetTokens?: number,
  ): Promise<ReadableStream<UIMessageChunk>> {
    try {
      const { anchor, begun } = this.turn;
      const { context } = this.chat;
      const window = this.turn.window ?? (await readWindow<Stored>(context, { budgetTokens, format: 'ai-sdk', record: true }));
      this.record = window.record;
      const prepareStep = stepsWithin(async () => budgetTokens ?? (await context.info()).token_budget, window.used_tokens);
      const messages: M[] = window.messages.map(toUI<M>);
      // An earlier answer may go on
      const end = begun ? messages.findIndex(({ id }) => id === anchor) + 1 : 0;
      const result = await answer({ messages: messages.slice(0, end || undefined), signal: this.stop.signal, prepareStep });
      return 'toUIMessageStream' in result ? result.toUIMessageStream() : result;
    } catch (error) {
      running.delete(this.turn.key);
      await restore(this.chat, this.turn).catch(this.onError);
      await this.draft.discard();
      throw error;
    }
  }

  /**
   * Passes the answer on and stores it. The page hears of an error, and of the end, when everything
   * is stored: then it may try again, or ask the next question.
   */
  async write(source: ReadableStream<UIMessageChunk>): Promise<void> {
    const { signal } = this.stop;
    const errors: UIMessageChunk[] = [];
    const add = (chunk: UIMessageChunk): void => {
      if (this.chunks.length === 0) {
        this.start(chunk.type === 'start' ? chunk : { type: 'start' });
        if (chunk.type === 'start') return;
      }
      if (chunk.type === 'start') {
        // The message has begun already, with a data part for example. Only the metadata is new.
        if (chunk.messageMetadata !== undefined) add({ type: 'message-metadata', messageMetadata: chunk.messageMetadata });
        return;
      }
      collect(this.chunks, chunk);
      this.draft.write(chunk);
      if (chunk.type === 'error') errors.push(chunk);
      else this.page?.enqueue(chunk);
    };
    try {
      for await (const chunk of read(source, signal)) add(chunk);
      if (signal.aborted && !this.has('abort')) add({ type: 'abort' });
    } catch (error) {
      if (!signal.aborted) this.onError(error);
      add(signal.aborted ? { type: 'abort' } : { type: 'error', errorText: FAILED });
    }
    try {
      await this.store();
    } catch (error) {
      this.onError(error);
      errors.push({ type: 'error', errorText: LOST });
    }
    running.delete(this.turn.key);
    for (const error of errors) this.page?.enqueue(error);
    this.page?.close();
  }

  private has(...types: string[]): boolean {
    return this.chunks.some(({ type }) => types.includes(type));
  }

  /** Passes the first chunk on, with the id that the message will have. */
  private start(chunk: UIMessageChunk & { type: 'start' }): void {
    const { begun } = this.turn;
    const start = { ...chunk, messageId: begun?.id ?? chunk.messageId ?? crypto.randomUUID() };
    this.chunks.push(start);
    this.page?.enqueue(start);
    // A page that comes back needs an answer that goes on from its beginning.
    for (const chunk of begun ? toChunks(begun) : [start]) this.draft.write(chunk);
  }

  private async store(): Promise<void> {
    const whole = await fromChunks(this.chunks, this.turn.begun);
    const message = this.has('abort', 'error') ? settle(whole) : whole;
    await this.draft.close();
    // A regenerate that has failed must not cost the reply that it was to replace.
    if (this.turn.removed && (this.has('error') || !hasContent(message))) {
      await restore(this.chat, this.turn);
      await this.draft.discard();
      return;
    }
    if (!hasContent(message) || !(await save(this.chat, this.turn, message, this.record))) await this.draft.discard();
  }
}

/** Yields what a stream has. After a stop it has a moment to end by itself. */
async function* read<T>(stream: ReadableStream<T>, stop: AbortSignal): AsyncGenerator<T> {
  const reader = stream.getReader();
  const cancel = () => setTimeout(() => reader.cancel().catch(() => {}), STOP_GRACE_MS);
  stop.addEventListener('abort', cancel, { once: true });
  for (let next; !(next = await reader.read()).done; ) yield next.value;
}
