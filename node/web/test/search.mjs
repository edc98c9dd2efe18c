// Searches as users do, with Korean typed through an input method: suggestions, results, the composer, and chat.
//
//   node test/search.mjs URL      of an empty cluster; it makes its own accounts, posts and messages
import assert from 'node:assert/strict';
import { rendered, request } from './browser.mjs';
import { until } from './polling.mjs';
import { base, DESKTOP, device, finish, handleFor, PHONE, press, see, seeExactly, step } from './steps.mjs';

const [WREN, LARK] = [handleFor('wren'), handleFor('lark')];
const GREETING = '안녕하세요';
const MARKUP = '<img src=x onerror="document.title=1"> <b>heron</b>';
/** The setting `suggestions.accounts_min`. */
const SEARCHERS = 5;
/** More than a page of results, and than a page of a conversation's history. */
const [POSTS, MESSAGES] = [22, 60];
const [OPTION, MARK] = ['[role=option] > span', '.hits mark'];

const [wren, lark] = await Promise.all([device('join', WREN, DESKTOP), device('join', LARK, PHONE)]);
const post = (body, more) => request(lark, 'POST', '/posts', { body, ...more });
const times = (count, work) => Promise.all(Array.from({ length: count }, (_, at) => work(at)));

/** Waits until the index has what a route is asked for. It does not fill the browser's cache. */
async function indexed(path, isThere) {
  const read = () => wren.evaluate((path) => fetch(`/v2${path}`, { cache: 'no-store' }).then((it) => it.json()), path);
  await until(async () => isThere(await read()));
}
const found = (q, count) =>
  indexed(`/search?typing=true&matching=all&q=${encodeURIComponent(q)}`, (it) => it.total >= count);

/** Has a new account search for a text. */
async function searchAs(handle, q) {
  const headers = { 'content-type': 'application/json', 'idempotency-key': crypto.randomUUID() };
  const body = JSON.stringify({ handle, password: 'correct horse' });
  const registered = await fetch(`${base}/v2/accounts`, { method: 'POST', headers, body });
  assert.ok(registered.ok, await registered.clone().text());
  const authorization = `Bearer ${(await registered.json()).token}`;
  const searched = await fetch(`${base}/v2/search?q=${encodeURIComponent(q)}`, { headers: { authorization } });
  assert.ok(searched.ok, await searched.text());
}

const ime = await wren.context().newCDPSession(wren);
const compose = (text) => ime.send('Input.imeSetComposition', { text, selectionStart: 1, selectionEnd: 1 });
const commit = (text) => ime.send('Input.insertText', { text });
const box = wren.getByRole('combobox', { name: 'Search', exact: true });

/** Does something, and waits for the answers to what the field has then. */
async function answered(q, work) {
  const answer = (path) =>
    wren.waitForResponse((it) => new URL(it.url()).pathname === path && new URL(it.url()).searchParams.get('q') === q);
  const answers = await Promise.all([answer('/v2/suggestions'), answer('/v2/search'), work()]);
  assert.equal(await box.inputValue(), q);
  return Promise.all(answers.slice(0, 2).map((it) => it.json()));
}

const conversation = await step('accounts write and search', async () => {
  await post(`${GREETING} 여러분 #두루미`);
  await found(GREETING, 1);
  await times(SEARCHERS, (at) => searchAs(handleFor(`owl${at}`), GREETING));
  await post(MARKUP);
  await post('the heron eats the frog', { warning: 'Ending of the film' });
  await times(POSTS, (at) => post(`plover number ${at}`));
  const { conversation } = await request(wren, 'POST', '/conversations', { name: 'Walks' });
  const write = (body) =>
    request(wren, 'POST', `/conversations/${conversation}/messages`, { client_id: crypto.randomUUID(), body });
  await write('망원경을 가져오세요');
  await times(MESSAGES, (at) => write(`filler ${at}`));
  await Promise.all([found('heron', 2), found('plover', POSTS), found('망원경', 1), found('#두루미', 1)]);
  await indexed('/suggestions?q=dkssudgk', (it) => it.items?.length > 0);
  return conversation;
});

await step('suggestions and results follow a syllable that is being composed', async () => {
  await wren.click('.rail [href="/search"]');
  await wren.waitForSelector('[role=combobox]:focus');
  // The keys ㅇ ㅏ ㄴ ㄴ ㅕ ㅇ: what each commits, what is composed then, and the value of the field.
  for (const [committed, composed, q] of [
    ['', 'ㅇ', 'ㅇ'],
    ['', '아', '아'],
    ['', '안', '안'],
    ['안', 'ㄴ', '안ㄴ'],
    ['', '녀', '안녀'],
    ['', '녕', '안녕'],
  ]) {
    const [{ items: suggestions }, { items }] = await answered(q, async () => {
      if (committed) await commit(committed);
      await compose(composed);
    });
    assert.ok(
      suggestions.some((it) => it.kind === 'popular' && it.text === GREETING),
      `suggestions for ${q}`,
    );
    await see(wren, OPTION, GREETING);
    // One letter need not find posts.
    if (q === 'ㅇ') continue;
    assert.ok(
      items.some((it) => it.post?.body.startsWith(GREETING)),
      `results for ${q}`,
    );
    await see(wren, '.hits .post p:has(mark)', GREETING);
  }
});

