/** Remembers a client's soft deletes, so that a sweep can delete and then purge with the filter of its list. */
import type { ContextInfo } from './types.js';

/** How long a soft delete counts as part of a sweep. */
const SWEEP_MS = 600_000;
const MAX_DELETIONS = 20_000;

interface Deletion {
  at: number;
  /** The conversation as the delete's check has read it. A delete without restrictions has no check. */
  before: Pick<ContextInfo, 'updated_at' | 'last_seq'> | undefined;
}

export class Deletions {
  /** The oldest is first. */
  private readonly byId = new Map<string, Deletion>();

  add(id: string, info?: ContextInfo): void {
    const before = info ? { updated_at: info.updated_at, last_seq: info.last_seq } : this.recent(id)?.before;
    this.byId.delete(id);
    this.byId.set(id, { at: Date.now(), before });
    if (this.byId.size > MAX_DELETIONS) this.byId.delete(this.byId.keys().next().value!);
  }

  /** Returns a conversation as it was before this client deleted it, or else as it is. */
  undo(info: ContextInfo): ContextInfo {
    const deletion = this.recent(info.id);
    if (!deletion || info.status === 'active') return info;
    // The conversation may have been restored, used and deleted again.
    const before = deletion.before?.last_seq === info.last_seq ? deletion.before : undefined;
    return { ...info, ...before, status: 'active' };
  }

  private recent(id: string): Deletion | undefined {
    const deletion = this.byId.get(id);
    return deletion && Date.now() - deletion.at <= SWEEP_MS ? deletion : undefined;
  }
}
