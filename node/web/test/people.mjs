// Two people meet in a browser: profiles, requests to follow, mutes, blocks, lists, and the file with all data. It says what
// it has found: one object of JSON.
//
// node people.mjs MODULES BROWSER URL
import { readFileSync } from 'node:fs';
import { enter, launch } from './browser.mjs';

const [, , base] = process.argv.slice(2);
const PASSWORD = 'correct horse';
const errors = [];
const browser = await launch();

async function open(handle) {
  const context = await browser.newContext({ locale: 'en-GB' });
  const page = await context.newPage();
  page.on('pageerror', (error) => errors.push(error.message));
  await enter(page, base, 'join', handle, PASSWORD);
  return page;
}

const [wren, lark] = [await open('wren'), await open('lark')];
const onWren = (selector) => wren.locator(selector);
/** Chooses from the menu of a page. */
async function choose(page, item) {
  await page.click('.frame .menu [aria-haspopup]');
  await page.click(`[role=menuitem]:text-is("${item}")`);
}

// A profile with a name in two scripts, which decides who follows.
await wren.goto(`${base}/settings/profile`);
await wren.fill('[name=display_name]', '굴뚝새 Wren');
await wren.fill('[name=about]', 'Small bird, loud voice. #birds');
await wren.click('.link-fields .button');
await wren.fill('[aria-label="Name of link 1"]', 'My nest');
await wren.fill('[aria-label="Address of link 1"]', 'javascript:alert(1)');
await wren.click('.profile-form [type=submit]');
const refused = await onWren('.profile-form .wrong').innerText();
await wren.fill('[aria-label="Address of link 1"]', 'https://example.org/nest');
await wren.click('.profile-form [type=submit]');
await onWren('.profile-form [role=status]:text-is("Saved")').waitFor();
await wren.goto(`${base}/settings/privacy`);
const locking = wren.waitForResponse((it) => it.request().method() === 'PATCH' && it.ok());
await wren.check('[name=is_locked]');
await locking;

// A request is answered, and who has asked sees it at once.
await lark.goto(`${base}/u/wren`);
const called = await lark.innerText('.called h1 bdi');
const link = await lark.getAttribute('.about li a', 'href');
await lark.click('[aria-label="Follow wren"]');
await lark.waitForSelector('[aria-label^="Requested"]');
await lark.reload();
await lark.waitForSelector('[aria-label^="Requested"]');
await wren.goto(`${base}/notifications`);
await wren.click('.notice a');
await wren.click('[aria-label="Accept lark"]');
await lark.waitForSelector('[aria-label="Unfollow wren"]');

// What the server refuses is taken back, and said.
await wren.goto(`${base}/u/lark`);
await wren.waitForSelector('.badge:text-is("Follows you")');
await wren.route('**/v2/me/mutes/*', (route) =>
  route.fulfill({ status: 409, json: { code: 'of_test', detail: 'Not today.', effect: 'none' } }),
);
await choose(wren, 'Mute');
const takenBack = await onWren('.toast .wrong').innerText();
const isMutedAfterRefusal = await onWren('.standing p').count();
await wren.unroute('**/v2/me/mutes/*');
await choose(wren, 'Mute');
await onWren('.standing p').waitFor();
await wren.goto(`${base}/settings/muted`);
await wren.click('[aria-label="Unmute lark"]');
await wren.waitForSelector('.empty');

// A list has a feed of what its members post, whether one follows them or not.
await wren.goto(`${base}/u/lark`);
await choose(wren, 'Add to a list');
await wren.fill('dialog [name=name]', 'Early birds');
await wren.click('dialog .name-field button');
await wren.waitForSelector('dialog input:checked');
await wren.click('dialog .primary');
await lark.goto(base);
await lark.fill('.composer textarea', 'up before the sun');
await lark.click('.composer button[type=submit]');
await lark.locator('.post:not(.draft)', { hasText: 'up before the sun' }).waitFor();
await wren.goto(`${base}/lists`);
await wren.click('.own-lists a');
await onWren('.post', { hasText: 'up before the sun' }).first().waitFor();

// A follower is removed by keyboard alone.
await wren.goto(`${base}/u/wren/followers`);
await wren.focus('[aria-label="More about lark"]');
await wren.keyboard.press('Enter');
await wren.waitForSelector('[role=menuitem]:focus');
await wren.keyboard.press('End');
await wren.keyboard.press('ArrowUp');
await wren.keyboard.press('ArrowUp');
await wren.keyboard.press('Enter');
await wren.waitForSelector('dialog');
await wren.keyboard.press('Tab');
await wren.keyboard.press('Enter');
await wren.waitForSelector('.empty');

// Neither sees the other across a block.
await wren.goto(`${base}/u/lark`);
await choose(wren, 'Block');
await wren.click('dialog .danger');
await onWren('.standing p').waitFor();
await lark.goto(`${base}/u/wren`);
const blocked = await lark.innerText('.standing p');
await wren.click('.standing button');
await onWren('.standing p').waitFor({ state: 'detached' });

// All data, in one file.
await wren.goto(`${base}/settings/data`);
const [file] = await Promise.all([wren.waitForEvent('download'), wren.click('.my-data button')]);
const { handle, items } = JSON.parse(readFileSync(await file.path(), 'utf8'));
const kinds = [...new Set(items.map((it) => it.kind))].sort();

process.stdout.write(
  JSON.stringify({
    refused,
    called,
    link,
    takenBack,
    isMutedAfterRefusal,
    blocked,
    exported: { handle, kinds },
    errors,
  }),
);
await browser.close();