await step('keys of a composition neither select nor submit', async () => {
  for (const key of ['ArrowDown', 'Enter']) {
    const text = key === 'Enter' ? '\r' : '';
    await ime.send('Input.dispatchKeyEvent', { type: 'keyDown', key, text, windowsVirtualKeyCode: 229 });
  }
  await commit('녕');
  assert.equal(await box.inputValue(), '안녕');
  assert.equal(await box.getAttribute('aria-expanded'), 'true');
  assert.equal(await box.getAttribute('aria-activedescendant'), null);
});

await step('only a picked suggestion enters the history, and can be removed', async () => {
  await box.press('ArrowDown');
  await see(wren, '[aria-selected=true]', GREETING);
  await box.press('Enter');
  await wren.waitForURL(`${base}/search?q=${encodeURIComponent(GREETING)}`);
  await indexed('/me/searches', (it) => it.items.length > 0);
  assert.deepEqual(
    (await request(wren, 'GET', '/me/searches')).items.map((it) => it.q),
    [GREETING],
  );
  await box.fill('');
  await wren.getByTitle('Remove from your searches').click();
  await wren.getByTitle('Remove from your searches').waitFor({ state: 'detached' });
  assert.deepEqual((await request(wren, 'GET', '/me/searches')).items, []);
});

await step('Korean typed in the Latin layout is found', async () => {
  await box.pressSequentially('dkssud');
  await see(wren, OPTION, GREETING);
  await see(wren, '.search-summary', 'similar');
  await see(wren, MARK, '안녕');
});

await step('a late answer does not replace a newer one', async () => {
  const held = new Promise((resolve) => wren.route(/\/v2\/search\?q=frog&/, resolve, { times: 1 }));
  await box.fill('frog');
  const route = await held;
  await box.fill('두루미');
  await see(wren, MARK, '두루미');
  await Promise.all([wren.waitForEvent('requestfinished', (it) => it === route.request()), route.continue()]);
  await rendered(wren);
  assert.match(await wren.innerText('.hits'), /두루미/);
});

await step('markup stays text, and a content warning hides its post', async () => {
  await box.fill('heron');
  await see(wren, '.hits .post p', MARKUP);
  await see(wren, '.hits summary', 'Ending of the film');
  assert.equal(await wren.locator('.hits .post p :not(mark, a.tag)').count(), 0);
  assert.doesNotMatch(await wren.innerText('.hits'), /frog/);
});

await step('a visitor on a phone reads more results, and comes back to them', async () => {
  await lark.context().clearCookies();
  await lark.evaluate(() => localStorage.clear());
  await lark.goto(base);
  await lark.click('.top [href="/search"]');
  await lark.fill('[name=q]', 'plover');
  const submitted = lark.waitForEvent('requestfinished', (it) => it.url().includes('q=plover&sort='));
  await Promise.all([submitted, lark.press('[name=q]', 'Enter')]);
  await see(lark, '.search-tabs', `Posts ${POSTS}`);
  await press(lark, 'Show more');
  const all = Array(POSTS).fill('plover');
  await seeExactly(lark, MARK, all);
  await lark.locator('.hits .post p').last().click();
  await see(lark, '.whole', 'plover');
  await lark.goBack();
  await seeExactly(lark, MARK, all);
  await seeExactly(lark, '.search-tabs [aria-current]', [`All ${POSTS}`]);
  await lark.click('.search-tabs [href*="tab=people"]');
  await see(lark, '.empty', 'Nothing found');
  await lark.fill('[name=q]', LARK);
  await see(lark, '[data-kind=person]', LARK);
});

await step('the composer completes people and hashtags', async () => {
  await wren.click('.rail [href="/"]');
  const text = wren.locator('[name=body]');
  await text.pressSequentially(`hi @${LARK.slice(0, -1)}`);
  await see(wren, OPTION, LARK);
  await text.press('ArrowDown');
  await text.press('Enter');
  await text.pressSequentially('#');
  await commit('두');
  await compose('ㄹ');
  await wren.getByRole('option', { name: '#두루미' }).click();
  await compose('끝');
  await commit('끝');
  assert.equal(await text.inputValue(), `hi @${LARK} #두루미 끝`);
});

await step('a message is found, and opens its conversation there', async () => {
  for (const [address, link] of [
    [`/chat/${conversation}`, 'Search this conversation'],
    ['/', 'Search'],
  ]) {
    await wren.goto(base + address);
    await press(wren, link, 'link');
    await wren.fill('[name=q]', '망원경');
    await wren.click('[data-kind=message] .hit');
    await see(wren, '.is-sought', '망원경을 가져오세요');
    const { y } = await wren.locator('.is-sought').boundingBox();
    assert.ok(y > 0 && y < DESKTOP.height, `the message is at ${y}`);
  }
});
await finish();
