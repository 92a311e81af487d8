/**
 * The entries of a LangGraph thread's log.
 *
 * Both languages write this format. Values are packed by each language's own serializer, so continue a thread in the
 * language that started it.
 *
 * The context id is the prefix plus the thread id, with `%`, `/` and control characters percent-encoded. The log has
 * two kinds of entries: conversation messages and records.
 *
 * ## Conversation messages
 *
 * The messages channel of the root graph is stored in the Chat Completions format. `metadata.langchain` has the
 * message type and the remaining fields, and `metadata.langgraph` marks the message as the saver's.
 *
 * ```json
 * {"id":"a1","role":"assistant","content":"","tool_calls":[{"id":"c1","type":"function","function":{"name":"lookup","arguments":"{}"}}],
 *  "metadata":{"langgraph":2,"langchain":{"type":"ai","data":{"tool_calls":[{"id":"c1","name":"lookup","args":{}}]}}}}
 * ```
 *
 * If this cannot restore the message exactly (a subclass, bytes in a field, content that the server rejects),
 * `metadata.packed` holds the serialized message instead of `metadata.langchain`.
 *
 * Before each root checkpoint, the saver makes the live view equal to the channel. It appends new messages, deletes or
 * replaces up to 32 older ones individually, and otherwise rewrites from the first difference. An agent's large tool result
 * is appended earlier, with its task's writes (results.ts).
 *
 * ## Records
 *
 * A record has `"role":"langgraph"` and `"token_count":0`. The saver appends records with `log_only`, or else removes
 * them from the live view with a rewrite. They stay in the log, where `GET .../messages/{id}?all=true` finds them. The
 * id is a compact JSON array.
 *
 * | id | fields | `parts` |
 * | --- | --- | --- |
 * | `["checkpoints",NS]` | `namespace`, `checkpoint`, `parent`, `values`, `unordered`, `copied`, `announces` | the packed checkpoint without its values; the packed metadata |
 * | `["writes",NS,CHECKPOINT]` | `task`, `path` | a value for each write, with `channel` and `index` |
 * | `["value"]` | | one value |
 * | `["list"]` | `base`, `depth`, `items` | `{"type":"list"}` |
 * | `["edits"]` | `seqs`, `message_ids` | `{"type":"edits"}` |
 * | `["item"]` | `message_ids` | one packed message that is not in the conversation, such as a subgraph's |
 * | `["file"]` | | `{"type":"base64","data":D}`: a run of at least 32,768 base64 characters from a packed object |
 *
 * - A **packed** object is `{"type":T,"data":D}`: the serializer's type, and its bytes as text if `T` is `json`, else
 *   as base64. One with such runs is stored as `{"type":"split","of":T,"data":D,"files":[[OFFSET,SEQ]]}`. `D` is the
 *   rest, and each file record `SEQ` belongs at `OFFSET` of it. TypeScript writes `D` as text and counts UTF-16 units;
 *   Python writes it as base64 and counts bytes.
 * - A **value** is a packed object with an optional `lists`: `[{"path":["messages"],"seq":17}]`. The message list at
 *   each path was replaced by an empty list before packing, and is in the list record `seq`. The empty path is the
 *   value itself. A list is taken out if it has four messages or more, one that is already stored, or a large tool result.
 * - `values` maps each channel to a value, or to the seq of a value record if `data` is longer than 256 characters. A
 *   channel that has the same version as in the parent checkpoint repeats the parent's entry.
 * - `items` of a list are seqs of messages or item records, and slices `[start,end]` (end exclusive) of the list
 *   record `base`. `depth` counts the bases below it. A list has no base once `depth` would exceed its length plus 16,
 *   which keeps both reads and storage linear. Purged messages are skipped on load.
 * - The last record of a namespace is its latest checkpoint. A checkpoint with an older id is followed by a copy of
 *   the latest record. From then on records have `"unordered":true`, and listings sort by id.
 * - `copied` is the seq of the last message that came from another thread, as by a fork. A saver removes such a
 *   message only if the state has had it. Each checkpoint of the root graph repeats the field.
 * - An edits record precedes a saver's own deletions and replacements, and has their `seqs`. Any other message that has left
 *   the live view was changed by another program, and is loaded so. That holds for checkpoints with `announces`, and for the latest.
 *   A run in flight takes such a change in place of its own message with that id (departures.ts).
 * - The server rejects an append with `409` and `purged_ids` if a conversation message or `message_ids` has the id of a purged message.
 *   The purge itself replaces the records that have its text (store/checkpoints).
 *
 * Every write carries `if_version`, so the saver knows the seqs of a batch in advance. After a conflict it reloads the
 * live view and tries again.
 *
 * ## Format 1
 *
 * Version 0.2 of the TypeScript saver wrote the records `["value",NS,CHANNEL,VERSION]`, `["checkpoint",NS,CHECKPOINT]`
 * and `checkpoints`, and left them in the live view. The TypeScript saver still reads them. The first new checkpoint
 * removes them from the live view, after which version 0.2 cannot read the thread: upgrade all workers together.
 *
 * The `split` values and `file` records are optional: threads without them load unchanged, and a saver that does not
 * know them fails instead of losing a file.
 */
