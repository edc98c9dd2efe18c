// Looks at every page in both themes and three widths with axe-core, and for what is too wide or too small to press.
//
//   node test/axe.mjs URL [FOLDER]      with a folder, it puts a picture of each page there
//
// The server has the people of `roost dev --demo`. With ROOST_TEST_OPERATOR_TOKEN it also opens the console.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { enter, launch, moduleAt, rendered, request } from './browser.mjs';

const [base, folder] = process.argv.slice(2);
const only = process.env.ROOST_PAGES?.split(',');
const WIDTHS = [390, 768, 1_280];
const GUEST = {
  welcome: '/',
  login: '/login',
  'login-provider': '/login/provider?error=provider_denied',
  join: '/join',
  about: '/about',
  reset: '/reset-code',
  'forgot-password': '/forgot-password',
  'reset-password': '/reset-password',
  'drive-link': '/drive/link',
  'profile-guest': '/u/ben',
  'log-in-first': '/people',
  'search-guest': '/search?q=birds',
  'settings-guest': '/settings',
};
const MEMBER = {
  home: '/',
  everyone: '/everyone',
  notifications: '/notifications',
  mentions: '/notifications/mentions',
  'notification-settings': '/notifications/settings',
  chat: '/chat',
  'chat-new': '/chat/new',
  'chat-channels': '/chat/channels',
  'chat-unknown': '/chat/nothing',
  search: '/search',
  'search-results': '/search?q=b&typing=1',
  'search-people': '/search?q=ben&tab=people',
  'search-nothing': '/search?q=qqqqzzzz',
  people: '/people',
  requests: '/people/requests',
  followers: '/u/ben/followers',
  following: '/u/ben/following',
  lists: '/lists',
  'edit-profile': '/settings/profile',
  privacy: '/settings/privacy',
  security: '/settings/security',
  muted: '/settings/muted',
  blocked: '/settings/blocked',
  files: '/settings/files',
  handle: '/settings/handle',
  password: '/settings/password',
  deletion: '/settings/deletion',
  data: '/settings/data',
  drive: '/drive',
  'drive-shared': '/drive/shared',
  'drive-trash': '/drive/trash',
  'drive-devices': '/drive/devices',
  moderation: '/moderation',
  'moderation-accounts': '/moderation/accounts',
  'moderation-invitations': '/moderation/invitations',
  'moderation-tags': '/moderation/tags',
  'moderation-log': '/moderation/log',
  links: '/links',
  sessions: '/sessions',
  settings: '/settings',
  profile: '/u/ben',
  replies: '/u/ben/replies',
  media: '/u/ann/media',
  bookmarks: '/bookmarks',
  'for-you': '/for-you',
  'for-you-videos': '/for-you/videos',
  trends: '/trends',
  tag: '/tags/birds',
  own: '/u/ann',
  missing: '/u/nobody_here',
  nowhere: '/nowhere',
};
// Pages whose address is found on another one.
const FOUND = {
  post: ['/u/ben', '.post .when'],
  list: ['/lists', 'main [href^="/lists/"]'],
  'list-members': ['/lists', 'main [href^="/lists/"]', '/members'],
};
const axe = readFileSync(moduleAt('axe-core/axe.min.js'), 'utf8');
const browser = await launch(1_800);
let found = 0;

/** Things to press that are smaller than a finger, other than words in a text and the header of the console. */
const small = () =>
  [...document.querySelectorAll('a, button, input')]
    .filter((it) => {
      // All of a notification is its link.
      const { width, height } = (it.closest(it.matches('a') ? '.notice' : 'label') ?? it).getBoundingClientRect();
      const isInText = it.closest('p, .made, .what, .desk-top') || it.classList.contains('jump');
      return width > 0 && !isInText && (height < 43.5 || width < 43.5);
    })
    .map((it) => it.outerHTML.slice(0, 120));

async function look(page, name, theme, width) {
  const report = (what) => {
    found += 1;
    console.log(`${name} ${theme} ${width}: ${what}`);
  };
  if (await page.evaluate(() => !window.axe)) await page.evaluate(axe);
  const { violations } = await page.evaluate(() => window.axe.run({ resultTypes: ['violations'] }));
  for (const { id, impact, nodes } of violations) report(`${impact} ${id} ${nodes[0].html.slice(0, 160)}`);
  const wide = await page.evaluate(() => document.documentElement.scrollWidth - innerWidth);
  if (wide > 0) report(`${wide} pixels too wide`);
  if (width === 390) for (const it of await page.evaluate(small)) report(`small: ${it}`);
  if (folder) await page.screenshot({ path: join(folder, `${name}-${width}-${theme}.png`) });
}

