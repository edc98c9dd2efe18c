// Uses the drive as its owner, a member and a visitor do: uploads, previews, revisions, the trash, sharing and WebDAV.
//
//   node test/drive.mjs URL      it makes its own accounts and files
import assert from 'node:assert/strict';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { photo, request } from './browser.mjs';
import { until } from './polling.mjs';
import { base, DESKTOP, device, finish, handleFor, PHONE, press, see, seeExactly, step, visitor } from './steps.mjs';

const [WREN, LARK] = [handleFor('wren'), handleFor('lark')];
const MARKUP = '<img src=x> #1 & 100%.txt';
const PASSWORD = 'open sesame';

const [wren, lark] = await Promise.all([device('join', WREN, DESKTOP), device('join', LARK, PHONE)]);
const dialog = wren.getByRole('dialog');
const text = (name, content) => ({ name, mimeType: 'text/plain', buffer: Buffer.from(content) });
const choose = (page, name, files) => page.setInputFiles(`input[aria-label="${name}"]`, files);
const seeNames = (page, names) => seeExactly(page, 'main > .drive-list bdi', names);
const open = (page, name) => page.locator('a.drive-label', { has: page.getByText(name, { exact: true }) }).click();
const seePicture = (page, width) =>
  page.waitForFunction((width) => document.querySelector('.drive-preview img')?.naturalWidth === width, width);

async function act(name, action) {
  await press(wren, `Actions for ${name}`);
  await press(wren, action, 'menuitem');
}

/** Presses a button of the dialog, and waits until that has closed. */
async function confirm(name) {
  await press(dialog, name);
  await dialog.waitFor({ state: 'detached' });
}

await step('files are uploaded, and a folder is dropped', async () => {
  await wren.click('.rail [href="/drive"]');
  await choose(wren, 'Upload', [await photo(wren, 'heron.jpg', 'teal', 40, 30), text(MARKUP, 'green')]);
  await seeNames(wren, [MARKUP, 'heron.jpg']);

  const folder = mkdtempSync(join(tmpdir(), 'roost-drive-'));
  process.on('exit', () => rmSync(folder, { recursive: true }));
  for (const it of ['Trip/Day 1', 'Trip/Empty']) mkdirSync(join(folder, it), { recursive: true });
  writeFileSync(join(folder, 'Trip/Day 1/route.txt'), 'north');
  const input = await wren.context().newCDPSession(wren);
  const data = { items: [], files: [join(folder, 'Trip')], dragOperationsMask: 1 };
  for (const type of ['dragEnter', 'dragOver', 'drop']) {
    await input.send('Input.dispatchDragEvent', { type, x: 600, y: 500, data });
  }
  await open(wren, 'Trip');
  await seeNames(wren, ['Day 1', 'Empty']);
  await press(wren.locator('.drive-crumbs'), 'My drive', 'link');
  await seeNames(wren, [MARKUP, 'heron.jpg', 'Trip']);
});

await step('a conflicted copy is reported, renamed, deleted, restored and deleted for good', async () => {
  await choose(wren, 'Upload', text('heron.jpg', 'other'));
  await see(wren, '.drive-uploads', 'Yours was saved as “heron (conflicted copy');
  await act(await wren.locator('.drive-label bdi', { hasText: 'conflicted' }).textContent(), 'Rename');
  await dialog.getByLabel('Name').fill('copy.txt');
  await confirm('Save');
  for (const name of ['copy.txt', 'Trip']) {
    await act(name, 'Delete');
    await confirm('Delete');
  }
  await press(wren, 'Trash', 'link');
  await press(wren, 'Restore Trip');
  await seeNames(wren, ['copy.txt']);
  await press(wren, 'Empty the trash');
  await confirm('Delete');
  await see(wren, '.empty', 'The trash is empty');
});

await step('a picture is moved, previewed, replaced and restored', async () => {
  await press(wren, 'My drive', 'link');
  await act('heron.jpg', 'Move');
  await press(dialog, 'Trip');
  await see(dialog, 'output', '/Trip');
  await confirm('Move here');
  await open(wren, 'Trip');
  await open(wren, 'heron.jpg');
  await seePicture(wren, 40);
  await choose(wren, 'Replace', await photo(wren, 'other.jpg', 'orange', 60, 30));
  await seePicture(wren, 60);
  await wren.getByRole('button', { name: /^Restore/ }).click();
  await seePicture(wren, 40);
});

