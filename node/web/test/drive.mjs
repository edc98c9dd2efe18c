// Uses the drive as its owner, a member and a visitor do: uploads, selections, previews, the trash, sharing and keys.
//
//   node test/drive.mjs URL      it makes its own accounts and files
import assert from 'node:assert/strict';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { moduleAt, photo, request } from './browser.mjs';
import { until } from './polling.mjs';
import { base, DESKTOP, device, finish, handleFor, PHONE, press, see, seeExactly, step, visitor } from './steps.mjs';

const [WREN, LARK] = [handleFor('wren'), handleFor('lark')];
const MARKUP = '<img src=x> #1 & 100%.txt';
const PASSWORD = 'open sesame';
const PDF = `%PDF-1.4
1 0 obj <</Type/Catalog/Pages 2 0 R>> endobj
2 0 obj <</Type/Pages/Kids[3 0 R 4 0 R]/Count 2/MediaBox[0 0 200 200]>> endobj
3 0 obj <</Type/Page/Parent 2 0 R>> endobj
4 0 obj <</Type/Page/Parent 2 0 R>> endobj
trailer <</Root 1 0 R>>`;

const [wren, lark] = await Promise.all([device('join', WREN, DESKTOP), device('join', LARK, PHONE)]);
const dialog = wren.getByRole('dialog');
const text = (name, content) => ({ name, mimeType: 'text/plain', buffer: Buffer.from(content) });
const choose = (page, name, files) => page.setInputFiles(`input[aria-label="${name}"]`, files);
const seeNames = (page, names) => seeExactly(page, '.drive-name bdi, main > .drive-list bdi', names);
const seeSelected = (names) => seeExactly(wren, 'tr:has(:checked) bdi', names);
const named = (page, selector, name) => page.locator(selector, { has: page.getByText(name, { exact: true }) });
const open = (page, name) => named(page, '.drive-name a, a.drive-label', name).click();
const row = (name) => named(wren, 'tr', name);
const goUp = (page, name) => press(page.locator('.drive-crumbs'), name, 'link');
const seeText = (page, content) => seeExactly(page, '.drive-preview pre', [content]);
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

async function type(...keys) {
  for (const it of keys) await wren.keyboard.press(it);
}

/** The name and the bytes of what a button or link downloads. */
async function download(page, name, role) {
  const [saved] = await Promise.all([page.waitForEvent('download'), press(page, name, role)]);
  return [saved.suggestedFilename(), readFileSync(await saved.path())];
}

/** The name of a ZIP, and those of the files in its central directory. */
function zipped([name, bytes]) {
  const headers = bytes.toString('latin1').split('PK\x01\x02').slice(1);
  const paths = headers.map((it) => it.slice(42, 42 + it.charCodeAt(24)));
  return [name, ...paths.filter((it) => !it.endsWith('/')).sort()];
}

async function checkAccessibility(page) {
  await page.evaluate(readFileSync(moduleAt('axe-core/axe.min.js'), 'utf8'));
  const { violations } = await page.evaluate(() => window.axe.run('main'));
  assert.deepEqual(
    violations.map((it) => `${it.id} ${it.nodes[0].html}`),
    [],
  );
  assert.ok(await page.evaluate(() => document.documentElement.scrollWidth <= innerWidth));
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
    await input.send('Input.dispatchDragEvent', { type, x: 600, y: 600, data });
  }
  await open(wren, 'Trip');
  await seeNames(wren, ['Day 1', 'Empty']);
  await goUp(wren, 'My drive');
  await seeNames(wren, ['Trip', MARKUP, 'heron.jpg']);
  assert.ok((await wren.locator('main').boundingBox()).width > 0.75 * DESKTOP.width);
});

