// Three users do what chat offers, in a channel that becomes large with the third.
//
//   node test/chat.mjs URL      of nodes whose `chat.large_above_members` is 2; steps.mjs has what it says
import assert from 'node:assert/strict';
import { enter, photo, request } from './browser.mjs';
import { until } from './polling.mjs';
import {
  base,
  DESKTOP,
  device,
  finish,
  handleFor,
  PHONE,
  press,
  see,
  seeExactly,
  seeMessages,
  seeUnread,
  step,
  write,
} from './steps.mjs';

const [WREN, LARK, KITE] = ['wren', 'lark', 'kite'].map(handleFor);
const at = (seq) => `[data-seq="${seq}"]`;

async function act(page, seq, item) {
  await press(page.locator(at(seq)), 'Message actions');
  await press(page, item, 'menuitem');
}

async function manage(handle, action) {
  await press(wren, `Manage ${handle}`);
  await press(wren, action, 'menuitem');
}

/** A browser without a screen hides no page by itself. */
const setHidden = (page, isHidden) =>
  page.evaluate((value) => {
    Object.defineProperty(document, 'hidden', { value, configurable: true });
    document.dispatchEvent(new Event('visibilitychange'));
  }, isHidden);

const [wren, lark, kite] = await step('joining', async () => [
  await device('join', WREN, DESKTOP),
  await device('join', LARK, PHONE),
  await device('join', KITE, PHONE),
]);
await step('a user shows everyone that they are online', async () => {
  await lark.goto(`${base}/settings/privacy`);
  const saved = lark.waitForResponse((it) => it.url().endsWith('/presence') && it.request().method() === 'PUT');
  await lark.getByLabel('Everyone').check();
  await saved;
});
const link = await step('a channel is joined by its link', async () => {
  await wren.goto(`${base}/chat/new`);
  await wren.getByRole('radio', { name: 'Channel' }).check();
  await wren.fill('[name=name]', 'Birds');
  await press(wren, 'Create');
  await see(wren, '.chat-head', '1 member');
  await lark.goto(wren.url());
  await press(lark, 'Join');
  await see(wren, '.chat-head', '2 members');
  return wren.url();
});
const route = `/conversations/${link.split('/').at(-1)}`;
await step('a hidden page reads nothing, and counts a mention', async () => {
  await setHidden(lark, true);
  await wren.fill('[name=message]', 'tea @la');
  await press(wren.locator('.suggestions'), LARK);
  await press(wren, 'Send');
  await see(lark, '.is-mention', `tea @${LARK}`);
  await wren.hover(at(1));
  await press(wren.locator(at(1)), '👍');
  await see(lark, '.responses [aria-pressed=false]', '👍 1');
  await seeExactly(lark, '.tally', ['@', '1']);
  await setHidden(lark, false);
  await see(wren, '.receipt', 'Read by 1');
});
await step('a reaction is given and taken back', async () => {
  await press(lark, '👍 1');
  await press(wren, '👍 2');
  await see(wren, '.responses [aria-pressed=false]', '👍 1');
  await see(lark, '.responses [aria-pressed=true]', '👍 1');
});
await step('any emoji is found by its name, as a reaction and for the text', async () => {
  await press(lark.locator(at(1)), 'Message actions');
  await press(lark, 'React');
  await lark.getByLabel('Search emoji').fill('owl');
  await press(lark, 'owl');
  await see(wren, '.responses', '🦉 1');
  await wren.fill('[name=message]', 'hello ');
  await press(wren, 'Emoji');
  await wren.getByLabel('Skin tone').selectOption('✋🏽');
  await wren.getByLabel('Search emoji').fill(':thumbsup:');
  await see(wren, '.emoji-grid', '👍🏽');
  await wren.keyboard.press('Enter');
});
await step('a draft outlives a reload', async () => {
  await wren.reload();
  assert.equal(await wren.inputValue('[name=message]'), 'hello 👍🏽');
  await wren.fill('[name=message]', '');
});
await step('a reply is not sent by the Enter that ends a syllable', async () => {
  await act(lark, 1, 'Reply');
  await see(lark, '[name=message]:focus');
  await lark.keyboard.insertText('좋');
  await lark.dispatchEvent('[name=message]', 'keydown', { key: 'Enter', isComposing: true });
  await lark.keyboard.insertText('아');
  await lark.keyboard.press('Enter');
  await see(wren, at(2), '좋아');
});
await step('an edit shows in the quote, too', async () => {
  await act(wren, 1, 'Edit message');
  await wren.press(`${at(1)} textarea:focus`, 'Escape');
  await wren.press('[name=message]:focus', 'ArrowUp');
  await wren.fill(`${at(1)} textarea:focus`, 'coffee');
  await press(wren, 'Save');
  await see(lark, `${at(2)} blockquote`, 'coffee');
});
await step('a thread has its own messages only', async () => {
  await act(lark, 1, 'Reply in thread');
  await seeMessages(lark, ['coffee']);
  await write(lark, 'black');
  await press(wren, '1 reply', 'link');
  await seeMessages(wren, ['coffee', 'black']);
  for (const page of [wren, lark]) await press(page, 'Back', 'link');
});
await step('messages whose answers are lost outlive a reload, and come once and in order', async () => {
  let isLosing = true;
  await lark.route('**/messages', async (it) => {
    if (!isLosing) return it.continue();
    await it.fetch();
    await it.abort();
  });
  await write(lark, 'first');
  await write(lark, 'second');
  await see(wren, at(4), 'first');
  // A tab that is closed loses this storage.
  await lark.evaluate(() => sessionStorage.clear());
  await lark.reload();
  await seeExactly(lark, '.is-pending p', ['second']);
  isLosing = false;
  for (const page of [wren, lark]) await seeMessages(page, ['coffee', '좋아', 'black', 'first', 'second']);
  await lark.unrouteAll({ behavior: 'ignoreErrors' });
});
await step('a message written offline is refused, and sent again', async () => {
  await lark.context().setOffline(true);
  await write(lark, 'late');
  await request(wren, 'PATCH', route, { is_read_only: true });
  await lark.context().setOffline(false);
  await see(lark, '.is-pending', 'Only admins write');
  await lark.reload();
  await see(lark, '.is-pending', 'Only admins write');
  await see(lark, '.end', 'Only admins write');
  await press(wren, 'Details', 'link');
  await see(wren, '.roster li:has(.presence.online)', LARK);
  await wren.locator('.check:has(:checked)', { hasText: 'Only admins write' }).click();
  await press(wren, 'Back', 'link');
  await see(lark, '[name=message]');
  await press(lark.locator('.is-pending'), 'Try again');
  await see(wren, at(6), 'late');
});
const LAST = 60;
await step('a large conversation counts what is sent and deleted', async () => {
  await press(lark, 'Back', 'link');
  await kite.goto(link);
  await press(kite, 'Join');
  await see(kite, at(6));
  assert.equal((await request(kite, 'GET', route)).is_large, true);
  await press(kite, 'Back', 'link');
  for (let seq = 7; seq <= LAST; seq++)
    await request(wren, 'POST', `${route}/messages`, { client_id: `${seq}`, body: `number ${seq}` });
  await seeUnread(lark, LAST - 6);
  await act(wren, LAST, 'Delete message');
  await press(wren.locator(at(LAST)), 'Delete');
  for (const page of [lark, kite]) await seeUnread(page, LAST - 7);
});
await step('it opens at the first unread message, and is read by going to its end', async () => {
  await lark.click('.chat-list li a');
  await see(lark, `.divider.new + ${at(7)}`);
  await lark.click('.chat-foot button');
  await seeUnread(lark, 0);
});
await step('earlier messages come without moving those that one reads', async () => {
  await wren.reload();
  await see(wren, at(LAST));
  assert.equal(await wren.locator(at(1)).count(), 0);
  const before = await wren.locator(at(15)).evaluate((it) => {
    it.closest('.chat-history').scrollTop = 0;
    return it.getBoundingClientRect().y;
  });
  await see(wren, at(1));
  await wren.waitForFunction(
    ([row, y]) => Math.abs(document.querySelector(row).getBoundingClientRect().y - y) < 2,
    [at(15), before],
  );
});
await step('a muted conversation leaves the badge, and a muted user is hidden', async () => {
  await request(kite, 'PUT', `/me/mutes/${(await request(lark, 'GET', '/me')).user}`);
  await kite.goto(`${link}/details`);
  await seeUnread(kite, LAST - 7);
  await kite.getByRole('checkbox', { name: 'Mute' }).check();
  await seeUnread(kite, 0);
  await write(lark, 'not for kite');
  await seeExactly(kite, '.chat-list li p', ['Hidden because of a block or a mute.']);
});
await step('the owner bans, lifts the ban, and invites', async () => {
  await press(wren, 'Details', 'link');
  await manage(KITE, 'Ban');
  await see(kite, '.empty', 'You are banned');
  await see(wren, '[aria-label=Banned]', KITE);
  await seeExactly(wren, `[aria-label=Members] [href="/u/${KITE}"]`, []);
  await manage(KITE, 'Lift the ban');
  await seeExactly(wren, '.roster h2', ['Members']);
  await press(wren, 'Invite people');
  await wren.fill('[type=search]', KITE);
  await press(wren, `Invite: ${KITE}`);
  await press(wren, 'Close');
  await press(kite, 'Decline');
  await see(kite, '.empty', 'No conversations yet');
});
await step('a new admin renames, and the owner leaves', async () => {
  await manage(LARK, 'Make admin');
  await press(lark, 'Details', 'link');
  await lark.fill('[name=name]', '새들');
  await press(lark, 'Save');
  await see(wren, '.chat-head', '새들');
  await press(wren, 'Leave');
  await press(wren.locator('dialog'), 'Leave');
  await see(wren, '.empty', 'No conversations yet');
  await see(lark, `.roster li:has([href="/u/${LARK}"])`, 'Owner');
});
await step('a request is not counted, and is accepted', async () => {
  await wren.goto(`${base}/u/${KITE}`);
  await press(wren, 'Message');
  await write(wren, '**look** at\n```\n<b>code</b>\n```');
  await kite.getByText('Message requests (1)').click();
  await seeUnread(kite, 0);
  await kite.click('.chat-requests a');
  await seeExactly(kite, '.bubble :is(strong, pre)', ['look', '<b>code</b>']);
  await press(kite, 'Accept');
  await seeExactly(kite, '.chat-request', []);
});
await step('any file is attached, and its message is pinned', async () => {
  const file = { name: 'notes.txt', mimeType: 'text/plain', buffer: Buffer.from('seeds') };
  await kite.setInputFiles('.chat-composer [type=file]', file);
  await see(kite, '.thumbnail.stored');
  await kite.reload();
  await press(kite, 'Send');
  await act(wren, 2, 'Pin');
  await press(kite, 'Pinned messages', 'link');
  await see(kite, '.chat-pins [download]', 'notes.txt');
  await press(kite, 'Unpin');
  await see(kite, '.empty', 'No pinned messages');
});
await step('a new name comes to the list of the other user', async () => {
  await request(kite, 'PATCH', '/me/profile', { display_name: 'Red Kite' });
  await see(wren, '.chat-list li b', 'Red Kite');
});
const flock = await step('300 unread messages open at the first, and stay unread until they are seen', async () => {
  const invited = [(await request(kite, 'GET', '/me')).user];
  const { conversation } = await request(wren, 'POST', '/conversations', { name: 'Flock', invited });
  const path = `/conversations/${conversation}`;
  await request(kite, 'POST', `${path}/members`, {});
  const body = Array.from({ length: 300 }, (_, it) => JSON.stringify({ client_id: `${it}`, body: 'Caw' })).join('\n');
  const bulk = { method: 'POST', headers: { 'content-type': 'application/x-ndjson' }, body };
  await wren.evaluate(async ([path, bulk]) => (await fetch(`/v2${path}/messages`, bulk)).text(), [path, bulk]);
  await kite.goto(`${base}/chat/${conversation}`);
  await see(kite, `.divider.new + ${at(1)}`);
  const { read } = await until(async () => {
    const { counts } = await request(kite, 'GET', path);
    return counts.read > 0 && counts;
  });
  assert.ok(read < 50, `${read} are read`);
  return { path, member: invited[0] };
});
await step('a removed member reports a message that was open', async () => {
  await request(wren, 'DELETE', `${flock.path}/members/${flock.member}`);
  await kite.getByText('Report a message that you have read').click();
  await press(kite.locator('.chat-reportable li').first(), 'Report');
  await kite.check('[name=reason][value=spam]');
  await kite.click('dialog button[type=submit]');
  await kite.getByText('A moderator will review').waitFor();
});
await step('a listed channel is found by everyone', async () => {
  const saved = lark.waitForResponse((it) => it.url().endsWith('/listing') && it.request().method() === 'PUT');
  await lark.getByRole('checkbox', { name: 'Public channel' }).check();
  await saved;
  await press(wren, 'Public channels', 'link');
  await see(wren, '.chat-pane li', '새들');
});
await step('a channel gets a topic, a category and a picture', async () => {
  await lark.fill('[name=topic]', 'Who sings at dawn');
  await lark.fill('[name=category]', 'Outdoors');
  await press(lark, 'Save');
  await seeExactly(lark, '.chat-category > button', ['Outdoors']);
  await lark.setInputFiles('.chat-picture [type=file]', await photo(lark, 'a.jpg', 'teal', 64, 64));
  await see(lark, '.chat-head .emblem img');
  await wren.reload();
  await see(wren, '.chat-category', 'Who sings at dawn');
  await wren.locator('.chat-category img').evaluate((it) => it.decode());
});
await step('a session that ends closes the conversation', async () => {
  await press(lark, 'Back', 'link');
  await lark.fill('[name=message]', 'my secret');
  await see(lark, at(LAST));
  const { items: sessions } = await request(lark, 'GET', '/me/sessions');
  await request(lark, 'DELETE', `/me/sessions/${sessions[0].session}`);
  await see(lark, 'form.account');
});
await step('the next account does not see the draft', async () => {
  await enter(lark, base, 'login', WREN, 'correct horse');
  await lark.goto(link);
  await press(lark, 'Join');
  assert.equal(await lark.inputValue('[name=message]'), '');
  assert.doesNotMatch(await lark.evaluate(() => JSON.stringify(localStorage)), /my secret/);
});
await finish();
