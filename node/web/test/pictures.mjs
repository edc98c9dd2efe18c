// A user posts pictures, another one looks at them. It says what they see: one object of JSON.
//
// node pictures.mjs MODULES BROWSER URL
import { enter, launch, photo } from './browser.mjs';

const [, , base] = process.argv.slice(2);
const PASSWORD = 'correct horse';
const errors = [];
const browser = await launch();

async function open(handle) {
  const context = await browser.newContext({ locale: 'en-GB', viewport: { width: 390, height: 844 } });
  const page = await context.newPage();
  page.on('pageerror', (error) => errors.push(error.message));
  await enter(page, base, 'join', handle, PASSWORD);
  return page;
}

/** Drops a file on the form, or pastes it. */
const give = (page, how, { name, mimeType, buffer }) =>
  page.evaluate(
    ([how, name, type, bytes]) => {
      const data = new DataTransfer();
      data.items.add(new File([new Uint8Array(bytes)], name, { type }));
      const options = { bubbles: true, cancelable: true };
      const event =
        how === 'drop'
          ? new DragEvent('drop', { ...options, dataTransfer: data })
          : new ClipboardEvent('paste', { ...options, clipboardData: data });
      document.querySelector('.composer textarea').dispatchEvent(event);
    },
    [how, name, mimeType, [...buffer]],
  );

const [wren, lark] = [await open('wren'), await open('lark')];
const send = wren.locator('.composer button[type=submit]');
const ready = (count) =>
  wren.waitForFunction((it) => document.querySelectorAll('.thumbnail.ready').length === it, count);

// One by the button, after the connection has failed once; one dropped; one pasted; and a text, which is refused.
await wren.route('**/files/upload*', (route) => route.abort(), { times: 1 });
await wren.click('.composer textarea');
await wren.setInputFiles('.composer input[type=file]', await photo(wren, 'sky.jpg', 'skyblue', 1_200, 800));
const failed = await wren.innerText('.attaching .wrong');
const canSendEarly = await send.isEnabled();
await wren.click('.attaching .button');
await ready(1);
await give(wren, 'drop', await photo(wren, 'leaf.jpg', 'green', 300, 900));
await give(wren, 'paste', await photo(wren, 'nest.jpg', 'brown', 500, 500));
await ready(3);
await give(wren, 'drop', { name: 'song.txt', mimeType: 'text/plain', buffer: Buffer.from('tweet') });
const refused = await wren.innerText('.attaching .wrong');
await wren.click('[aria-label="Remove picture 4"]');
await wren.fill('[aria-label="Description of picture 1"]', 'The sky over the nest');
await send.click();
await wren.waitForSelector('.post:not(.draft) .pictures');

// Others see them in the same order, with their descriptions, and look through them with the keyboard.
await lark.goto(`${base}/u/wren`);
const pictures = lark.locator('.pictures img');
await pictures.nth(2).waitFor();
await lark.waitForFunction(() => [...document.querySelectorAll('.pictures img')].every((it) => it.naturalWidth > 0));
const seen = await pictures.evaluateAll((all) => all.map((it) => [it.alt, it.width > 0]));
await lark.focus('.pictures button');
await lark.keyboard.press('Enter');
await lark.waitForSelector('.viewer img');
const described = await lark.innerText('.viewer figcaption');
await lark.keyboard.press('ArrowRight');
const next = await lark.innerText('.viewer [role=status]');
await lark.keyboard.press('Escape');
await lark.waitForSelector('.viewer', { state: 'detached' });
const isBack = await lark.evaluate(() => document.activeElement.matches('.pictures button:first-child'));

// On its own page the post is as wide as the page, on a phone too.
await lark.click('.post .when');
await lark.waitForSelector('.whole .pictures img');
const isTooWide = await lark.evaluate(() => document.documentElement.scrollWidth > innerWidth);
await lark.goBack();

// A picture for the profile.
await wren.goto(`${base}/settings/profile`);
await wren.setInputFiles('.avatar-field input', await photo(wren, 'me.jpg', 'orange', 400, 300));
await wren.click('.profile-form [type=submit]');
await wren.waitForSelector('.profile-form [role=status]:text-is("Saved")');
await lark.reload();
await lark.waitForFunction(() => document.querySelector('.post img.bird')?.naturalWidth === 160);

// All of them are among the files, and one is deleted.
await wren.goto(`${base}/settings/files`);
await wren.waitForSelector('.file');
const files = await wren.locator('.file bdi').allInnerTexts();
await wren.click('[aria-label="Delete nest.jpg"]');
await wren.click('dialog .danger');
await wren.waitForSelector('[aria-label="Delete nest.jpg"]', { state: 'detached' });

await browser.close();
console.log(JSON.stringify({ failed, canSendEarly, refused, seen, described, next, isBack, isTooWide, files, errors }));
