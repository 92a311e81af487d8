/** Removes Claude's stale thinking from the items of the OpenAI Agents SDK, whose adapter for AI SDK models makes them. */
import type { AgentInputItem } from '@openai/agents';
import { found } from '../adapters/common.js';
import { hasSignature, isStale, mustRemove, staleInTurns } from '../adapters/thinking.js';
import type { Context } from '../context.js';
import { hasCode } from '../errors.js';
import type { ContextWindow } from '../types.js';
import { kindOf } from './input.js';
import type { StoredItem } from './items.js';
import type { History } from './run.js';

/** Returns the items to remove. `isStaleAt` says whether thinking is so at an index. */
export function rejectedItems(items: readonly AgentInputItem[], isStaleAt: (n: number) => boolean): Set<AgentInputItem> {
  const question = items.map(kindOf).lastIndexOf('user');
  // The runner reads its history before the next question, so the last turn may be over.
  const isRunning = Object(items.at(-1)).role !== 'assistant';
  const isRejected = ({ type, providerData }: AgentInputItem, n: number): boolean => {
    const isSigned = type === 'reasoning' && hasSignature(providerData);
    return isSigned && isStaleAt(n) && mustRemove(String(providerData?.model), isRunning && n > question);
  };
  return new Set(items.filter(isRejected));
}

/** For the window of a model call. `groups` has the items for each of its messages. */
export function withoutStaleThinking(groups: AgentInputItem[][], window: ContextWindow<StoredItem>): AgentInputItem[][] {
  const seqs = groups.flatMap((group, n) => group.map(() => window.messages[n].seq));
  const rejected = rejectedItems(groups.flat(), n => isStale(window, seqs[n]));
  return groups.map(group => group.filter(item => !rejected.has(item)));
}

/** For the window that the runner reads. Without a hook, that is the only one of a run. */
export function withoutStaleTurns({ items }: History, window: ContextWindow<StoredItem> | undefined): History['items'] {
  const stale = staleInTurns(window, items.map(({ item, seq }) => ({ seq, isQuestion: kindOf(item) === 'user' })));
  const rejected = rejectedItems(items.map(({ item }) => item), n => stale[n]);
  return items.filter(({ item }) => !rejected.has(item));
}

/** Removes the thinking among items that were just appended from the conversation. */
export async function removeThinking(context: Context, items: AgentInputItem[], appended: { seq: number }[]): Promise<void> {
  for (const item of rejectedItems(items, () => true)) {
    try {
      await found(context.remove(appended[items.indexOf(item)].seq));
    } catch (error) {
      if (!hasCode(error, 'forbidden')) throw error; // a token may only append
    }
  }
}
