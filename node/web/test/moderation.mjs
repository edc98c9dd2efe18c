// On a site that approves accounts: an invitation, an application, a report, a take-down and its undoing. Prints what it saw
// as JSON. node test/moderation.mjs MODULES BROWSER BASE [FOLDER]: mia is a moderator; the folder gets screenshots.
import { chooseForPost, enter, launch, request } from './browser.mjs';

const [base, folder] = process.argv.slice(4);
const PASSWORD = 'correct horse';
const browser = await launch();
const told = { errors: [] };

async function open() {
  const page = await (await browser.newContext({ locale: 'en' })).newPage();
  page.on('pageerror', (error) => told.errors.push(String(error)));
  return page;
}

async function shoot(page, name) {
  for (const width of folder ? [390, 1280] : []) {
    await page.setViewportSize({ width, height: 800 });
    await page.screenshot({ path: `${folder}/${name}-${width}.png` });
  }
}

async function join(page, address, fields) {
  await page.goto(`${base}${address}`);
  for (const [name, value] of Object.entries({ ...fields, password: PASSWORD }))
    await page.fill(`[name=${name}]`, value);
  await page.check('main [type=checkbox]');
  await shoot(page, 'join');
  await page.click('main button[type=submit]');
}

/** Takes an action in the first row that offers it. */
async function act(page, name) {
  await page.locator('.moderation-rows').getByRole('button', { name, exact: true }).first().click();
  await page.click('dialog button[type=submit]');
  await page.waitForSelector('dialog', { state: 'detached' });
}

const [mia, ann, ben] = [await open(), await open(), await open()];
await ann.goto(`${base}/about`);
told.name = await ann.textContent('.about-site h1');
await shoot(ann, 'about');

await enter(mia, base, 'login', 'mia', PASSWORD);
await mia.waitForSelector('.rail:has([href="/bookmarks"]) [href="/moderation"]', { state: 'attached' });
await mia.goto(`${base}/settings`);
await mia.click('main a[href="/moderation"]');
await mia.click('a[href="/moderation/invitations"]');
await mia.click('.moderation-tools button');
const code = await mia.textContent('.moderation-rows code');
await shoot(mia, 'invitations');
// The code outlasts a look at the log-in.
await ann.goto(`${base}/join#${code}`);
await ann.click('main .other a[href="/login"]');
await ann.waitForSelector('main .other a[href="/join"]');
await join(ann, '/join', { handle: 'ann' });
await ann.waitForURL((it) => it.pathname !== '/join');

await join(ben, '/join', { handle: 'ben', reason: 'I like birds.' });
told.applied = await ben.textContent('.empty h1');
await mia.click('a[href="/moderation/accounts"]');
await mia.getByText('I like birds.').waitFor();
await shoot(mia, 'accounts');
await act(mia, 'Approve');
await enter(ben, base, 'login', 'ben', PASSWORD);

const { post } = await request(ann, 'POST', '/posts', { body: 'Cheap watches, only today.' });
await ben.goto(`${base}/u/ann/${post}`);
await chooseForPost(ben.locator('.whole'), 'Report');
await ben.check('[name=reason][value=spam]');
await ben.fill('[name=comment]', 'Advertising.');
await shoot(ben, 'report');
await ben.click('dialog button[type=submit]');
await ben.getByText('A moderator will review').waitFor();
await ben.goto(`${base}/moderation`);
told.refused = await ben.textContent('main .problem .wrong');

await request(ann, 'PATCH', `/posts/${post}`, { body: 'Have a nice day.' });
await mia.goto(`${base}/notifications`);
await mia.click('.notice a[href="/moderation"]');
await mia.locator('figure', { hasText: 'As it is now' }).getByText('Have a nice day.').waitFor();
told.reported = await mia.textContent('.moderation-rows blockquote');
await shoot(mia, 'queue');
await act(mia, 'Take down');
await mia.click('a[href="/moderation/log"]');
await act(mia, 'Restore');
await mia.getByText('Post: restored').waitFor();
told.log = await mia.locator('.moderation-rows b').allTextContents();
await shoot(mia, 'log');

await mia.click('a[href="/moderation/tags"]');
await mia.fill('[name=tag]', '#Watches');
await mia.click('.moderation-tools button');
await mia.locator('.moderation-rows li', { hasText: '#watches' }).getByText('Lift the bar').click();
await mia.getByText('No barred hashtags').waitFor();

const { user } = await request(ann, 'GET', '/me');
await request(mia, 'POST', '/moderation/actions', { action: 'suspend', subject: { account: user } });
await mia.goto(`${base}/u/ann`);
await mia.locator('.moderation-rows').getByText('Have a nice day.').waitFor();
await shoot(mia, 'suspended');

console.log(JSON.stringify(told));
await browser.close();
