/** Tells an overloaded store from the limit of one feature. All clients share the cases in client/testdata/overload.json. */

/** The paths of drafts, purges, forks and revocations. Each has a limit of its own. */
const LIMITED_ROUTE = /^\/(contexts\/[^/?]+\/(drafts\/[^/?]+|fork|purge\/if|([^?]+\/)?purge)|purges|tokens\/revoke)(\?|$)/;

/**
 * Reports whether an error means that the client should send fewer requests. The server also returns
 * `overloaded` at the limit of one feature, which must delay only that call. `target` is the path below /v1.
 */
export function isStoreOverloaded({ code, message }: { code: string; message: string }, target: string): boolean {
  if (code !== 'overloaded') return false;
  if (LIMITED_ROUTE.test(target)) return message.includes('than its CPU can serve');
  // The edits of one conversation share their routes with other writes.
  return !message.includes('edits of this context');
}
