// What journey.mjs and chat.mjs share. They say each step as a line of JSON, and end with {"done":true} and status 0.
import { createInterface } from 'node:readline';
import { enter, launch } from './browser.mjs';

export const base = process.argv[2];
export const [PHONE, DESKTOP] = [
  { width: 390, height: 844 },
  { width: 1_280, height: 800 },
];
const ALIVE_EVERY_MS = 10_000;

const browser = await launch();
const errors = [];
const say = (what) => process.stdout.write(`${JSON.stringify(what)}\n`);
const suffix = Date.now().toString(36).slice(-6);

/** A handle that no earlier run has taken. */
export const handleFor = (name) => `${name}_${suffix}`;

/** A device without an account. */
export async function visitor(viewport) {
  const page = await browser.newPage({ locale: 'en-GB', viewport, reducedMotion: 'reduce' });
  page.on('pageerror', (error) => errors.push(error.message));
  return page;
}

/** A device on which a user has joined or logged in. */
export async function device(way, handle, viewport) {
  const page = await visitor(viewport);
  await enter(page, base, way, handle, 'correct horse');
  return page;
}

/** Runs a step. If it fails, the text of all pages goes to the standard error. */
export async function step(name, work) {
  const begun = Date.now();
  const timer = setInterval(() => say({ running: name }), ALIVE_EVERY_MS);
  const result = await work().catch(async (error) => {
    for (const page of browser.contexts().flatMap((it) => it.pages())) {
      console.error(page.url(), JSON.stringify(await page.innerText('body')));
    }
    throw new Error([name, ...errors].join('; '), { cause: error });
  });
  clearInterval(timer);
  say({ step: name, ms: Date.now() - begun });
  return result;
}

/** Says {"wanted":"kill"}, and goes on after a line on the standard input. */
export async function haveNodeKilled() {
  say({ wanted: 'kill' });
  await createInterface({ input: process.stdin })[Symbol.asyncIterator]().next();
}

export async function finish() {
  await browser.close();
  say(errors.length ? { errors } : { done: true });
  process.exit(errors.length ? 1 : 0);
}

export const press = (within, name, role = 'button') => within.getByRole(role, { name, exact: true }).click();
export const see = (within, selector, hasText) => within.locator(selector, { hasText }).first().waitFor();

/** Waits until the elements of a selector have exactly these texts. */
export const seeExactly = (page, selector, texts) =>
  page.waitForFunction(
    ([selector, texts]) =>
      JSON.stringify([...document.querySelectorAll(selector)].map((it) => it.textContent)) === texts,
    [selector, JSON.stringify(texts)],
  );
export const seeMessages = (page, texts) => seeExactly(page, '[data-seq] .bubble > p', texts);
export const seeUnread = (page, count) => seeExactly(page, '.rail [href="/chat"] .pip', count ? [String(count)] : []);

export async function write(page, text) {
  await page.fill('[name=message]', text);
  await page.press('[name=message]', 'Enter');
}
