/** Adds the prompt cache breakpoints to the model calls of LangChain's `createAgent`. */
import { SystemMessage, type BaseMessage } from '@langchain/core/messages';
import { modelOf } from './model.js';
import type { Thread } from './thread.js';
import { BREAKPOINTS_REJECTED, REJECTIONS, cacheOf, controlsFor, isAboutBreakpoints, promptSum } from '../adapters/caching.js';
import { transportOf } from '../adapters/common.js';
import { statusOf } from '../adapters/failure.js';

const BREAKPOINT_FIELDS = ['cache_control', 'prompt_cache_breakpoint', 'prompt_cache_options', 'promptCacheOptions'];
/** The fields in which models and tools keep their settings. */
const SETTING_FIELDS = ['bound', 'kwargs', 'config', 'defaultOptions', 'invocationKwargs', 'modelKwargs', '_defaultConfig', 'extras'];

interface ModelRequest {
  model?: unknown;
  messages: BaseMessage[];
  systemMessage?: SystemMessage;
  tools?: unknown[];
  modelSettings?: object;
  runtime: { configurable?: object };
}

/**
 * Calls the handler of a middleware with the breakpoints. `isLast` says that no middleware follows, which might add a
 * breakpoint that Claude rejects after ours on the system prompt.
 */
export async function handleCaching<Request extends ModelRequest, Response>(
  thread: Thread,
  isLast: boolean,
  request: Request,
  handler: (request: Request) => Response | Promise<Response>,
): Promise<Response> {
  const marked = withBreakpoints(thread, isLast, request);
  try {
    return await handler(marked);
  } catch (error) {
    if (marked === request || !REJECTIONS.includes(statusOf(error)) || !isAboutBreakpoints(error)) throw error;
  }
  const response = await handler(request);
  transportOf(thread.context).warnOnce(BREAKPOINTS_REJECTED, BREAKPOINTS_REJECTED);
  return response;
}

function withBreakpoints<Request extends ModelRequest>(thread: Thread, isLast: boolean, request: Request): Request {
  const cache = cacheOf(modelOf(request) ?? '');
  const protocol = cache && protocolOf(request.model);
  if (!protocol || hasBreakpoints(request)) return request;
  if (cache === 'openai') return protocol === 'openai' ? withPrompt(request, { prompt_cache_breakpoint: { mode: 'explicit' } }) : request;

  const { prompt, end } = controlsFor(thread.turnRecord);
  thread.turnRecord &&= { ...thread.turnRecord, prompt_sum: promptSum(request.systemMessage?.text ?? '') };
  const marked = prompt && isLast ? withPrompt(request, { cache_control: prompt }) : request;
  if (!end) return marked;
  if (protocol === 'anthropic') return { ...marked, modelSettings: { ...request.modelSettings, cache_control: end } };
  // Only some proxies for Chat Completions know the field beside the messages.
  const last = request.messages.at(-1);
  const content = last && last.type !== 'ai' && markedContent(last, { cache_control: end });
  if (!content) return marked;
  const copy: BaseMessage = Object.assign(Object.create(Object.getPrototypeOf(last)), last, { content });
  return { ...marked, messages: [...request.messages.slice(0, -1), copy] };
}

/** Returns the API of a model, if its class passes breakpoints on. */
function protocolOf(model: unknown): 'anthropic' | 'openai' | undefined {
  const inner = Object(Object(model).bound ?? model);
  // A model that was given by name has its provider in its default config.
  const type: unknown = inner._defaultConfig?.modelProvider ?? inner._llmType?.();
  if (type === 'anthropic') return type;
  return type === 'openai' || type === 'azure_openai' ? 'openai' : undefined;
}

function hasBreakpoints({ model, modelSettings, systemMessage, messages, tools = [] }: ModelRequest): boolean {
  const isMarked = (message?: BaseMessage) => Array.isArray(message?.content) && message.content.some(block => mentionsBreakpoint(block));
  return [model, modelSettings, ...tools].some(holder => mentionsBreakpoint(holder)) || isMarked(systemMessage) || messages.some(isMarked);
}

/** `depth` is enough for the settings of a bound model. */
function mentionsBreakpoint(holder: unknown, depth = 2): boolean {
  if (typeof holder !== 'object' || holder === null) return false;
  if (BREAKPOINT_FIELDS.some(field => Reflect.get(holder, field))) return true;
  return depth > 0 && SETTING_FIELDS.some(field => mentionsBreakpoint(Reflect.get(holder, field), depth - 1));
}

function withPrompt<Request extends ModelRequest>(request: Request, mark: object): Request {
  const content = request.systemMessage && markedContent(request.systemMessage, mark);
  return content ? { ...request, systemMessage: new SystemMessage({ content, name: request.systemMessage!.name }) } : request;
}

/** Returns the content of a message with a breakpoint on its last text, unless it ends otherwise. */
function markedContent({ content }: BaseMessage, mark: object): { type: string }[] | undefined {
  const blocks = typeof content === 'string' ? [{ type: 'text', text: content }] : content;
  const last = blocks.at(-1);
  if (last?.type !== 'text' || !String(last.text).trim()) return undefined;
  return [...blocks.slice(0, -1), { ...last, ...mark }];
}
