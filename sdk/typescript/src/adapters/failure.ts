/** Describes the error of a model call for the server, which decides what follows. */

/** Frameworks and their middleware wrap the provider's error. */
const MAX_CAUSES = 8;
/** The part of a message that the server searches. A body needs more, since it must stay valid JSON. */
const MAX_MESSAGE_LENGTH = 16_384;
const MAX_BODY_LENGTH = 65_536;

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

/** With `isPrivate`, the result has no text that may quote the conversation. */
export function describeFailure(error: unknown, isPrivate: boolean): object {
  const causes = causesOf(error);
  const { code, type, param } = causes.find(one => one.code ?? one.type) ?? {};
  const body = isPrivate ? undefined : causes.map(bodyOf).find(Boolean);
  const lines = causes.map(({ name, constructor, message }) => {
    const kind = name === 'Error' ? constructor.name : name;
    return isPrivate ? kind : `${kind}: ${message}`;
  });
  return {
    status: statusOf(error),
    body: body?.slice(0, MAX_BODY_LENGTH) ?? JSON.stringify({ code, type, param }),
    message: lines.join('\n').slice(0, MAX_MESSAGE_LENGTH),
  };
}

function bodyOf({ responseBody, error }: Record<string, any>): string | undefined {
  if (typeof responseBody === 'string') return responseBody;
  return error instanceof Error ? undefined : JSON.stringify(error); // an Error may have a cycle
}
