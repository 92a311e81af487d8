// The examples in /docs work as they are prefilled.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { json } from 'node:stream/consumers';
import { assistant, busy, runCases, user } from '../rig.js';

export default async tools => {
  const provider = createServer(provide).listen(0, '127.0.0.1');
  await once(provider, 'listening');
  const url = `http://127.0.0.1:${provider.address().port}`;
  try {
    await runCases(tools, [runsEachExample], {
      FASTPACA_OPENAI_BASE_URL: url + '/v1', FASTPACA_OPENAI_API_KEY: 'k', FASTPACA_ANTHROPIC_BASE_URL: url, FASTPACA_ANTHROPIC_API_KEY: 'k',
    });
  } finally {
    provider.closeAllConnections();
    provider.close();
  }
};

/** A provider that wants a model, some input and, as Anthropic does, a version. */
async function provide(request, response) {
  const body = request.method === 'POST' ? await json(request) : undefined;
  const hasVersion = !request.url.startsWith('/v1/messages') || request.headers['anthropic-version'];
  const isValid = !body || (body.model && (body.messages ?? body.input ?? body.prompt) && hasVersion);
  response.writeHead(isValid ? 200 : 400, { 'Content-Type': 'application/json' });
  // The gateway stores a reply of Responses also without the id of a conversation, and relays the others.
  const output = [{ type: 'message', id: 'msg_1', role: 'assistant', status: 'completed', content: [{ type: 'output_text', text: 'Hi.' }] }];
  response.end(JSON.stringify({ id: 'resp_1', object: 'response', status: 'completed', output, data: [] }));
}

/** The operations without an id that no request from this page can complete. */
const notOffered = [
  'feed', 'transferBackup', 'relayAudioTranscriptions', 'relayAudioTranslations', 'relayImagesEdits', 'relayImagesVariations',
  'openResponsesSocket', 'getFiles', 'postFiles', 'getBatches', 'postBatches', 'getMessagesBatches', 'postMessagesBatches',
];

/**
 * Swagger UI goes through the whole description after each click, so it gets only the operations
 * without an id, and none of the schemas that describe responses alone.
 */
function trim({ paths: all, components, ...spec }) {
  const paths = Object.fromEntries(Object.entries(all).filter(([path]) => !path.includes('{')));
  paths['/v1/contexts/stock/messages'] = { post: all['/v1/contexts/{id}/messages'].post };
  for (const operation of Object.values(paths).flatMap(Object.values)) {
    const successes = Object.entries(operation.responses ?? {}).filter(([status]) => status < 300);
    operation.responses = Object.fromEntries(successes.map(([status, response]) => {
      const { content = {} } = components.responses[response.$ref?.split('/')[3]] ?? response;
      return [status, { description: '', content: Object.fromEntries(Object.keys(content).map(type => [type, {}])) }];
    }));
    // Without a response, Swagger UI shows no section for them, which `execute` waits for.
    if (successes.length === 0) operation.responses = { 400: { description: '' } };
  }
  const used = {};
  const collect = part => {
    for (const [, group, name] of JSON.stringify(part).matchAll(/#\/components\/(\w+)\/(\w+)/g)) {
      used[group] ??= {};
      if (name in used[group]) continue;
      used[group][name] = components[group][name];
      collect(used[group][name]);
    }
  };
  collect(paths);
  return { ...spec, paths, components: used };
}

async function runsEachExample({ server, open, api, create }) {
  await create('stock', [user('Is the A-19 in stock?'), assistant('Yes.')], { metadata: { user: 'u7' } });
  const spec = trim(await (await fetch(server.url + '/openapi.json')).json());
  const page = await open('health/live');
  await page.route('**/openapi.json', route => route.fulfill({ json: spec }));
  await page.goto(server.url + '/docs');
  await page.getByText('List contexts').waitFor();
  await page.locator('#reference').evaluate(node => (node.hidden = true)); // nothing to lay out
  // The page gets each response without its body, since it would take seconds to highlight the large ones.
  const responses = new Map();
  await page.route('**', async route => {
    const response = await route.fetch({ timeout: busy });
    responses.set(`${route.request().method()} ${new URL(response.url()).pathname}`, { ok: response.ok(), body: await response.text() });
    await route.fulfill({ status: 204 });
  });

  for (const [path, methods] of Object.entries(spec.paths)) {
    for (const [method, { operationId: name, tags }] of Object.entries(methods)) {
      if (!name) continue;
      const isOffered = await page.evaluate(execute, { operation: `#operations-${tags[0]}-${name}`, timeout: busy });
      const response = responses.get(`${method.toUpperCase()} ${path}`);
      assert.equal(isOffered, !notOffered.includes(name), `whether ${name} is offered`);
      if (isOffered) assert.ok(response?.ok, `${name}: ${response?.body}`);
    }
  }
  assert.match(responses.get('GET /v1/contexts').body, /"id":"stock"/);
  assert.match(responses.get('GET /v1/search').body, /"context_id":"stock"/);
  assert.equal((await api('stock')).last_seq, 3, 'the example of a purge erases nothing');
}

/** Runs in the page: executes an operation as it is prefilled, and returns whether that is offered. */
async function execute({ operation, timeout }) {
  const find = selector => document.querySelector(`${operation} :is(${selector})`);
  const waitFor = async selector => {
    const end = Date.now() + timeout;
    while (!find(selector)) {
      if (Date.now() > end) throw new Error(`${operation} has no ${selector}`);
      await new Promise(resolve => setTimeout(resolve, 20));
    }
    return find(selector);
  };
  find('.opblock-summary-control').click();
  await waitFor('.responses-wrapper');
  const tryOut = find('.try-out__btn');
  if (tryOut) {
    tryOut.click();
    const button = await waitFor('.execute');
    button.click();
    await waitFor('.live-responses-table, .validation-errors');
  }
  find('.opblock-summary-control').click();
  return Boolean(tryOut);
}
