// The page: which view the address asks for, and the key.

import { key } from './api.js';
import { Cluster } from './cluster.js';
import { Conversation } from './conversation.js';
import { el, put } from './dom.js';
import { List } from './list.js';
import { Transcript } from './transcript.js';

const view = /** @type {HTMLElement} */ (document.getElementById('view'));
const signOut = /** @type {HTMLElement} */ (document.getElementById('sign-out'));

/** Shows the view of the address: #/, #/c/ID, #/c/ID?view=window or #/cluster. */
function route() {
  const [path, query] = location.hash.slice(1).split('?');
  const id = /^\/c\/(.+)$/.exec(path)?.[1];
  for (const link of document.querySelectorAll('nav a')) {
    const current = link.getAttribute('href') === (path === '/cluster' ? '#/cluster' : '#/');
    if (current) link.setAttribute('aria-current', 'page');
    else link.removeAttribute('aria-current');
  }
  signOut.hidden = !key.get();
  const parameters = new URLSearchParams(query);
  const seq = /^\d+$/.test(parameters.get('seq') ?? '') ? Number(parameters.get('seq')) : undefined;
  if (id) put(view, parameters.get('view') === 'window' ? new Conversation(decode(id)) : new Transcript(decode(id), seq));
  else put(view, path === '/cluster' ? new Cluster() : new List(parameters.get('q') ?? ''));
}

/** @param {string} text Percent-encoded, unless a person typed it. */
function decode(text) {
  try {
    return decodeURIComponent(text);
  } catch {
    return text;
  }
}

/** Asks for the key. @param {string} message */
function ask(message) {
  if (view.querySelector('form.key')) return;
  const field = el('input', { type: 'password', name: 'key', autocomplete: 'current-password', required: true, 'aria-describedby': 'key-help' });
  const problem = el('p', { class: 'error', role: 'alert' }, key.get() && message);
  document.title = 'Authentication required · Fastpaca';
  put(view, el('form', {
    class: 'key',
    onsubmit: (/** @type {Event} */ event) => {
      event.preventDefault();
      const value = field.value.trim();
      if (!/^[\x21-\x7e]+$/.test(value)) {
        put(problem, 'A key consists of printable ASCII characters, without spaces.');
        return;
      }
      key.set(value);
      route();
    },
  }, /* for password managers */ el('input', { type: 'text', name: 'username', autocomplete: 'username', value: 'fastpaca', hidden: true }),
  el('h1', {}, 'This server requires authentication'), el('label', {}, 'API key, or a token for one conversation', field),
  el('p', { class: 'dim', id: 'key-help' }, 'It stays in this tab and is gone when you close it.'), problem, el('button', { class: 'main' }, 'Open')));
  field.focus();
}

window.addEventListener('hashchange', () => {
  route();
  view.focus({ preventScroll: true });
});
/** @type {Element} */ (document.querySelector('.skip')).addEventListener('click', event => {
  event.preventDefault(); // the address names the view
  view.focus();
});
window.addEventListener('key-wanted', event => ask(/** @type {CustomEvent} */ (event).detail));
signOut.addEventListener('click', () => {
  key.set('');
  route();
});
route();
