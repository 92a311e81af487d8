/**
 * Finds what other programs have edited or deleted during a run. The run still has the old messages, and its next
 * write would store them again.
 */
import type { Changes } from './changes.js';
import type { LiveEntry } from './diff.js';

/** A message of the saver that was gone when the live view was read again. */
interface Departure {
  id: string;
  /** The thread's version at that read. */
  version: number;
  /** No saver has announced it. */
  isByOther: boolean;
}

/** The departures of one thread, at most one for each entry of its log. They have no text. */
export class Departures {
  private readonly bySeq = new Map<number, Departure>();

  /** Compares the cached live view with the one that was read at this version. */
  note(former: readonly LiveEntry[], live: readonly LiveEntry[], version: number): void {
    // An edit that the saver has adopted is read as another program's message again, and so counts too.
    const own = new Set(live.filter(({ key }) => key).map(({ seq }) => seq));
    for (const { seq, id, key } of former) {
      if (id && key && !own.has(seq)) this.bySeq.set(seq, { id, version, isByOther: false });
    }
  }

  /** Returns the ids of the messages that other programs have changed after this version. */
  async idsSince(version: number, changes: Changes): Promise<string[]> {
    const ids: string[] = [];
    for (const [seq, departure] of this.bySeq) {
      if (departure.version <= version) continue;
      departure.isByOther ||= !(await changes.isAnnounced(seq));
      if (departure.isByOther) ids.push(departure.id);
      else this.bySeq.delete(seq);
    }
    return ids;
  }
}
