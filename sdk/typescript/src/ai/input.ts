/**
 * Applies the server's window to the input of a model call.
 *
 * The input is not what is stored: the application may have added, redacted or removed messages. So
 * this is a three-way merge. The stored messages are the base, the window decides which of them stay
 * and how long results are, and the input decides what they say and their order. Once the application
 * has redacted or removed anything, the model gets no message that the application has not seen.
 *
 * The application gets copies, so that the merge also notices a change in place.
 */
import type { ModelMessage } from 'ai';
import { liftFiles } from './files.js';
import { isNoteId, type Part } from './messages.js';
import { shortenAroundFiles, shortenLike } from './model.js';
import type { Losses } from './record.js';
import { isSame } from '../json.js';

/** An id that the server gives to a call whose own id is taken. */
const MADE_UP_ID = /^call_(summary_)?\d+_\d+_*$/;

/** A stored message in the model's format. Each tool result is a message of its own. */
export interface Unit {
  /** The id and the seq of the message of `useChat` that it comes from. */
  from: string;
  seq: number;
  message: ModelMessage;
}

/** A unit that the application has seen. */
interface Entry extends Unit {
  /** The application's form of it; undefined if it has removed the message. */
  own: ModelMessage | undefined;
  /** The form in which the next input should have it. */
  expected: ModelMessage;
  /** The application has changed what it says. */
  isRedacted: boolean;
}

/** The input of a model call, and the entry of each message that is no addition. */
interface Compared {
  given: ModelMessage[];
  sources: (Entry | undefined)[];
}

interface Merged {
  messages: ModelMessage[];
  /** Counts the messages that the application has added or redacted. */
  notStored: number;
  losses: Losses;
}

export function unitsOf(from: string, seq: number, messages: ModelMessage[]): Unit[] {
  return splitResults(messages).map(message => ({ from, seq, message }));
}

/** Copies the arrays and plain objects of a message for the model. Strings, URLs and binary data stay shared. */
export function copyMessage<T>(value: T): T {
  if (typeof value !== 'object' || value === null) return value;
  if (Array.isArray(value)) return value.map(copyMessage) as T;
  if (Object.getPrototypeOf(value) !== Object.prototype) return value;
  const copy = { ...value };
  for (const name in copy) {
    if (typeof copy[name] === 'object') copy[name] = copyMessage(copy[name]);
  }
  return copy;
}

/** The inputs of the model calls of one reply. */
export class Inputs {
  private entries: Entry[] = [];
  /** What the next input has, unless the application changes it. */
  private expected: Entry[] = [];
  /** The seqs of messages that have replaced known ones, and say something else. */
  private readonly edits = new Set<number>();

  /** Notes stored messages that the next input will have. `known` are earlier forms of some. */
  expect(units: Unit[], known: Unit[] = []): void {
    const keys = new Set(known.map(({ message }) => keyOf(message)));
    const added = units.filter(({ message }) => keys.size === 0 || !keys.has(keyOf(message))).map(newEntry);
    this.entries.push(...added);
    this.expected.push(...added);
  }

  /** Takes back `expect` for a message that the application was never given, and so has not removed. */
  forget(seq: number): void {
    this.entries = this.entries.filter(entry => entry.seq !== seq);
    this.expected = this.expected.filter(entry => entry.seq !== seq);
  }

  /** Reports whether the application has redacted or removed a message. */
  get hides(): boolean {
    return !this.entries.every(isIntact);
  }

  knows(unit: Unit): boolean {
    return this.entries.some(entry => isVersionOf(unit, entry));
  }

  /**
   * Returns the messages for the model. `carries` says that the next input will continue them, as in
   * AI SDK 7. Earlier versions pass the whole run each time. `reply` is the id of the running reply.
   */
  merge(compared: Compared, window: Unit[], carries: boolean, reply: string | undefined): Merged {
    const selected = this.entriesOf(window, reply);
    const inWindow = new Map(selected.map((entry, n) => [entry, window[n].message]));
    const output: ModelMessage[] = [];
    const sent: Entry[] = [];
    for (const item of arrange(compared, selected)) {
      if ('role' in item) {
        output.push(item); // an addition
        continue;
      }
      if (!item.own) continue;
      const message = liftFiles(withServersChanges(item.own, item.message, inWindow.get(item)!), carries);
      output.push(copyMessage(message));
      sent.push(item);
      if (carries) item.expected = message;
    }
    if (carries) this.expected = sent;
    return { messages: joinResults(output), notStored: output.length - sent.filter(isIntact).length, losses: lossesOf(window, selected) };
  }

