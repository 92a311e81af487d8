// The arguments of every public method, for a conversation and its owner.
const message = { id: 'm', role: 'user', content: 'salary' };

/** Marks an argument that holds options or settings. */
export const HERE = Symbol('options');

/** @type {(id: string, owner: object) => Record<string, Record<string, unknown[]>>} */
export const argumentsOf = (id, owner) => ({
  client: {
    context: [id, HERE, HERE], conversation: [id, HERE], get: [id, owner, HERE], getOrCreate: [id, HERE, HERE], deleteContext: [id, HERE],
    contexts: [HERE], contextsPage: [HERE], events: [HERE], search: ['q', HERE], purgeContexts: [{ owner }, HERE], previewPurge: [{ owner }, HERE],
    purgeReceipt: ['p', HERE], createToken: [HERE], revokeToken: [{ id: 't' }, HERE], cluster: [HERE], drain: ['n', HERE], undrain: ['n', HERE],
    promote: [HERE], promoteWith: [HERE], request: ['POST', '/purges', HERE], open: ['DELETE', `/contexts/${id}`, HERE],
  },
  chat: {
    info: [HERE], create: [HERE, HERE], getOrCreate: [HERE, HERE], update: [HERE, HERE], updateMetadata: [{}, HERE], append: [message, HERE],
    turn: [message, HERE], window: [HERE], context: [HERE], compact: [[], HERE], claimSummary: [HERE], summarize: [[], HERE],
    reportUsage: [HERE, HERE], getTail: [HERE], messages: [HERE], page: [HERE], versions: ['m', HERE], message: ['m', HERE],
    putMessage: ['m', message, HERE], upsert: [[], HERE], upsertAndRead: [[], HERE], rewrite: [1, [], HERE], remove: [1, HERE],
    purgeMessage: [1, HERE], purgeSummary: [HERE], fork: ['f', HERE], delete: [HERE], restore: [HERE], purge: [HERE], erasure: [HERE],
    draft: [HERE], draftState: ['k', HERE], stopDraft: ['k', HERE], events: [HERE],
  },
  draft: { end: [message, HERE], discard: [HERE] },
});
