// Goes from a request id to its cause in the console, then searches the logs and looks at the map. Says what it finds:
// one object of JSON.
//
// node traces.mjs MODULES BROWSER URL TOKEN REQUEST_ID

import { launch, openConsolePage } from './browser.mjs';

const [, , url, token, id] = process.argv.slice(2);

const browser = await launch();
const page = await browser.newPage({ locale: 'en-US', viewport: { width: 390, height: 844 } });
const errors = [];
page.on('pageerror', (error) => errors.push(error.message));

const tooWide = [];
async function read(selector) {
  await page.waitForSelector(selector);
  tooWide.push(await page.evaluate(() => document.documentElement.scrollWidth - innerWidth));
  return page.locator(selector).allTextContents();
}
async function enter(selector, text) {
  await page.fill(selector, text);
  await page.press(selector, 'Enter');
}

await page.goto(`${url}/console/traces`);
await enter('#token', token);
await enter('[name=text]', id);
const failed = await read('.waterfall .is-error .text');
await openConsolePage(page, 'logs');
await enter('[name=text]', 'markup');
await page.waitForURL('**/logs?text=markup');
const lines = await read('.entries .text');
await openConsolePage(page, 'traces');
await page.click('a[href="/console/service-map"]');
const callers = await read('.queues tbody th');

console.log(JSON.stringify({ errors, tooWide: Math.max(...tooWide), failed, lines, callers }));
await browser.close();
