/** The server keeps a history from creating a purged id, but it sees only the messages of one request. */
import type { FastpacaClient } from '../client.js';
import { settingsOf } from '../context.js';
import { hasCode } from '../errors.js';
import type { ContextConfig } from '../types.js';

/** Creates a conversation for messages that continue a chat, unless it exists. A purged id fails with `context_purged`. */
export async function createForHistory(client: FastpacaClient, id: string, config: ContextConfig = {}): Promise<void> {
  const path = `/contexts/${encodeURIComponent(id)}/create`;
  try {
    await client.request('POST', path, { query: { for_history: true }, body: settingsOf(config) });
  } catch (error) {
    if (!hasCode(error, 'context_exists')) throw error;
  }
}
