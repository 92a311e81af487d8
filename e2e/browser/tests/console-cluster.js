// Somebody on call takes a node out of the cluster, and looks up a call of the API.
import assert from 'node:assert/strict';

const busy = 120_000; // milliseconds that a step may take on a busy machine

export default async ({ server, open }) => {
  await server.start({});
  await chartsBehindAProxy(server, await open('about:blank'));
  const page = await open(server.url + '/#/cluster');
  page.setDefaultTimeout(busy);
  await page.getByText('Healthy').waitFor();
  await page.getByText('can lose a node').waitFor();
  const node = page.getByRole('listitem').filter({ has: page.getByRole('heading', { name: 'fastpaca-3' }) });
  await node.getByRole('button', { name: 'Drain' }).click();
  await page.getByRole('dialog').getByText('a reboot needs no drain').waitFor();
  await page.getByRole('dialog').getByRole('button', { name: 'Drain anyway' }).click();
  await node.getByText('removed').waitFor(); // once it is empty
  await page.locator('.nodes:focus').waitFor(); // its button is gone, and another node's must not get the focus
  await page.getByText('can lose nothing').waitFor();
  await removedNodeSaysSo(await open(server.urls[2] + '/#/cluster'));
  const status = await server.api('/v1/cluster');
  const drained = status.nodes.find(({ name }) => name === 'fastpaca-3');
  assert.deepEqual([drained.state, drained.replicas], ['removed', 0]);

  // An empty cluster is too quick for somebody who changes his mind, so this one stands still.
  const draining = { ...status, nodes: status.nodes.map(n => ({ ...n, alive: n !== drained, state: n === drained ? 'draining' : 'active' })) };
  draining.nodes[0].unfit = 'slow';
  await page.route('**/v1/cluster', route => route.fulfill({ json: draining }));
  await page.getByText('unfit to lead: slow').waitFor();
  // A node that is down can be draining too.
  assert.deepEqual(await node.locator('.chip').allTextContents(), ['draining', 'away']);
  await page.getByText('1 node cannot be reached').waitFor();
  const asked = page.waitForRequest(/nodes\/fastpaca-3\/undrain$/);
  await node.getByRole('button', { name: 'Undrain' }).click();
  assert.equal((await asked).method(), 'POST');

  await page.unroute('**/v1/cluster');
  await page.getByRole('link', { name: 'API' }).click();
  const call = page.locator('#operations-operations-live');
  await call.getByRole('button').first().click();
  await call.getByRole('button', { name: 'Try it out' }).click();
  await call.getByRole('button', { name: 'Execute' }).click();
  await call.locator('.live-responses-table').getByText('"status": "ok"').waitFor();

  await server.kill(1); // one of the two nodes that remain
  await outageStatesNoTolerance(page, server.url);
};

/** A cluster that has already failed has no next failure to survive. */
async function outageStatesNoTolerance(page, url) {
  await page.goto(url + '/#/cluster');
  const verdict = page.locator('div.verdict', { hasText: 'without a leader' });
  assert.doesNotMatch(await verdict.innerText(), /can lose/);
}

/** No node talks to it any more, so it cannot know how the cluster is. */
async function removedNodeSaysSo(page) {
  await page.getByText(/^This node was removed. Open fastpaca-[12] or fastpaca-[12].$/).waitFor({ timeout: busy });
  assert.doesNotMatch(await page.locator('body').innerText(), /Live|away|leader/);
  await page.getByRole('link', { name: 'Conversations' }).click();
  await page.getByRole('main').getByText('This node was removed. Its Cluster page').waitFor({ timeout: busy });
  await page.close();
}

/** Each request goes to the next node, so the status and the metrics come from different ones. */
async function chartsBehindAProxy(server, page) {
  let requests = 0;
  await page.route(/\/(metrics|v1\/cluster)$/, async route => {
    const node = server.urls[requests++ % server.urls.length];
    const response = await fetch(node + new URL(route.request().url()).pathname);
    await route.fulfill({ status: response.status, body: await response.text() });
  });
  await page.clock.install();
  await page.goto(server.url + '/#/cluster');
  const drawn = page.locator('fp-chart', { hasText: 'on disk' }).getByText(/^peak [1-9]/);
  while (await drawn.count() < server.urls.length) {
    assert.ok(requests < 100, 'the charts stay empty');
    await page.clock.runFor(2000); // to the next reading
    await page.waitForTimeout(200);
  }
  assert.deepEqual(await page.locator('fp-load h2').allTextContents(), [1, 2, 3].map(n => `Load of fastpaca-${n}`));
  await page.unrouteAll({ behavior: 'ignoreErrors' });
  await page.close();
}
