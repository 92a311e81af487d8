// What people do with a conversation: rename, delete, restore, purge.

import { call, contextPath } from './api.js';
import { openDialog } from './details.js';
import { el, foreign, notice } from './dom.js';

/**
 * People see the title in the metadata, as the tutorial has it.
 * @param {any} context
 * @returns {string}
 */
export const titleOf = context => (typeof context.metadata?.title === 'string' && context.metadata.title.trim() ? context.metadata.title : context.id);

/**
 * The links between the two views of a conversation.
 * @param {string} id
 * @param {'Transcript' | 'Window'} current
 */
export const views = (id, current) => el('span', { class: 'views' }, [['Transcript', ''], ['Window', '?view=window']].map(([name, query]) => (
  el('a', { href: `#/c/${encodeURIComponent(id)}${query}`, 'aria-current': name === current && 'page' }, name))));

/** The name of the conversation, for those who hear the button alone. @param {() => any} context */
const hidden = context => el('span', { class: 'heard' }, ' ', titleOf(context()));

/**
 * The buttons for a conversation.
 * @param {() => any} context
 * @param {() => void} done
 */
export const actions = (context, done) => [
  el('button', { onclick: () => rename(context(), done) }, 'Rename', hidden(context)),
  el('button', { onclick: () => remove(context(), done) }, 'Delete…', hidden(context)),
];

/**
 * Runs a request of a dialog's, and shows there why it fails.
 * @param {HTMLDialogElement} dialog
 * @param {() => Promise<unknown>} request
 * @param {string} said
 * @param {() => void} done
 */
async function attempt(dialog, request, said, done) {
  const problem = /** @type {Element} */ (dialog.querySelector('.error'));
  problem.textContent = '';
  try {
    await request();
    dialog.close();
    notice(said);
    done();
  } catch (error) {
    problem.textContent = /** @type {Error} */ (error).message;
  }
}

/**
 * @param {any} context
 * @param {() => void} done
 */
function rename(context, done) {
  const title = el('input', { name: 'title', maxlength: 500, autocomplete: 'off', value: context.metadata.title ?? '' });
  const dialog = openDialog('Rename', el('form', {
    onsubmit: (/** @type {Event} */ event) => {
      event.preventDefault();
      const body = { metadata: { title: title.value.trim() || null } };
      attempt(dialog, () => call('PATCH', contextPath(context.id) + '/metadata', body), 'Renamed.', done);
    },
  }, el('label', {}, 'Title', title), el('p', { class: 'dim' }, 'It is stored as title in the metadata. The id stays.'),
  el('p', { class: 'error', role: 'alert' }), el('div', { class: 'tools' }, el('button', { class: 'main' }, 'Rename'))));
  title.focus();
  title.select();
}

/**
 * @param {any} context
 * @param {() => void} done
 */
function remove(context, done) {
  const path = contextPath(context.id);
  const deleted = context.status !== 'active';
  const again = el('input', { autocomplete: 'off', spellcheck: 'false', oninput: () => (purge.disabled = again.value !== context.id) });
  const purge = el('button', { class: 'danger', disabled: true, onclick: () => attempt(dialog, () => call('POST', path + '/purge'), 'Purged.', () => (location.hash = '#/')) }, 'Purge permanently');
  /** @type {HTMLDialogElement} */
  const dialog = openDialog('Delete', el('p', {}, foreign(titleOf(context), 'strong')),
    deleted
      ? [el('p', {}, 'It is deleted: it rejects new messages, and stays readable.'),
        el('button', { class: 'main', onclick: () => attempt(dialog, () => call('POST', path + '/restore'), 'Restored.', done) }, 'Restore')]
      : [el('p', {}, 'It will reject new messages. It stays readable, and you can restore it.'),
        el('button', { class: 'danger', onclick: () => attempt(dialog, () => call('DELETE', path), 'Deleted.', done) }, 'Delete')],
    el('details', {}, el('summary', {}, 'Erase it permanently'),
      el('p', {}, 'Purging removes all messages from every node. This cannot be undone.'),
      el('label', {}, 'Type its id to confirm: ', foreign(context.id, 'id'), again), purge),
    el('p', { class: 'error', role: 'alert' }));
}