  /** Notes what the application has done to the expected messages. */
  compare(input: ModelMessage[]): Compared {
    const given = splitResults(input);
    const expected = this.expected.map(entry => entry.expected);
    const isUnchanged = given.map((message, n) => n < expected.length && isSame(message, expected[n]));
    const places = align(given, expected, isUnchanged);
    const sources = places.map(place => this.expected[place] as Entry | undefined);
    const kept = new Set(sources);
    for (const entry of this.expected) {
      if (!kept.has(entry)) entry.own = undefined;
    }
    for (const [n, entry] of sources.entries()) {
      if (!entry) continue;
      const isExpected = places[n] === n ? isUnchanged[n] : isSame(given[n], entry.expected);
      if (entry.own && isExpected) continue;
      entry.isRedacted ||= !isSame(contentOf(given[n]), contentOf(entry.expected));
      // The application may change the given message again at a later step.
      entry.own = copyMessage(given[n]);
      entry.expected = entry.own;
    }
    return { given, sources };
  }

  /** Returns the entry of each unit of a window. Of equal messages it is the one with its id, or else the newest. */
  private entriesOf(window: Unit[], reply: string | undefined): Entry[] {
    const { hides } = this;
    const byId = Map.groupBy(this.entries, entry => entry.from);
    for (const unit of window) {
      if (unit.from !== reply && isEdit(unit, byId.get(unit.from))) this.edits.add(unit.seq);
    }
    // An edit may keep the ids of its calls. All its units count as new, so that no call loses its result.
    const matches = (unit: Unit, entry: Entry) => (unit.seq === entry.seq || !this.edits.has(unit.seq)) && isVersionOf(unit, entry);
    const found = new Set<Entry>();
    for (const unit of window.toReversed()) {
      const isFreeMatch = (entry: Entry) => !found.has(entry) && matches(unit, entry);
      let entry = byId.get(unit.from)?.findLast(isFreeMatch) ?? this.entries.findLast(isFreeMatch);
      if (!entry) {
        entry = newEntry(unit); // a new summary or an edited message, for example
        if (hides && unit.from !== reply && !isNoteId(unit.from)) entry.own = undefined;
        this.entries.unshift(entry);
      }
      found.add(entry);
    }
    return [...found].reverse();
  }
}

/** Reports whether a unit has replaced the `known` ones with its id, and says something else. */
function isEdit({ seq, message }: Unit, known: Entry[] = []): boolean {
  const isNewer = known.length > 0 && known.every(entry => entry.seq < seq);
  return isNewer && !known.some(entry => isSame(entry.message, message));
}

/**
 * Returns the additions and the selected entries in the order of the input. An entry that the input
 * lacks, such as a new summary, follows the one before it in the window.
 */
function arrange({ given, sources }: Compared, selected: Entry[]): (Entry | ModelMessage)[] {
  const inInput = new Set(sources);
  const leading: Entry[] = [];
  const groups = new Map<Entry, Entry[]>();
  let group = leading;
  for (const entry of selected) {
    if (inInput.has(entry)) {
      group = [];
      groups.set(entry, group);
    }
    group.push(entry);
  }
  const items = sources.map((entry, n) => (entry ? (groups.get(entry) ?? []) : [given[n]]));
  // Additions at the very start stay there.
  const start = sources.findIndex(Boolean);
  items.splice(start < 0 ? items.length : start, 0, leading);
  return items.flat();
}

function newEntry({ from, seq, message }: Unit): Entry {
  return { from, seq, message, own: message, expected: message, isRedacted: false };
}

function isIntact({ own, isRedacted }: Entry): boolean {
  return own !== undefined && !isRedacted;
}

function lossesOf(window: Unit[], entries: Entry[]): Losses {
  const kept = new Set<number>();
  const lost = new Set<number>();
  for (const [n, { seq }] of window.entries()) {
    if (isIntact(entries[n])) kept.add(seq);
    else lost.add(seq);
  }
  return { whole: [...lost].filter(seq => !kept.has(seq)), partial: [...lost].filter(seq => kept.has(seq)) };
}

/** Returns what a message says, without options for providers, and without what the SDK words differently in a run. */
function contentOf(message: ModelMessage): unknown[] {
  const others = partsOf(message).flatMap(({ type, input, output }) => {
    if (type === 'tool-call') return [input];
    if (type === 'file' || type === 'image') return ['file'];
    // The SDK gives the model the text of an error, and hides it from the stored message. A stored denial becomes an error.
    if (type === 'tool-result') return [/^(error|execution-denied)/.test(output?.type) ? 'error' : output?.value];
    return [];
  });
  return [textKeyOf(message), ...others];
}

/**
 * Returns for each given message its index among the expected ones, or -1 if it is an addition.
 * `isUnchanged` says for each whether it equals the expected one with its own index.
 */
function align(given: ModelMessage[], expected: ModelMessage[], isUnchanged: boolean[]): number[] {
  // Most applications change nothing. A key takes time for the length of its text, so only changed messages get one.
  const isInPlace = (message: ModelMessage, n: number) => isUnchanged[n] || keyOf(message) === keyOf(expected[n]);
  if (given.length === expected.length && given.every(isInPlace)) return [...given.keys()];

  const byKey = new Map<string, number[]>();
  for (const [place, message] of expected.entries()) {
    const key = keyOf(message);
    const equal = byKey.get(key) ?? [];
    equal.push(place);
    byKey.set(key, equal);
  }
  const places = [...given].reverse().map(message => byKey.get(keyOf(message))?.pop() ?? -1).reverse();

  // A message with another text is the missing one that had its role between the same neighbors.
  const taken = new Set(places);
  let next = expected.length;
  for (let n = given.length - 1; n >= 0; n--) {
    for (let place = next - 1; places[n] < 0 && place >= 0 && !taken.has(place); place--) {
      if (expected[place].role === given[n].role) places[n] = place;
    }
    if (places[n] < 0) continue;
    next = places[n];
    taken.add(next);
  }
  return places;
}

