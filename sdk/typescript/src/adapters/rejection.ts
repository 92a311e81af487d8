/** Reads the error of a model call: whether a file may have caused it, and which one. */
import type { FileLabels } from './file-parts.js';

/** The statuses with which providers reject a file, or say that they have lost it. */
const REJECTIONS = [400, 403, 404, 410, 413, 415, 422];
/** The errors of the AI SDK for a part that it cannot convert. */
const SDK_ERRORS = /^AI_(UnsupportedFunctionality|NoSuchProviderReference|InvalidDataContent)Error$/;
/** LangChain throws a plain Error for such a part, so both of these must match its message. */
const ABOUT_FILES = /(file|image|audio|video|document|mime|media)/i;
const ABOUT_SUPPORT = /support|implement|must|invalid|required|malformed|not recognized/i;
/** Matches "image_url", but not "profile" or "documentation". */
const FILE_WORD = /(?<![a-z])(file|image|photo|audio|video|document|pdf|mime|media)s?(?![a-z])/i;
/** The codes with which providers block a prompt, as in the gateway. A call with less would work around the filter. */
const POLICY_CODES = [
  'content_filter', 'ResponsibleAIPolicyViolation', 'content_policy_violation', 'image_content_policy_violation',
  'misalignment_policy_violation', 'cyber_policy', 'bio_policy', 'moderation_blocked', 'data_inspection_failed',
];
/** Matches only fields of JSON, because a message may quote the user. */
const VERDICT = new RegExp(`"(code|type|finish_reason)":\\s*"(${POLICY_CODES.join('|')})"`);
const MEDIA_TYPES = /\b(?:image|audio|video|text|application)\/[\w.+-]*\w/g;
/** Frameworks and their middleware wrap the provider's error. */
const MAX_CAUSES = 8;
/** The part of an error that is searched. */
const MAX_TEXT_LENGTH = 16_384;

/** Returns an error and its causes. */
function causesOf(error: unknown): Record<string, any>[] {
  const causes: Record<string, any>[] = [];
  for (let next = error; next && causes.length < MAX_CAUSES; next = Object(next).cause) causes.push(Object(next));
  return causes;
}

/** Returns the HTTP status of an error, in the field of any SDK. */
export function statusOf(error: unknown): number | undefined {
  const statuses = causesOf(error).flatMap(one => [one.statusCode, one.status, one.status_code, one.response?.status, one.$metadata?.httpStatusCode]);
  return statuses.find(status => typeof status === 'number');
}

/** Reports whether the same call without a file may succeed. That is not so for an outage or a content filter. */
export function isRejection(error: unknown): boolean {
  const causes = causesOf(error);
  if (causes.some(isVerdict)) return false;
  const status = statusOf(error);
  if (status !== undefined) return REJECTIONS.includes(status);
  return causes.some(isUnconvertible);
}

function isVerdict({ code, type, error, responseBody }: Record<string, any>): boolean {
  const body = error instanceof Error ? undefined : error; // that may have a cycle
  return VERDICT.test(JSON.stringify({ code, type, body })) || VERDICT.test(responseBody);
}

function isUnconvertible({ name, message, constructor }: Record<string, any>): boolean {
  if (SDK_ERRORS.test(name)) return true;
  return constructor === Error && ABOUT_FILES.test(message) && ABOUT_SUPPORT.test(message);
}

/** Reports whether an error says that a file is its cause. */
export function speaksOfFiles(error: unknown): boolean {
  return FILE_WORD.test(textOf(error)) || causesOf(error).some(isUnconvertible);
}

/** Returns the files whose URL, id or name an error has. */
export function namedBy<F extends FileLabels>(error: unknown, files: F[]): F[] {
  const text = textOf(error);
  const named = files.filter(({ names }) => names.some(name => text.includes(name)));
  if (named.length > 0) return named;
  // Providers may omit the query of a signed URL.
  return files.filter(({ names }) => names.some(name => name.includes('://') && text.includes(name.split('?')[0])));
}

/** Returns the files that an error blames by their media type. */
export function ofTypeIn<F extends FileLabels>(error: unknown, files: F[]): F[] {
  const types = new Set<string | undefined>(textOf(error).toLowerCase().match(MEDIA_TYPES));
  // One type is the rejected one. Several are a list of the accepted ones.
  if (types.size > 1) return files.filter(({ mediaType }) => !types.has(mediaType));
  const ofType = files.filter(({ mediaType }) => types.has(mediaType));
  // A URL may come without its type.
  return types.size === 0 || ofType.length > 0 ? ofType : files.filter(({ mediaType }) => !mediaType);
}

function textOf(error: unknown): string {
  return causesOf(error).map(({ message = '' }) => String(message).slice(0, MAX_TEXT_LENGTH)).join('\n');
}
