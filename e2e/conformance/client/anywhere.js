// One program for all places where the client runs. It uses nothing but the standards of the web.
export async function program({ createClient, FastpacaError }, options, id) {
  const fastpaca = createClient(options);
  const chat = await fastpaca.context(id);
  const events = chat.events({ drafts: true, cursor: 0 });
  await chat.append({ role: 'user', content: 'In stock?' }, { create: true });
  const draft = chat.draft();
  for (const word of ['Yes', ', ', '17 😀']) draft.write(word);
  await draft.end({ role: 'assistant', content: 'Yes, 17 😀' });
  const followed = [];
  for await (const event of events) {
    if (event.type === 'message') followed.push(event.message.content);
    if (followed.length === 2) break;
  }
  const history = [];
  for await (const message of chat.messages({ pageSize: 1 })) history.push(message.content);
  const failure = await chat.append({ role: 'user', content: 'Late' }, { ifVersion: 1 }).catch(error => error);
  const cancelled = await chat.context({ signal: AbortSignal.abort(new Error('cancelled')) }).catch(error => error);
  return JSON.stringify([followed, history, failure instanceof FastpacaError, failure.code, cancelled.message]);
}

export const expected = JSON.stringify([
  ['In stock?', 'Yes, 17 😀'],
  ['In stock?', 'Yes, 17 😀'],
  true,
  'conflict',
  'cancelled',
]);