export function partsOf({ content }: ModelMessage): Part[] {
  return typeof content === 'string' ? [{ type: 'text', text: content }] : content;
}

/** Returns a message without the types of parts that `served`, its content in a window, lacks. The others may have binary data, and so stay its own. */
export function withPartsOf(message: ModelMessage, served: unknown): ModelMessage {
  if (!Array.isArray(served) || served.length >= partsOf(message).length) return message;
  const types = new Set(served.map((part: Part) => part.type));
  return { ...message, content: partsOf(message).filter(({ type }) => types.has(type)) } as ModelMessage;
}

function toolPartsOf(message: ModelMessage): Part[] {
  return partsOf(message).filter(({ type }) => type === 'tool-call' || message.role === 'tool');
}

/** Names a message by its first call or result, or else by its text. */
function keyOf(message: ModelMessage): string {
  const [tool] = toolPartsOf(message);
  return tool ? `${tool.type} ${tool.toolCallId ?? tool.approvalId}` : textKeyOf(message);
}

function textKeyOf(message: ModelMessage): string {
  const texts = partsOf(message).filter(({ type }) => type === 'text');
  return `${message.role} ${texts.map(({ text }) => text).join('')}`;
}

/** Reports whether `a` is the stored message `b`, as a later window has it. */
function isVersionOf(a: Unit, b: Unit): boolean {
  if (a.message === b.message) return true;
  const { role } = a.message;
  // All notes for omitted replies have the same text.
  const isKnownById = role === 'user' || isNoteId(a.from);
  if (role !== b.message.role || (isKnownById && a.from !== b.from)) return false;
  const [x] = toolPartsOf(a.message);
  const [y] = toolPartsOf(b.message);
  // The policy skip_parts drops the calls of an older step, and keeps its text.
  if (!x) return textKeyOf(a.message) === textKeyOf(b.message);
  if (!y) return false;
  const sameId = x.toolCallId === y.toolCallId || MADE_UP_ID.test(x.toolCallId) || MADE_UP_ID.test(y.toolCallId);
  return sameId && x.approvalId === y.approvalId && x.toolName === y.toolName && isSame(x.input, y.input);
}

/** Returns the application's form of a message, with the changes that have made `served` of `stored`. */
function withServersChanges(own: ModelMessage, stored: ModelMessage, served: ModelMessage): ModelMessage {
  if (isSame(served, stored)) return own;
  // The SDK converts a stored denial to an error, which some providers' packages word differently.
  const [result] = partsOf(own);
  if (result?.output?.type === 'execution-denied' && result.toolCallId === partsOf(served)[0].toolCallId) return own;
  if (isSame(own, stored)) return served;
  if (typeof own.content === 'string') return own;
  const has = (message: ModelMessage, type: string) => partsOf(message).some(part => part.type === type);
  const storedTools = toolPartsOf(stored);
  const servedTools = toolPartsOf(served);
  const content = partsOf(own).flatMap(part => {
    // Reasoning that a cut has invalidated, for example.
    if (has(stored, part.type) && !has(served, part.type)) return [];
    const n = storedTools.findIndex(({ toolCallId }) => toolCallId === part.toolCallId);
    if (!servedTools[n]) return [part];
    const { toolCallId, output } = servedTools[n];
    if (isSame(output, storedTools[n].output)) return [{ ...part, toolCallId }];
    if (typeof output.value !== 'string') return [{ ...part, toolCallId, output: shortenAroundFiles(part.output, storedTools[n].output, output) }];
    return [{ ...part, toolCallId, output: { ...output, value: shortenLike(part.output, output.value) } }];
  });
  return { ...own, content } as ModelMessage;
}

/** Makes a message of each result. The SDK groups them in one way in a run, and in another when it converts. */
function splitResults(messages: ModelMessage[]): ModelMessage[] {
  const split: ModelMessage[] = [];
  for (const message of messages) {
    if (message.role !== 'tool' || message.content.length === 1) split.push(message);
    else split.push(...message.content.map(part => ({ ...message, content: [part] })));
  }
  return split;
}

function joinResults(messages: ModelMessage[]): ModelMessage[] {
  const joined: ModelMessage[] = [];
  for (const message of messages) {
    const last = joined.at(-1);
    if (last?.role === 'tool' && message.role === 'tool') joined[joined.length - 1] = { ...last, ...message, content: [...last.content, ...message.content] };
    else joined.push(message);
  }
  return joined;
}
