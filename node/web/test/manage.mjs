// Does the tasks of an operator with the forms of the console, and checks what the server has afterwards.
//
// node manage.mjs MODULES BROWSER URL TOKEN BACKUP_FOLDER

import assert from 'node:assert/strict';
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { launch, openConsolePage } from './browser.mjs';
import { until } from './polling.mjs';

const [, , url, token, target] = process.argv.slice(2);
const password = 'correct horse';

const browser = await launch();
const page = await browser.newPage({
  locale: 'en-US',
  timezoneId: 'Asia/Seoul',
  viewport: { width: 1280, height: 900 },
});
const errors = [];
page.on('pageerror', (error) => errors.push(error.message));

async function api(path, method = 'GET', data = undefined) {
  const response = await page.request.fetch(`${url}/v2/${path}`, {
    method,
    data,
    headers: { authorization: `Bearer ${token}` },
    failOnStatusCode: true,
  });
  return JSON.parse((await response.text()) || 'null');
}
const items = async (path) => (await api(path)).items;
const open = (name) => openConsolePage(page, name);
const press = (name) => page.getByRole('button', { name, exact: true }).last().click();
const shows = (text) => page.waitForSelector(`main :text(${JSON.stringify(text)})`);
const closed = () => page.waitForSelector('dialog', { state: 'detached' });

async function fill(fields) {
  for (const [name, value] of Object.entries(fields)) {
    const control = page.locator(`dialog [name=${name}]`).last();
    if (value === true) await control.check();
    else await (Array.isArray(value) ? control.selectOption(value) : control.fill(value));
  }
}
async function submit(button, fields = {}) {
  await press(button);
  await fill(fields);
  await page.click('dialog [type=submit]');
}
const does = (button, fields) => submit(button, fields).then(closed);
async function secret(button, fields) {
  await submit(button, fields);
  const text = await page.textContent('dialog pre');
  await press('Close');
  return text;
}

await page.goto(`${url}/console`);
await page.fill('#token', token);
await page.press('#token', 'Enter');

// The overview is well only after a backup, and only while it can check the other systems.
await page.click('.health.degraded a:text("No backup")');
// No folder can be made inside a file.
const file = `${target}.file`;
writeFileSync(file, '');
await does('Back up now', { target: `${file}/backup` });
await until(async () => (await api('operator/backups')).failure);
rmSync(file);
await open('');
await page.click('.health.degraded a:text("The last manual backup has failed")');
await does('Back up now', { target });
await shows('Complete until');
// The disk of the machine may be full enough for an alert.
let alerts = { json: { items: [] } };
await page.route('**/operator/alerts?*', (route) => route.fulfill(alerts));
await open('');
await page.waitForSelector('.health.degraded a:text("Only 1 copy of the data")');
// A single node is never well, so from here on its reports lack that finding.
await page.routeWebSocket('**/connection/websocket', (socket) => {
  const single = /"level":"degraded","sentence":"[^"]*lag \d+, only 1 copy of the data"/g;
  const mended = (text) => text.replace(single, '"level":"well"').replaceAll('"is_short":true', '"is_short":false');
  socket.connectToServer().onMessage((text) => socket.send(mended(text)));
});
await page.reload();
await page.waitForSelector('.health.well');
alerts = { status: 503 };
await page.reload();
await page.waitForSelector('.health.unknown :text("got no answer")');
await page.unrouteAll();

// The health check fails because it has no key.
await api('operator/upstreams/ailing', 'PUT', {
  routes: [{ host: 'ailing.test' }],
  servers: [{ url }],
  health_check: { path: '/v2/operator/flags', interval_seconds: 1 },
});
await page.waitForSelector('.health.degraded a:text("Failing servers of an upstream: ailing")');
await api('operator/upstreams/ailing', 'DELETE');

// A page opens at its top, however far the one before was scrolled.
await page.evaluate(() => scrollTo(0, 300));
await open('alerts');
await shows('NodeDown');
assert.equal(await page.evaluate(() => scrollY), 0);

await open('flags');
await press('New flag');
await press('Add a rule');
await fill({ key: 'checkout', variant: ['on'], percent: '10' });
await press('Add a rule');
await press('Add a condition');
await fill({ variant: ['on'], attribute: 'plan', one_of: 'pro\n7\n"7"' });
await submit('Move up').then(closed);
await does('Edit checkout', { is_public: true });
await submit('New flag', { key: 'checkout' });
await shows('This name is taken.');
await press('Cancel');
const flag = await api('operator/flags/checkout');
assert.equal(flag.is_public, true);
assert.deepEqual(flag.rules, [
  { variant: 'on', percent: 100, when: [{ attribute: 'plan', one_of: ['pro', 7, '7'] }] },
  { variant: 'on', percent: 10, when: [] },
]);
await does('Delete checkout');
await shows('no flags yet');

