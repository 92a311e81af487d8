/** What the adapters share about prompt caches. The server chooses the entry, and names it in the record of a window. */
import type { TurnRecord } from '../types.js';

/** Matches GPT-5.6 and later, as `internal/models` does. From 30 on, a number is Azure's name without the dot: gpt-35-turbo. */
const GPT_WITH_BREAKPOINTS = /gpt-(5\.([6-9]|\d\d)|[6-9]|[12]\d)(?!\d)/i;
/** Matches Claude 3.7 and later. Bedrock rejects the breakpoints of older ones. */
const CLAUDE_WITH_BREAKPOINTS = /claude(?!-(v2|2|instant|3-(haiku|sonnet|opus|5)))/i;
/** Matches an error about a breakpoint, or about a field that a proxy does not know. */
const ABOUT_BREAKPOINTS = /cache.?(control|point)|prompt.cach|unknown|unrecognized|extra (input|field)|additional propert/i;

/** The text of the warning after a call that has succeeded only without them. */
export const BREAKPOINTS_REJECTED =
  'the provider accepts this call only without the cache breakpoints that we add, so a turn may pay for its whole window; ' +
  'use a provider or proxy that accepts them, or set breakpoints of your own';
/** The statuses with which providers and proxies reject a field. */
export const REJECTIONS: unknown[] = [400, 422];

export function cacheOf(model: string): 'claude' | 'openai' | undefined {
  if (GPT_WITH_BREAKPOINTS.test(model)) return 'openai';
  return CLAUDE_WITH_BREAKPOINTS.test(model) ? 'claude' : undefined;
}

/** Claude's `cache_control`. */
export interface CacheControl {
  type: 'ephemeral';
  ttl?: '1h';
}

/** Returns Claude's breakpoints for a call: after the system prompt, and at the end. */
export function controlsFor(record: TurnRecord | undefined): { prompt?: CacheControl; end?: CacheControl } {
  const control: CacheControl = record?.cache === '1h' ? { type: 'ephemeral', ttl: '1h' } : { type: 'ephemeral' };
  if (record?.cache === 'none') return {};
  return record?.cache === 'prompt' ? { prompt: control } : { prompt: control, end: control };
}

/** Returns the field `prompt_sum` of a record. By it, the server notices a prompt that changes with every call. */
export function promptSum(text: string): number | undefined {
  let sum = 0;
  for (let n = 0; n < text.length; n++) sum = (Math.imul(sum, 31) + text.charCodeAt(n)) >>> 0;
  return sum || undefined;
}

export function isAboutBreakpoints(error: unknown): boolean {
  return ABOUT_BREAKPOINTS.test(String(Object(error).message));
}
