// The server of a test: start, kill, start again.
const call = async (path, node, settings) => {
  const of = node === undefined ? '' : `?node=${node}`;
  const answer = await fetch(process.env.FASTPACA_CONTROL + path + of, { method: 'POST', body: JSON.stringify(settings ?? null) });
  const text = await answer.text();
  if (!answer.ok) throw new Error(text);
  return text;
};

export const server = {
  url: process.env.FASTPACA_URL,
  /** Of the nodes, where it is a cluster. */
  urls: process.env.FASTPACA_URLS.split(','),
  /** Starts it with these settings, or with those of the last start, and returns its URL. */
  start: (settings, node) => call('/start', node, settings),
  /** Ends it as a crash does: all nodes, or one by its number in urls. */
  kill: node => call('/kill', node),
  /** Ends it as an operator does. */
  stop: node => call('/stop', node),
  /** Calls its API, and returns the answer's JSON. A body makes it a POST. */
  async api(path, body, { method = body ? 'POST' : 'GET', headers } = {}) {
    const answer = await fetch(process.env.FASTPACA_URL + path, {
      method, headers: { 'Content-Type': 'application/json', ...headers }, body: body && JSON.stringify(body),
    });
    const text = await answer.text();
    if (!answer.ok) throw new Error(`${method} ${path}: ${answer.status} ${text}`);
    return text && JSON.parse(text);
  },
};
