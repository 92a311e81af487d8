// What the console's tests share.
import assert from 'node:assert/strict';

/** Milliseconds that a step may take on a busy machine. */
export const busy = Number(process.env.STEP_TIMEOUT ?? 120_000);
export const settings = { FASTPACA_API_KEY: 'secret', FASTPACA_TOKEN_SECRET: 'x'.repeat(32) };
export const headers = { Authorization: 'Bearer secret' };

/** @param {string} content */
export const user = content => ({ role: 'user', content });
/** @param {string} content */
export const assistant = content => ({ role: 'assistant', content });
/** @param {number} length */
export const lines = length => Array.from({ length }, (_, i) => (i % 2 ? assistant : user)(`Line ${i + 1}.`));

/**
 * Starts the server with a key, and runs the cases in turn. Each gets pages of its own, and all that fail are reported.
 * @param {{server: any, browser: any}} tools
 * @param {((rig: any) => Promise<void>)[]} cases
 * @param {Record<string, string>} [more] Further settings.
 */
export async function runCases({ server, browser }, cases, more = {}) {
  await server.start({ ...settings, ...more });
  const api = (path, body, method) => server.api('/v1/contexts/' + path, body, { method, headers });
  const create = (id, messages, context = {}) => api(`${id}/messages?create=true`, { context: { token_budget: 1_000_000, policy: 'budget', ...context }, messages });
  const token = claims => server.api('/v1/tokens', claims, { headers });
  const failures = [];
  for (const run of cases) {
    const profiles = [];
    const open = async (view, { key = 'secret', ...options } = {}) => {
      const profile = await browser.newContext(options);
      profiles.push(profile);
      const page = await profile.newPage();
      page.setDefaultTimeout(busy);
      page.on('pageerror', error => failures.push(`${run.name}: ${error.stack}`));
      await page.addInitScript(value => sessionStorage.setItem('fastpaca.key', value), key);
      await page.goto(`${server.url}/${view}`);
      return page;
    };
    await run({ server, api, create, token, open }).catch(error => failures.push(`${run.name}: ${error.stack}`));
    for (const profile of profiles) await profile.close();
  }
  assert.ok(!failures.length, failures.join('\n\n'));
}

/**
 * Waits until the end of an element can be seen: it is on the screen, and nothing clips or covers it.
 * @param {any} locator
 */
export async function waitUntilInView(locator) {
  /** @param {Element} node */
  const isInView = node => {
    const { left = 0, bottom = 0 } = [...node.getClientRects()].at(-1) ?? {};
    return bottom > 0 && node.contains(document.elementFromPoint(left + 3, bottom - 5));
  };
  const deadline = Date.now() + busy;
  // Each look finds the element again, since a view may have replaced it.
  while (!(await locator.evaluate(isInView))) {
    assert.ok(Date.now() < deadline, `${locator} is not in view`);
    await locator.page().waitForTimeout(50);
  }
}
