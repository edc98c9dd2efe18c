// Looks at an entity in the console, plain or not. Says what it finds: one object of JSON.
//
// node entities.mjs MODULES BROWSER URL TOKEN

import { launch } from './browser.mjs';

const [, , url, token] = process.argv.slice(2);

const browser = await launch();
const page = await browser.newPage({ locale: 'en-US', viewport: { width: 390, height: 844 } });
const errors = [];
page.on('pageerror', (error) => errors.push(error.message));
await page.goto(`${url}/console/entities`);
await page.fill('#token', token);
await page.press('#token', 'Enter');
await page.fill('[name=kind]', 'gym.locker');
await page.fill('[name=key]', 'a/1');
await page.press('[name=key]', 'Enter');
const state = JSON.parse(await page.textContent('.entities pre'));
await page.getByRole('button', { name: 'Show more' }).click();
await page.waitForSelector('section:has-text("Table visits") tr:nth-child(110)');
const timer = await page.textContent('section:has-text("Timers") td:nth-child(2)');
const letter = await page.textContent('section:has-text("Dead letters") td:nth-child(6)');
const tooWide = await page.evaluate(() => document.documentElement.scrollWidth - innerWidth);
await page.fill('[name=kind]', 'audit.log');
await page.press('[name=kind]', 'Enter');
await page.waitForSelector('.entities .wrong:has-text("scope")');
console.log(JSON.stringify({ errors, note: state.note, timer, letter, tooWide }));
await browser.close();
