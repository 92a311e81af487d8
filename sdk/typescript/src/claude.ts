/**
 * Keeps the sessions of the Claude Agent SDK, so that any machine can resume them.
 *
 *     const sessionStore = new FastpacaSessionStore({ client: store.forOwner({ user: 'u7' }) });
 *     for await (const message of query({ prompt, options: { sessionStore, sessionStoreFlush: 'eager', resume } })) { ... }
 *
 * A transcript is a context, and each of its entries a message. What the user and Claude said
 * stands there as the API has it, so that the context's window and pages can show it. The rest of
 * the entry is in `metadata.claude`.
 */
import { asBegunWork, batches, beginTurn, collect, found, ownedClientOf, serverOwnerOf, sha256, type AdapterOptions, type OwnNames, type OwnerOption } from './adapters/common.js';
import { createForHistory } from './adapters/history.js';
import { join, split, type Chunked } from './claude/chunks.js';
import type { FastpacaClient } from './client.js';
import type { Context } from './context.js';
import type { ContextConfig, ContextInfo } from './types.js';

/** Names a transcript, as the SDK does. One with a subpath is that of a subagent. */
export interface SessionKey {
  projectKey: string;
  sessionId: string;
  subpath?: string;
}

/** A line of a transcript. */
export interface SessionStoreEntry {
  type: string;
  uuid?: string;
  timestamp?: string;
  [member: string]: unknown;
}

export interface SessionSummaryEntry {
  sessionId: string;
  mtime: number;
  data: Record<string, unknown>;
}

export interface FastpacaSessionStoreOptions extends AdapterOptions, OwnerOption {
  /** Begins the ids of the contexts. Default: `claude:` */
  prefix?: string;
  /** Settings for new contexts, such as `ttlSeconds`. */
  context?: ContextConfig;
}

interface StoredEntry extends Chunked {
  seq: number;
  role: string;
  content?: unknown;
  inserted_at: string;
  metadata: Chunked['metadata'] & { claude?: SessionStoreEntry & { message?: object } };
}

/** The summary of the entries up to `seq`, which the SDK lists sessions by. */
interface Summary {
  seq: number;
  mtime: number;
  data: Record<string, unknown>;
}

const NAMES: OwnNames<FastpacaSessionStoreOptions> = { owner: 1, prefix: 1, context: 1 };
const ID_MAX_BYTES = 255;
const SUMMARIES_AT_ONCE = 16;
/** The server filters a list by at most so many fields, the owner's included. */
const FILTER_FIELDS_MAX = 4;
/** A store protects so many of the transcripts that it has used last from returning after a purge. */
const KNOWN_IDS_MAX = 10_000;

export class FastpacaSessionStore {
  private readonly client: FastpacaClient;
  private readonly prefix: string;
  private readonly config: ContextConfig;
  /**
   * The ids of entries without a uuid whose append has failed: the SDK sends the same ones again.
   */
  private readonly unsure = new WeakMap<SessionStoreEntry, string>();
  /** The newest append of each transcript. The next one waits for it: entries keep their order. */
  private readonly appends = new Map<string, Promise<void>>();
  /** The ids of the transcripts that this store has loaded or written, least recently used first. */
  private readonly knownIds = new Set<string>();

  constructor(options: FastpacaSessionStoreOptions = {}) {
    const { prefix = 'claude:', context = {} } = options;
    this.client = ownedClientOf('FastpacaSessionStore', options, NAMES);
    this.prefix = prefix;
    this.config = context;
  }

  /** Adds entries. One whose uuid is there already is left out. */
  async append(key: SessionKey, entries: readonly SessionStoreEntry[]): Promise<void> {
    const name = JSON.stringify([key.projectKey, key.sessionId, key.subpath]);
    const before = this.appends.get(name);
    const mine = Promise.allSettled([before]).then(() => this.write(key, entries));
    this.appends.set(name, mine);
    try {
      await mine;
    } finally {
      if (this.appends.get(name) === mine) this.appends.delete(name);
    }
  }

  /** Returns the entries of a transcript, or null if there is none. */
  async load(key: SessionKey): Promise<SessionStoreEntry[] | null> {
    const id = await this.contextId(key);
    beginTurn(this.client, id);
    const entries = await this.entries(id);
    if (entries.length === 0) return null;
    this.noteKnown(id);
    return entries.map(toEntry);
  }

