// What tests in a browser share. ROOST_TEST_CHROMIUM names the browser; ROOST_TEST_CENTRIFUGE_JS may name the folder with the
// modules, when they are not beside this file.
import { randomUUID } from 'node:crypto';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { until, WAIT_MS } from './polling.mjs';

const modules = process.env.ROOST_TEST_CENTRIFUGE_JS ?? fileURLToPath(new URL('../node_modules', import.meta.url));
export const require = createRequire(pathToFileURL(join(modules, 'of-tests.cjs')));
const { chromium } = require(join(modules, 'playwright-core'));
export const moduleAt = (name) => require.resolve(join(modules, name));

// Limit of a whole script, which only a failing test reaches. It is below the limit of a test in .config/nextest.toml, so
// that the browser is closed.
const SCRIPT_SECONDS = 540;

/** Starts the browser, whose pages wait up to WAIT_MS for anything, and ends everything when it takes too long. */
export async function launch(seconds = SCRIPT_SECONDS) {
  const executablePath = process.env.ROOST_TEST_CHROMIUM ?? '/usr/bin/chromium';
  const browser = await chromium.launch({ executablePath, args: ['--no-sandbox', '--disable-gpu'] });
  for (const name of ['newContext', 'newPage']) {
    const open = browser[name].bind(browser);
    browser[name] = async (options) => {
      // Each new profile would fetch the whole app for offline use.
      const opened = await open({ serviceWorkers: 'block', ...options });
      opened.setDefaultTimeout(WAIT_MS);
      return opened;
    };
  }
  const end = () => {
    console.error(`Not done after ${seconds} s.`);
    browser.close().finally(() => process.exit(2));
    setTimeout(() => process.exit(2), 3_000);
  };
  setTimeout(end, seconds * 1_000).unref();
  return browser;
}

/** Joins or logs in on the page, as somebody would. */
export async function enter(page, base, way, handle, password) {
  await page.goto(`${base}/${way}`);
  await page.fill('[name=handle]', handle);
  await page.fill('[name=password]', password);
  await page.click('form.account button[type=submit]');
  await page.waitForSelector('.composer');
}

/** A photo of one colour. */
export async function photo(page, name, colour, width, height) {
  const draw = async ([colour, width, height]) => {
    const canvas = new OffscreenCanvas(width, height);
    const context = canvas.getContext('2d');
    context.fillStyle = colour;
    context.fillRect(0, 0, width, height);
    const file = await canvas.convertToBlob({ type: 'image/jpeg' });
    return [...new Uint8Array(await file.arrayBuffer())];
  };
  return { name, mimeType: 'image/jpeg', buffer: Buffer.from(await page.evaluate(draw, [colour, width, height])) };
}

/** Calls a route as the account of a page, for what a test needs but does not look at. */
export async function request(page, method, path, body) {
  const headers = {
    ...(body !== undefined && { 'content-type': 'application/json' }),
    ...(method !== 'GET' && { 'idempotency-key': randomUUID() }),
  };
  const ask = async ([path, options]) => {
    const answer = await fetch(`/v2${path}`, options);
    const { ok, status } = answer;
    // Busy nodes ask for another attempt.
    return ![429, 503, 504].includes(status) && { ok, status, text: await answer.text() };
  };
  const options = { method, headers, body: JSON.stringify(body) };
  const { ok, status, text } = await until(() => page.evaluate(ask, [path, options]));
  if (!ok) throw new Error(`${method} ${path}: ${text}`);
  return status === 204 ? null : JSON.parse(text);
}

/** Waits until a page has drawn its pending changes. */
export const rendered = (page) =>
  page.evaluate(() => new Promise((resolve) => requestAnimationFrame(() => requestAnimationFrame(resolve))));

/** Chooses an item from the menu of a post. */
export async function chooseForPost(post, name) {
  await post.getByRole('button', { name: 'More actions' }).click();
  await post.getByRole('menuitem', { name, exact: true }).click();
}

/** Goes to a page of the console by its navigation, which is behind a button on a small screen. */
export async function openConsolePage(page, name) {
  if (await page.isVisible('.desk-nav > button')) await page.click('.desk-nav > button');
  await page.click(`.desk-nav a[href="/console${name && `/${name}`}"]`);
}
