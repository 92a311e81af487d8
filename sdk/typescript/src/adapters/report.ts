/** What a provider has reported about a model call, as fields of the call's record. Unlike `reportUsage`, they calibrate nothing. */

export interface Report {
  model?: string;
  finish?: string;
  usage?: Record<string, number>;
  files_left_out?: number;
  rungs?: unknown;
  prompt_sum?: number;
}

type Given = Partial<Record<'model' | 'finish' | 'input' | 'cached' | 'cacheWrite' | 'output', unknown>>;

/** Leaves out malformed values, for which the server would reject the reply. `input` includes the cached tokens. */
export function report({ model, finish, input, cached, cacheWrite, output }: Given): Report {
  return {
    model: textOf(model),
    finish: textOf(finish),
    usage: { input: countOf(input), cached: countOf(cached), cache_write: countOf(cacheWrite), output: countOf(output) },
  };
}

function textOf(value: unknown): string | undefined {
  return typeof value === 'string' ? value : undefined;
}

function countOf(value: unknown): number {
  return Number.isSafeInteger(value) ? Math.max(value as number, 0) : 0;
}
