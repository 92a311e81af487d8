// What the text of a search box means, as in `customer=17 after:2026-01-24 refu`.

import { may } from './access.js';
import { ApiError, get } from './api.js';

/**
 * @typedef {object} Search
 * @property {Record<string, string>} metadata Parameters, with those that the token requires.
 * @property {Record<string, string>} period The parameters after and before.
 * @property {string} q The parameter of that name, or ''.
 * @property {string} start The start of an id.
 * @property {string} words The text without its metadata, for a search within one conversation.
 * @property {string[]} unknown The terms that look like metadata, but are taken as text.
 */

const pairsMax = 4; // of one request
const quoted = String.raw`"(?:[^"\\]|\\.)*"`;
const termPattern = new RegExp(String.raw`(?<name>${quoted}|[^\s="]+)=(?<value>${quoted}|\S+)|(?<bound>after|before):(?<time>\d\S*)|"[^"]*"|\S+`, 'g');

/** @param {string} text */
const quote = text => (/^[^\s="]+$/.test(text) ? text : JSON.stringify(text));

/** @param {string} text */
function unquote(text) {
  if (!/^".*"$/.test(text)) return text;
  try {
    return JSON.parse(text);
  } catch { // typed with a single backslash, as in "C:\My files"
    return text.slice(1, -1);
  }
}

/**
 * The term that finds a field of the metadata.
 * @param {string} name
 * @param {string} value
 */
export const pairOf = (name, value) => `${quote(name)}=${quote(value)}`;

/**
 * A date or a time without a zone is the reader's, like all times that the page shows. The server
 * judges any other text.
 * @param {string} text
 */
function toInstant(text) {
  const parts = /^(\d{4}-\d\d-(\d\d))(T\d\d:\d\d(?::\d\d)?)?$/.exec(text);
  if (!parts) return text;
  const time = new Date(parts[1] + (parts[3] ?? 'T00:00'));
  // Date takes February 31 for a day in March.
  return time.getDate() === Number(parts[2]) ? time.toISOString() : text;
}

const tokenMetadata = () => Object.fromEntries(Object.entries(may.metadata ?? {}).map(([name, value]) => [`metadata[${name}]`, value]));

/** @param {Record<string, string>} pair The groups of termPattern. */
const parameterOf = ({ name, value }) => ({ [`metadata[${unquote(name)}]`]: unquote(value) });

/**
 * Returns the terms that are metadata. A term with "=" is metadata if some conversation has it, and
 * otherwise a text, such as a URL.
 * @param {string} text
 */
export async function findMetadata(text) {
  const pairs = [...text.matchAll(termPattern)].filter(term => term.groups?.name && !may.contexts).slice(0, pairsMax);
  const found = await Promise.all(pairs.map(async ({ 0: term, groups = {} }) => {
    try {
      const page = await get('/v1/contexts?' + new URLSearchParams({ ...tokenMetadata(), ...parameterOf(groups), limit: '1' }));
      return page.contexts.length || page.next_cursor ? [term] : [];
    } catch (error) {
      if (ApiError.isRejection(error)) return []; // too long for a filter, or another user's
      throw error;
    }
  }));
  return found.flat();
}

/**
 * @param {string} text
 * @param {string[]} [pairs] What findMetadata has returned.
 * @returns {Search}
 */
export function parseSearch(text, pairs = []) {
  const metadata = tokenMetadata();
  /** @type {Record<string, string>} */
  const period = {};
  const rest = []; // without the metadata
  const typed = []; // also without the period
  const wanted = [];
  const unknown = [];
  for (const { 0: term, groups = {} } of text.matchAll(termPattern)) {
    if (pairs.includes(term)) {
      Object.assign(metadata, parameterOf(groups));
      continue;
    }
    rest.push(term);
    if (groups.bound) {
      period[groups.bound] = toInstant(groups.time);
      continue;
    }
    typed.push(term);
    if (groups.name) unknown.push(term);
    // A phrase must match, so `user=nobody refund` does not find the refunds of all users.
    wanted.push(groups.name ? `"${term.replaceAll('"', ' ')}"` : term);
  }
  const hasWord = /[\p{L}\p{N}\p{Extended_Pictographic}]/u.test(wanted.join(''));
  // The last word may not be complete yet.
  const q = hasWord ? wanted.join(' ').replace(/[\p{L}\p{N}\p{M}]$/u, '$&*') : '';
  return { metadata, period, q, start: typed.join(' ').replace(/^"|"$/g, ''), words: rest.join(' '), unknown };
}