/** Has ann and ben talk. Yields pages: name, address, and what to press there. */
async function chatPages(ann) {
  const ben = await browser.newPage();
  await enter(ben, base, 'login', 'ben', 'correct horse');
  const { user } = await request(ann, 'GET', '/me');
  const create = async (page, body) => (await request(page, 'POST', '/conversations', body)).conversation;
  const write = (page, id, body, more) =>
    request(page, 'POST', `/conversations/${id}/messages`, { client_id: crypto.randomUUID(), body, ...more });
  const direct = (await request(ben, 'PUT', `/me/conversations/${user}`)).conversation;
  await write(ben, direct, 'Do you still have my binoculars, @ann?');
  const invitation = await create(ben, { name: 'Night owls', invited: [user] });
  const id = await create(ann, { kind: 'channel', name: 'Sunday walk' });
  await request(ben, 'POST', `/conversations/${id}/members`);
  await write(ann, id, 'Who comes to the river on Sunday? The cranes are back.');
  await write(ben, id, '저도 갈게요!', { reply_to: 1 });
  await write(ben, id, 'At seven, @ann?', { thread: 1 });
  await write(ben, id, 'Sent by mistake');
  await request(ben, 'DELETE', `/conversations/${id}/messages/4`);
  await request(ann, 'PUT', `/conversations/${id}/messages/2/reactions`, { emoji: '🎉' });
  await request(ann, 'PUT', `/conversations/${id}/pins/1`);
  await ben.close();
  return [
    ['chat-direct', `/chat/${direct}`],
    ['chat-pins', `/chat/${id}/pins`],
    ['chat-search', `/chat/${id}/search?q=river`],
    ['chat-sought', `/chat/${id}/messages/2`],
    ['search-messages', '/search?q=river&tab=messages'],
    ['chat-invitation', `/chat/${invitation}`],
    ['chat-messages', `/chat/${id}`],
    ['chat-actions', `/chat/${id}`, '.is-own [aria-haspopup]'],
    ['chat-emoji', `/chat/${id}`, '.chat-composer [popovertarget]'],
    ['chat-thread', `/chat/${id}/threads/1`],
    ['chat-details', `/chat/${id}/details`],
    ['chat-invite', `/chat/${id}/details`, '.chat-fields .row .button'],
  ];
}

/** Has ann write a nested thread. Yields pages, as `chatPages` does. */
async function threadPages(ann) {
  const { user: author } = await request(ann, 'GET', '/me');
  const posts = [];
  for (const body of [
    'Cranes at the river',
    'How many?',
    'About forty, and more are coming',
    '내일도 올까요?',
    'They stay until March',
    'See you there',
  ]) {
    const more = posts.length ? { reply_to: { author, post: posts.at(-1) } } : {};
    posts.push((await request(ann, 'POST', '/posts', { body, ...more })).post);
  }
  await request(ann, 'PATCH', `/posts/${posts[0]}`, { body: 'Cranes at the river, at last' });
  await request(ann, 'PUT', `/users/${author}/posts/${posts[0]}/reactions/like`);
  const address = `/u/ann/${posts[0]}`;
  return [
    ['thread', address, '.replies .replies .replies .replies .comment'],
    ['search-suggestions', '/search?q=%40b&typing=1', '[role=combobox]'],
    ['history', address, '.times button'],
    ['likes', `${address}/likes`],
    ['shares', `${address}/shares`],
    ['unavailable', `/u/ben/${posts[0]}`],
  ];
}

async function tour(pages, isMember) {
  const context = await browser.newContext({ locale: process.env.ROOST_LOCALE ?? 'en-GB' });
  const page = await context.newPage();
  page.on('pageerror', (error) => {
    found += 1;
    console.log(`error: ${error.message}`);
  });
  await page.goto(base);
  if (isMember) await enter(page, base, 'login', 'ann', 'correct horse');
  const all = [
    ...Object.entries(pages),
    ...(isMember ? [...(await chatPages(page)), ...(await threadPages(page))] : []),
  ];
  for (const [name, [from, link, suffix = '']] of Object.entries(isMember ? FOUND : {})) {
    await page.goto(base + from);
    all.push([name, (await page.locator(link).first().getAttribute('href')) + suffix]);
  }
  for (const [name, address, button] of all) {
    if (only && !only.includes(name)) continue;
    for (const theme of ['light', 'dark']) {
      await page.evaluate((it) => localStorage.setItem('theme', it), theme);
      await page.goto(base + address);
      await page.waitForSelector('.state.live', { state: 'attached' });
      await page.waitForSelector('.ghosts', { state: 'detached' });
      if (button) await page.click(button);
      if (name === 'chat-emoji') await page.waitForSelector('.emoji-grid');
      // Suggestions and results have no placeholder while they load.
      if (name === 'search-suggestions') await page.waitForSelector('[role=option]');
      else if (name.includes('search')) await page.waitForLoadState('networkidle');
      for (const width of WIDTHS) {
        await page.setViewportSize({ width, height: width === 390 ? 844 : 900 });
        await rendered(page);
        await look(page, name, theme, width);
      }
    }
  }
  await context.close();
}

/** Looks at every page in the console's navigation, and at the first page of details that each links to. */
async function tourConsole(token) {
  const page = await browser.newPage({ locale: process.env.ROOST_LOCALE ?? 'en-GB' });
  const links = (selector) => page.$$eval(selector, (all) => all.map((it) => it.getAttribute('href')));
  await page.goto(`${base}/console`);
  await page.fill('#token', token);
  await page.press('#token', 'Enter');
  await page.waitForSelector('#link.is-live', { state: 'attached' });
  const addresses = [...(await links('.desk-nav a')), '/console/service-map', '/console/buckets/ann'];
  for (const address of addresses) {
    const name = address.slice(1).replace(/\W/g, '-');
    if (only && !only.includes(name)) continue;
    await page.goto(base + address, { waitUntil: 'networkidle' });
    const [details] = await links(`main a[href^="${address}/"]`);
    if (details && !addresses.includes(details)) addresses.push(details);
    for (const theme of ['light', 'dark']) {
      await page.emulateMedia({ colorScheme: theme });
      for (const width of WIDTHS) {
        await page.setViewportSize({ width, height: 900 });
        await rendered(page);
        await look(page, name, theme, width);
      }
    }
  }
  await page.close();
}

const operatorToken = process.env.ROOST_TEST_OPERATOR_TOKEN;
if (operatorToken) await tourConsole(operatorToken);
await tour(GUEST, false);
await tour(MEMBER, true);
await browser.close();
console.log(found ? `${found} things to mend.` : 'Nothing to mend.');
process.exit(found ? 1 : 0);
