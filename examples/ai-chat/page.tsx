/** The page: a list of chats, and the one whose id stands behind the # of the address. */
import { useChat } from '@ai-sdk/react';
import { DefaultChatTransport, isToolUIPart, lastAssistantMessageIsCompleteWithApprovalResponses, type UIMessage } from 'ai';
import { useEffect, useRef, useState, type FormEvent, type KeyboardEvent } from 'react';
import { createRoot } from 'react-dom/client';

const get = async (path: string) => (await fetch(path)).json();
const textOf = (message: UIMessage) => message.parts.map(part => (part.type === 'text' ? part.text : '')).join('');
const newId = () => Array.from(crypto.getRandomValues(new Uint32Array(3)), part => part.toString(36)).join('');

function App() {
  const [id, setId] = useState(() => location.hash.slice(1) || newId());
  const [chats, setChats] = useState<{ id: string; title?: string }[]>([]);
  const [messages, setMessages] = useState<UIMessage[]>();
  const [menu, setMenu] = useState(false); // on a phone
  const [next, setNext] = useState<string | null>(null); // cursor of the older chats
  const list = async (cursor = '') => {
    const page = await get(`/api/chats?cursor=${cursor}`);
    setChats(cursor ? [...chats, ...page.chats] : page.chats);
    setNext(page.next);
  };

  useEffect(() => {
    const follow = () => setId(location.hash.slice(1) || newId());
    addEventListener('hashchange', follow);
    return () => removeEventListener('hashchange', follow);
  }, []);
  useEffect(() => {
    let current = true;
    setMenu(false);
    setMessages(undefined);
    void list();
    void get(`/api/chat/${id}`).then(stored => current && setMessages(stored));
    return () => void (current = false);
  }, [id]);

  return (
    <>
      <nav className={menu ? 'open' : ''}>
        <a className="new" href="#">New chat</a>
        {chats.map(chat => (
          <a key={chat.id} href={`#${chat.id}`} aria-current={chat.id === id ? 'page' : undefined}>{chat.title}</a>
        ))}
        {next && <button onClick={() => list(next)}>Older chats</button>}
      </nav>
      <button className="menu" aria-label="Chats" aria-expanded={menu} onClick={() => setMenu(!menu)}>☰</button>
      {menu && <div className="shade" onClick={() => setMenu(false)} />}
      {messages && <Chat key={id} id={id} stored={messages} onSent={() => list()} />}
    </>
  );
}

function Chat({ id, stored, onSent }: { id: string; stored: UIMessage[]; onSent: () => void }) {
  const [draft, setDraft] = useState('');
  const [edited, setEdited] = useState<string>(); // id of the question
  const input = useRef<HTMLTextAreaElement>(null);
  const newest = useRef(stored.at(-1)?.id); // of the stored messages that the page has
  const path = `/api/chat/${id}/stream`;
  const { messages, setMessages, sendMessage, regenerate, resumeStream, addToolApprovalResponse, status, error } = useChat({
    id,
    messages: stored,
    resume: stored.length > 0, // after a refresh in the middle of an answer
    sendAutomaticallyWhen: lastAssistantMessageIsCompleteWithApprovalResponses,
    transport: new DefaultChatTransport({
      api: `/api/chat/${id}`,
      // The store has the conversation: the newest message is enough.
      prepareSendMessagesRequest: ({ messages, trigger, messageId }) => ({
        body: { message: messages.at(-1), trigger, messageId },
      }),
      prepareReconnectToStreamRequest: () => ({ api: `${path}?seen=${newest.current}` }),
    }),
  });
  const busy = status === 'submitted' || status === 'streaming';
  const last = messages.at(-1);

  useEffect(() => input.current?.focus(), [edited]);
  // A new chat has its title now
  useEffect(() => void (status === 'streaming' && onSent()), [status]);
  useEffect(() => {
    const refresh = async () => { // another tab may have gone on
      if (document.hidden || busy) return;
      const now: UIMessage[] = await get(`/api/chat/${id}`);
      newest.current = now.at(-1)?.id;
      setMessages(now);
      void resumeStream();
    };
    document.addEventListener('visibilitychange', refresh);
    return () => document.removeEventListener('visibilitychange', refresh);
  }, [busy]);

  const send = (event: FormEvent) => {
    event.preventDefault();
    if (busy || !draft.trim()) return;
    history.replaceState(null, '', `#${id}`);
    void sendMessage({ text: draft.trim(), messageId: edited });
    setDraft('');
    setEdited(undefined);
  };
  const onKeyDown = (event: KeyboardEvent<HTMLTextAreaElement>) => {
    if (event.key === 'Enter' && !event.shiftKey && !event.nativeEvent.isComposing) send(event);
    if (event.key === 'Escape') edit();
  };
  const edit = (message?: UIMessage) => {
    setEdited(message?.id);
    setDraft(message ? textOf(message) : '');
  };

  return (
    <main>
      <div className="scroll">
        <ol>
          {messages.map(message => (
            <li key={message.id} className={`${message.role} ${edited === message.id ? 'edited' : ''}`}>
              <p>{textOf(message)}</p>
              {!busy && message === last && message.parts.filter(isToolUIPart).map(call => call.state === 'approval-requested' && (
                <div key={call.toolCallId} className="approval">
                  Order {(call.input as { part: string }).part}?
                  <button onClick={() => addToolApprovalResponse({ id: call.approval.id, approved: true })}>Approve</button>
                  <button onClick={() => addToolApprovalResponse({ id: call.approval.id, approved: false })}>Deny</button>
                </div>
              ))}
              {!busy && message.role === 'user' && <button onClick={() => edit(message)}>Edit</button>}
              {!busy && message === last && <button onClick={() => regenerate()}>Try again</button>}
            </li>
          ))}
          {status === 'submitted' && <li className="assistant"><p className="waiting">…</p></li>}
          {error && <li className="error" role="alert">{error.message}</li>}
        </ol>
        {messages.length === 0 && (
          <header>
            <h1>What would you like to know?</h1>
            <p>Ask me to count, for example. Then reload the page.</p>
          </header>
        )}
      </div>
      <form onSubmit={send}>
        {edited && (
          <p>This replaces the question and all that follows. <button type="button" onClick={() => edit()}>Cancel</button></p>
        )}
        <textarea ref={input} rows={1} value={draft} placeholder="Ask something" aria-label="Message"
          onChange={event => setDraft(event.target.value)} onKeyDown={onKeyDown} />
        {busy
          ? <button type="button" aria-label="Stop" onClick={() => fetch(path, { method: 'DELETE' })}>■</button>
          : <button aria-label="Send" disabled={!draft.trim()}>↑</button>}
      </form>
    </main>
  );
}

createRoot(document.querySelector('#app')!).render(<App />);
