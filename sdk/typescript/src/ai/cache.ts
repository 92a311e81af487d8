/**
 * Wraps the model of a step, so that recall keeps the prompt cache. Unlike `prepareStep`, a model sees
 * the whole call, with the application's breakpoints on its instructions, tools and options.
 */
import type { LanguageModel } from 'ai';
import { withBreakpoints, type ModelCall } from './breakpoints.js';
import { resolveModel } from './old-files.js';

/** The statuses with which providers and proxies reject a field. */
const REJECTIONS: unknown[] = [400, 422];

const REJECTED =
  'the provider accepts this call only without the cache breakpoints that recall adds, so a turn may pay for its whole window; ' +
  'use a provider or proxy that accepts them, or remove recallTokens';

/** Returns a model that adds the breakpoints to each call. */
export function keepingCache(given: LanguageModel, warn: (text: string) => void): LanguageModel {
  const resolved = resolveModel(given); // the application's prepareStep may return a name
  if (!resolved) return given;
  const model = resolved;

  async function send(method: 'doStream' | 'doGenerate', call: ModelCall): Promise<unknown> {
    const marked = withBreakpoints(call, model.modelId, warn);
    try {
      return await Reflect.apply(model[method], model, [marked]);
    } catch (error) {
      const status = (error as { statusCode?: number } | undefined)?.statusCode;
      if (marked === call || !REJECTIONS.includes(status)) throw error;
    }
    // A proxy may not know the field, or add breakpoints of its own. That must not cost the reply.
    const result: unknown = await Reflect.apply(model[method], model, [call]);
    warn(REJECTED);
    return result;
  }

  // wrapLanguageModel would declare the model of an older package to be of the current specification.
  return new Proxy(model, {
    get(target, name): unknown {
      if (name === 'doStream' || name === 'doGenerate') return (call: ModelCall) => send(name, call);
      return Reflect.get(target, name);
    },
  });
}
