/** Spares a run the reads of the root graph's latest checkpoint, and of its pending writes. */
import type { CheckpointRecord } from './records.js';
import type { Run } from './run.js';

export interface Latest {
  readonly record: CheckpointRecord;
  /** The checkpoint is known to have no pending writes. */
  readonly lacksWrites: boolean;
}

/** The end of the root graph's checkpoints, at the version that a thread has cached. */
export class Head {
  /** Undefined if it must be read. */
  latest: Latest | undefined;
  /** The runs whose calls have all passed through here. */
  private readonly runs = new WeakSet<Run>();
  /** The greatest id of a checkpoint that may have writes. */
  private greatestUsed = '';

  /** Notes that a run begins with this checkpoint, if any. */
  noteRun(run: Run, checkpoint = ''): void {
    this.runs.add(run);
    this.use(checkpoint);
  }

  /** Notes the last checkpoint record of the root graph. Pass `run` if that is storing it. */
  noteLatest(record: CheckpointRecord, run?: Run): void {
    // Nobody else knows the id of a checkpoint that a run has just made. But the run itself may
    // store the writes first, or put the checkpoint that it began with again.
    const isNew = run !== undefined && this.runs.has(run) && record.checkpoint > this.greatestUsed;
    this.latest = { record, lacksWrites: isNew && !record.unordered };
  }

  /** Notes that a checkpoint of the root graph gets writes. */
  noteWrites(checkpoint: string): void {
    this.use(checkpoint);
    if (this.latest?.record.checkpoint === checkpoint) this.latest = { ...this.latest, lacksWrites: false };
  }

  private use(checkpoint: string): void {
    if (checkpoint > this.greatestUsed) this.greatestUsed = checkpoint;
  }
}
