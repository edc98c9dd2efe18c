// Scrolls through a feed of 2,000 posts. It bounds the size of the page, and reports frame times, which depend on the machine.
//
// node long-feed.mjs URL
import assert from 'node:assert/strict';
import { request } from './browser.mjs';
import { base, device, finish, handleFor, PHONE, see, step } from './steps.mjs';

const [POSTS, AT_ONCE] = [2_000, 20];
const ELEMENTS_MAX = 2_000;
const PIXELS_PER_FRAME = 150;
const page = await device('join', handleFor('swift'), PHONE);

await step('the posts are written', async () => {
  // Without the app, which would draw each of them.
  await page.goto(`${base}/livez`);
  const write = (at) => request(page, 'POST', '/posts', { body: `${at} ${'Swifts sleep in flight. '.repeat(at % 7)}` });
  for (let at = 0; at < POSTS; at += AT_ONCE)
    await Promise.all(Array.from({ length: AT_ONCE }, (_, it) => write(at + it)));
  await page.goto(base);
  await see(page, '[role=feed] .post');
});

async function scrollToEnd(pixels) {
  const [seen, frames] = [new Set(), []];
  let [elements, last] = [0, await new Promise(requestAnimationFrame)];
  for (;;) {
    const [top, isWhole] = [scrollY, document.querySelector('.end')];
    scrollBy(0, pixels);
    const hasMoved = scrollY !== top;
    const now = await new Promise(requestAnimationFrame);
    // Frames that wait for the server would flatter the result.
    if (hasMoved) frames.push(now - last);
    last = now;
    for (const row of document.querySelector('[role=feed]').children) seen.add(row.dataset.key);
    elements = Math.max(elements, document.getElementsByTagName('*').length);
    if (isWhole && !hasMoved) return { posts: seen.size, elements, frames };
  }
}

await step('every post passes, and the page stays small', async () => {
  const { posts, elements, frames } = await page.evaluate(scrollToEnd, PIXELS_PER_FRAME);
  const quantile = (of, part) => Math.round(of.toSorted((a, b) => a - b)[Math.floor(of.length * part)]);
  const times = (of) => ({ median: quantile(of, 0.5), p95: quantile(of, 0.95) });
  const frameMs = { all: times(frames), first: times(frames.slice(0, 200)), last: times(frames.slice(-200)) };
  console.log(JSON.stringify({ posts, elements, frameMs }));
  assert.equal(posts, POSTS);
  assert.ok(elements <= ELEMENTS_MAX, `${elements} elements`);
});
await finish();
