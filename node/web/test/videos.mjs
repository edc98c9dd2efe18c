// A user posts a video, another one watches it on two devices. It says what they see: one object of JSON.
//
// node videos.mjs MODULES BROWSER URL, of a node that processes videos. The video is made by ffmpeg.
import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { enter, launch } from './browser.mjs';

const [, , base] = process.argv.slice(2);
const PASSWORD = 'correct horse';
const SECONDS = 20;
const errors = [];
const browser = await launch();

async function open(handle, way) {
  const context = await browser.newContext({ locale: 'en-GB', viewport: { width: 390, height: 844 } });
  const page = await context.newPage();
  page.on('pageerror', (error) => errors.push(error.message));
  await enter(page, base, way, handle, PASSWORD);
  return page;
}

const folder = mkdtempSync(join(tmpdir(), 'clip-'));
const clip = join(folder, 'clip.mp4');
const made = ['testsrc2=size=320x180:rate=10', 'sine=frequency=440'].flatMap((it) => ['-f', 'lavfi', '-i', it]);
const coded = ['-t', String(SECONDS), '-c:v', 'libx264', '-preset', 'ultrafast', '-c:a', 'aac'];
execFileSync('ffmpeg', ['-v', 'error', ...made, ...coded, clip]);

const [wren, lark] = [await open('wren', 'join'), await open('lark', 'join')];
const send = wren.locator('.composer button[type=submit]');
await wren.click('.composer textarea');
await wren.setInputFiles('.composer input[type=file]', clip);
const canSendEarly = await send.isEnabled();
await wren.waitForSelector('.thumbnail.ready');
rmSync(folder, { recursive: true });
await wren.fill('[aria-label="Description of video 1"]', 'Colours and a tone');
await send.click();
await wren.waitForSelector('.post:not(.draft) .player');

/** Presses Play, now or while the video is still being processed, and waits until it plays. */
async function play(page) {
  await page.goto(`${base}/u/wren`);
  await page.click('.player button');
  await page.waitForFunction(() => document.querySelector('video').currentTime > 0.5);
}
const placeOf = (page) => page.evaluate(() => document.querySelector('video').currentTime);
await play(lark);
const name = await lark.getAttribute('.player', 'aria-label');
const isTooWide = await lark.evaluate(() => document.documentElement.scrollWidth > innerWidth);
// By keys: to the middle, on for a moment, then a pause.
await lark.keyboard.press('5');
await lark.waitForFunction((it) => document.querySelector('video').currentTime > it, SECONDS / 2 + 0.5);
const noted = lark.waitForResponse((it) => it.url().endsWith('/position'));
await lark.keyboard.press('k');
await noted;
const stopped = await placeOf(lark);

const elsewhere = await open('lark', 'login');
await play(elsewhere);
const isResumed = Math.abs((await placeOf(elsewhere)) - stopped) < 5;

// The file goes, and the video with it.
await wren.goto(`${base}/settings/files`);
await wren.click('[aria-label="Delete clip.mp4"]');
await wren.click('dialog .danger');
await wren.waitForSelector('.file', { state: 'detached' });
const gone = lark.locator('.player .message');
do {
  // The server deletes the video a moment later.
  await lark.reload();
  await lark.waitForSelector('.player :is(.message, .cover)');
} while (!(await gone.count()));
const isSaid = await gone.innerText();

await browser.close();
console.log(JSON.stringify({ canSendEarly, name, isTooWide, isResumed, isSaid, errors }));