await step('an upload over a file is skipped, kept beside it, or replaces the revision that was shown', async () => {
  await press(wren, 'New folder');
  await dialog.getByLabel('Name').fill('Work');
  await confirm('Save');
  await open(wren, 'Work');
  await see(wren, '.empty', 'This folder is empty');
  const send = (content, ...names) =>
    choose(
      wren,
      'Upload',
      names.map((it) => text(it, content)),
    );
  const address = (name) => `/v2/drive/content?path=/Work/${name}`;
  const read = (name) => wren.evaluate(async (it) => (await fetch(it)).text(), address(name));
  await send('first', 'a10.md', 'a2.md');
  await see(wren, '.drive-activity', '2 of 2 uploaded');
  await send('skipped', 'a2.md');
  await confirm('Skip');
  await send('kept', 'a2.md');
  await confirm('Keep both');
  await see(wren, '.drive-activity', '1 of 1 uploaded');
  assert.deepEqual([await read('a2.md'), await read('a2 (2).md')], ['first', 'kept']);

  await send(MARKUP, 'a2.md', 'a10.md');
  await dialog.getByLabel('Do the same').check();
  await confirm('Replace');
  await see(wren, '.drive-activity', '2 of 2 uploaded');
  assert.deepEqual([await read('a2.md'), await read('a10.md')], [MARKUP, MARKUP]);

  await send('late', 'a10.md');
  await dialog.waitFor();
  const { file } = await request(wren, 'GET', '/drive/entry?path=/Work/a10.md');
  await wren.evaluate((it) => fetch(it, { method: 'PUT', body: 'unseen' }), address(`a10.md&base=${file.revision}`));
  await confirm('Replace');
  await see(wren, '.drive-activity', 'Yours was saved as “a10 (conflicted copy');
  assert.equal(await read('a10.md'), 'unseen');
  await press(wren, 'Close');
  await act(await wren.locator('.drive-name bdi', { hasText: 'conflicted' }).textContent(), 'Rename');
  await dialog.getByLabel('Name').fill('copy.txt');
  await confirm('Save');
  await seeNames(wren, ['a2.md', 'a2 (2).md', 'a10.md', 'copy.txt']);
});

await step('text is previewed as text, and the arrow keys lead to the next file', async () => {
  await open(wren, 'a2.md');
  await seeText(wren, MARKUP);
  await type('ArrowRight');
  await seeText(wren, 'kept');
  await goUp(wren, 'Work');
  await see(wren, 'tr:focus-within', 'a2 (2).md');
});

await step('entries are selected by keyboard and mouse', async () => {
  await type('Shift+ArrowDown', 'Shift+ArrowDown', 'Shift+ArrowUp');
  await seeSelected(['a2 (2).md', 'a10.md']);
  await type('Escape', 'Home', 'Space');
  await seeSelected(['a2.md']);
  await row('copy.txt').click();
  await row('a2 (2).md')
    .getByRole('checkbox')
    .click({ modifiers: ['Shift'] });
  await row('a10.md').click({ modifiers: ['Control'] });
  await seeSelected(['a2 (2).md', 'copy.txt']);
  await checkAccessibility(wren);
});

await step('a selection is downloaded as a ZIP', async () => {
  assert.deepEqual(zipped(await download(wren, 'Download')), ['Work.zip', 'a2 (2).md', 'copy.txt']);
});

await step('a selection is dragged, a taken name stops only its own file, and the move is undone', async () => {
  await request(wren, 'POST', '/drive/folders', { path: '/Work/Old/copy.txt' });
  await row('Old').waitFor();
  await row('copy.txt').dragTo(row('Old'));
  await see(wren, '.drive-activity li', 'copy.txtSomething has this name already');
  await seeNames(wren, ['Old', 'a2.md', 'a10.md', 'copy.txt']);
  await press(wren, 'Undo');
  await seeNames(wren, ['Old', 'a2.md', 'a2 (2).md', 'a10.md', 'copy.txt']);
  await row('a10.md').dragTo(wren.locator('.drive-crumbs a').first());
  await seeNames(wren, ['Old', 'a2.md', 'a2 (2).md', 'copy.txt']);
  await goUp(wren, 'My drive');
  await seeNames(wren, ['Trip', 'Work', MARKUP, 'a10.md', 'heron.jpg']);
});

await step('a selection is deleted, restored and deleted for good', async () => {
  await act('a10.md', 'Delete');
  assert.equal(await wren.locator('tr:has(:checked)').count(), 0);
  await confirm('Delete');
  await see(wren, '.drive-activity', '1 of 1 moved to the trash');
  await press(wren, 'Undo');
  await see(wren, '.drive-activity', '1 of 1 restored');
  for (const name of ['Work', 'Trip']) await wren.getByLabel(`Select ${name}`).check();
  await type('Delete');
  await confirm('Delete');
  await see(wren, '.drive-activity', '2 of 2 moved to the trash');
  await press(wren, 'Trash', 'link');
  await press(wren, 'Restore Trip');
  await seeNames(wren, ['Work']);
  await press(wren, 'Empty the trash');
  await confirm('Delete');
  await see(wren, '.empty', 'The trash is empty');
});

