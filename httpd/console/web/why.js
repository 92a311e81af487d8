// The panel that answers "why did it say that?" for one reply.

import { count, el, foreign, some } from './dom.js';
import { size } from './seqs.js';

/** @typedef {import('./reasons.js').Fate} Fate */

/**
 * The reason and the remedy, as a paragraph.
 * @param {Fate} fate
 * @param {(() => void) | undefined} changeBudget Undefined if the key may not.
 * @param {(() => void) | undefined} showSummary Undefined unless a summary has replaced the message.
 */
export const because = (fate, changeBudget, showSummary) => el('p', { class: 'fate ' + fate.tone }, fate.why, ' ', fate.remedy, ' ',
  showSummary && el('button', { class: 'link', onclick: showSummary }, 'Show the summary…'),
  fate.tone === 'budget' && changeBudget && el('button', { class: 'link', onclick: changeBudget }, 'Change the budget…'));

/**
 * The content of the panel.
 * @param {import('./record.js').Turn} turn
 * @param {any} context
 * @param {{go: (seq: number, fate?: Fate) => void, close: () => void}} on go shows a message.
 */
export function why(turn, context, on) {
  const groups = turn.exceptions(context).map(({ fate, seqs }) => el('button', {
    class: 'chip ' + fate.tone, title: 'Show the newest of them, and why', onclick: () => on.go(seqs[seqs.length - 1][1], fate),
  }, `${some(size(seqs), 'message')} ${fate.label}`));
  const others = turn.recalledFrom.filter(({ seqs }) => seqs.length).map(({ id, seqs }) => el('a', {
    class: 'chip active', href: `#/c/${encodeURIComponent(id)}?seq=${seqs[0][0]}`,
  }, `${some(size(seqs), 'message')} recalled from `, foreign(id)));
  const facts = [
    turn.model && foreign(turn.model),
    turn.input > 0 && `${count(turn.input)} tokens in, ${count(turn.cached)} of them cached`,
    turn.output > 0 && `${some(turn.output, 'token')} out`,
    turn.finish && el('span', {}, 'finish reason ', foreign(turn.finish)),
  ].filter(Boolean);
  const dropped = turn.leftOut.some(group => group.reason === 'provider');
  const seen = dropped ? 'only a part of the request' : some(size(turn.sent), 'message');
  return [
    el('div', { class: 'spread' },
      el('h2', {}, 'For ', el('button', { class: 'link', onclick: () => on.go(turn.seq) }, `reply #${turn.seq}`),
        ` the model saw ${seen}${turn.summary ? ' and a summary' : ''}`),
      el('button', { class: 'quiet', 'aria-label': 'Show the current window again', onclick: on.close }, '✕')),
    el('p', { class: 'dim' }, facts.flatMap((fact, i) => (i ? [' · ', fact] : [fact]))),
    el('div', { class: 'legend' }, groups, others,
      turn.recallPartial && el('span', { class: 'chip incomplete' }, 'recall searched only a part of the history'),
      turn.hasLostHistory && el('span', { class: 'chip incomplete' }, 'history lost'),
      turn.filesLeftOut > 0 && el('span', { class: 'chip incomplete' }, `${some(turn.filesLeftOut, 'file')} left out`),
      turn.partsLeftOut > 0 && el('span', { class: 'chip incomplete' }, `${some(turn.partsLeftOut, 'part')} of replies left out after an error`),
      turn.notStored > 0 && el('span', { class: 'chip edited' }, `${some(turn.notStored, 'more message')} that only the client has`),
      turn.notCopied > 0 && el('span', { class: 'chip edited' }, `${some(turn.notCopied, 'more message')} that this fork lacks`)),
  ];
}
