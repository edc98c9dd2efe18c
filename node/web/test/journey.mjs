// Two users on three devices go through the whole app. A node is killed in the middle of their chat, and stays away.
//
//   node test/journey.mjs URL      of nodes that process videos; steps.mjs has what it says and waits for
import { execFileSync } from 'node:child_process';
import { photo } from './browser.mjs';
import {
  base,
  DESKTOP,
  device,
  finish,
  handleFor,
  haveNodeKilled,
  PHONE,
  press,
  see,
  seeExactly,
  seeMessages,
  seeUnread,
  step,
  write,
} from './steps.mjs';

const [WREN, LARK] = ['wren', 'lark'].map(handleFor);

function clip() {
  const made = '-v error -f lavfi -i testsrc2=size=320x180:rate=10 -t 3 -c:v libx264 -preset ultrafast';
  const buffer = execFileSync('ffmpeg', `${made} -movflags frag_keyframe -f mp4 -`.split(' '));
  return { name: 'clip.mp4', mimeType: 'video/mp4', buffer };
}

async function post(page, text, file) {
  await page.fill('.composer [name=body]', text);
  await page.setInputFiles('.composer [type=file]', file);
  await see(page, '.thumbnail.ready');
  await page.click('.composer [type=submit]');
  await see(page, '.post:not(.draft)', text);
}

const seePicture = (page, within) =>
  page.waitForFunction((it) => document.querySelector(`${it} .pictures img`)?.naturalWidth > 0, within);

const [wren, lark, phone] = await step('signing up, and logging in on a phone', async () => [
  await device('join', WREN, DESKTOP),
  await device('join', LARK, DESKTOP),
  await device('login', LARK, PHONE),
]);
await step('a picture is posted', async () => {
  await post(wren, 'the lake today', await photo(wren, 'lake.jpg', 'teal', 320, 200));
  await lark.goto(`${base}/u/${WREN}`);
  await seePicture(lark, '.post');
});
await step('the other user follows and comments', async () => {
  await press(lark.locator('main'), `Follow ${WREN}`);
  await lark.click('.post .when');
  await lark.fill('[name=comment]', 'what a colour');
  await lark.click('.composer [type=submit]');
  await see(lark, '.post:not(.draft)', 'what a colour');
});
await step('a message is unread on both devices of a user who is online', async () => {
  await wren.goto(`${base}/u/${LARK}`);
  await press(wren, 'Message');
  await see(wren, '.chat-head', 'Online');
  await write(wren, 'one');
  for (const page of [lark, phone]) await seeUnread(page, 1);
});
const SAID = ['one', 'two', 'three', 'four'];
await step('a node is killed while messages are sent', async () => {
  await write(wren, 'two');
  await Promise.all([haveNodeKilled(), write(wren, 'three')]);
  await write(wren, 'four');
  await seeMessages(wren, SAID);
  for (const page of [lark, phone]) await seeUnread(page, SAID.length);
});
await step('a notification leads to the messages, which are then read on both devices', async () => {
  await lark.click('.rail [href="/notifications"]');
  const [notice, fresh] = [lark.locator('.notice a', { hasText: 'sent a message' }), lark.locator('.fresh button')];
  await notice.or(fresh).first().waitFor();
  if (!(await notice.count())) await fresh.click();
  await seeExactly(wren, '.receipt', []);
  await notice.click();
  await seeMessages(lark, SAID);
  for (const page of [lark, phone]) await seeUnread(page, 0);
  await see(wren, '.receipt', 'Read');
});
await step('typing is seen, and then the answer with a picture', async () => {
  // A notice passes, so the typing goes on until one was seen.
  let isOver = false;
  const type = async () => {
    while (!isOver) await lark.type('[name=message]', 'm', { delay: 200 });
  };
  await Promise.all([
    type(),
    see(wren, '.typing', `${LARK} is typing`).finally(() => {
      isOver = true;
    }),
  ]);
  await lark.setInputFiles('.chat-composer [type=file]', await photo(lark, 'sun.jpg', 'gold', 320, 200));
  await see(lark, '.thumbnail.ready');
  await write(lark, 'five');
  await seeMessages(wren, [...SAID, 'five']);
  await seePicture(wren, '.bubble');
});
await step('a group is made, and joined on the phone', async () => {
  await press(wren, 'New conversation', 'link');
  await wren.getByLabel('Group').check();
  await wren.fill('[name=name]', 'Lake people');
  await wren.fill('[type=search]', LARK);
  await press(wren, `Invite: ${LARK}`);
  await press(wren, 'Create');
  await seeUnread(phone, 1);
  await phone.click('.rail [href="/chat"]');
  await phone.getByText('You are invited').click();
  await press(phone, 'Join');
  await see(wren, '.chat-head', '2 members');
  await write(phone, 'hello all');
  await seeMessages(wren, ['hello all']);
  await see(lark, '.chat-list li:first-child', 'You: hello all');
});
await step('notifications of messages have a setting', async () => {
  await lark.goto(`${base}/notifications/settings`);
  await see(lark, '.categories th', 'Unread messages');
});
await step('the author is notified of the comment', async () => {
  await wren.click('.rail [href="/notifications"]');
  await see(wren, '.notice', `${LARK} commented on your post`);
});
await step('a video is posted and watched', async () => {
  await wren.click('.rail [href="/"]');
  await post(wren, 'the lake moves', clip());
  await phone.goto(`${base}/u/${WREN}`);
  await phone.click('.player button');
  await phone.waitForFunction(() => document.querySelector('video').currentTime > 1);
});
await finish();
