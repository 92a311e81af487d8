/**
 * Steps that a stop or a failure has cut off.
 *
 * For a part with an `itemId`, the SDK sends OpenAI only that id. OpenAI may not have stored a response
 * that was cut off, and then rejects every later request of the chat. So the model gets the ids of a
 * step only if that step is known to have finished, and otherwise its content.
 */
import type { UIMessage } from 'ai';
import { isStepStart, isTool, type Part, type Stored } from './ai-messages.js';
import { splitSteps } from './ai-run.js';
import type { Report } from './report.js';

const STOPPED = 'The answer ended before this tool had finished.';
/** The SDK's reasons for a response that the provider has ended. A broken stream has `error` or `other`. */
const FINISHED = new Set(['stop', 'length', 'tool-calls', 'content-filter']);
/** The fields of a part that have an object for each provider. */
const METADATA = ['providerMetadata', 'callProviderMetadata', 'resultProviderMetadata'];

/**
 * Returns an answer that ended early in a form that models accept later: a call without a result
 * would make every following request fail.
 */
export function settle<M extends UIMessage>(message: M): M {
  const parts = splitSteps(message.parts).flatMap(step => {
    const settled = step.filter(part => !(isTool(part) && part.state === 'input-streaming')).map(settlePart);
    return [...step, ...settled].some(isCutOff) ? selfContained(settled) : settled;
  });
  return { ...message, parts };
}

function settlePart(part: Part): Part {
  if (part.state === 'streaming') return { ...part, state: 'done' };
  if (!isTool(part)) return part;
  if (part.state === 'approval-responded' && !part.approval?.approved) return { ...part, state: 'output-denied' };
  const open = part.state === 'input-available' || part.state === 'approval-responded';
  return open ? { ...part, state: 'output-error', errorText: STOPPED } : part;
}

/** Reports whether the finish reason of a step says that it was cut off. */
export function isUnfinishedReason(finish: string | undefined): boolean {
  return finish !== undefined && !FINISHED.has(finish);
}

/** Returns a window in which only steps that are known to have finished refer to the provider's storage. */
export function detachUnfinished(window: Stored[]): Stored[] {
  return window.map((message, n) => {
    const finish = (message.metadata as { fastpaca_turn?: Report } | undefined)?.fastpaca_turn?.finish;
    // Older clients recorded no reason, and marked a stopped text as done. Only the last step of a reply can be such a one.
    const goesOn = message.answer_key !== undefined || window[n + 1]?.id === message.id;
    return detachCutOff(message, { doubtsLast: finish ? isUnfinishedReason(finish) : !goesOn });
  });
}

/** Makes the steps self-contained whose parts show that they were cut off, and with `doubtsLast` also the last one. */
export function detachCutOff<M extends { role: string; parts?: Part[] }>(message: M, { doubtsLast = false } = {}): M {
  if (message.role !== 'assistant' || !message.parts) return message;
  const steps = splitSteps(message.parts);
  const isUnfinished = (step: Part[]) => step.some(isCutOff) || (doubtsLast && step === steps.at(-1));
  return { ...message, parts: steps.flatMap(step => (isUnfinished(step) ? selfContained(step) : step)) };
}

function isCutOff({ state, errorText }: Part): boolean {
  return state === 'streaming' || state === 'input-streaming' || errorText === STOPPED;
}

/** Returns a step without references to the provider's storage. Signatures and other metadata stay. */
function selfContained(step: Part[]): Part[] {
  const said = step.filter(part => !isStepStart(part));
  // The provider's own tools, such as a web search, are referred to by the ids of their calls.
  const refers = said.some(hasItemId) || said.every(part => part.providerExecuted);
  if (!refers) return step;
  return step.map((part, n) => {
    // Reasoning that nothing follows may have only the start of its encrypted form.
    const isOpenReasoning = step.slice(n).every(({ type }) => type === 'reasoning');
    const own = withoutMetadata(part, isOpenReasoning ? ['itemId', 'reasoningEncryptedContent'] : ['itemId']);
    // As the application's tool, it is sent with its input and its result.
    if (part.providerExecuted && part.state?.startsWith('output-')) delete own.providerExecuted;
    return own;
  });
}

function hasItemId(part: Part): boolean {
  return METADATA.some(field => Object.values<{ itemId?: unknown } | null>(part[field] ?? {}).some(notes => notes?.itemId));
}

/** Returns a copy of a part without these names in the metadata of any provider. */
function withoutMetadata(part: Part, names: string[]): Part {
  const copy = { ...part };
  const rest = (notes: unknown) => Object.fromEntries(Object.entries(notes ?? {}).filter(([name]) => !names.includes(name)));
  for (const field of METADATA) {
    if (part[field]) copy[field] = Object.fromEntries(Object.entries(part[field]).map(([provider, notes]) => [provider, rest(notes)]));
  }
  return copy;
}
