// Three browsers use the app as people do, while a node is killed and a connection is lost.
//
//   node test/tour.mjs URL [PROCESS]
//
// It says each step as a line of JSON. When a node is to be killed, it kills PROCESS; without one it says
// {"wanted":"kill"} and goes on after a line on its standard input. It ends with {"done":true} and status 0.
import { createInterface } from 'node:readline';
import { chooseForPost, enter, launch } from './browser.mjs';

const [base, victim] = process.argv.slice(2);
const PASSWORD = 'correct horse';
const run = Date.now().toString(36).slice(-6);
const [author, reader] = [`wren_${run}`, `lark_${run}`];
const say = (what) => process.stdout.write(`${JSON.stringify(what)}\n`);
const input = createInterface({ input: process.stdin });
const lines = input[Symbol.asyncIterator]();

async function kill() {
  if (victim) return void process.kill(Number(victim), 'SIGKILL');
  say({ wanted: 'kill' });
  await lines.next();
}

const browser = await launch();
const errors = [];
// Whoever has started it is gone, or has had enough.
if (!victim) input.on('close', () => browser.close().finally(() => process.exit(3)));

async function open() {
  const context = await browser.newContext({ locale: 'en-GB', viewport: { width: 1_280, height: 900 } });
  const page = await context.newPage();
  page.on('pageerror', (error) => errors.push(error.message));
  return page;
}

async function step(name, work) {
  const begun = Date.now();
  await work();
  say({ step: name, ms: Date.now() - begun });
}

async function write(page, text) {
  await page.fill('.composer textarea', text);
  await page.click('.composer button[type=submit]');
}

const posts = (page, text) => page.locator('.post:not(.draft)', { hasText: text });
/** Waits until the page has a post, and shows what is new if it has to. */
async function see(page, text) {
  const [post, fresh] = [posts(page, text), page.locator('.fresh button')];
  await post.or(fresh).first().waitFor();
  // A new feed also refreshes itself, which takes the button away.
  if (!(await post.count())) await fresh.evaluateAll((buttons) => buttons[0]?.click());
  await post.waitFor();
}
async function seeOnce(page, text) {
  await see(page, text);
  await page.reload();
  await see(page, text);
  const count = await posts(page, text).count();
  if (count !== 1) throw new Error(`"${text}" is there ${count} times`);
}

const [one, two, three] = [await open(), await open(), await open()];

await step('joining', async () => {
  await enter(one, base, 'join', author, PASSWORD);
  await enter(two, base, 'join', reader, PASSWORD);
});
await step('following somebody found by handle', async () => {
  await two.click('.rail a[href="/people"]');
  await two.fill('[type=search]', author);
  await two.click(`[aria-label="Follow ${author}"]`);
  await two.waitForSelector(`[aria-label="Unfollow ${author}"]`);
  await two.click('.rail a[href="/"]');
  await two.waitForSelector('.state.live');
});
await step('a post appears in another browser', async () => {
  await write(one, 'the first one');
  await see(one, 'the first one');
  await see(two, 'the first one');
});
await step('a like is counted for its author', async () => {
  await posts(two, 'the first one').locator('.like').click();
  await posts(two, 'the first one').locator('.like[aria-pressed=true]').waitFor();
  await posts(one, 'the first one').locator('.when').click();
  await one.locator('.whole .like', { hasText: '1' }).waitFor();
});
await step('a comment appears below the post', async () => {
  await posts(two, 'the first one').locator('.when').click();
  await two.fill('[name=comment]', 'and the first answer');
  await two.click('.composer button[type=submit]');
  await see(two, 'and the first answer');
  await see(one, 'and the first answer');
  await one.locator('.whole .comment', { hasText: '1' }).waitFor();
  for (const page of [one, two]) {
    await page.click('.name');
    await posts(page, 'the first one').waitFor();
  }
});
await step('an edited post is pinned', async () => {
  await posts(one, 'the first one').locator('.when').click();
  await chooseForPost(one.locator('.whole'), 'Edit post');
  await one.fill('dialog [name=body]', 'the first one, mended');
  await one.click('dialog [type=submit]');
  await one.locator('.whole', { hasText: 'mended' }).waitFor();
  await chooseForPost(one.locator('.whole'), 'Pin to your profile');
  await one.click('.whole header a');
  await one.locator('.pins', { hasText: 'mended' }).waitFor();
  await one.click('.name');
});
await step('a node is killed', kill);
await step('what is written meanwhile appears once', async () => {
  await write(one, 'written without a node');
  await seeOnce(two, 'written without a node');
  await seeOnce(one, 'written without a node');
});
await step('what is written offline waits', async () => {
  await one.context().setOffline(true);
  await one.waitForSelector('.state.offline');
  await write(one, 'written offline');
  await one.waitForSelector('.draft');
});
await step('a like offline is taken back', async () => {
  const post = posts(one, 'written without a node');
  await post.locator('.like').click();
  await post.locator('.wrong').waitFor();
  await post.locator('.like[aria-pressed=false]').waitFor();
});
await step('and is sent once', async () => {
  await one.context().setOffline(false);
  await one.waitForSelector('.draft', { state: 'detached' });
  await seeOnce(two, 'written offline');
  await seeOnce(one, 'written offline');
});
await step('a session ended elsewhere leads to logging in, and back', async () => {
  await enter(three, base, 'login', author, PASSWORD);
  await three.goto(`${base}/u/${reader}`);
  await three.waitForSelector('.person');
  await one.goto(`${base}/sessions`);
  await one.waitForSelector('.badge');
  for (const end = one.locator('.sessions li button'); await end.count(); ) {
    const count = await end.count();
    await end.first().click();
    await one.waitForFunction((it) => document.querySelectorAll('.sessions li button').length < it, count);
  }
  await three.waitForSelector('form.account');
  await three.fill('[name=handle]', author);
  await three.fill('[name=password]', PASSWORD);
  await three.click('form.account button[type=submit]');
  await three.waitForSelector('.person');
});
await step('going back leads to where one was', async () => {
  await two.goto(`${base}/u/${author}`);
  await two.setViewportSize({ width: 390, height: 320 });
  await two.waitForSelector('.post');
  const top = await two.evaluate(() => {
    scrollTo(0, 100);
    return scrollY;
  });
  if (!top) throw new Error('the page does not scroll');
  // As a finger would, without moving the page first.
  await two
    .locator('.post .when')
    .last()
    .evaluate((it) => it.click());
  await two.waitForSelector('.whole');
  await two.goBack();
  await two.waitForSelector('.person');
  await two.waitForFunction((it) => Math.abs(scrollY - it) < 2, top);
});
await step('logging out', async () => {
  await one.goto(`${base}/settings`);
  await one.click('button.line');
  await one.waitForSelector('.welcome');
  const kept = await one.evaluate(() => JSON.stringify([{ ...localStorage }, { ...sessionStorage }, document.cookie]));
  if (kept.includes('roost_')) throw new Error(`a token is kept: ${kept}`);
});

await browser.close();
say(errors.length ? { errors } : { done: true });
process.exit(errors.length ? 1 : 0);
