/** Converts each stored message once for all model calls of a reply. */
import type { ModelMessage } from 'ai';
import { dependentSteps } from './background.js';
import { unitsOf, type Unit } from './input.js';
import { toUI, type Stored } from './messages.js';
import type { Convert } from './model.js';
import { isSame } from '../json.js';

interface Converted {
  units: Unit[];
  messages: ModelMessage[];
}

/** The conversions of one reply. They end with it, since another request may have other tools. */
export class Conversions {
  /** The newest conversion of each group of dependent steps, by the seq of its first. */
  private readonly bySeq = new Map<number, Converted & { steps: Stored[] }>();

  constructor(private readonly convert: Convert) {}

  /** Skips what the SDK cannot convert, such as a file whose URL the application resolves itself. */
  async toModel(stored: Stored[]): Promise<Converted & { errors: unknown[] }> {
    const units: Unit[] = [];
    const messages: ModelMessage[] = [];
    const errors: unknown[] = [];
    for (const steps of dependentSteps(stored)) {
      try {
        const converted = this.find(steps) ?? (await this.add(steps));
        units.push(...converted.units);
        messages.push(...converted.messages);
      } catch (error) {
        errors.push(error);
      }
    }
    return { units, messages, errors };
  }

  /** The seq alone is not enough: a later window may have shortened the message, and all summaries have the seq 0. */
  private find(steps: Stored[]): Converted | undefined {
    const known = this.bySeq.get(steps[0].seq);
    const isCurrent = known?.steps.length === steps.length && known.steps.every((step, n) => convertsAlike(step, steps[n]));
    return isCurrent ? known : undefined;
  }

  private async add(steps: Stored[]): Promise<Converted> {
    const units: Unit[] = [];
    const messages: ModelMessage[] = [];
    for (const [n, converted] of (await this.convert(steps)).entries()) {
      units.push(...unitsOf(toUI(steps[n]).id, steps[n].seq, converted));
      messages.push(...converted);
    }
    this.bySeq.set(steps[0].seq, { steps, units, messages });
    return { units, messages };
  }
}

/** Compares all fields that a conversion reads. */
function convertsAlike(a: Stored, b: Stored): boolean {
  return a.seq === b.seq && a.id === b.id && a.role === b.role && isSame(a.parts, b.parts) && isSame(a.content, b.content);
}