await open('stores');
await does('New store', { store: 'pages', durability: ['volatile'], memory_bytes_max: '64' });
await does('Edit pages', { eviction: ['lfu'] });
await shows('volatile, single, LFU');
assert.equal((await api('stores/pages')).memory_bytes_max, 64 << 20);
await page.click('td a.button');
await fill({ name: 'web' });
await press('Create');
await page.waitForSelector('dialog pre');
await press('Close').then(closed);
assert.deepEqual((await items('operator/keys'))[0].scopes, ['stores:pages']);

await open('limits');
await does('New limit', { name: 'posting', limit: '5', routes: 'POST /v2/posts' });
await does('Edit posting', { window_seconds: '7' });
await shows('5 in 7 s');

await open('cache');
await does('Purge a tag', { tag: 'news' });
await shows('Tag news');

await open('alerts');
await does('New silence', { name: 'night', matchers: 'instance=n9', ends_at: '2099-01-01T09:00' });
assert.match((await items('operator/silences'))[0].silence.ends_at, /^2099-01-01T00:00:00/);

await open('handles');
await submit('Reserve a handle', { handle: 'x' });
await page.waitForSelector('dialog .wrong span');
await fill({ handle: 'magpies' });
await press('Reserve').then(closed);
assert.deepEqual(await items('operator/reserved-handles'), ['magpies']);

await open('notifications');
await does('New broadcast', { text: 'Hello' });
await press('New template');
await fill({ category: 'follow', one: 'One', two: 'Two', many: 'A flock' });
await press('Preview');
await shows('A flock');
await press('Create').then(closed);
await does('Delete follow (en)');

await open('search');
await does('New synonyms', { name: 'nyc', words: 'nyc\nnew york\n' });
assert.deepEqual((await items('operator/synonyms'))[0].words.sort(), ['new york', 'nyc']);

await open('schedules');
await does('New schedule', { name: 'yearly', queue: 'mail.send', rule: '0 0 1 1 *' });
await does('Pause yearly');
const { schedule, is_paused } = await api('operator/schedules/yearly');
assert.deepEqual([schedule.zone, is_paused], ['Asia/Seoul', true]);

await open('workflows');
await shows('This program has no workflows.');
await open('sagas');
await shows('No saga is running.');
await open('dead-letters');
await shows('No shard reports dead letters.');

// A webhook that is turned off sends nothing, and logs its events as failed.
await open('webhooks');
await does('New webhook', { name: 'shop', url: `${url}/livez`, events: 'accounts.*', is_disabled: true });
await api('operator/accounts', 'POST', { handle: 'wren', password });
await until(async () => (await api('operator/webhooks/shop/deliveries')).counts.failed);
await open('');
await page.click('.health.degraded a:text("Failed webhook deliveries: shop")');
assert.equal(await secret('Replace secret'), await secret('Show secret'));

await open('users');
await page.fill('[name=find]', '@wren');
await press('Find');
await page.click('th a:text("@wren")');
await does('Make moderator @wren');
assert.equal((await items('moderation/moderators'))[0].handle, 'wren');
await does('Remove as moderator @wren');
const code = await secret('Make reset code @wren');
await api('password-resets', 'POST', { handle: 'wren', code, password });
await submit('Remove second factor @wren');
await press('Close');
await does('Suspend @wren', { note: 'Spam' });
await page.waitForSelector('dd :text("Suspended")');

await page.click('a:text("Buckets of this account")');
await does('New bucket', { bucket: 'photos' });
await does('Delete photos');
await shows('has no buckets');
await page.goBack();
const [download] = await Promise.all([page.waitForEvent('download'), press('Export')]);
assert.match(JSON.stringify(JSON.parse(readFileSync(await download.path(), 'utf8')).items), /wren/);
await submit('Erase account @wren', { confirmation: 'wre' });
await page.waitForSelector('dialog input:invalid');
await fill({ confirmation: 'wren' });
await press('Erase account').then(closed);
await until(async () => !(await items('moderation/accounts?handle=wren')).length);

console.log(JSON.stringify({ errors }));
await browser.close();
