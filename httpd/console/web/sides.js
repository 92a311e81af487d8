// Side requests: the contexts in which the gateway keeps an application's own calls, such as for a title.

import { ago, el, some } from './dom.js';

/**
 * The id of the chat that a side request belongs to; undefined for any other context.
 * @param {any} context
 * @returns {string | undefined}
 */
export const chatOf = context => (context.metadata.gateway_linked === true ? /^(.+)~fork-\d+-[0-9a-f]{12}$/.exec(context.id)?.[1] : undefined);

/**
 * The listed chats with their side requests. One whose chat is not listed stands for itself.
 * @param {any[]} contexts
 * @returns {Map<any, any[]>}
 */
export function groupSides(contexts) {
  const byId = new Map(contexts.map(context => [context.id, context]));
  const groups = new Map();
  for (const context of contexts) {
    const chat = byId.get(chatOf(context));
    // Another chat may have taken the id of one that has expired.
    const belongs = chat && context.id.startsWith(`${chat.id}~fork-${Date.parse(chat.created_at)}-`);
    const head = belongs ? chat : context;
    if (!groups.has(head)) groups.set(head, []);
    if (belongs) groups.get(head).push(context);
  }
  return groups;
}

/**
 * The folded side requests of a chat.
 * @param {any[]} sides
 * @param {(id: string) => HTMLElement} firstWords Called only once they are unfolded.
 * @returns {HTMLElement}
 */
export function foldSides(sides, firstWords) {
  const node = el('details', { class: 'sides dim' }, el('summary', {}, some(sides.length, 'side request')));
  const line = (/** @type {any} */ side) => el('p', {}, el('a', { href: '#/c/' + encodeURIComponent(side.id) }, ago(side.updated_at)), firstWords(side.id));
  node.addEventListener('toggle', () => node.append(...sides.map(line)), { once: true });
  return node;
}
