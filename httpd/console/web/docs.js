// The API reference: Swagger UI on this server's own description. Its requests go to this server
// and carry the console's key.

const home = new URL('.', location.href);

/**
 * Whether a request from this page can succeed. Swagger UI waits for the end of a response, which a
 * stream does not have, and has no fields for the files of a provider or the bytes of a backup.
 * @param {any} spec
 * @param {any} operation
 */
function canTry(spec, { requestBody, responses }) {
  /** @param {any} part A body or a response, or a reference to one. */
  const typesOf = part => {
    const [, , group, name] = part.$ref?.split('/') ?? [];
    return Object.keys((name ? spec.components[group][name] : part).content ?? {});
  };
  const successes = Object.keys(responses).filter(status => status.startsWith('2')).map(status => responses[status]);
  const streams = successes.some(response => typesOf(response).join() === 'text/event-stream');
  return successes.length > 0 && !streams && (!requestBody || typesOf(requestBody).includes('application/json'));
}

/** The plugin that offers "Try it out" only where it works. @param {any} spec */
const offerWhatWorks = spec => ({
  statePlugins: {
    spec: { wrapSelectors: { allowTryItOutFor: () => (/** @type {unknown} */ _state, /** @type {string} */ path, /** @type {string} */ method) => canTry(spec, spec.paths[path][method]) } },
  },
});

fetch('openapi.json').then(answer => answer.json()).then(spec => /** @type {any} */ (window).SwaggerUIBundle({
  spec: { ...spec, servers: [{ url: home.href.replace(/\/$/, '') }] },
  dom_id: '#reference',
  plugins: [offerWhatWorks(spec)],
  deepLinking: true,
  defaultModelsExpandDepth: 0,
  validatorUrl: null, // it would ask another host
  /** @param {any} request */
  requestInterceptor: request => {
    const key = sessionStorage.getItem('fastpaca.key');
    if (key && !request.headers.Authorization && new URL(request.url, home).origin === home.origin) request.headers.Authorization = 'Bearer ' + key;
    // MCP wants both types, and Swagger UI sends one.
    if (request.url.endsWith('/mcp')) request.headers.accept = 'application/json, text/event-stream';
    return request;
  },
}));
