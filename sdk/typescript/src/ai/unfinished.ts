/**
 * Steps that a stop or a failure has cut off, and others that the provider may not have.
 *
 * For a part with an `itemId`, the SDK sends OpenAI only that id. OpenAI may not have stored a response
 * that was cut off, and deletes the others after a while. It then rejects every later request of the chat.
 * So the model gets the ids of a step only if that step is known to have finished, and either follows
 * the newest question or has no other form. Otherwise it gets the content.
 */
import type { UIMessage } from 'ai';
import { abandonRunning } from './background.js';
import { isStepStart, isTool, type Part, type Stored } from './messages.js';
import { splitSteps } from './run.js';
import type { Report } from '../adapters/report.js';

const STOPPED = 'The answer ended before this tool had finished.';
/** The SDK's reasons for a response that the provider has ended. A broken stream has `error` or `other`. */
const FINISHED = new Set(['stop', 'length', 'tool-calls', 'content-filter']);
/** The states of parts that `settle` need not look at. */
const SETTLED_STATES = new Set([undefined, 'done', 'output-available']);
/** The fields of a part that have an object for each provider. */
const METADATA = ['providerMetadata', 'callProviderMetadata', 'resultProviderMetadata'];

/**
 * Returns an answer that ended early in a form that models accept later: a call without a result
 * would make every following request fail.
 */
export function settle<M extends UIMessage>(message: M): M {
  if (message.parts.every(({ state }: Part) => SETTLED_STATES.has(state))) return message;
  const parts = splitSteps(abandonRunning(message.parts, STOPPED)).flatMap(step => {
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

/** Returns a window whose steps before the newest question are self-contained, where that loses nothing. */
export function detachEarlier(window: Stored[]): Stored[] {
  const question = window.map(({ role }) => role).lastIndexOf('user');
  return window.map((message, n) => {
    if (n > question || message.role !== 'assistant' || !message.parts?.some(mayRefer)) return message;
    return { ...message, parts: splitSteps(message.parts).flatMap(detachFinished) };
  });
}

function detachFinished(step: Part[]): Part[] {
  // The provider has more of a hosted tool than the store, and the SDK skips a compaction without its id.
  // OpenAI accepts either only with the other items of its step.
  if (step.some(part => part.providerExecuted || part.kind === 'openai.compaction')) return step;
  const isSendable = (part: Part, n: number): boolean => {
    const id = metadataOf(part, 'itemId');
    if (part.type !== 'reasoning' || !id) return true;
    // Without its id, the SDK sends only encrypted reasoning, and warns of the rest at each call. It would
    // also repeat an item for each paragraph of its summary, of which the last has the whole encrypted form.
    const isLast = metadataOf(step[n + 1], 'itemId') !== id;
    return isLast && Boolean(metadataOf(part, 'reasoningEncryptedContent'));
  };
  return selfContained(step.filter(isSendable));
}

/** Makes the steps self-contained whose parts show that they were cut off, and with `doubtsLast` also the last one. */
export function detachCutOff<M extends { role: string; parts?: Part[] }>(message: M, { doubtsLast = false } = {}): M {
  if (message.role !== 'assistant' || !message.parts?.some(mayRefer)) return message;
  const steps = splitSteps(message.parts);
  const isUnfinished = (step: Part[]) => step.some(isCutOff) || (doubtsLast && step === steps.at(-1));
  return { ...message, parts: steps.flatMap(step => (isUnfinished(step) ? selfContained(step) : step)) };
}

/** Reports whether a part has any of the fields that can refer to the provider's storage. */
function mayRefer(part: Part): boolean {
  return Boolean(part.providerExecuted) || METADATA.some(field => part[field]);
}

function isCutOff({ state, errorText }: Part): boolean {
  return state === 'streaming' || state === 'input-streaming' || errorText === STOPPED;
}

/** Returns a step without references to the provider's storage. Signatures and other metadata stay. */
function selfContained(step: Part[]): Part[] {
  const said = step.filter(part => !isStepStart(part));
  // The provider's own tools, such as a web search, are referred to by the ids of their calls.
  const refers = said.some(part => metadataOf(part, 'itemId')) || said.every(part => part.providerExecuted);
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

/** Returns the value of this name in the metadata of any provider. */
function metadataOf(part: Part | undefined, name: string): unknown {
  const providers = METADATA.flatMap(field => Object.values<Record<string, unknown> | null>(part?.[field] ?? {}));
  return providers.find(notes => notes?.[name])?.[name];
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
