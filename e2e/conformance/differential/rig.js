// Shared by the drivers of TestSameAsOwnMemory, which describes a plot.
import { readFileSync } from 'node:fs';
import { z } from 'zod';

export const plots = JSON.parse(readFileSync(process.argv[2], 'utf8'));
export const owner = { user: 'u7' };
export const TOOLS = ['read', 'deploy', 'refund'];
export const schema = z.object({ words: z.number() });
export const execute = ({ words }) => `secret${' word'.repeat(words)}`;
export const redact = value => JSON.parse(JSON.stringify(value).replaceAll('secret', 'XXX'));

/** Calls `play` for each turn, with a signal that aborts when the user stops it. */
export async function playTurns(plot, play) {
  for (const turn of plot.turns) {
    if (turn.awaits) await fetch(turn.awaits);
    const stop = new AbortController();
    const stopped = turn.stops && fetch(`${plot.model_url}/stalled`).then(() => stop.abort());
    try {
      await play(turn, stop.signal);
    } catch (error) {
      if (!stop.signal.aborted && !plot.may_fail) throw error;
    }
    await stopped;
  }
}

/** Returns the content of the next reply in the protocol "blocks". */
export async function blocksFor(plot, messages) {
  const response = await fetch(`${plot.model_url}/messages`, { method: 'POST', body: JSON.stringify({ messages }) });
  return (await response.json()).content;
}
