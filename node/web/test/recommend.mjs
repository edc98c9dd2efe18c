// A new account gets recommendations, sees one and dismisses others. It says what it has found: one object of JSON.
//
// node recommend.mjs MODULES BROWSER URL      of a node with the public feed
import { enter, launch, request } from './browser.mjs';
import { until } from './polling.mjs';

const [, , base] = process.argv.slice(2);
const browser = await launch();
const open = () => browser.newPage({ locale: 'en-GB', viewport: { width: 390, height: 844 } });
const [wren, lark] = [await open(), await open()];
const errors = [];
lark.on('pageerror', (error) => errors.push(error.message));
/** Reads a list of lark until it has so many items. */
const listed = (path, count) => until(async () => (await request(lark, 'GET', path)).items.length === count);

await enter(wren, base, 'join', 'wren', 'correct horse');
await request(wren, 'POST', '/posts', { body: 'the cranes are back' });
await enter(lark, base, 'join', 'lark', 'correct horse');
await listed('/me/recommendations', 1);

// The empty feed has the post, and what is on the screen is seen.
await lark.reload();
await lark.locator('.recommended .post').evaluate((it) => it.scrollIntoView({ block: 'center' }));
const reason = await lark.innerText('.recommended .why > span');
await listed('/me/recommendations', 0);

await request(wren, 'POST', '/posts', { body: 'and the geese' });
await listed('/me/recommendations', 1);
await lark.click('[href="/for-you"]');
await lark.click('.post:has-text("geese") [title="Not interested"]');
await lark.waitForSelector('.recommended [title="Undo"]:focus');
await lark.click('[href="/for-you/videos"]');
await lark.goBack();
await lark.waitForSelector('.recommended [title="Undo"]');
const left = await lark.locator('.post').count();

await lark.goto(`${base}/people`);
await lark.click('main .suggested [title="Not interested"]');
await listed('/me/recommendations?kind=people', 0);
await lark.click('main .suggested [title="Undo"]');
await listed('/me/recommendations?kind=people', 1);

await wren.goto(`${base}/settings/privacy`);
await wren.click('[name="is_discoverable"]');
await listed('/me/recommendations?kind=people', 0);
const { items } = await request(lark, 'GET', '/me/export?cursor=views');

await browser.close();
console.log(JSON.stringify({ reason, left, dismissed: items[0].dismissed.length, errors }));
