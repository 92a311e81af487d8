/**
 * Keeps an agent's own `prepareStep`. An agent has one slot for that hook, and `agent.stream(args)` would replace it with
 * ours, so the model would get the tools and the text that the agent withholds. The SDK tells a call's hook nothing
 * of the agent. So the class's methods are wrapped, and hand the hook over. Calls without our `args` pass unchanged.
 */
import * as ai from 'ai';

/** The field of `args` that takes the hook. As a symbol, it survives a spread and reaches no provider. */
export const TAKE_HOOK = Symbol.for('fastpaca.takeHook');
const WRAPPED = Symbol.for('fastpaca.wrapped');

type Call = { [TAKE_HOOK]?: (hook: unknown) => void } | undefined;
type Agent = { settings?: { prepareStep?: unknown } };
type Method = (this: Agent, call: Call, ...rest: unknown[]) => unknown;

type Require = { resolve(name: string): string; cache: Record<string, { exports: object } | undefined> };
type Runtime = { process?: { getBuiltinModule?(name: string): { createRequire(from: string): Require } } };

let requiredSDK: (() => object | undefined) | undefined;

/** Up to version 6, an application that calls `require('ai')` gets classes of its own. Returns a reader of that module, once it is loaded. */
function findRequiredSDK(): () => object | undefined {
  try {
    const modules = (globalThis as Runtime).process?.getBuiltinModule?.('node:module').createRequire(import.meta.url);
    const path = modules?.resolve('ai');
    return () => (path ? modules?.cache[path]?.exports : undefined);
  } catch {
    return () => undefined; // a bundle has no packages to resolve
  }
}

/** Wraps the agents of the installed AI SDK, once. */
export function wrapAgents(): void {
  wrapAgentsOf(ai);
  requiredSDK ??= findRequiredSDK();
  wrapAgentsOf(requiredSDK() ?? {});
}

function wrapAgentsOf(sdk: object): void {
  // AI SDK 5 has only the second name, and bundlers reject an export that a version lacks.
  for (const name of ['ToolLoopAgent', 'Experimental_Agent']) {
    const Class = Reflect.get(sdk, name) as { prototype: Record<string, Method | undefined> } | undefined;
    for (const method of ['stream', 'generate']) {
      const original = Class?.prototype[method];
      if (!Class || !original || WRAPPED in original) continue;
      const wrapped: Method = function (call, ...rest) {
        call?.[TAKE_HOOK]?.(this.settings?.prepareStep);
        return original.call(this, call, ...rest);
      };
      Class.prototype[method] = Object.assign(wrapped, { [WRAPPED]: true });
    }
  }
}