import type { SerializerProtocol } from '@langchain/langgraph-checkpoint';

/** The format version, which `metadata.langgraph` of a conversation message holds. */
export const FORMAT = 2;
/** The role of all records. */
export const RECORD_ROLE = 'langgraph';

/** A serialized value: JSON as text, everything else as base64. */
export interface Packed {
  type: string;
  data: string;
}

/** The way from a value to a part of it. */
export type Path = (string | number)[];

/** A packed value whose message lists are in list records. */
export interface Value extends Packed {
  lists?: { path: Path; seq: number }[];
}

/** An entry of the log: a conversation message or a record. */
export interface Entry {
  seq: number;
  id?: string;
  role: string;
  content?: unknown;
  parts?: unknown[];
  tool_call_id?: string;
  tool_calls?: unknown[];
  metadata?: { langgraph?: number; langchain?: unknown; packed?: Packed };
  erased?: boolean;
}

/** A checkpoint. Each of `values` is a value, or the seq of a value record. */
export interface CheckpointRecord extends Entry {
  parts: [checkpoint: Packed, metadata: Packed];
  namespace: string;
  checkpoint: string;
  parent?: string;
  values: Record<string, Value | number>;
  /** The namespace's records are not in the order of their checkpoint ids. */
  unordered?: true;
  /** The seq of the last message that was copied from another thread. */
  copied?: number;
  /** Its saver writes edits records. */
  announces?: true;
}

/** The entries that a saver is about to take out of the live view. */
export interface EditsRecord extends Entry {
  seqs: number[];
}

/** The writes of one task. */
export interface WritesRecord extends Entry {
  parts: (Value & { channel: string; index: number })[];
  task?: string;
  path?: string;
}

/** A list of messages: seqs, and slices of the list `base`. */
export interface ListRecord extends Entry {
  base?: number;
  depth: number;
  items: (number | [start: number, end: number])[];
}

/** Returns the id of a record. */
export function idOf(...parts: (string | number)[]): string {
  return JSON.stringify(parts);
}

/** Reports whether a record is that of a checkpoint. */
export function isCheckpoint(entry: Entry): entry is CheckpointRecord {
  return entry.id?.startsWith('["checkpoints",') ?? false;
}

/** Returns a record to append. */
export function record(id: string, parts: object[], fields: object = {}): object {
  return { id, role: RECORD_ROLE, parts, token_count: 0, ...fields };
}

/** Packs values with a serializer of LangGraph. */
export class Packer {
  /** `serde` is a function because LangGraph lets programs replace a saver's serializer. */
  constructor(private readonly serde: () => SerializerProtocol) {}

  async pack(value: unknown): Promise<Packed> {
    const [type, bytes] = await this.serde().dumpsTyped(value);
    if (type === 'json') return { type, data: new TextDecoder().decode(bytes) };
    return { type, data: btoa(Array.from(bytes, byte => String.fromCharCode(byte)).join('')) };
  }

  unpack<T = unknown>({ type, data }: Packed): Promise<T> {
    return this.serde().loadsTyped(type, type === 'json' ? data : Uint8Array.from(atob(data), char => char.charCodeAt(0)));
  }
}
