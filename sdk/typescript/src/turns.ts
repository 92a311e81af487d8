/** How long a turn stays open after the read of its messages. Providers' SDKs wait that long for a slow model. */
const TURN_MS = 600_000;
/** Bounds each of the two generations. */
const MAX_TURNS = 20_000;

/** Remembers the conversations whose messages a client has read. A reply to one of them is its own. */
export class OpenTurns {
  /** These have the time of the last read, by escaped id. A full `newer` replaces `older`. */
  private newer = new Map<string, number>();
  private older = new Map<string, number>();

  add(context: string): void {
    if (this.newer.size >= MAX_TURNS) {
      this.older = this.newer;
      this.newer = new Map();
    }
    this.newer.set(context, Date.now());
  }

  has(context: string): boolean {
    const readAt = this.newer.get(context) ?? this.older.get(context);
    return readAt !== undefined && Date.now() - readAt <= TURN_MS;
  }
}
