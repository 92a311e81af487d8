/** Applies the rule for old files to the model calls of LangChain's `createAgent`. */
import type { BaseMessage } from '@langchain/core/messages';
import { callSparingly, hasOldFiles, type RungHolder } from '../adapters/old-files.js';
import { withoutStaleThinking } from './thinking.js';
import type { Thread } from './thread.js';

/** The fields in which the classes of models have their name, or their API. */
const MODEL_FIELDS = ['model', 'modelName', 'modelId', 'azureOpenAIApiDeploymentName', 'useResponsesApi'];

interface ModelRequest {
  model?: unknown;
  messages: BaseMessage[];
  state: { messages: BaseMessage[] };
  runtime: { configurable?: object };
}

interface RunOptions {
  /** The number of the state's messages from before this run. */
  known: number;
  holder: RungHolder;
  isPrivate: boolean;
}

/** Calls the handler of a middleware. */
export async function handleSparingly<Request extends ModelRequest, Response>(
  thread: Thread,
  { known, holder, isPrivate }: RunOptions,
  request: Request,
  handler: (request: Request) => Response | Promise<Response>,
): Promise<Response> {
  const input = { messages: request.messages, question: questionOf(request, known) };
  if (!hasOldFiles(input)) return handler(request);
  if (holder.rungs === undefined) holder.rungs = thread.turnRecord?.rungs;
  const options = { context: thread.context, model: nameOf(request), holder, isPrivate };
  const { result, leftOut } = await callSparingly(options, input, (messages, stale) => {
    const valid = withoutStaleThinking(messages, stale).filter(message => message !== undefined);
    return handler({ ...request, messages: valid });
  });
  thread.turnRecord &&= { ...thread.turnRecord, files_left_out: leftOut || undefined, rungs: holder.rungs };
  return result;
}

/** Returns the index of the newest question among the messages for the model. */
function questionOf({ state, messages }: ModelRequest, known: number): number {
  let start = lastHumanIn(state.messages);
  // A run may begin with a file in one message, and its question in the next.
  while (start > known && state.messages[start - 1].type === 'human') start--;
  // By id, because a middleware may have changed the text, or added a message after it.
  const ids = new Set(state.messages.slice(Math.max(start, 0)).flatMap(({ id }) => id ?? []));
  const found = messages.findIndex(({ id = '' }) => ids.has(id));
  const last = lastHumanIn(messages);
  return found < 0 ? last : Math.min(found, last);
}

function lastHumanIn(messages: BaseMessage[]): number {
  return messages.map(({ type }) => type).lastIndexOf('human');
}

function nameOf({ model, runtime }: ModelRequest): string {
  const inner = Object(Object(model).bound ?? model);
  // A model that was given by name has that in its default config, and a run may override it.
  const holders = [inner, inner._defaultConfig, runtime.configurable].map(Object);
  const values = holders.flatMap(holder => MODEL_FIELDS.map(field => holder[field]));
  return [inner.constructor.name, ...values.filter(value => typeof value !== 'object')].join(' ');
}
