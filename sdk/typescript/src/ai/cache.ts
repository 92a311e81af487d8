/**
 * Wraps the model of a step, so that the provider's prompt cache holds. Unlike `prepareStep`, a model sees
 * the whole call, with the application's breakpoints on its instructions, tools and options.
 */
import type { LanguageModel } from 'ai';
import { withDefaultBreakpoints, withRecallBreakpoints, type ModelCall } from './breakpoints.js';
import { nameOf } from './last-model.js';
import { resolveModel } from './old-files.js';
import { BREAKPOINTS_REJECTED, REJECTIONS, cacheOf, isAboutBreakpoints, promptSum } from '../adapters/caching.js';
import type { TurnRecord } from '../types.js';

/** The breakpoints of one reply's calls. */
export class ReplyCache {
  /** That of the newest call of Claude. */
  promptSum: number | undefined;

  constructor(
    private readonly recalls: boolean,
    private readonly warn: (text: string) => void,
  ) {}

  /** Returns a model that adds the breakpoints to each call, or undefined if it needs none. `record` is that of the window. */
  wrap(given: LanguageModel, record: TurnRecord | undefined): LanguageModel | undefined {
    this.promptSum = undefined;
    const isKnown = cacheOf(nameOf(given) ?? '') !== undefined;
    const model = isKnown || this.recalls ? resolveModel(given) : undefined; // the application's prepareStep may return a name
    if (!model) return undefined;

    const send = async (method: 'doStream' | 'doGenerate', call: ModelCall): Promise<unknown> => {
      let marked = isKnown ? withDefaultBreakpoints(call, model.modelId, record) : call;
      if (this.recalls) marked = withRecallBreakpoints(marked, model.modelId, this.warn);
      if (cacheOf(model.modelId) === 'claude') this.promptSum = promptSum(instructionsOf(call));
      try {
        return await Reflect.apply(model[method], model, [marked]);
      } catch (error) {
        const isRejected = REJECTIONS.includes((error as { statusCode?: number } | undefined)?.statusCode);
        if (marked === call || !isRejected || !(this.recalls || isAboutBreakpoints(error))) throw error;
      }
      // A proxy may not know the field, or add breakpoints of its own. That must not cost the reply.
      const result: unknown = await Reflect.apply(model[method], model, [call]);
      this.warn(BREAKPOINTS_REJECTED);
      return result;
    };

    // wrapLanguageModel would declare the model of an older package to be of the current specification.
    return new Proxy(model, {
      get(target, name): unknown {
        if (name === 'doStream' || name === 'doGenerate') return (call: ModelCall) => send(name, call);
        return Reflect.get(target, name);
      },
    });
  }
}

function instructionsOf({ prompt }: ModelCall): string {
  const end = prompt.findIndex(({ role }) => role !== 'system');
  return prompt.slice(0, end).map(({ content }) => content).join('\n');
}
