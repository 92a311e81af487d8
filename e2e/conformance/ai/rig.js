// A back end and its pages, with the real packages on both sides and a model that follows a script.
import { AbstractChat, DefaultChatTransport, streamText } from 'ai';
import { MockLanguageModelV3 } from 'ai/test';
import { answerChat, loadChat, resumeChat, stopChat } from '@fastpaca/fastpaca/ai';
import { createClient } from '@fastpaca/fastpaca';

globalThis.AI_SDK_LOG_WARNINGS = false;

/** All nodes of the cluster. */
export const client = createClient({ baseUrl: process.env.FASTPACA_URLS ?? process.env.FASTPACA_URL });

export const until = async (done, what = String(done)) => {
  for (const end = Date.now() + 60_000; !(await done()); await new Promise(resolve => setTimeout(resolve, 10))) {
    if (Date.now() > end) throw new Error(`not within a minute: ${what}`);
  }
};

/** A promise that a test fulfils, to hold the model in the middle of an answer. */
export const gate = () => {
  let open;
  const opened = new Promise(resolve => { open = resolve; });
  return { open, opened };
};

const usage = { inputTokens: { total: 1 }, outputTokens: { total: 1 } };

/** The parts of a text that a model streams, word by word. */
export function* words(text, id = 't') {
  yield { type: 'text-start', id };
  for (const delta of text.match(/\S+\s*/g)) yield { type: 'text-delta', id, delta };
  yield { type: 'text-end', id };
}

export const call = (toolName, input, toolCallId = toolName) => ({ type: 'tool-call', toolCallId, toolName, input: JSON.stringify(input) });

/** A model that says what `script` yields, which gets the prompt and the signal of each call. */
export const model = script => new MockLanguageModelV3({
  doStream: async ({ prompt, abortSignal }) => {
    const parts = script({ prompt, signal: abortSignal });
    const broken = new Promise((_, reject) => abortSignal?.addEventListener('abort', () => reject(abortSignal.reason)));
    broken.catch(() => {});
    let tool = false;
    return {
      stream: new ReadableStream({
        async pull(controller) {
          const { done, value } = await Promise.race([parts.next(), broken]);
          tool ||= value?.type === 'tool-call';
          if (!done) return controller.enqueue(value);
          const unified = tool ? 'tool-calls' : 'stop';
          controller.enqueue({ type: 'finish', finishReason: { unified, raw: unified }, usage });
          controller.close();
        },
      }),
    };
  },
});

/** The routes of an application: POST /api/chat, and GET and DELETE /api/chat/ID/stream. */
export function backEnd(script, { maxSteps = 5, ...options } = {}) {
  const calls = [];
  const brain = model(call => { calls.push(call.prompt); return script(call, calls.length); });
  const errors = [];
  const own = { client, onError: error => errors.push(error), ...options };
  const handle = async request => {
    if (request.method === 'GET' || request.method === 'DELETE') {
      const url = new URL(request.url);
      const id = decodeURIComponent(url.pathname.split('/').at(-2));
      return request.method === 'GET' ? resumeChat(id, { ...own, seen: url.searchParams.get('seen') ?? undefined }) : stopChat(id, own);
    }
    return answerChat(await request.json(), ({ args }) => streamText({
      model: brain, ...args, stopWhen: ({ steps }) => steps.length === maxSteps, maxRetries: 0, onError: () => {},
    }), own);
  };
  return { handle, calls, errors };
}

/** The state that @ai-sdk/react and its sisters give a chat. */
class State {
  status = 'ready';
  error = undefined;
  constructor(messages) { this.messages = messages; }
  pushMessage = message => { this.messages = [...this.messages, message]; };
  popMessage = () => { this.messages = this.messages.slice(0, -1); };
  replaceMessage = (n, message) => { this.messages = this.messages.with(n, message); };
  snapshot = value => structuredClone(value);
}

/** A tab of the browser. */
export class Page extends AbstractChat {
  constructor(id, handle, { messages = [], ...options } = {}) {
    const transport = new DefaultChatTransport({
      api: 'http://app/api/chat',
      fetch: async (url, init) => {
        const response = await handle(new Request(url, { ...init, duplex: 'half' }));
        const body = response.body?.pipeThrough(new TransformStream(), { signal: init.signal ?? undefined });
        return new Response(body, response);
      },
    });
    super({ id, transport, state: new State(messages), ...options });
  }

  /** Opens a chat as a page does after a refresh. */
  static async load(id, handle, options) {
    return new Page(id, handle, { ...options, messages: await loadChat(id, { client }) });
  }

  get text() { return this.messages.map(textOf); }
}

export const textOf = ({ parts }) => parts.map(part => part.text ?? '').join('');
/** What is stored, as texts. */
export const stored = async id => (await loadChat(id, { client })).map(textOf);
