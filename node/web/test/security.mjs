// A reset link, the set-up of a second factor, and a log-in with it. Prints what it saw as JSON.
// node security.mjs MODULES BROWSER URL TOKEN: the token is that of a reset link of the account ann.
import { createHmac } from 'node:crypto';
import { enter, launch } from './browser.mjs';

const [, , base, token] = process.argv.slice(2);
const PASSWORD = 'battery staple';
const browser = await launch();
const told = { errors: [] };

async function open() {
  const page = await (await browser.newContext({ locale: 'en' })).newPage();
  page.on('pageerror', (error) => told.errors.push(String(error)));
  return page;
}

async function send(page, fields) {
  for (const [name, value] of Object.entries(fields)) await page.fill(`[name=${name}]`, value);
  await page.click('main button[type=submit]');
}

/** What an authenticator app shows for a key in base32. */
function codeOf(secret) {
  const bits = [...secret].map((it) => 'ABCDEFGHIJKLMNOPQRSTUVWXYZ234567'.indexOf(it).toString(2).padStart(5, '0'));
  const bytes = bits.join('').match(/.{8}/g);
  const step = Buffer.alloc(8);
  step.writeUInt32BE(Math.floor(Date.now() / 30_000), 4);
  const key = Buffer.from(bytes.map((it) => Number.parseInt(it, 2)));
  const hash = createHmac('sha1', key).update(step).digest();
  return String((hash.readUInt32BE(hash[19] & 15) & 0x7fffffff) % 1e6).padStart(6, '0');
}

const first = await open();
await first.goto(`${base}/reset-password#${token}`);
await send(first, { password: PASSWORD });
await first.getByText('Your password is set.').waitFor();
await enter(first, base, 'login', 'ann', PASSWORD);
await first.goto(`${base}/settings/security`);
told.address = await first.textContent('.security b');

await first.getByRole('button', { name: 'Set it up' }).click();
await send(first, { password: PASSWORD });
await first.waitForFunction(() => document.querySelector('.security img')?.naturalWidth > 0);
const secret = (await first.textContent('.security-key code')).replaceAll(' ', '');
await send(first, { code: codeOf(secret) });
await first.waitForSelector('.recovery-codes');
const codes = await first.locator('.recovery-codes code').allTextContents();
told.recoveryCodes = codes.length;

const second = await open();
await second.goto(`${base}/login`);
await send(second, { handle: 'ann', password: PASSWORD });
await send(second, { code: 'no code' });
told.refused = await second.textContent('.problem .wrong');
await send(second, { code: codes[0] });
await second.waitForURL(`${base}/`);

console.log(JSON.stringify(told));
await browser.close();
