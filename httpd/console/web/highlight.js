// Marks the words of a search in a text. The server's stemmers are not available here, so a word
// matches if it differs from one of the query only in case, accents or a short ending, or begins with a word*.

import { el } from './dom.js';

const stemMin = 3;   // letters that two forms of a word share
const endingMax = 4; // letters after them, in both forms together: "replies" and "reply"
const marksMax = 100; // for each word of a query

// Scripts that the server searches by characters, not by words.
const unspaced = ['Han', 'Hiragana', 'Katakana', 'Hangul', 'Thai', 'Lao', 'Khmer', 'Myanmar'].map(name => `\\p{sc=${name}}`).join('');
const wordPattern = new RegExp(`([${unspaced}]\\p{M}*|(?:(?![${unspaced}])[\\p{L}\\p{N}\\p{M}])+)`, 'gu');

/** @param {string} word */
const foldWord = word => word.normalize('NFKD').replace(/\p{M}/gu, '').normalize('NFC').toLowerCase();

/**
 * @param {string} a
 * @param {string} b
 */
function sameStem(a, b) {
  if (a === b) return true;
  if (/\p{N}/u.test(a + b)) return false; // order 4411 is not order 4412
  let shared = 0;
  while (shared < a.length && a[shared] === b[shared]) shared++;
  // Where both words go on, as "card" and "cart" do, the shortest stem is no evidence.
  const needed = shared < Math.min(a.length, b.length) ? stemMin + 1 : stemMin;
  return shared >= needed && a.length + b.length - 2 * shared <= endingMax;
}

/**
 * The text nodes below an element, without those of its controls and labels.
 * @param {Element} root
 * @returns {Text[]}
 */
const textsOf = root => [...root.childNodes].flatMap(node => {
  if (node instanceof Text) return [node];
  return node instanceof Element && !node.matches('.meta, .fate, summary, button') ? textsOf(node) : [];
});

/**
 * Marks the words of a query below root. Returns the first mark of the rarest word, which is most
 * likely the place that was searched for.
 * @param {Element} root
 * @param {string} query
 * @returns {HTMLElement | undefined}
 */
export function markWords(root, query) {
  const wanted = [...query.matchAll(wordPattern)].map(({ 0: word, index }) => (
    { word: foldWord(word), prefix: query[index + word.length] === '*', marks: /** @type {HTMLElement[]} */ ([]) }));
  for (const text of textsOf(root)) {
    const pieces = [];
    let end = 0;
    for (const { 0: found, index } of text.data.matchAll(wordPattern)) {
      const folded = foldWord(found);
      const match = wanted.find(({ word, prefix }) => sameStem(word, folded) || (prefix && folded.startsWith(word)));
      if (!match || match.marks.length === marksMax) continue;
      const mark = el('mark', {}, found);
      match.marks.push(mark);
      pieces.push(text.data.slice(end, index), mark);
      end = index + found.length;
    }
    if (pieces.length) text.replaceWith(...pieces, text.data.slice(end));
  }
  const marked = wanted.map(({ marks }) => marks).filter(marks => marks.length);
  return marked.sort((a, b) => a.length - b.length)[0]?.[0];
}

/** @param {Element} root */
export function unmarkWords(root) {
  for (const mark of root.querySelectorAll('mark')) mark.replaceWith(...mark.childNodes);
}
