// A turn with the types that openapi-typescript writes to schema.d.ts.
import createClient from 'openapi-fetch';
import type { paths } from './schema.js';

/** Returns the body of a response, which must be a success. */
function bodyOf<Body>(result: { data?: Body; error?: unknown }): Body {
  if (result.data === undefined) throw new Error(JSON.stringify(result.error));
  return result.data;
}

/** Returns the window for the model, and the seq of its reply. */
export async function takeTurn(baseUrl: string): Promise<string> {
  const store = createClient<paths>({ baseUrl });
  const path = { id: 'chat' };
  const question = { role: 'user', content: 'Hello?' };
  bodyOf(await store.POST('/v1/contexts/{id}/messages', { params: { path, query: { create: true } }, body: { message: question } }));
  const window = bodyOf(await store.GET('/v1/contexts/{id}/context', { params: { path, query: { format: 'openai' } } }));

  // These take objects of any form, and need none of their optional fields.
  bodyOf(await store.POST('/v1/contexts/{id}/context/preview', { params: { path }, body: { messages: [question] } }));
  const chunks = [{ type: 'text-start', id: 't' }];
  bodyOf(await store.POST('/v1/contexts/{id}/drafts/{key}', { params: { path: { ...path, key: 'reply' } }, body: { chunks } }));

  const reply = { message: { role: 'assistant', content: 'Hello.' }, if_version: window.version };
  const stored = bodyOf(await store.POST('/v1/contexts/{id}/messages', { params: { path }, body: reply }));
  return `${JSON.stringify(window.messages, ['content', 'role'])} ${'seq' in stored ? stored.seq : ''}`;
}
