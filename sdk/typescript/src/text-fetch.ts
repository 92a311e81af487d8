/** Lets a `fetch` offer a faster form of itself for the responses that the client reads as text. */

/** All that the client reads of a response that is not a stream. */
export interface TextResponse extends Pick<Response, 'ok' | 'status' | 'statusText' | 'type' | 'url' | 'body' | 'bodyUsed' | 'text'> {
  readonly headers: Pick<Headers, 'get'>;
}

/** A request as the client makes it. */
export interface TextRequest extends RequestInit {
  method: string;
  headers?: Record<string, string>;
  body?: string;
}

export type TextFetch = (url: string, init: TextRequest) => Promise<TextResponse>;

/** A wrapper of a registered `fetch` is not registered itself, so application code only sees real responses. */
const textFetches = new WeakMap<typeof fetch, TextFetch>();

export function registerTextFetch(send: typeof fetch, faster: TextFetch): void {
  textFetches.set(send, faster);
}

/** Returns the faster form of `send`, or `send` itself if it has none. Its responses are TextResponses. */
export function textFetchOf(send: typeof fetch): typeof fetch {
  return (textFetches.get(send) as typeof fetch | undefined) ?? send;
}
