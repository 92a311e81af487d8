/** Keeps each step of a tool loop of the AI SDK within the budget of the chat. */
import type { ModelMessage } from 'ai';
import { estimate, fit, type Kind, type Measure } from './fit.js';

/** A `prepareStep` for `streamText`. */
export type PrepareStep = (step: { messages: ModelMessage[]; stepNumber: number }) => Promise<{ messages: ModelMessage[] }>;

const KINDS: Record<ModelMessage['role'], Kind> = { system: 'system', user: 'user', assistant: 'reply', tool: 'result' };

/** `windowTokens` is the server's count of the messages of the first step. */
export function stepsWithin(budget: () => Promise<number>, windowTokens: number): PrepareStep {
  let budgetTokens: number | undefined;
  let scale = 1;
  return async ({ messages, stepNumber }) => {
    const measures = messages.map((message): Measure => ({ kind: KINDS[message.role], tokens: estimate(message) }));
    if (stepNumber === 0) {
      // The window fits already. Its count corrects the estimates of its messages in later steps.
      scale = windowTokens / Math.max(1, measures.reduce((sum, { tokens }) => sum + tokens, 0));
      return { messages };
    }
    const question = measures.map(({ kind }) => kind).lastIndexOf('user');
    for (const measure of measures.slice(0, question + 1)) measure.tokens *= scale;
    budgetTokens ??= await budget();
    return { messages: fit(messages, measures, budgetTokens) };
  };
}
