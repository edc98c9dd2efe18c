// A visitor reads a thread, joins, answers, and changes and deletes the account. It says what it has found: one object of JSON.
//
// node visitor.mjs MODULES BROWSER URL OPERATOR_TOKEN      of a node with the public feed
import { chooseForPost, enter, launch, photo, request } from './browser.mjs';

const [, , base, operator] = process.argv.slice(2);
const errors = [];
const browser = await launch();

async function open() {
  const page = await browser.newPage({ locale: 'en-GB', viewport: { width: 390, height: 844 } });
  page.on('pageerror', (error) => errors.push(error.message));
  return page;
}
const see = (page, selector, hasText) => page.locator(selector, { hasText }).first().waitFor();
async function submit(page, fields) {
  for (const [name, value] of Object.entries(fields)) await page.fill(`main [name=${name}]`, value);
  await page.click('main [type=submit]');
}

const [wren, lark] = [await open(), await open()];
await enter(wren, base, 'join', 'wren', 'correct horse');
const { user: author } = await request(wren, 'GET', '/me');
await request(wren, 'PATCH', '/me/profile', { display_name: 'Jenny Wren', is_locked: false });
const publish = async (body, more) => (await request(wren, 'POST', '/posts', { body, ...more })).post;
const post = await publish('a draft');
await request(wren, 'PATCH', `/posts/${post}`, { body: 'the cranes are back #birds' });
const comment = await publish('by the river', { reply_to: { author, post } });
await publish('at dawn', { reply_to: { author, post: comment } });
const closed = await publish('for followers', { visibility: 'followers' });
const address = `${base}/u/wren/${post}`;

// Without an account.
await lark.goto(`${base}/u/wren/${closed}`);
const unavailable = await lark.innerText('main h1');
await lark.goto(address);
await see(lark, '.whole header', 'Jenny Wren');
await see(lark, '.replies .post', 'at dawn');
await lark.click('.times button');
await see(lark, '.history li', 'a draft');
await lark.keyboard.press('Escape');
await lark.click('.whole .tag');
await lark.click('.post header a');
await see(lark, '.counts', '0 following');
await lark.click(`.post .when[href$="${post}"]`);

// An action leads to joining, and back.
await lark.click('.whole .like');
await lark.click('main [href="/join"]');
await submit(lark, { handle: 'lark', password: 'correct horse' });
await lark.click('.whole .like[aria-pressed=false]');
await lark.click('.times [href$=likes]');
await see(lark, '.one', 'lark');
await lark.goBack();

// A nested answer with a suggested mention and a picture, which the answered author removes.
await lark.click('.replies .post .comment');
const form = lark.locator('.replies .composer');
await form.locator('[name=comment]').fill('which river, @w');
await form.locator('.mentions button').click();
await form.locator('[type=file]').setInputFiles(await photo(lark, 'river.jpg', 'teal', 64, 48));
await see(form, '.thumbnail.ready');
await form.locator('[type=submit]').click();
const answer = await lark.innerText('.replies .replies .post:not(.draft):has(.pictures) .said > div > p');
await wren.goto(address);
await chooseForPost(wren.locator('.post', { hasText: 'which river' }), 'Remove comment');
await wren.click('dialog .danger');
await wren.locator('.post', { hasText: 'which river' }).waitFor({ state: 'detached' });

// An empty feed has people to follow, on a phone too.
await lark.click('.name');
await lark.click('main .suggested [aria-label="Follow wren"]');
await see(lark, '.post', 'the cranes are back');
await lark.goto(`${base}/u/wren/${closed}`);
const visibility = await lark.inputValue('[name=visibility]');
await lark.click('.name');
const isPostNearTop = (await lark.locator('.post').first().boundingBox()).y < 844 / 4;
const entries = await lark.locator('.rail a:visible').count();

// The pages of the account. Its other device has to log in again.
await lark.click('.top [href="/settings"]');
await lark.click('[href="/settings/handle"]');
await submit(lark, { handle: 'skylark' });
await see(lark, '.rail [href="/u/skylark"]');
await wren.context().clearCookies();
await enter(wren, base, 'login', 'skylark', 'correct horse');
await lark.goto(`${base}/settings/password`);
await submit(lark, { old: 'wrong horse', new: 'another horse' });
const refused = await lark.innerText('main .wrong');
await submit(lark, { old: 'correct horse' });
await see(lark, 'main [role=status]', 'Your password is changed');
await see(wren, 'form.account');
await request(lark, 'GET', '/me');

const headers = { authorization: `Bearer ${operator}`, 'idempotency-key': crypto.randomUUID() };
const made = await fetch(`${base}/v2/operator/accounts/skylark/reset-code`, { method: 'POST', headers });
await wren.goto(`${base}/reset-code`);
await submit(wren, { handle: 'skylark', code: (await made.json()).code, password: 'a third horse' });
await see(wren, 'main [role=status]', 'Log in with it now');
await enter(wren, base, 'login', 'skylark', 'a third horse');
await wren.goto(`${base}/settings/deletion`);
await wren.check('[name=sure]');
await submit(wren, { password: 'a third horse' });
await see(wren, '.welcome');

await browser.close();
console.log(JSON.stringify({ unavailable, answer, visibility, isPostNearTop, entries, refused, errors }));
