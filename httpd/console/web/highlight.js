// Marks the words of a search in a snippet. The server's stemmers are not available here, so a word
// matches if it differs from one of the query only in case, accents or a short ending, or begins with a word*.

import { el } from './dom.js';

const stemMin = 3;   // letters that two forms of a word share
const endingMax = 4; // letters after them, in both forms together: "replies" and "reply"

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
 * @param {string} snippet
 * @param {string} query
 */
export function highlight(snippet, query) {
  const wanted = [...query.matchAll(wordPattern)].map(({ 0: word, index }) => ({ word: foldWord(word), prefix: query[index + word.length] === '*' }));
  // split returns the words at odd positions, and the text between them at even ones.
  return el('bdi', {}, snippet.split(wordPattern).map((piece, i) => {
    const folded = foldWord(piece);
    const matches = i % 2 === 1 && wanted.some(({ word, prefix }) => sameStem(word, folded) || (prefix && folded.startsWith(word)));
    return matches ? el('mark', {}, piece) : piece;
  }));
}
