// The controls that go to the start, the end, or a message by its number.

import { el } from './dom.js';

/** @param {(seq: number) => void} go Gets Infinity for the end. */
export function jump(go) {
  const number = el('input', { type: 'number', min: 1, step: 1, inputmode: 'numeric', required: true, placeholder: 'Go to #', 'aria-label': 'Go to the message with this number' });
  const submit = (/** @type {Event} */ event) => {
    event.preventDefault();
    go(Number(number.value));
  };
  // A phone's number pad has no Enter key, so the form has a button.
  return el('form', { class: 'jump', onsubmit: submit },
    el('button', { type: 'button', onclick: () => go(1) }, 'Start'), el('button', { type: 'button', onclick: () => go(Infinity) }, 'End'),
    number, el('button', {}, 'Go'));
}
