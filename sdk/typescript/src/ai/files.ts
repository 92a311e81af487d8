/**
 * Sends the files in a tool's JSON as files, which is how the server counts them. The SDK would send
 * their base64 as text. The rules are those of splitFiles in internal/message; a test compares the two.
 */
import type { ModelMessage } from 'ai';
import type { Part } from './messages.js';

const FILE_FIELD = /^(data|bytes|base64|file|file_data|image|result|url|(image|document|video|audio)_url|(image|document)Url)$/;
const MIN_LENGTH = 62;
const DATA_URL = /^data:([^,;]*)(?:;[^,]*)?;base64,/;
/** Base64 may be in lines, and in the URL-safe alphabet. */
const NOT_BASE64 = /[^\w+/=\r\n-]/;

/** How files begin. These types override the label of a data URL. */
const DOCUMENTS = {
  'image/png': /^\x89PNG\r\n.\n/,
  'image/jpeg': /^\xff\xd8\xff/,
  'image/gif': /^GIF8\d/,
  'image/webp': /^RIFF.{4}WEBP/s,
  'application/pdf': /^%PDF-/,
};
/** These apply only without a label, since a container may hold sound or video. */
const RECORDINGS = {
  'audio/wav': /^.{8}WAVE/s,
  'audio/mpeg': /^ID3/,
  'audio/flac': /^fLaC/,
  'audio/ogg': /^OggS/,
  'audio/mp4': /^.{4}ftypM4A/s,
  'image/heic': /^.{4}ftyphei/s,
  'image/avif': /^.{4}ftypavi/s,
  'video/mp4': /^.{4}ftyp/s,
  'video/webm': /^.E\xdf\xa3/,
};
/** The characters of base64 that hold any of these beginnings. */
const HEAD_LENGTH = 16;
/** A random token may begin as an MP3 frame does, so a file without a tag needs this size. */
const BARE_MP3_BYTES = 4096;

interface InlineFile {
  mediaType: string;
  data: string;
}

/** Returns a message whose results have their files after their JSON. `tagged` selects the form of AI SDK 7. */
export function liftFiles(message: ModelMessage, tagged: boolean): ModelMessage {
  if (message.role !== 'tool') return message;
  const content = message.content.map((part: Part) => {
    if (part.output?.type !== 'json') return part;
    const { text, files } = splitFiles(part.output.value);
    if (files.length === 0) return part;
    const parts = files.map(({ mediaType, data }) => (tagged ? { type: 'file', mediaType, data: { type: 'data', data } } : { type: 'media', mediaType, data }));
    return { ...part, output: { ...part.output, type: 'content', value: [{ type: 'text', text }, ...parts] } };
  });
  const isUnchanged = content.every((part, n) => part === message.content[n]);
  return isUnchanged ? message : ({ ...message, content } as ModelMessage);
}

/** Returns the JSON of a result with a note in the place of each file, and these files. */
export function splitFiles(result: unknown): { text: string; files: InlineFile[] } {
  const files: InlineFile[] = [];
  const text = JSON.stringify(result, function (this: unknown, field: string, value: unknown) {
    const file = Array.isArray(this) || FILE_FIELD.test(field) ? fileIn(value) : undefined;
    if (!file) return value;
    files.push(file);
    return `(attached file ${files.length})`;
  });
  return { text, files };
}

function fileIn(value: unknown): InlineFile | undefined {
  if (typeof value !== 'string' || value.length < MIN_LENGTH) return undefined;
  const [prefix = '', label = ''] = DATA_URL.exec(value) ?? [];
  const encoded = value.slice(prefix.length);
  if (!encoded || NOT_BASE64.test(encoded)) return undefined;
  const digits = encoded.replace(/[\r\n=]/g, '').replaceAll('-', '+').replaceAll('_', '/');
  const mediaType = typeOf(digits, label.toLowerCase());
  if (!mediaType && !prefix) return undefined;
  return { mediaType: mediaType ?? 'application/octet-stream', data: digits.padEnd(4 * Math.ceil(digits.length / 4), '=') };
}

function typeOf(digits: string, label: string): string | undefined {
  const head = atob(digits.slice(0, HEAD_LENGTH).padEnd(HEAD_LENGTH, 'A'));
  const among = (types: Record<string, RegExp>) => Object.keys(types).find(type => types[type].test(head));
  const known = among(DOCUMENTS) || label || among(RECORDINGS);
  if (known) return known;
  const rateIndex = head.charCodeAt(2) >> 4;
  const isFrame = /^\xff[\xe0-\xff]/.test(head) && rateIndex > 0 && rateIndex < 15;
  return isFrame && (digits.length * 3) / 4 >= BARE_MP3_BYTES ? 'audio/mpeg' : undefined;
}
