// Follows docs/tutorial.md with the packed SDK: node tutorial.mjs URL KEY
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { cpSync } from 'node:fs';
import { launch } from '../../web/test/browser.mjs';
import { until } from '../../web/test/polling.mjs';
import { install } from './install.mjs';

const [SHOP_ROOST, SHOP_KEY] = process.argv.slice(2);
const cwd = install();
cpSync(`${cwd}/node_modules/roost-sdk/tutorial`, cwd, { recursive: true });
const env = { SHOP_ROOST, SHOP_KEY, PORT: '0' };
const server = spawn(process.execPath, ['server.mjs'], { cwd, env, stdio: ['ignore', 'pipe', 'inherit'] });
process.on('exit', () => server.kill());
const shop = String(await once(server.stdout, 'data')).trim();

const browser = await launch();
const [ann, ben] = [await browser.newPage(), await browser.newPage()];
for (const [name, page] of Object.entries({ Ann: ann, Ben: ben })) {
  page.on('pageerror', (error) => console.error(error));
  console.log(JSON.stringify({ opens: name }));
  await Promise.all([page.waitForEvent('websocket'), page.goto(`${shop}/?customer=${name}`)]);
}
async function submit(page, form, text) {
  await page.fill(`${form} input`, text);
  await page.click(`${form} button`);
}
await ann.selectOption('select', 'oolong');
await submit(ann, '#review', '<b>Lovely</b>');
await submit(ben, '#message', 'How long does it steep?');

const expected = 'Ann on oolong: <b>Lovely</b>|Ben: How long does it steep?';
const showsBoth = (page) => until(async () => (await page.locator('li').allInnerTexts()).join('|') === expected);
await showsBoth(ann);
await showsBoth(ben);
await ben.reload();
await showsBoth(ben);
await browser.close();
// The caller ends this process as soon as it reads the line, so it comes after the clean-up.
process.on('exit', () => console.log('{"done": true}'));
process.exit();
