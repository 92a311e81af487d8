// Resumes an answer that is being written, as useChat with resume: true does after a refresh. There
// is no store of streams beside the server at FASTPACA_URL.
import assert from 'node:assert/strict';
import { AbstractChat, DefaultChatTransport, createUIMessageStream } from 'ai';
import { server } from './server.js';

const path = '/v1/contexts/chat/drafts/answer-q1';
const question = { id: 'q1', role: 'user', parts: [{ type: 'text', text: 'Is the A-19 in stock?' }] };

/** The state that @ai-sdk/react and its sisters give a chat. */
class State {
  status = 'ready';
  error = undefined;
  messages = [question];
  pushMessage = message => { this.messages = [...this.messages, message]; };
  popMessage = () => { this.messages = this.messages.slice(0, -1); };
  replaceMessage = (n, message) => { this.messages = this.messages.with(n, message); };
  snapshot = value => structuredClone(value);
}

class Chat extends AbstractChat {
  constructor() {
    const transport = new DefaultChatTransport({
      prepareReconnectToStreamRequest: ({ id }) => ({
        api: `${process.env.FASTPACA_URL}/v1/contexts/${id}/drafts/answer-q1/ui-stream`,
      }),
    });
    super({ id: 'chat', transport, state: new State(), onError: error => { throw error; } });
  }
}

const text = chat => chat.messages.at(-1).parts.filter(part => part.type === 'text').map(part => part.text).join('');
const until = async done => { while (!done()) await new Promise(resolve => setTimeout(resolve, 5)); };

await server.start({});
await server.api('/v1/contexts/chat', {}, { method: 'PUT' });

// Nothing is being written.
const idle = new Chat();
await idle.resumeStream();
assert.deepEqual([idle.status, idle.messages], ['ready', [question]]);

// The back end writes what the package makes of an answer with a tool, a chunk at a time.
let go = () => {};
const stream = createUIMessageStream({
  async execute({ writer }) {
    writer.write({ type: 'start', messageId: 'm2' });
    writer.write({ type: 'tool-input-available', toolCallId: 'c1', toolName: 'lookup', input: { sku: 'A-19' } });
    writer.write({ type: 'tool-output-available', toolCallId: 'c1', output: { pieces: 17 } });
    writer.write({ type: 'text-start', id: 't1' });
    for (const delta of ['Yes, ', '17 pieces ', '😀']) writer.write({ type: 'text-delta', id: 't1', delta });
    await new Promise(resolve => { go = resolve; });
    writer.write({ type: 'text-delta', id: 't1', delta: ' are there.' });
    writer.write({ type: 'text-end', id: 't1' });
    writer.write({ type: 'finish' });
  },
});
let offset = 0;
const written = (async () => {
  for await (const chunk of stream) ({ offset } = await server.api(path, { offset, chunks: [chunk] }));
})();
await until(() => offset === 7);

const tabs = [new Chat(), new Chat()];
const resumed = tabs.map(chat => chat.resumeStream());
for (const chat of tabs) await until(() => chat.messages.length === 2 && text(chat) === 'Yes, 17 pieces 😀');
go();
await written;
const message = { id: 'm2', role: 'assistant', parts: [{ type: 'text', text: 'Yes, 17 pieces 😀 are there.' }] };
await server.api('/v1/contexts/chat/messages', { message }, { headers: { 'Idempotency-Key': 'answer-q1' } });
await Promise.all(resumed);
for (const chat of tabs) {
  assert.equal(text(chat), 'Yes, 17 pieces 😀 are there.');
  assert.deepEqual([chat.status, chat.messages.at(-1).id, chat.messages.length], ['ready', 'm2', 2]);
  assert.deepEqual(chat.messages.at(-1).parts[0].output, { pieces: 17 });
}
const late = new Chat();
await late.resumeStream();
assert.equal(late.messages.length, 1, 'the history has the message');

// A draft of plain text can be resumed, too.
const plain = '/v1/contexts/chat/drafts/plain';
await server.api(plain, { text: 'Sold ' });
const transport = new DefaultChatTransport({
  prepareReconnectToStreamRequest: () => ({ api: process.env.FASTPACA_URL + plain + '/ui-stream' }),
});
const chunks = await transport.reconnectToStream({ chatId: 'chat' });
await server.api(plain, { offset: 5, text: 'out.' });
await server.api('/v1/contexts/chat/messages', { message: { role: 'assistant', content: 'Sold out.' } }, { headers: { 'Idempotency-Key': 'plain' } });
let said = '';
let last;
for await (const chunk of chunks) {
  said += chunk.delta ?? '';
  last = chunk.type;
}
assert.deepEqual([said, last], ['Sold out.', 'finish']);
console.log('all as expected');
