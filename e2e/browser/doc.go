// Package browser has Chromium use the server as people's browsers do.
//
// Each file of tests is one test. It exports a function that drives pages and the server:
//
//	import assert from 'node:assert/strict';
//	export default async ({ server, open, home, other }) => {
//	  await server.start({ FASTPACA_API_KEY: 'secret' }); // an empty store, with these settings
//	  const headers = { Authorization: 'Bearer secret' };
//	  await server.api('/v1/contexts/chat', {}, { method: 'PUT', headers });
//	  const page = await open(home + '/follow.html?id=chat'); // a Page of Playwright
//	  await page.waitForFunction(() => events.length === 2);
//	};
//
// The directory pages is served from two origins. home also passes /v1 on to the server, as a
// proxy in production does, so that page and API have one origin. other is a foreign site, which
// has to call the server at server.url. A page opened by page.context().newPage() is a second tab.
//
// Where a file's name ends with cluster.js, the server is a cluster of three nodes. Where it ends
// with firefox.js, the browser is Firefox.
//
// Run one test with go test ./e2e/browser -run Pages/NAME. To see the browser, set HEADED=1.
package browser