await step('search leads into the drive', async () => {
  await until(async () => (await request(wren, 'GET', '/search?kind=drive&typing=true&q=route')).total);
  await wren.click('.rail [href="/search"]');
  await wren.fill('[name=q]', 'route');
  await wren.click('[data-kind=drive] .hit');
  await seeExactly(wren, '.drive-crumbs a', ['My drive', 'Trip', 'Day 1', 'route.txt']);
});

await step('a visitor opens a link with its password, until it is deleted', async () => {
  await wren.click('.rail [href="/drive"]');
  await act('Trip', 'Share');
  await dialog.getByLabel('Password (optional)').fill(PASSWORD);
  await dialog.getByLabel('Valid for').selectOption('7');
  await press(dialog, 'Create link');
  const guest = await visitor(PHONE);
  await guest.goto(await dialog.locator('bdi', { hasText: '/drive/link#' }).textContent());
  await guest.fill('[name=password]', 'wrong sesame');
  await press(guest, 'Open');
  await see(guest, '.problem', 'not the password');
  await guest.fill('[name=password]', PASSWORD);
  await press(guest, 'Open');
  await open(guest, 'heron.jpg');
  await seePicture(guest, 40);
  await guest.goBack();
  await open(guest, 'Day 1');
  const [download] = await Promise.all([guest.waitForEvent('download'), press(guest, 'Download route.txt', 'link')]);
  assert.deepEqual([download.suggestedFilename(), readFileSync(await download.path(), 'utf8')], ['route.txt', 'north']);
  await press(dialog, 'Delete link');
  await seeExactly(wren, 'dialog .drive-row', []);
  await guest.reload();
  await see(guest, 'h1', 'This link does not exist');
  await guest.close();
});

await step('a member views, then edits, sees changes live, and leaves', async () => {
  await dialog.getByLabel('Handle').fill(`@${LARK}`);
  await press(dialog, 'Add member');
  await see(dialog, '.drive-row', LARK);
  await lark.click('.top [href="/drive"]');
  await press(lark, 'Shared with me', 'link');
  await open(lark, 'Trip');
  await seeNames(lark, ['Day 1', 'Empty', 'heron.jpg']);
  assert.equal(await lark.locator('main button').count(), 0);

  const changed = wren.waitForResponse((it) => it.request().method() === 'PUT' && it.ok());
  await Promise.all([changed, dialog.getByLabel(`Role of ${LARK}`).selectOption('editor')]);
  await confirm('Close');
  await open(wren, 'Trip');
  await seeNames(wren, ['Day 1', 'Empty', 'heron.jpg']);
  await press(wren, 'New folder');
  await dialog.getByLabel('Name').fill('Maps');
  await confirm('Save');
  await seeNames(lark, ['Day 1', 'Empty', 'heron.jpg', 'Maps']);
  await choose(lark, 'Upload', text('notes.txt', 'wind'));
  await seeNames(wren, ['Day 1', 'Empty', 'heron.jpg', 'Maps', 'notes.txt']);

  await press(lark, 'Shared with me', 'link');
  await press(lark, 'Leave Trip');
  await press(lark, 'Leave');
  await see(lark, '.empty', 'Nobody shares');
});

await step('an access key opens WebDAV, and is deleted', async () => {
  await press(wren, 'WebDAV', 'link');
  await wren.fill('[name=label]', 'laptop');
  await press(wren, 'Create key');
  const field = (name) => wren.getByRole('textbox', { name, exact: true }).inputValue();
  const authorization = `Basic ${btoa(`${await field('User name')}:${await field('Password')}`)}`;
  assert.equal(await field('My drive'), `${base}/dav/`);
  assert.equal(await (await fetch(`${base}/dav/Trip/notes.txt`, { headers: { authorization } })).text(), 'wind');
  await press(wren, 'Delete laptop');
  await confirm('Delete');
  await seeNames(wren, []);
});
await finish();