  async listSessions(projectKey: string): Promise<Array<{ sessionId: string; mtime: number }>> {
    const sessions = await this.contexts({ claude_project: projectKey, claude_subpath: '' });
    return sessions.map(session => ({ sessionId: sessionOf(session), mtime: mtimeOf(session) }));
  }

  /**
   * Returns what the SDK shows of each session in a list. A session that has grown since the last
   * list costs a read of its new entries.
   */
  async listSessionSummaries(projectKey: string): Promise<SessionSummaryEntry[]> {
    const sessions = await this.contexts({ claude_project: projectKey, claude_subpath: '' });
    const summaries: SessionSummaryEntry[] = [];
    while (sessions.length > 0) {
      const some = sessions.splice(0, SUMMARIES_AT_ONCE);
      const found = await Promise.all(some.map(session => this.summary(projectKey, session)));
      summaries.push(...found.filter(summary => summary !== undefined));
    }
    return summaries;
  }

  /** Deletes a transcript for good: that of a session with all of its subagents. */
  async delete(key: SessionKey): Promise<void> {
    const { projectKey, sessionId, subpath } = key;
    const ids = [await this.contextId(key)];
    if (subpath === undefined) {
      const all = await this.contexts({ claude_project: projectKey, claude_session: sessionId });
      // The session itself goes last
      ids.unshift(...all.map(({ id }) => id).filter(id => id !== ids[0]));
    }
    for (const id of ids) await found(this.client.conversation(id).purge());
  }

  async listSubkeys({ projectKey, sessionId }: SessionKey): Promise<string[]> {
    const all = await this.contexts({ claude_project: projectKey, claude_session: sessionId });
    return all.map(({ metadata }) => metadata.claude_subpath as string).filter(Boolean);
  }

  /** Returns the id of the context with this transcript. */
  async contextId({ projectKey, sessionId, subpath }: SessionKey): Promise<string> {
    const parts = [projectKey, sessionId, ...(subpath === undefined ? [] : [subpath])];
    const id = this.prefix + parts.map(part => part.replace(/[%/:\p{Cc}]/gu, encodeURIComponent)).join(':');
    const short = new TextEncoder().encode(id).length <= ID_MAX_BYTES;
    return short ? id : this.prefix + (await sha256(id));
  }

  private async write(key: SessionKey, entries: readonly SessionStoreEntry[]): Promise<void> {
    const messages = new Map<string, { id: string }>();
    for (const entry of entries) {
      const id = entry.uuid || (this.unsure.get(entry) ?? crypto.randomUUID());
      if (!messages.has(id)) messages.set(id, toMessage(id, entry));
      if (!entry.uuid) this.unsure.set(entry, id);
    }
    const context = await this.client.context(await this.contextId(key));
    // A transcript mirrors an agent that is already running, whatever its last entry is.
    await asBegunWork(context, async () => {
      const settings = settingsFor(key, this.config);
      // A new session may use the id of a purged one.
      let continues = this.knownIds.has(context.id) && !entries.some(beginsTranscript);
      if (!continues && key.subpath !== undefined) await this.checkSessionNotPurged(key);
      for (const batch of batches([...messages.values()].flatMap(split))) {
        await this.storeBatch(context, batch, settings, continues);
        this.noteKnown(context.id);
        continues = true;
      }
    });
    for (const entry of entries) this.unsure.delete(entry);
  }

  /**
   * Keeps a new subagent from storing a part of a purged session: its own id has no record of that purge.
   * After an expiry, it creates the session's context, as the session's next entry would.
   */
  private async checkSessionNotPurged({ projectKey, sessionId }: SessionKey): Promise<void> {
    const session = { projectKey, sessionId };
    const id = await this.contextId(session);
    if (this.knownIds.has(id)) await createForHistory(this.client, id, settingsFor(session, this.config));
  }

  /** Stores a batch. The rest of a transcript creates its context after an expiry, but not after a purge. */
  private async storeBatch(context: Context, batch: object[], settings: ContextConfig, continues: boolean): Promise<void> {
    if (continues) {
      const stored = await found(context.upsert(batch, { onSameId: 'skip' }));
      if (stored) return;
      await createForHistory(this.client, context.id, settings);
    }
    await context.upsert(batch, { onSameId: 'skip', create: true, context: settings });
  }

  private noteKnown(id: string): void {
    this.knownIds.delete(id);
    this.knownIds.add(id);
    if (this.knownIds.size <= KNOWN_IDS_MAX) return;
    const [oldest] = this.knownIds;
    this.knownIds.delete(oldest);
  }

