// Why the list has no conversations.

import { address, curl, send } from './api.js';
import { el, some } from './dom.js';
import { parse } from './metrics.js';

/** In milliseconds. The list is usable without the metrics. */
const metricsTimeout = 3000;

/** The requests that this node's gateway has relayed without storing them, or 0 if the key may not know. */
async function countUnnamed() {
  try {
    // Unlike get, send does not ask for another key if this one is rejected.
    const response = await send('/metrics', { signal: AbortSignal.timeout(metricsTimeout) });
    const { sums } = parse(await response.text(), 0);
    return sums.get('fastpaca_gateway_requests_without_context_total') ?? 0;
  } catch {
    // A proxy may hide the metrics.
    return 0;
  }
}

/** The text of the empty list. */
export async function describeEmpty() {
  const unnamed = await countUnnamed();
  if (!unnamed) return ['No conversations yet. ', el('code', {}, curl('/v1/contexts/chat-1', 'PUT')), ' creates one.'];
  return [
    `No conversations yet. The gateway has relayed ${some(unnamed, 'request')} without the id of a conversation, and stored nothing. `,
    'Have your program ', el('a', { href: address('/docs#/gateway/createChatCompletion') }, 'send an id for each conversation'),
    ', as in the header X-Fastpaca-Context. docs/choose.md lists the programs that can.',
  ];
}
