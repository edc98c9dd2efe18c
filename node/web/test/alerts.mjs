// Makes a rule in the console, silences its alert, and looks at the charts. Says what it finds: one object of JSON.
//
// node alerts.mjs MODULES BROWSER URL TOKEN

import { launch, openConsolePage, rendered } from './browser.mjs';

const [, , url, token] = process.argv.slice(2);

const browser = await launch();
const page = await browser.newPage({ locale: 'en-US', viewport: { width: 390, height: 844 } });
const errors = [];
page.on('pageerror', (error) => errors.push(error.message));
const overflow = () => page.evaluate(() => document.documentElement.scrollWidth - innerWidth);

async function create(button, name, fields = {}) {
  await page.getByRole('button', { name: button, exact: true }).click();
  await page.fill('dialog form > .field > [name=name]', name);
  for (const [label, text] of Object.entries(fields))
    await page.locator('dialog').getByLabel(label, { exact: true }).fill(text);
  await page.click('dialog [type=submit]');
}

await page.goto(`${url}/console/alerts`);
await page.fill('#token', token);
await page.press('#token', 'Enter');
await create('New rule', 'Memory', {
  Summary: '<b>In use</b>',
  Metric: 'roost_resident_bytes',
  'Group by labels': 'instance',
  'Alert above': '0.5',
});
await create('New rule', 'Elsewhere', {
  Summary: 'No node has this name.',
  Metric: 'roost_resident_bytes',
  'Only series with these labels': 'instance=none',
  'Alert above': '0.5',
});
await page.waitForSelector('tr:has-text("Elsewhere") :text("matches no series")');

// A dialog is cancelled, and opened again before the next frame.
const newRule = page.getByRole('button', { name: 'New rule', exact: true });
await newRule.click();
await page.waitForSelector('dialog form');
await newRule.evaluate(async (button) => {
  document.querySelector('dialog footer [type=button]').click();
  for (let turn = 0; turn < 100 && document.querySelector('dialog'); turn++) await null;
  button.click();
});
await rendered(page);
const isReopened = await page.isVisible('dialog form');
await page.keyboard.press('Escape');
await page.waitForSelector('dialog', { state: 'detached' });

await create('Silence', 'known');
const state = await page.textContent('#alerts [data-state]:has(.paused)');
const summary = await page.textContent('#alerts th small');
const tooWide = [await overflow()];

await openConsolePage(page, '');
await page.waitForSelector('.health.degraded a[href="/console/alerts"]:has-text("Memory")');

await openConsolePage(page, 'metrics');
const memory = await page.textContent('[data-figure=process_memory_bytes] li');
const charts = await page.locator('.chart').count();
tooWide.push(await overflow());

const hasMemory = /^n1 \d.*iB$/.test(memory);
console.log(JSON.stringify({ errors, tooWide, isReopened, state, summary, charts, hasMemory }));
await browser.close();
