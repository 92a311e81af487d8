/** One chat. After each turn, and when its version changes, it reads the stored messages again, so it never shows one that is not stored. */
import { useChat } from '@ai-sdk/react';
import { DefaultChatTransport, isToolUIPart, lastAssistantMessageIsCompleteWithApprovalResponses, type UIMessage } from 'ai';
import { useEffect, useRef, useState, type FormEvent, type KeyboardEvent } from 'react';
import { keepTrying, loadChat, loadVersion, newId, request, RequestError, requestStream, type Loaded, type Message } from './api';

type Question = { id: string; text: string; isEdit: boolean };

const textOf = (message: UIMessage) => message.parts.map(part => (part.type === 'text' ? part.text : '')).join('');

/** Returns the note below a reply that the model has not finished. */
function noteOf({ finish = 'stop' }: Message): string | undefined {
  if (finish === 'stop' || finish === 'tool-calls') return undefined;
  return finish === 'stopped' ? 'Stopped.' : 'This reply was cut off.';
}

export function Chat({ id, loaded, onChange }: { id: string; loaded: Loaded; onChange: () => void }) {
  const stored = loaded.messages;
  const version = useRef(loaded.version); // of the last read
  const [isPaused, setIsPaused] = useState(false); // the reply goes on, but another tab has taken its stream's slot
  const [draft, setDraft] = useState('');
  const [edited, setEdited] = useState<string>(); // id of the question
  const [failure, setFailure] = useState(''); // of the user's last action
  const [outage, setOutage] = useState(''); // why the chat cannot be read
  const [stale, setStale] = useState<false | 'read' | 'read and resume'>(false);
  const input = useRef<HTMLTextAreaElement>(null);
  const turn = useRef<{ before?: UIMessage[]; question?: Question }>({}); // of the user's last action
  const unconfirmed = useRef<Question>(undefined); // its request has failed, but it may be stored

  const onError = (error: Error) => {
    if (!(error instanceof RequestError)) return setFailure('The reply has failed.');
    setFailure(error.message);
    const { before, question } = turn.current;
    if (!before) return; // only a resume has failed
    // No reply has begun, so the page returns to what it showed, with the question in its field.
    setMessages(before);
    setStale('read and resume');
    if (!question) return;
    unconfirmed.current = error.isRejection ? undefined : question;
    setDraft(typed => (typed ? `${question.text}\n${typed}` : question.text));
    setEdited(question.isEdit ? question.id : undefined);
  };
  const onFinish = ({ message, isAbort, isError, isDisconnect }: { message: UIMessage; isAbort: boolean; isError: boolean; isDisconnect: boolean }) => {
    setIsPaused(isAbort);
    if (isAbort) return;
    // An empty reply is not stored, so it gets no note.
    const isEmpty = message.parts.every(part => part.type === 'step-start');
    if (isEmpty && !isError) setFailure('The reply has ended before its first word.');
    if (isDisconnect) setFailure(''); // the reply goes on without the page
    setStale(wanted => wanted || (isDisconnect ? 'read and resume' : 'read'));
  };

  const newest = useRef(stored.at(-1)?.id); // of the stored messages that the page has
  const path = `/api/chat/${id}/stream`;
  const { messages, setMessages, sendMessage, regenerate, resumeStream, addToolApprovalResponse, stop: disconnect, status } = useChat({
    id,
    messages: stored,
    resume: stored.length > 0, // after a refresh in the middle of an answer
    sendAutomaticallyWhen: lastAssistantMessageIsCompleteWithApprovalResponses,
    onError,
    onFinish,
    transport: new DefaultChatTransport({
      api: `/api/chat/${id}`,
      fetch: requestStream,
      // The store lacks only the questions after the last reply. With `seen`, a stale window cannot remove newer messages.
      prepareSendMessagesRequest: ({ messages, trigger, messageId }) => ({
        body: { message: messages.at(-1), messages: messages.slice(messages.findLastIndex(m => m.role !== 'user') + 1, -1), trigger, messageId, seen: newest.current },
      }),
      prepareReconnectToStreamRequest: () => ({ api: `${path}?seen=${newest.current}` }),
    }),
  });
  const hasStream = status === 'submitted' || status === 'streaming';
  const busy = hasStream || isPaused;
  const idle = !busy && !stale;
  const last = messages.at(-1);

  const showStored = ({ version: versionNow, messages: now }: Loaded) => {
    if (versionNow !== version.current) onChange();
    version.current = versionNow;
    newest.current = now.at(-1)?.id;
    if (now.at(-1)?.role !== 'user') setIsPaused(false);
    turn.current = {};
    setMessages(now);
    setStale(false);
    const sent = unconfirmed.current;
    if (sent && now.some(message => message.id === sent.id && textOf(message) === sent.text)) { // only its response was lost
      unconfirmed.current = undefined;
      setDraft(typed => (typed === sent.text ? '' : typed));
      setEdited(undefined);
      setFailure('');
    }
    if (stale === 'read and resume' && now.length > 0) void resumeStream();
  };
  const compareVersion = (now: number) => {
    if (hasStream || now === version.current) return;
    setFailure(''); // another window has gone on
    setStale('read and resume');
  };
  // The page always reads something, also during a reply, so it notices another window and an outage.
  useEffect(() => {
    if (stale && !hasStream) return keepTrying(() => loadChat(id), showStored, setOutage);
    const readVersion = async () => (document.hidden ? version.current : loadVersion(id));
    return keepTrying(readVersion, compareVersion, setOutage, { polls: true });
  }, [stale, hasStream]);
  useEffect(() => {
    if (!edited || messages.some(message => message.id === edited)) return;
    setEdited(undefined);
    setFailure('The question that you were editing is gone. Your text is kept: Send adds it as a new question.');
  }, [edited, messages]);
  useEffect(() => {
    const refresh = () => document.hidden || setStale('read and resume'); // another tab may have gone on
    document.addEventListener('visibilitychange', refresh);
    return () => document.removeEventListener('visibilitychange', refresh);
  }, []);
  useEffect(() => input.current?.focus(), [edited]);
  useEffect(() => void (status === 'streaming' && onChange()), [status]); // a new chat has its title now

  const begin = async (act: () => unknown, question?: Question) => {
    turn.current = { before: messages, question };
    unconfirmed.current = undefined;
    setFailure('');
    await disconnect(); // a resume may still wait for its response, which would end this turn's status
    act();
  };
  const send = (event: FormEvent) => {
    event.preventDefault();
    const text = draft.trim();
    if (busy || !text) return;
    const removed = edited ? messages.slice(messages.findIndex(message => message.id === edited) + 1) : [];
    if (removed.some(message => message.role === 'user') && !confirm(`This removes the ${removed.length} messages after this question.`)) return;
    // With the same id, a question that is sent again is stored once.
    const repeated = unconfirmed.current?.text === text && !unconfirmed.current.isEdit ? unconfirmed.current.id : undefined;
    const question = { id: edited ?? repeated ?? newId(), text, isEdit: Boolean(edited) };
    begin(() => sendMessage({ id: question.id, role: 'user', parts: [{ type: 'text', text }], messageId: edited }), question);
    edit();
  };
  const unpause = () => {
    setIsPaused(false);
    setStale('read and resume');
  };
  const stop = async () => {
    try {
      await request(path, { method: 'DELETE' });
      if (!hasStream) unpause(); // no stream tells this tab of the end
    } catch (error) {
      setFailure(`Not stopped. ${(error as Error).message}`);
    }
  };
  const onKeyDown = (event: KeyboardEvent<HTMLTextAreaElement>) => {
    if (event.key === 'Enter' && !event.shiftKey && !event.nativeEvent.isComposing) send(event);
    if (event.key === 'Escape' && edited) edit();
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
              {noteOf(message) && <em>{noteOf(message)}</em>}
              {idle && message === last && message.parts.filter(isToolUIPart).map(call => call.state === 'approval-requested' && (
                <div key={call.toolCallId} className="approval">
                  Order {(call.input as { part: string }).part}?
                  <button onClick={() => begin(() => addToolApprovalResponse({ id: call.approval.id, approved: true }))}>Approve</button>
                  <button onClick={() => begin(() => addToolApprovalResponse({ id: call.approval.id, approved: false }))}>Deny</button>
                </div>
              ))}
              {idle && message.role === 'user' && <button onClick={() => edit(message)}>Edit</button>}
              {idle && message === last && <button onClick={() => begin(regenerate)}>Try again</button>}
            </li>
          ))}
          {status === 'submitted' && <li className="assistant"><p className="waiting">…</p></li>}
          {isPaused && !hasStream && <li><em>The reply goes on, but too many tabs are open.</em><button onClick={unpause}>Show it here</button></li>}
          {(outage || failure) && <li className="error" role="alert">{outage || failure}</li>}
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
          ? <button type="button" aria-label="Stop" onClick={stop}>■</button>
          : <button aria-label="Send" disabled={!draft.trim()}>↑</button>}
      </form>
    </main>
  );
}
