// The shell of the app: the way back, the bell, drafts across sessions and tabs, and a start without a network.
//
//   node test/shell.mjs MODULES BROWSER URL
import assert from 'node:assert/strict';
import { enter, launch, request } from './browser.mjs';
import { until } from './polling.mjs';

const [, , base] = process.argv.slice(2);
const [PASSWORD, FIELD] = ['correct horse', '.composer textarea'];
const [wren, lark] = ['wren', 'lark'].map((it) => it + process.pid);
const errors = [];
const browser = await launch();
const context = await browser.newContext({ locale: 'en-GB', serviceWorkers: 'allow' });
context.on('page', (it) => it.on('pageerror', (error) => errors.push(error.message)));
const [page, second] = [await context.newPage(), await context.newPage()];
const seeDraft = (tab, text) => until(async () => (await tab.inputValue(FIELD)) === text);
const isStored = (text) => page.evaluate((it) => JSON.stringify(localStorage).includes(it), text);

// A draft outlasts its session, but the next account sees it in no tab.
await enter(page, base, 'join', wren, PASSWORD);
const { user } = await request(page, 'GET', '/me');
await page.fill(FIELD, 'a secret');
await second.goto(base);
await seeDraft(second, 'a secret');
await context.clearCookies();
await enter(page, base, 'login', wren, PASSWORD);
await seeDraft(page, 'a secret');
await context.clearCookies();
await enter(page, base, 'join', lark, PASSWORD);
await second.waitForSelector(`.rail [href="/u/${lark}"]`);
for (const tab of [page, second]) assert.equal(await tab.inputValue(FIELD), '');
assert.equal(await isStored('a secret'), false);
await second.close();

// Without a network the app opens, and keeps a post until it can be sent.
await request(page, 'PUT', `/me/following/${user}`, {});
await page.waitForFunction(() => navigator.serviceWorker.controller);
// The HTTP cache would hide files that the service worker does not find.
await (await context.newCDPSession(page)).send('Network.clearBrowserCache');
await context.setOffline(true);
// The emulation does not reach the service worker's own requests.
await context.route('**', (it) => it.abort());
await page.reload();
await page.click('.rail [href="/search"]');
await page.waitForSelector('main input');
await page.click('.rail [href="/"]');
await page.fill(FIELD, `@${wren} from the tunnel`);
await page.click('.composer button[type=submit]');
await page.waitForSelector('.post.draft');
await page.reload();
await page.waitForSelector('.post.draft');
await context.unroute('**');
await context.setOffline(false);
await page.waitForSelector('.post.draft', { state: 'detached' });
const own = await request(page, 'GET', `/posts?author=${(await request(page, 'GET', '/me')).user}`);
assert.equal(JSON.stringify(own).match(/from the tunnel/g).length, 1);

// A comment whose answer is lost is sent again after a reload, and is published once.
const { post } = await request(page, 'POST', '/posts', { body: 'a question' });
await page.goto(`${base}/u/${lark}/${post}`);
const published = [];
let isLost = true;
await context.route('**/v2/posts', async (route) => {
  const response = await route.fetch();
  published.push((await response.json()).post);
  await (isLost ? route.abort() : route.fulfill({ response }));
});
await page.fill(FIELD, 'an answer');
await page.click('.composer button[type=submit]');
await until(async () => published.length > 0);
await page.reload();
await page.waitForSelector('.post.draft');
isLost = false;
await page.waitForSelector('.post.draft', { state: 'detached' });
await page.locator('.branch', { hasText: 'an answer' }).waitFor();
assert.ok(published.length > 1);
assert.equal(new Set(published).size, 1);
await context.unroute('**/v2/posts');

// Back leads up from a page that was opened directly. Log-out ends the session and deletes the drafts.
await page.fill(FIELD, 'another secret');
await page.evaluate(() => localStorage.removeItem('account'));
await page.goto(`${base}/settings/privacy`);
await page.click('.way-back a');
await page.click('[href="/sessions"]');
await page.click('.way-back a');
const [cookie] = await context.cookies();
await page.click('button.line');
await page.click('dialog .danger');
const heading = await page.innerText('.welcome h1');
assert.equal(await isStored('another secret'), false);
assert.equal((await fetch(`${base}/v2/me`, { headers: { authorization: `Bearer ${cookie.value}` } })).status, 401);

// The badge clears once the list was seen.
await enter(page, base, 'login', wren, PASSWORD);
await page.locator('.pip', { hasText: '2' }).click();
await page.waitForSelector('.pip', { state: 'detached' });
assert.equal(await page.locator('.notice.unread').count(), 2);
await page.click('[href="/notifications/mentions"]');
await until(async () => (await page.locator('.notice').count()) === 1);
assert.match(await page.innerText('.notice'), /mentioned you/);

process.stdout.write(JSON.stringify({ heading, errors }));
await browser.close();
