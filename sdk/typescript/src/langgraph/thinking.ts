/** Removes Claude's stale thinking from LangChain messages, in each shape that they have it. */
import { AIMessage, type BaseMessage } from '@langchain/core/messages';
import { mustRemove } from '../adapters/thinking.js';

/** The fields of `response_metadata` that name the provider and the model. */
const AUTHOR_FIELDS = ['model_provider', 'model_name', 'model', 'model_id'];

/** Returns each message, or undefined for one that has had nothing but thinking. None is changed in place. */
export function withoutStaleThinking(messages: readonly BaseMessage[], stale: readonly boolean[]): (BaseMessage | undefined)[] {
  const question = messages.map(({ type }) => type).lastIndexOf('human');
  // A history is read before the next question, so its last turn may be over.
  const last = messages.at(-1);
  const isRunning = last?.type !== 'ai' || Boolean((last as AIMessage).tool_calls?.length);
  return messages.map((message, n) => (stale[n] && message.type === 'ai' ? withoutThinking(message as AIMessage, isRunning && n > question) : message));
}

/** Returns messages whose history is gone, without Claude's thinking. */
export function withoutAnyThinking(messages: readonly BaseMessage[]): BaseMessage[] {
  return withoutStaleThinking(messages, messages.map(() => true)).filter(message => message !== undefined);
}

function withoutThinking(reply: AIMessage, inRunningTurn: boolean): AIMessage | undefined {
  const { id, name, tool_calls = [], invalid_tool_calls, usage_metadata, response_metadata } = reply;
  // LiteLLM and OpenRouter keep the blocks beside the content.
  const { thinking_blocks, reasoning_details, ...additional_kwargs } = reply.additional_kwargs;
  const blocks = Array.isArray(reply.content) ? reply.content : [];
  if (!blocks.some(isSigned) && !thinking_blocks && !reasoning_details) return reply;
  // A streamed reply of ChatAnthropic names its model only in `additional_kwargs`.
  const author = [...AUTHOR_FIELDS.map(field => Reflect.get(response_metadata, field)), additional_kwargs['model']].join(' ');
  if (!mustRemove(author, inRunningTurn)) return reply;
  const content = Array.isArray(reply.content) ? blocks.filter(block => !isSigned(block)) : reply.content;
  if (content.length === 0 && tool_calls.length === 0) return undefined; // Claude rejects an empty reply
  return new AIMessage({ id, name, content, tool_calls, invalid_tool_calls, usage_metadata, additional_kwargs, response_metadata });
}

function isSigned(block: unknown): boolean {
  const { type, value, extras, reasoningText } = Object(block);
  // This is how LangChain's standard blocks hold redacted thinking.
  if (type === 'non_standard') return isSigned(value);
  if (!['thinking', 'reasoning', 'reasoning_content'].includes(type)) return type === 'redacted_thinking';
  // Python's standard block has its signature in `extras`, and that of Bedrock's Converse in `reasoningText`.
  return [block, extras, reasoningText].map(Object).some(({ signature, redactedContent }) => signature || redactedContent);
}
