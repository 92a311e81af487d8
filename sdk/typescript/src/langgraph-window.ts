/** Turns a thread's window, or a list that is not the thread's, into the messages for the model. */
import type { BaseMessage } from '@langchain/core/messages';
import { estimate, fit, type Kind, type Measure } from './fit.js';
import { convertForeign, windowSource } from './foreign.js';
import { withId } from './langgraph-history.js';
import { messageOf } from './langgraph-messages.js';
import { RECORD_ROLE, type Entry, type Packer } from './langgraph-records.js';
import type { Thread } from './langgraph-thread.js';

const KINDS: Record<string, Kind> = { system: 'system', human: 'user', tool: 'result' };

/** Returns the messages of the server's window. The live view must have been set just before. */
export async function storedWindow(thread: Thread, packer: Packer, window: readonly Entry[], budgetTokens: number | undefined): Promise<BaseMessage[]> {
  const own = new Set((await thread.liveView()).filter(({ key }) => key).map(({ seq }) => seq));
  const entries = window.filter(({ role }) => role !== RECORD_ROLE);
  // Another writer may be a browser. Its metadata must not reach the serializer, or choose a role.
  const converted = await convertForeign(entries, ({ seq }) => own.has(seq), 'openai', windowSource(thread.context, budgetTokens));
  return Promise.all(entries.flatMap((entry, n) => withId(entry, converted[n])).map(entry => messageOf(entry, packer)));
}

/** Returns the messages that fit by an estimate. */
export function localWindow(messages: readonly BaseMessage[], budgetTokens: number): BaseMessage[] {
  const measures = messages.map((message): Measure => {
    const { content, tool_calls } = message as BaseMessage & { tool_calls?: unknown[] };
    return { kind: KINDS[message.type] ?? 'reply', tokens: estimate({ content, tool_calls }) };
  });
  return fit(messages, measures, budgetTokens);
}
