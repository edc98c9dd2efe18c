// Two people write, vote, share and quote in their browsers. It says what they see: one object of JSON.
//
// node posts.mjs MODULES BROWSER URL
import assert from 'node:assert/strict';
import { enter, launch } from './browser.mjs';

const [, , base] = process.argv.slice(2);
const PASSWORD = 'correct horse';
const [author, reader] = ['wren', 'lark'];
const errors = [];
const browser = await launch();

async function open(handle) {
  const context = await browser.newContext({ locale: 'en-GB', viewport: { width: 390, height: 844 } });
  const page = await context.newPage();
  page.on('pageerror', (error) => errors.push(error.message));
  await enter(page, base, 'join', handle, PASSWORD);
  return page;
}
const posts = (page, text) => page.locator('.post:not(.draft)', { hasText: text });

/** Waits until the page has a post, and shows what is new if it has to. */
async function see(page, text) {
  const [post, fresh] = [posts(page, text).first(), page.locator('.fresh button')];
  while (!(await post.count())) {
    await post.or(fresh).first().waitFor();
    // What is new may be another post.
    if (!(await post.count())) await fresh.click();
  }
  return post;
}
const write = async (page, text) => {
  await page.click('.composer textarea');
  await page.fill('.composer textarea', text);
};
const send = (page) => page.click('.composer button[type=submit]');
const said = async (of) => (await of.innerText()).replace(/\s+/g, ' ').trim();

const [one, two] = [await open(author), await open(reader)];
await two.goto(`${base}/u/${author}`);
await two.click(`[aria-label="Follow ${author}"]`);
await two.waitForSelector(`[aria-label="Unfollow ${author}"]`);
await two.click('.name');
await two.waitForSelector('.state.live');

// A poll behind a warning.
await write(one, 'What is for lunch?');
await one.click('[aria-label="Content warning"]');
await one.fill('[name=warning]', 'About food');
await one.click('[aria-label=Poll]');
await one.fill('[aria-label="Choice 1"]', 'soup');
await one.fill('[aria-label="Choice 2"]', 'Soup');
await one.waitForSelector('.composer:has([aria-invalid=true]) [type=submit]:disabled');
await one.fill('[aria-label="Choice 2"]', 'salad');
await send(one);
const asked = await see(two, 'About food');
const isHidden = !(await asked.locator('.poll').isVisible());
await asked.locator('summary').click();
await (await see(one, 'About food')).locator('summary').click();
await asked.getByLabel('salad').check();
assert.doesNotMatch(await said(asked.locator('.poll')), /%/);
await asked.locator('.poll button').click();
await asked.locator('.option.own').waitFor();
// Its author sees the vote as it is counted.
await posts(one, 'About food').locator('.option', { hasText: '100%' }).waitFor();
const voted = await said(asked.locator('.option.own'));

// For followers only.
await write(one, 'for my followers');
await one.selectOption('[name=visibility]', 'followers');
await send(one);
const closed = await see(two, 'for my followers');
const readers = await said(closed.locator('.read-by'));
const canShare = await closed.locator('.share').isEnabled();

// An edit comes live, and a comment that is being typed outlasts the reader's access.
const edit = async (text, change) => {
  await posts(one, text).locator('header .menu button').first().click();
  await one.locator('[role=menuitem]', { hasText: 'Edit' }).click();
  await change(one.locator('dialog'));
  await one.click('dialog [type=submit]');
};
await edit('for my followers', (dialog) => dialog.locator('textarea').fill('for my friends'));
await posts(two, 'for my friends').locator('a:has(time)').click();
await two.fill('[name=comment]', 'half a thought');
await edit('for my friends', (dialog) => dialog.locator('select').selectOption('mentioned'));
await posts(one, 'for my friends').waitFor({ state: 'detached' });
await two.locator('.draft', { hasText: 'half a thought' }).waitFor();
await two.click('.name');

// A quote, with the keyboard alone, and a share.
await write(one, 'a song');
assert.equal(await one.inputValue('[name=visibility]'), 'followers');
await one.selectOption('[name=visibility]', 'public');
await send(one);
const song = await see(two, 'a song');
await song.locator('.share').focus();
await two.keyboard.press('Enter');
await two.waitForSelector('[role=menuitem]:focus');
for (const key of ['ArrowDown', 'Enter']) await two.keyboard.press(key);
await two.locator('dialog textarea').fill('listen to this');
await two.keyboard.press('Control+Enter');
const quoted = await said((await see(two, 'listen to this')).locator('a.quoted b'));
await one.goto(`${base}/u/${reader}`);
await one.click(`[aria-label="Follow ${reader}"]`);
await one.waitForSelector(`[aria-label="Unfollow ${reader}"]`);
await one.click('.name');
await one.waitForSelector('.state.live');
await posts(two, 'a song').last().locator('.share').click();
await two.locator('[role=menuitem]', { hasText: 'Share' }).click();
const shared = await said((await see(one, 'Shared by')).locator('.shared'));

await browser.close();
console.log(JSON.stringify({ isHidden, voted, readers, canShare, quoted, shared, errors }));
