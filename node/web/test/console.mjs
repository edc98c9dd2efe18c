// Opens the console of a cluster in a browser, logs in, first with a wrong token, and says what it shows: one
// object of JSON a line, whenever that has changed.
//
// node console.mjs MODULES BROWSER URL TOKEN

import { launch } from './browser.mjs';
import { until } from './polling.mjs';

const [, , url, token] = process.argv.slice(2);
const say = (what) => process.stdout.write(`${JSON.stringify(what)}\n`);

const browser = await launch();
let isOver = false;
const end = (code) => {
  isOver = true;
  return browser.close().finally(() => process.exit(code));
};
// Whoever has started it is gone, or has had enough.
process.stdin.on('end', () => end(0)).resume();
const page = await browser.newPage({ locale: 'en-US' });
page.on('pageerror', (error) => say({ error: error.message }));
let last = '';
const look = async () => {
  const shown = await page.evaluate((secret) => {
    const text = (selector, within = document) => within.querySelector(selector)?.textContent ?? '';
    const all = (selector, entry) => Object.fromEntries([...document.querySelectorAll(selector)].map(entry));
    return {
      state: text('#link'),
      problem: text('#problem'),
      health: text('#health'),
      nodes: all('.node', (it) => [text('h3', it), it.dataset.state]),
      shards: all('.shards tbody tr', (it) => [it.id, text('.leader', it)]),
      warnings: [...document.querySelectorAll('.warnings li')].map((it) => it.textContent),
      is_same: window.isSame === true,
      url: location.href,
      // The operator token is kept for this tab only.
      kept: Object.values(localStorage).filter((it) => it.includes(secret)).length,
    };
  }, token);
  if (JSON.stringify(shown) !== last) say(shown);
  last = JSON.stringify(shown);
  return shown;
};
const enter = async (text) => {
  await page.fill('#token', text);
  await page.press('#token', 'Enter');
};

await page.goto(url);
await page.waitForSelector('#token');
// Gone with a reload.
await page.evaluate(() => {
  window.isSame = true;
});
await enter(`${token.slice(0, -1)}?`);
await until(async () => (await look()).problem);
await enter(token);
// The limit of the script bounds this wait.
await until(async () => {
  await look().catch((error) => {
    if (!isOver) throw error;
  });
  return isOver;
}, Infinity);
