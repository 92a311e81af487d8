// One conversation as a file for `fastpaca import`, in the format of `fastpaca export`.

import { contextPath, get, getText } from './api.js';
import { el, notice, some } from './dom.js';

const pageLength = 1000;
const exportMax = 512 * 2 ** 20; // characters; the page holds the file in memory
const keptFor = 60_000;          // milliseconds in which the browser may begin to save it

/**
 * The objects in the field "messages" of a response, as the server wrote them. Parsing them would
 * change large numbers, escapes and the order of fields.
 * @param {string} text It begins with that field.
 */
function rawMessages(text) {
  const list = [];
  let depth = 0;
  let start = 0;
  let inString = false;
  for (let i = text.indexOf('[') + 1; i < text.length && depth >= 0; i++) {
    const c = text[i];
    if (inString) {
      if (c === '\\') i++;
      else inString = c !== '"';
    } else if (c === '"') {
      inString = true;
    } else if (c === '{' || c === '[') {
      if (depth === 0) start = i;
      depth++;
    } else if (c === '}' || c === ']') {
      depth--;
      if (depth === 0) list.push(text.slice(start, i + 1));
    }
  }
  return list;
}

/**
 * A field of a line. JSON with line breaks becomes a string.
 * @param {string} name
 * @param {string} raw
 */
const field = (name, raw) => (/[\r\n]/.test(raw) ? `"${name}_text":${JSON.stringify(raw)}` : `"${name}":${raw}`);

/**
 * @param {string} id
 * @returns {Promise<{lines: string[], messages: number}>}
 */
async function read(id) {
  const path = contextPath(id);
  const quoted = JSON.stringify(id);
  const context = (await getText(path + '?edits=true&state=true')).trim();
  const { last_seq: last, created_at: created } = JSON.parse(context);
  const lines = [`{"type":"fastpaca-export","version":1,"only":[${quoted}]}\n`, `{"type":"context",${field('context', context)}}\n`];
  let length = 0;
  for (let seq = 1; seq <= last;) {
    const page = rawMessages(await getText(`${path}/messages?from_seq=${seq}&limit=${Math.min(pageLength, last - seq + 1)}`));
    if (!page[0]?.startsWith(`{"seq":${seq},`)) throw new Error(`Message ${seq} cannot be read. Use fastpaca export.`);
    for (const message of page) {
      lines.push(`{"type":"message","context_id":${quoted},${field('message', message)}}\n`);
      length += message.length;
    }
    if (length > exportMax) throw new Error('It is too large for a browser. Use fastpaca export.');
    seq += page.length;
  }
  if ((await get(path)).created_at !== created) throw new Error('It was purged meanwhile.');
  lines.push(`{"type":"end","contexts":1,"messages":${last}}\n`);
  return { lines, messages: last };
}

/** @param {string} id */
export async function exportConversation(id) {
  notice('Exporting…');
  try {
    const { lines, messages } = await read(id);
    const url = URL.createObjectURL(new Blob(lines, { type: 'application/x-ndjson' }));
    el('a', { href: url, download: id.replace(/[^\w.-]+/g, '_').slice(0, 100) + '.ndjson' }).click();
    setTimeout(() => URL.revokeObjectURL(url), keptFor);
    notice(`Exported ${some(messages, 'message')}.`);
  } catch (error) {
    notice(`Nothing was exported. ${/** @type {Error} */ (error).message}`);
  }
}