await step('a folder of several pages is sorted and selected as a whole, and stays live', async () => {
  const { content } = (await request(wren, 'GET', '/drive/entry?path=/a10.md')).file;
  const files = Array.from({ length: 1_020 }, (_, at) => ({ path: `/Scans/${at + 1}`, content }));
  while (files.length) await request(wren, 'POST', '/drive/commits', { files: files.splice(0, 100) });
  await press(wren, 'My drive', 'link');
  await open(wren, 'Scans');
  const seeRow = (number, name) => seeExactly(wren, `tr:nth-child(${number}) bdi`, [name]);
  // The server has this name on its second page.
  await seeRow(99, '99');
  await press(wren.locator('thead'), 'Name');
  await seeRow(1, '1020');
  await request(wren, 'POST', '/drive/moves', { from: '/Scans/999', to: '/Scans/9990' });
  await seeRow(1, '9990');
  await type('Control+a', 'End');
  await see(wren, '.drive-toolbar', '1,020 selected');
  await seeRow(101, '920');
  await goUp(wren, 'My drive');
  await row('Scans').waitFor();
  await press(wren, 'Name');
});

await step('a picture has a thumbnail, and a PDF opens in the viewer of the browser', async () => {
  await wren.waitForFunction(() => document.querySelector('.drive-thumbnail img')?.naturalWidth);
  await choose(wren, 'Upload', text('map.pdf', PDF));
  await open(wren, 'map.pdf');
  const viewer = await until(() => wren.frames().find((it) => it.url().startsWith('chrome-extension:')));
  await see(viewer, '#pagelength', '2');
  await goUp(wren, 'My drive');
});

await step('a picture is moved, previewed, replaced and restored', async () => {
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
  await wren.getByLabel('Search files').fill('route');
  await type('Enter');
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
  const archive = await download(guest, 'Download as ZIP', 'link');
  assert.deepEqual(zipped(archive), ['Trip.zip', 'Trip/Day 1/route.txt', 'Trip/heron.jpg']);
  await guest.emulateMedia({ colorScheme: 'dark' });
  await press(guest, 'Show as a grid');
  await guest.waitForFunction(() => document.querySelector('.is-grid img')?.naturalWidth);
  await checkAccessibility(guest);
  await open(guest, 'Day 1');
  await press(guest, 'Actions for route.txt');
  assert.deepEqual(await download(guest, 'Download', 'menuitem'), ['route.txt', Buffer.from('north')]);
  await press(dialog, 'Delete link');
  await seeExactly(wren, 'dialog .drive-row', []);
  await guest.reload();
  await see(guest, 'h1', 'This link does not exist');
  await guest.close();
});

await step('a member searches, views, then edits, sees changes live, and leaves', async () => {
  await dialog.getByLabel('Handle').fill(`@${LARK}`);
  await press(dialog, 'Add member');
  await see(dialog, '.drive-row', LARK);
  await until(async () => (await request(lark, 'GET', '/search?kind=drive&typing=true&q=route')).total);
  await lark.click('.top [href="/search"]');
  await lark.fill('[name=q]', 'route');
  await lark.locator('.hit', { hasText: 'Shared with you' }).click();
  await seeText(lark, 'north');
  await press(lark, 'Shared with me', 'link');
  await open(lark, 'Trip');
  await seeNames(lark, ['Day 1', 'Empty', 'heron.jpg']);
  await seeExactly(lark, '.drive-toolbar .button', ['Download as ZIP']);
  await lark.getByLabel('Select all').check();
  await seeExactly(lark, '.drive-toolbar .button', ['Download']);
  await press(lark, 'Clear the selection');

  const changed = wren.waitForResponse((it) => it.request().method() === 'PUT' && it.ok());
  await Promise.all([changed, dialog.getByLabel(`Role of ${LARK}`).selectOption('editor')]);
  await confirm('Close');
  await open(wren, 'Trip');
  await seeNames(wren, ['Day 1', 'Empty', 'heron.jpg']);
  await press(wren, 'New folder');
  await dialog.getByLabel('Name').fill('Maps');
  await confirm('Save');
  await seeNames(lark, ['Day 1', 'Empty', 'Maps', 'heron.jpg']);
  await choose(lark, 'Upload', text('notes.txt', 'wind'));
  await seeNames(wren, ['Day 1', 'Empty', 'Maps', 'heron.jpg', 'notes.txt']);

  await press(lark, 'Shared with me', 'link');
  await press(lark, 'Leave Trip');
  await press(lark, 'Leave');
  await see(lark, '.empty', 'Nobody shares');
});

