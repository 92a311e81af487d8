/** Which node of a cluster to call first, and whether a silent one still lives. */
import { after, unless } from './wait.js';

/** The silence after which a call tests whether its node lives. */
const PROBE_AFTER_MS = 1_000;
/** Allows for a new TLS connection to another continent. */
const PROBE_TIMEOUT_MS = 1_500;
/** Bounds the lists of addresses that a process remembers. Clients of others share nothing. */
const MAX_LISTS = 1024;

/** The index of the address that calls try first: the last one that responded. */
export interface Preferred {
  index: number;
}

const preferredByList = new Map<string, Preferred>();

/** Adapters create a client per request, which must not start at a dead address again. */
export function preferredOf(bases: readonly string[]): Preferred {
  const list = bases.join();
  const preferred = preferredByList.get(list) ?? { index: 0 };
  if (bases.length > 1 && preferredByList.size < MAX_LISTS) preferredByList.set(list, preferred);
  return preferred;
}

/** The probes of one client. Calls that wait for the same node share one. */
export class Probes {
  private readonly inFlight = new Map<string, Promise<boolean>>();

  /** Probes the node until the returned function is called. Calls `dead` if it does not respond. */
  watch(send: typeof fetch, base: string, dead: () => void): () => void {
    let watching = true;
    const check = async (): Promise<void> => {
      const probe = this.inFlight.get(base) ?? responds(send, base).finally(() => this.inFlight.delete(base));
      this.inFlight.set(base, probe);
      const alive = await probe;
      if (!watching) return;
      if (alive) timer = after(PROBE_AFTER_MS, check);
      else dead();
    };
    let timer = after(PROBE_AFTER_MS, check);
    return () => {
      watching = false;
      clearTimeout(timer);
    };
  }
}

/** Reports whether a node sends any HTTP response. */
async function responds(send: typeof fetch, base: string): Promise<boolean> {
  const abort = new AbortController();
  const { signal } = abort;
  const timer = after(PROBE_TIMEOUT_MS, () => abort.abort());
  try {
    const url = base.replace(/\/v1$/, '/health/live');
    const response = await unless(signal, send(url, { method: 'GET', redirect: 'manual', signal }));
    response.body?.cancel().catch(() => {});
    return true;
  } catch (thrown) {
    // A browser also throws for a response without CORS headers. Errors of the network have a code elsewhere.
    const error = thrown as { code?: unknown; cause?: { code?: unknown } } | undefined;
    return !signal.aborted && !error?.code && !error?.cause?.code;
  } finally {
    clearTimeout(timer);
  }
}
