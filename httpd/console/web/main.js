// The page: which view the address asks for, and the key.

import { may, readAccess } from './access.js';
import { ApiError, key } from './api.js';
import { Cluster } from './cluster.js';
import { Conversation } from './conversation.js';
import { dropDialogs } from './details.js';
import { el, put } from './dom.js';
import { List } from './list.js';
import { Transcript } from './transcript.js';

const view = /** @type {HTMLElement} */ (document.getElementById('view'));
const signOut = /** @type {HTMLElement} */ (document.getElementById('sign-out'));
const clusterLink = /** @type {HTMLElement} */ (document.querySelector('nav a[href="#/cluster"]'));
/** @type {string | undefined} The key that `may` describes. */
let checkedKey;

/** Shows the view of the address: #/, #/c/ID?seq=N&reply=N&q=WORDS, #/c/ID?view=window or #/cluster. */
async function route() {
  dropDialogs();
  signOut.hidden = !key.get();
  if (checkedKey !== key.get() && !await checkKey()) return;
  const [path, query] = location.hash.slice(1).split('?');
  const id = /^\/c\/(.+)$/.exec(path)?.[1];
  const cluster = path === '/cluster' && may.seeCluster;
  for (const link of document.querySelectorAll('nav a')) {
    const current = link.getAttribute('href') === (cluster ? '#/cluster' : '#/');
    if (current) link.setAttribute('aria-current', 'page');
    else link.removeAttribute('aria-current');
  }
  clusterLink.hidden = !may.seeCluster;
  const parameters = new URLSearchParams(query);
  const number = (/** @type {string} */ name) => (/^[1-9]\d{0,14}$/.test(parameters.get(name) ?? '') ? Number(parameters.get(name)) : undefined);
  if (!id) put(view, cluster ? new Cluster() : new List(parameters.get('q') ?? ''));
  else if (parameters.get('view') === 'window' && may.inspect) put(view, new Conversation(decode(id)));
  else put(view, new Transcript(decode(id), number('seq'), number('reply'), parameters.get('q') ?? ''));
}

/** Finds out what the key may do, and returns whether that has worked. */
async function checkKey() {
  const checked = key.get();
  try {
    await readAccess();
    checkedKey = checked;
    return true;
  } catch (error) {
    if (error instanceof ApiError && error.status === 401) return false; // the form for the key is there
    put(view, el('div', { class: 'empty' }, el('p', { class: 'error', role: 'alert' }, /** @type {Error} */ (error).message), el('button', { onclick: route }, 'Try again')));
    return false;
  }
}

/** @param {string} text Percent-encoded, unless a person typed it. */
function decode(text) {
  try {
    return decodeURIComponent(text);
  } catch {
    return text;
  }
}

/** Asks for the key. */
function ask() {
  checkedKey = undefined;
  if (view.querySelector('form.key')) return;
  dropDialogs();
  const field = el('input', { type: 'password', name: 'key', autocomplete: 'current-password', required: true, 'aria-describedby': 'key-help' });
  const problem = el('p', { class: 'error', role: 'alert' }, key.get() && 'The server does not accept this key or token. It is wrong, has expired or was revoked.');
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
      put(view); // if the key is wrong, a new form says so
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
window.addEventListener('key-wanted', ask);
window.addEventListener('view-outdated', route);
signOut.addEventListener('click', () => {
  key.set('');
  route();
});
route();
