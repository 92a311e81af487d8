// node follow.js LIBRARY: follows the conversation "chat" of the server at FASTPACA_URL, as a
// program does that uses this library, until it is deleted. Prints "open" for each connection, and
// each message's text.
import { fetchEventSource } from '@microsoft/fetch-event-source';
import { EventSource } from 'eventsource';
import { WebSocket } from 'ws';

const chat = process.env.FASTPACA_URL + '/v1/contexts/chat';
const open = () => console.log('open');
const take = ({ data }) => {
  const event = JSON.parse(data);
  if (event.type === 'message') console.log(event.message.content);
  return event;
};

const libraries = {
  eventsource() {
    const source = new EventSource(chat + '/events?cursor=0');
    source.onopen = open;
    source.onmessage = take;
    // The library's timer for reconnecting does not keep Node.js running.
    const keepAlive = setInterval(() => {}, 60_000);
    source.onerror = () => {
      if (source.readyState === EventSource.CLOSED) clearInterval(keepAlive);
    };
  },

  'fetch-event-source'() {
    globalThis.window = globalThis; // it is made for browsers
    globalThis.document = new EventTarget();
    fetchEventSource(chat + '/events?cursor=0', {
      openWhenHidden: true,
      async onopen(response) {
        if (!response.ok) throw new Error(response.status);
        open();
      },
      onmessage: take,
    });
  },

  ws() {
    let version = 0; // received in full
    let seq = 0; // of the newest message: a version that was cut off comes again from its beginning
    const connect = () => {
      const socket = new WebSocket(`${chat.replace('http', 'ws')}/stream?cursor=${version}`);
      socket.onopen = open;
      socket.onmessage = ({ data }) => {
        const event = JSON.parse(data);
        if (event.type === 'context') version = event.version;
        if (event.type !== 'message' || event.seq <= seq) return;
        seq = event.seq;
        take({ data });
      };
      socket.onerror = () => {}; // onclose follows
      socket.onclose = ({ code }) => code === 1000 || setTimeout(connect, 100); // 1000: deleted
    };
    connect();
  },
};
libraries[process.argv[2]]();