await step('one file is shared, and its editor opens it from the notification and replaces it', async () => {
  await open(wren, 'notes.txt');
  await press(wren, 'Share');
  await dialog.getByLabel('Handle').fill(LARK);
  await dialog.locator('[name=role]').selectOption('editor');
  await press(dialog, 'Add member');
  await see(dialog, '.drive-row', LARK);
  await confirm('Close');
  await until(async () => JSON.stringify(await request(lark, 'GET', '/me/notifications')).includes('notes.txt'));
  await lark.goto(`${base}/notifications`);
  await named(lark, '.notice', 'notes.txt').getByText('shared a file or folder with you').click();
  await seeText(lark, 'wind');
  await choose(lark, 'Replace', text('other.txt', 'rain'));
  await Promise.all([seeText(lark, 'rain'), seeText(wren, 'rain')]);
});

await step('the member of a replaced file gets the new one once the owner confirms it', async () => {
  const { entry, file } = await request(wren, 'GET', '/drive/entry?path=/Trip/notes.txt');
  await request(wren, 'POST', '/drive/pins', { entries: [entry] });
  const address = `/v2/drive/content?path=/Trip/notes.txt&base=${file.revision}`;
  await wren.evaluate((it) => fetch(it, { method: 'PUT', body: 'snow' }), address);
  await wren.goto(`${base}/notifications`);
  await wren.getByText('A shared file was replaced').click();
  await Promise.all([seeText(wren, 'snow'), lark.reload()]);
  await seeText(lark, 'rain');
  await wren.getByRole('button', { name: /^Share the new one/ }).click();
  await wren.locator('.drive-pins').waitFor({ state: 'detached' });
  await lark.reload();
  await seeText(lark, 'snow');
});

await step('rows and the dialog name the folder through which an entry is shared', async () => {
  await request(wren, 'POST', '/drive/links', { path: '/Trip' });
  await goUp(wren, 'Trip');
  await row('heron.jpg')
    .getByRole('img', { name: /Shared through .?\/Trip/ })
    .waitFor();
  await act('heron.jpg', 'Share');
  await see(dialog, 'section:has(h3 a) .drive-row', '/drive/link#');
  await confirm('Close');
});

await step('other pages show an upload that has failed or needs an answer', async () => {
  const held = [];
  await wren.route(/drive\/entry\?path=%2FTrip%2F/, (it) => held.push(it));
  await choose(wren, 'Upload', [text('heron.jpg', 'taken'), text('refused', 'no')]);
  await until(() => held.length === 2);
  await wren.click('.rail [href="/notifications"]');
  const refusal = { status: 403, contentType: 'application/problem+json', json: { code: 'drive_role' } };
  for (const it of held) await (it.request().url().includes('refused') ? it.fulfill(refusal) : it.continue());
  await wren.unrouteAll();
  await see(wren, '.drive-activity', 'refused');
  await press(wren, 'Decide');
  await confirm('Skip');
  assert.ok(await wren.evaluate(() => !dispatchEvent(new Event('beforeunload', { cancelable: true }))));
  await press(wren.locator('.drive-activity'), 'Close');
  await wren.goto(`${base}/drive?path=/Trip`);
});

await step('no upload arrives in another folder that has taken the name of its own', async () => {
  await goUp(wren, 'Trip');
  await open(wren, 'Maps');
  await see(wren, '.empty', 'This folder is empty');
  const held = [];
  await wren.route(/drive\/content/, (it) => held.push(it));
  await choose(
    wren,
    'Upload',
    ['a', 'b', 'c', 'queued'].map((it) => text(it, 'private')),
  );
  await until(() => held.length === 3);
  await request(wren, 'POST', '/drive/moves', { from: '/Trip/Maps', to: '/Trip/Old maps' });
  await request(wren, 'POST', '/drive/folders', { path: '/Trip/Maps' });
  for (const it of held) await it.continue();
  await see(wren, '.drive-activity li:nth-child(4)', 'its folder has changed');
  assert.deepEqual((await request(wren, 'GET', '/drive/entries?path=/Trip/Maps')).items, []);
});

await step('the key of a device opens the drive until it is revoked', async () => {
  await press(wren, 'Devices', 'link');
  await wren.fill('[name=label]', 'laptop');
  await press(wren, 'Create key');
  const field = (name) => wren.getByRole('textbox', { name, exact: true }).inputValue();
  const authorization = `Basic ${btoa(`${await field('User name')}:${await field('Password')}`)}`;
  assert.equal(await field('My drive'), `${base}/dav/`);
  const read = () => fetch(`${base}/dav/a10.md`, { headers: { authorization } });
  assert.equal(await (await read()).text(), 'unseen');
  await press(wren, 'Revoke laptop');
  await confirm('Revoke');
  await seeNames(wren, []);
  await until(async () => (await read()).status === 401);
});
await finish();
