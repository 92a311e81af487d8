/** Keeps a chat in the client's window cache, so that `loadChat` and `saveChat` read only its end. */
import { found, slotOf } from '../adapters/common.js';
import type { Stored } from './messages.js';
import type { Context } from '../context.js';
import { isSame } from '../json.js';
import { forPin, incarnationOf } from '../pin.js';
import type { ContextInfo } from '../types.js';
import { sizeOf, type Slot } from '../window-cache.js';

/** The live view from some message to its end. */
export interface View {
  messages: Stored[];
  version: number;
}

/** At `version`, the chat is `messages` and `appended` further ones. */
interface Copy extends View {
  appended: number;
  /** That of `messages`. */
  size: number;
  /** Undefined if the chat's info was not read, or not with the right to all messages. */
  incarnation: string | undefined;
}

/** The copy of one chat, for one call. Calls share the messages that it returns, so they must not change them. */
export class ChatCopy {
  /** Taken before any read, so that it stores nothing after a purge. */
  private readonly slot: Slot<Copy> | undefined;

  /** `viewFrom` reads the live view. A negative position counts from its end. */
  constructor(
    private readonly context: Context,
    private readonly viewFrom: (first: number) => Promise<View>,
  ) {
    this.slot = slotOf(context, 'chat');
  }

  /** Returns the whole chat for the application. `given` is its info, if the call has read that with `forPin`. */
  async forLoad(given: ContextInfo | undefined): Promise<View> {
    const held = this.slot?.get();
    // Without a copy, the info would not spare any download.
    const info = given ?? (held && (await found(this.context.info(forPin()))));
    const incarnation = incarnationOf(info);
    // After a purge, an import can make a chat with the same version and last message, but without the purged text.
    const isCurrent = incarnation !== undefined && incarnation === held?.incarnation && info?.version === held.version;
    return this.read(isCurrent ? held : undefined, incarnation);
  }

  /** Returns the whole chat, for a comparison with the application's messages. */
  forSave(): Promise<View> {
    return this.read(this.slot?.get(), undefined);
  }

  /** Notes a write that has only appended `count` messages, on the precondition that the chat had the version `before`. */
  noteAppend(count: number, before: number | undefined, version: number): void {
    const held = this.slot?.get();
    if (held && held.version === before) this.store({ ...held, version, appended: held.appended + count });
  }

  private async read(held: Copy | undefined, incarnation: string | undefined): Promise<View> {
    let copy = held && (await this.complete(held));
    if (!copy) {
      this.slot?.clear();
      const { messages, version } = await this.viewFrom(1);
      if (!this.slot || messages.length === 0) return { messages, version };
      copy = { messages, version, appended: 0, size: sizeOf(messages), incarnation };
    }
    this.store(copy);
    return copy;
  }

  /** Returns the copy with its appended messages, or undefined if the chat has changed in any other way. */
  private async complete(held: Copy): Promise<Copy | undefined> {
    const { messages, version } = await this.viewFrom(-held.appended - 1);
    const [last, ...added] = messages;
    // A later chat with this id may have the version, but not the last message.
    if (version !== held.version || added.length !== held.appended || !isSame(last, held.messages.at(-1))) return undefined;
    if (added.length === 0) return held;
    return { ...held, messages: [...held.messages, ...added], appended: 0, size: held.size + sizeOf(added) };
  }

  private store(copy: Copy): void {
    this.slot?.set(copy, copy.size);
  }
}
