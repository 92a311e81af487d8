/** The fields of a stored message that the server owns. */
export const SERVER_FIELDS = ['seq', 'inserted_at', 'token_count'];

/** Returns a message as it was written, without its metadata. */
export function withoutStoreFields(message: object): Record<string, any> {
  return Object.fromEntries(Object.entries(message).filter(([name]) => name !== 'metadata' && !SERVER_FIELDS.includes(name)));
}
