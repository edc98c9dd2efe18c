// Drafts, the composer's dialog, the menu of a post, the tabs of feeds and profiles, and links after a new handle.
//
// node post-actions.mjs URL
import assert from 'node:assert/strict';
import { chooseForPost, photo, request } from './browser.mjs';
import { base, DESKTOP, device, finish, handleFor, PHONE, press, see, seeExactly, step } from './steps.mjs';

const [WREN, LARK, RENAMED] = ['wren', 'lark', 'kite'].map(handleFor);
const [wren, lark] = [await device('join', WREN, DESKTOP), await device('join', LARK, PHONE)];
const TEXT = '.post:not(.draft) .said > div > p';
const post = (page, hasText) => page.locator('.post:not(.draft)', { hasText });
const { user } = await request(lark, 'GET', `/handles/${WREN}`);
await request(lark, 'PUT', `/me/following/${user}`);

await step('a key opens the composer, and its draft outlasts a reload', async () => {
  await wren.click('.rail [href="/settings"]');
  await wren.keyboard.press('n');
  await wren.locator('dialog [name=body]').pressSequentially('cranes');
  await wren.setInputFiles('dialog [type=file]', await photo(wren, 'sky.jpg', 'skyblue', 64, 48));
  await see(wren, 'dialog .thumbnail.ready');
  await wren.fill('dialog [name=description]', 'The sky');
  await wren.reload();
  await press(wren, 'Write a post');
  await wren.click('dialog [type=submit]');
  await wren.click('.toast a');
  await seeExactly(wren, '.whole > p', ['cranes']);
  await see(wren, '.whole [alt="The sky"]');
  await wren.goto(base);
  assert.equal(await wren.inputValue('[name=body]'), '');
});

const link = await step('a click opens a post, and a comment outlasts a reload', async () => {
  await lark.goto(`${base}/u/${WREN}`);
  await lark.click(TEXT);
  await lark.fill('[name=comment]', `@${WREN} where?`);
  await lark.reload();
  await lark.click('.composer [type=submit]');
  await see(lark, TEXT, 'where?');
  await chooseForPost(post(lark, 'where?'), 'Edit post');
  await lark.fill('dialog [name=body]', `@${WREN} when?`);
  await lark.keyboard.press('Control+Enter');
  await see(lark, TEXT, 'when?');
  await lark.context().grantPermissions(['clipboard-read', 'clipboard-write']);
  await chooseForPost(lark.locator('.whole'), 'Copy link');
  await see(lark, '.toast', 'Copied');
  assert.equal(await lark.evaluate(() => navigator.clipboard.readText()), lark.url());
  return lark.url();
});

await step('on a phone, the compose button does not cover the settings', async () => {
  await lark.goto(`${base}/u/${WREN}`);
  await see(lark, '.compose');
  await lark.click('.top [href="/settings"]');
  await lark.waitForSelector('.compose', { state: 'hidden' });
});

await step('the tabs of the feed stay in place', async () => {
  const tops = new Set();
  for (const path of ['/for-you', '/trends', '/']) {
    await wren.click(`.feeds [href="${path}"]`);
    tops.add((await wren.locator(`.feeds [href="${path}"][aria-current]`).boundingBox()).y);
    await see(wren, '.rail [aria-current]', 'Home');
  }
  assert.equal(tops.size, 1);
});

await step('the tabs of a profile keep the scroll position, and Back leaves the profile', async () => {
  await press(wren, 'Profile', 'link');
  await see(wren, TEXT, 'cranes');
  await wren.evaluate(() => scrollTo(0, 50));
  await press(wren, 'Replies', 'link');
  await see(wren, '.tabs [aria-current]', 'Replies');
  assert.equal(await wren.evaluate(() => scrollY), 50);
  await wren.click('.way-back a');
  await see(wren, '.feeds');
});

await step('a page whose script does not load says so in plain words', async () => {
  await wren.route('**/assets/*.js', (it) => it.abort());
  await wren.click('.rail [href="/drive"]');
  await see(wren, '.problem', 'The site does not answer');
  await wren.unroute('**/assets/*.js');
});

await step('links and mentions outlast a new handle', async () => {
  await request(wren, 'PUT', '/me/handle', { handle: RENAMED });
  await lark.goto(`${link}/likes`);
  await see(lark, 'h1', RENAMED);
  await lark.goto(link);
  await see(lark, '.whole', 'cranes');
  await see(lark, `${TEXT} [href="/u/${RENAMED}"]`, WREN);
});

await step('a profile lists replies', async () => {
  await wren.goto(`${base}/u/${LARK}`);
  await press(wren, 'Replies', 'link');
  await seeExactly(wren, TEXT, [`@${WREN} when?`]);
});

await step('muting and blocking hide posts at once', async () => {
  await lark.goto(base);
  await chooseForPost(post(lark, 'cranes'), `Mute @${RENAMED}`);
  await post(lark, 'cranes').waitFor({ state: 'detached' });
  await press(lark, 'Undo');
  await chooseForPost(post(lark, 'cranes'), `Block @${RENAMED}`);
  await lark.click('dialog .danger');
  await post(lark, 'cranes').waitFor({ state: 'detached' });
  const { is_muted, is_blocked } = await request(lark, 'GET', `/users/${user}/relationship`);
  assert.deepEqual([is_muted, is_blocked], [false, true]);
});

await step('a profile has a banner and lists media', async () => {
  await request(wren, 'POST', '/posts', { body: 'only text' });
  await wren.goto(`${base}/settings/profile`);
  await wren.setInputFiles('.banner-field input', await photo(wren, 'sea.jpg', 'teal', 90, 30));
  await press(wren, 'Save');
  await see(wren, 'div.profile-banner');
  await wren.goto(`${base}/u/${RENAMED}/media`);
  await see(wren, '.profile-banner[style*=url]');
  await seeExactly(wren, TEXT, ['cranes']);
  await chooseForPost(post(wren, 'cranes'), 'Delete post');
  await wren.click('dialog .danger');
  await see(wren, '.empty', 'No pictures or videos yet');
});
await finish();