  private async summary(projectKey: string, session: ContextInfo): Promise<SessionSummaryEntry | undefined> {
    const sessionId = sessionOf(session);
    const known = summaryOf(session);
    if (known?.seq === session.last_seq) return { sessionId, mtime: known.mtime, data: known.data };
    const news = await this.entries(session.id, (known?.seq ?? 0) + 1);
    const last = news.at(-1);
    if (last === undefined) return undefined; // deleted meanwhile
    // @ts-ignore: the package is not open source, so it is not here when this one is built
    const { foldSessionSummary } = await import('@anthropic-ai/claude-agent-sdk');
    const mtime = Date.parse(last.inserted_at);
    const before = known && { sessionId, mtime: known.mtime, data: known.data };
    const folded: SessionSummaryEntry = foldSessionSummary(before, { projectKey, sessionId }, news.map(toEntry), { mtime });
    const claude_summary: Summary = { seq: last.seq, mtime, data: folded.data };
    await found(this.client.conversation(session.id).updateMetadata({ claude_summary }));
    return { sessionId, mtime, data: folded.data };
  }

  private async entries(id: string, fromSeq?: number): Promise<StoredEntry[]> {
    const context = await this.client.context(id);
    const all = await collect(context.messages<StoredEntry>({ fromSeq, view: 'live', pageSize: 1000 }));
    return (await join(context, all)).filter(({ metadata }) => metadata.claude);
  }

  private async contexts(metadata: Record<string, string>): Promise<ContextInfo[]> {
    const fields = Object.entries(metadata);
    const ownerFields = Object.keys(serverOwnerOf(this.client) ?? {});
    const filter = fields.slice(0, FILTER_FIELDS_MAX - ownerFields.length).map(([name, value]) => [`metadata[${name}]`, value]);
    const contexts: ContextInfo[] = [];
    let cursor: string | null | undefined;
    do {
      const query = { ...Object.fromEntries(filter), prefix: this.prefix || undefined, status: 'active', order: 'id', limit: 1000, cursor };
      const page = await this.client.request('GET', '/contexts', { query });
      contexts.push(...page.contexts);
      cursor = page.next_cursor;
    } while (cursor !== null);
    return contexts.filter(info => fields.every(([name, value]) => info.metadata[name] === value));
  }
}

/** Returns the settings of a transcript's context, with the metadata that lists find it by. */
function settingsFor({ projectKey, sessionId, subpath = '' }: SessionKey, config: ContextConfig): ContextConfig {
  const metadata = { ...config.metadata, claude_project: projectKey, claude_session: sessionId, claude_subpath: subpath };
  return { ...config, metadata };
}

/** Reports whether an entry is the first of a conversation: a question without a parent, or a hook's output before it. */
function beginsTranscript(entry: SessionStoreEntry): boolean {
  if (entry.type === 'user') return !entry.parentUuid;
  // A compaction has no parent either, but its summary follows.
  return entry.parentUuid === null && entry.subtype !== 'compact_boundary';
}

/** The message for an entry. */
function toMessage(id: string, entry: SessionStoreEntry): { id: string; [field: string]: unknown } {
  const { role, content, ...rest } = (entry.message ?? {}) as { role?: unknown; content?: unknown };
  if ((role === 'user' || role === 'assistant') && isContent(content)) {
    return { id, role, content, metadata: { claude: { ...entry, message: rest } } };
  }
  // A title, for example: nothing for a model to read.
  return { id, role: 'claude', parts: [{ type: 'entry' }], token_count: 0, metadata: { claude: entry } };
}

function toEntry({ role, content, metadata: { claude } }: StoredEntry): SessionStoreEntry {
  if (role === 'claude') return claude!;
  return { ...claude!, message: { ...claude!.message, role, content } };
}

/** Says whether the server takes the content of a message: a text, or blocks with a type. */
function isContent(content: unknown): boolean {
  if (typeof content === 'string') return true;
  return Array.isArray(content) && content.length > 0 && content.every(block => typeof block?.type === 'string');
}

function sessionOf({ metadata }: ContextInfo): string {
  return metadata.claude_session as string;
}

function summaryOf({ metadata }: ContextInfo): Summary | undefined {
  return metadata.claude_summary as Summary | undefined;
}

/** Time of the last entry. To store a summary changes `updated_at`, too. */
function mtimeOf(session: ContextInfo): number {
  const summary = summaryOf(session);
  return summary?.seq === session.last_seq ? summary.mtime : Date.parse(session.updated_at);
}
