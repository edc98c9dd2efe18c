// Moves a shard, weighs and drains a node in the console of three nodes, and says what it finds: one object of JSON.
//
// node moves.mjs MODULES BROWSER URL TOKEN

import { launch } from './browser.mjs';

const [, , url, token] = process.argv.slice(2);

const browser = await launch();
const page = await browser.newPage({ locale: 'en-US' });
const errors = [];
page.on('pageerror', (error) => errors.push(error.message));

const press = (name) => page.getByRole('button', { name, exact: true }).click();
const shows = async (selector, text) => (await page.waitForSelector(`${selector}:has-text("${text}")`)).textContent();

await page.goto(url);
await page.fill('#token', token);
await page.press('#token', 'Enter');
await shows('#blob-copies', 'disks of the nodes');
const blobs = await page.locator('#blob-copies :is(dt, dd)').allTextContents();

await press('Placement: Shard 0');
await press('Move here: n2');
const pinned = await shows('dialog li', 'roost shards move');
await press('Close');

await press('Manage: n3');
await page.fill('dialog input', '50');
await press('Set weight');
await shows('.node .facts dd', '50');
await press('Drain');
const question = await page.textContent('dialog dialog p');
await page.click('dialog dialog .danger');
await shows('dialog [role=status]', 'is empty');
// While a shard changes its leader, it cannot confirm that the node has left it.
let refused = '';
for (let attempt = 0; attempt < 10 && !refused.includes('Stop it'); attempt++) {
  await press('Remove');
  refused = await shows('dialog [role=alert]', 'first');
}
await press('Close');
await shows('.node header', 'drained');
await shows('.health.degraded .warnings', 'Only 2 copies of the data');

await browser.close();
process.stdout.write(`${JSON.stringify({ blobs, pinned: pinned.slice(0, 2), question, refused, errors })}\n`);
