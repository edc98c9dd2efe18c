// Tries a query in the console, saves it as a report, and exports that. It says what it has found: one object of JSON.
import { readFileSync } from 'node:fs';
import { launch } from '../../../web/test/browser.mjs';

const [url, , , operator] = process.argv.slice(2);
const browser = await launch();
const page = await browser.newPage({ locale: 'en-GB' });
const errors = [];
page.on('pageerror', (error) => errors.push(error.message));
await page.goto(`${url}/console/reports`);
await page.fill('#token', operator);
await page.press('#token', 'Enter');

await page.fill('[name=sql]', "SELECT '<b>=a' AS text, 0.00004 AS rate, 9007199254740993 AS id");
await page.click('#try');
const result = page.locator('[aria-labelledby=result]');
await result.locator('.chart dd').waitFor();
const cells = await result.locator('tbody tr > *').allInnerTexts();

await page.fill('[name=name]', 'retention');
await page.click('#save');
const taken = await page.locator('form [role=alert]:not(:empty)').innerText();
await page.fill('[name=name]', 'own');
await page.click('#save');
await page.waitForURL('**/reports/own');
await result.locator('tbody tr', { hasText: '<b>=a' }).first().waitFor();
const [download] = await Promise.all([page.waitForEvent('download'), page.click('button:text("CSV")')]);
const csv = readFileSync(await download.path(), 'utf8').split('\r\n')[1].slice('2026-01-31,'.length);

await browser.close();
console.log(JSON.stringify({ cells, taken, csv, errors }));
