// Works with jobs in the console as an operator would, by keyboard on a phone, and says what it finds: one object of
// JSON. The queue jobs.probe has dead letters and a running job. Then looks at the stores, of which there is none yet.
//
// node jobs.mjs MODULES BROWSER URL TOKEN

import { launch, openConsolePage } from './browser.mjs';

const [, , url, token] = process.argv.slice(2);
const QUEUE = 'jobs.probe';

const browser = await launch();
const page = await browser.newPage({ locale: 'en-US', viewport: { width: 390, height: 844 } });
const errors = [];
page.on('pageerror', (error) => errors.push(error.message));

const press = async (selector) => {
  await page.focus(selector);
  await page.keyboard.press('Enter');
};
/** Presses a button, and agrees to what it asks. */
const agree = async (selector) => {
  await press(selector);
  await press('dialog .button:last-child');
  await page.waitForSelector('dialog', { state: 'detached' });
};
const cells = (selector) =>
  page.$$eval(`${selector} td[data-title]`, (all) =>
    Object.fromEntries(all.map((it) => [it.dataset.title, it.textContent])),
  );
const overflow = () => page.evaluate(() => document.documentElement.scrollWidth - innerWidth);

await page.goto(`${url}/console/jobs`);
await page.fill('#token', token);
await page.press('#token', 'Enter');
await page.waitForSelector(`[data-queue="${QUEUE}"]`);
await page.waitForSelector('[data-consumer]');
const [queue, consumer] = [await cells(`[data-queue="${QUEUE}"]`), await cells('[data-consumer]')];
const tooWide = [await overflow()];
await press(`[data-queue="${QUEUE}"] .button`);
await page.waitForSelector(`[data-queue="${QUEUE}"] .paused`);
await press(`[data-queue="${QUEUE}"] .button`);
await page.waitForSelector(`[data-queue="${QUEUE}"] .paused`, { state: 'detached' });

await press(`[data-queue="${QUEUE}"] a`);
await page.waitForSelector('[data-job] progress');
const running = await page.textContent('[data-job]:has(progress) dl');
const letters = () => page.$$eval('[data-job]:has(.job-error)', (all) => all.map((it) => it.dataset.job));
const before = await letters();
const reason = await page.textContent('.job-error');
tooWide.push(await overflow());
await agree(`[data-job="${before[0]}"] .danger`);
await page.waitForSelector(`[data-job="${before[0]}"]`, { state: 'detached' });
const after = await letters();
// It fails again, and comes back.
await agree(`[data-job="${after[0]}"] .acts .button:first-child`);
const news = await page.textContent('.news');
await page.waitForSelector(`[data-job="${after[0]}"] .job-error`);
await agree('section > .acts .danger');
await page.waitForFunction(() => !document.querySelector('.job-error'));

const left = (await letters()).length;

await openConsolePage(page, 'stores');
const noStores = await page.textContent('.listing .desk-nothing');
const create = (method, path, data) =>
  page.request.fetch(`${url}/v2/stores${path}`, {
    method,
    data,
    headers: { authorization: `Bearer ${token}` },
    failOnStatusCode: true,
  });
await create('POST', '', { store: 'cache', durability: 'volatile' });
await create('PUT', '/cache/keys/a', { value: 'b' });
await page.waitForSelector('.listing tbody tr [data-title="Keys"]:text-is("1")');
const store = await cells('.listing tbody tr');
tooWide.push(await overflow());

const found = { queue, consumer, running, reason, news, before: before.length, after: after.length, left };
process.stdout.write(JSON.stringify({ ...found, noStores, store, tooWide: Math.max(...tooWide), errors }));
await browser.close();
