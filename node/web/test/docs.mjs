// Opens the API docs in a browser, searches them and tries some routes, and says what it finds: one object of JSON.
//
// node docs.mjs MODULES BROWSER URL HANDLE PASSWORD

import { enter, launch } from './browser.mjs';

const [, , url, handle, password] = process.argv.slice(2);

const browser = await launch();
const page = await browser.newPage({ locale: 'en-US' });
const errors = [];
page.on('pageerror', (error) => errors.push(error.message));
// A refusal is no defect of the page, but browsers report it as if it were one.
const isRefusal = (text) => /status of (401|422)/.test(text);
page.on(
  'console',
  (message) => message.type() === 'error' && !isRefusal(message.text()) && errors.push(message.text()),
);
await enter(page, url, 'login', handle, password);
await page.goto(`${url}/docs`);
await page.waitForSelector('.docs-entry');

// What is left when somebody searches.
const search = async (wanted) => {
  await page.fill('#search', wanted);
  return page.$$eval('.docs-entry:not([hidden])', (entries) => entries.map((it) => it.id));
};
const all = await search('');
const found = {};
for (const id of all) found[id] = await search(id.replace('channel-', 'channel '));
const nothing = await search('no such thing');
const byCode = await search('post_body_size');

// Everything is opened once: what cannot be shown is an error.
await search('');
await page.$$eval('.docs-entry > summary', (summaries) => {
  for (const it of summaries) it.click();
});
await page.waitForFunction((count) => document.querySelectorAll('.docs-entry .try').length === count, all.length);

// An address opens its entry, also when a search has hidden it, and a key leads to the search.
await page.evaluate(async (id) => {
  const entry = document.getElementById(id);
  entry.open = false;
  await new Promise((resolve) => entry.addEventListener('toggle', resolve, { once: true }));
  history.replaceState(null, '', location.pathname);
  location.hash = id;
}, 'CreatePost');
await page.waitForSelector('#CreatePost[open]');
await page.evaluate(() => document.activeElement.blur());
await page.keyboard.press('/');
const isSearchFocused = await page.evaluate(() => document.activeElement.id === 'search');

// Sends the form of a route, and waits for another answer than the one before.
const attempt = async (id, body) => {
  if (body) await page.fill(`#${id} textarea[name=body]`, body);
  const before = await page.$eval(`#${id} .try`, (it) => it.querySelector('.answered')?.textContent ?? '');
  await page.click(`#${id} .try .button`);
  await page.waitForFunction(
    ([it, old]) => {
      const answer = document.querySelector(`#${it} .answered`);
      return answer && answer.textContent !== old;
    },
    [id, before],
  );
  return page.textContent(`#${id} .answered`);
};
// The log-in to the app does not count here.
const asGuest = await attempt('CreatePost');
await page.fill('#who input[name=handle]', handle);
await page.fill('#who input[name=password]', password);
await page.click('#who button');
await page.waitForFunction(() => document.querySelector('#token').value !== '');

const curl = await page.textContent('#CreatePost .docs-copy pre');
const me = await attempt('ReadOwnAccount');
const user = /"user": "(\w+)"/.exec(me)[1];
const log = '#channel-feed [role=log]';
const waitForLog = (text) =>
  page.waitForFunction(([it, wanted]) => document.querySelector(it)?.textContent.includes(wanted), [log, text]);
await page.fill('#channel-feed input[name=key]', user);
const token = await page.inputValue('#token');
await page.fill('#token', '');
await page.click('#channel-feed .try .button');
await waitForLog('ended');
await page.fill('#token', token);
await page.click('#channel-feed .try .button');
await waitForLog('following');
const published = await attempt('CreatePost');
await waitForLog('Hello, world');
const refused = await attempt('CreatePost', '{"body": ""}');
const live = await page.textContent(log);
process.stdout.write(
  JSON.stringify({
    all,
    found,
    nothing,
    byCode,
    isSearchFocused,
    asGuest,
    curl,
    me,
    published,
    refused,
    live,
    errors,
  }),
);
await browser.close();
