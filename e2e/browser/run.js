// Runs one file of tests in Chromium, or in Firefox if FIREFOX names it: node run.js tests/NAME.js
import { chromium } from 'playwright-core';
import { server } from './server.js';

const launchChromium = () => chromium.launch({
  executablePath: process.env.CHROMIUM,
  headless: !process.env.HEADED,
  chromiumSandbox: process.getuid?.() !== 0, // it does not start as root with its sandbox
  args: [
    '--disable-gpu', '--disable-quic', '--no-first-run', '--disable-background-networking', '--disable-component-update', '--disable-sync',
    '--host-resolver-rules=MAP page.test 127.0.0.1', // a foreign name after DNS rebinding
  ],
});

// The channel drives an unpatched Firefox through WebDriver BiDi. It has a Playwright of its own: since 1.65,
// each new page sends emulation.setMediaFeaturesOverride, which Firefox ESR 153 rejects.
const launchFirefox = async () => (await import('playwright-firefox-esr')).firefox.launch({
  channel: 'moz-firefox',
  executablePath: process.env.FIREFOX,
  headless: !process.env.HEADED,
  // The tests use addresses, so without names Firefox reaches none of its services.
  firefoxUserPrefs: { 'network.dns.disabled': true, 'network.trr.mode': 5, 'network.captive-portal-service.enabled': false, 'dom.push.connection.enabled': false },
});

const browser = await (process.env.FIREFOX ? launchFirefox() : launchChromium());

/** Opens a page in a browser profile of its own. What it logs is shown if the test fails. */
async function open(url) {
  const context = await browser.newContext({ ignoreHTTPSErrors: true });
  context.on('console', message => console.log(`${message.page()?.url()}: ${message.text()}`));
  context.on('weberror', error => console.log(`${error.page()?.url()}: ${error.error().stack}`));
  const page = await context.newPage();
  await page.goto(url);
  return page;
}

try {
  const { default: test } = await import('./' + process.argv[2]);
  await test({ server, open, home: process.env.HOME_ORIGIN, other: process.env.OTHER_ORIGIN, browser });
} finally {
  await browser.close();
}
