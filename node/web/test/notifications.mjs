// Two people use notifications in a browser, and one of them has several tabs. It says what it has found: one object
// of JSON.
//
// node notifications.mjs MODULES BROWSER URL
import { enter, launch, request } from './browser.mjs';
import { until } from './polling.mjs';

const [, , base] = process.argv.slice(2);
const PASSWORD = 'correct horse';
const errors = [];
const browser = await launch();

// The browser's push service is on the Internet, so subscriptions are made here, with keys as browsers have them.
const subscribeHere = () => {
  const NAME = 'subscription-of-test';
  const toBytes = (text) => Uint8Array.from(atob(text.replace(/-/g, '+').replace(/_/g, '/')), (it) => it.charCodeAt(0));
  const toText = (bytes) => btoa(String.fromCharCode(...new Uint8Array(bytes)));
  const existing = () => {
    const made = JSON.parse(localStorage.getItem(NAME));
    return (
      made && {
        endpoint: made.endpoint,
        options: { applicationServerKey: toBytes(made.server).buffer },
        getKey: (name) => toBytes(made[name]).buffer,
        unsubscribe: async () => localStorage.removeItem(NAME),
      }
    );
  };
  PushManager.prototype.getSubscription = async () => existing();
  PushManager.prototype.subscribe = async ({ applicationServerKey: server }) => {
    const { publicKey } = await crypto.subtle.generateKey({ name: 'ECDH', namedCurve: 'P-256' }, true, ['deriveBits']);
    const p256dh = toText(await crypto.subtle.exportKey('raw', publicKey));
    const auth = toText(new Uint8Array(16));
    const endpoint = `https://127.0.0.1:9/${crypto.randomUUID()}`;
    localStorage.setItem(NAME, JSON.stringify({ endpoint, p256dh, auth, server }));
    return existing();
  };
};

async function open(handle) {
  const context = await browser.newContext({
    locale: 'en-GB',
    permissions: ['notifications'],
    serviceWorkers: 'allow',
  });
  context.on('page', (page) => page.on('pageerror', (error) => errors.push(error.message)));
  await context.addInitScript(subscribeHere);
  await context.route('**/v2/notifications/web-push-key', (route) => route.fulfill({ json: { key: 'BAAA' } }));
  const page = await context.newPage();
  await enter(page, base, 'join', handle, PASSWORD);
  return page;
}

/** Waits until a tab says how many are new: in its title and on the bell. */
async function waitForUnread(page, count) {
  await page.waitForFunction((it) => (document.title.match(/^\((\d+)\)/)?.[1] ?? '0') === it, String(count));
  const shown = page.locator('.pip');
  await (count ? shown.filter({ hasText: String(count) }).waitFor() : shown.waitFor({ state: 'detached' }));
}

/** Pushes to the browser what a worker would send, and clicks on what it shows. */
async function push(page, message) {
  const protocol = await page.context().newCDPSession(page);
  const registered = new Promise((resolve) =>
    protocol.on('ServiceWorker.workerRegistrationUpdated', ({ registrations: [it] }) => it && resolve(it)),
  );
  await protocol.send('ServiceWorker.enable');
  const { registrationId } = await registered;
  const data = JSON.stringify(message);
  const [worker] = page.context().serviceWorkers();
  // Chromium forgets a notification if `getNotifications` is called while it is being shown, so that cannot be polled.
  await worker.evaluate(() => {
    const show = self.registration.showNotification.bind(self.registration);
    self.registration.showNotification = async (...given) => {
      await show(...given);
      self.isShown = true;
    };
  });
  await protocol.send('ServiceWorker.deliverPushMessage', { origin: base, registrationId, data });
  await until(() => worker.evaluate(() => self.isShown));
  return worker.evaluate(async () => {
    const [notification] = await self.registration.getNotifications();
    const event = new NotificationEvent('notificationclick', { notification });
    // Only the browser's own events can wait, and only they may bring a tab to the front.
    const work = new Promise((resolve) => Object.assign(event, { waitUntil: resolve }));
    self.dispatchEvent(event);
    await work.catch((error) => error.name === 'InvalidAccessError' || Promise.reject(error));
    return notification.title;
  });
}

const [ann, ben] = [await open('ann'), await open('ben')];
const second = await ann.context().newPage();
await second.goto(`${base}/notifications`);
await second.waitForSelector('.empty');
await second.click('[href="/notifications/mentions"]');

// A follower appears in every tab, and is read in every tab.
await ben.goto(`${base}/u/ann`);
await ben.click('[aria-label="Follow ann"]');
await waitForUnread(ann, 1);
await waitForUnread(second, 1);
await second.click('.tabs [href="/notifications"]');
const followed = (await second.locator('.notice a').innerText()).replace(/\s+/g, ' ');
await second.click('.notice a');
await second.waitForSelector('.person');
const opened = new URL(second.url()).pathname;
await waitForUnread(ann, 0);
await until(async () => (await request(ann, 'GET', '/me/notifications')).unread === 0);

// The bell tells of a post, which is pushed too.
await second.click('.bell');
await second.waitForSelector('.bell[aria-pressed=true]');
await second.goto(`${base}/notifications`);
await second.click('.offer .primary');
await second.waitForSelector('.offer', { state: 'detached' });
await ben.goto(base);
await ben.fill('.composer textarea', 'look up');
await ben.click('.composer button[type=submit]');
await waitForUnread(ann, 1);
await ann.goto(`${base}/notifications`);
const posted = ann.locator('.notice', { hasText: 'look up' });
const link = await posted.locator('a').getAttribute('href');
const { items } = await ann.evaluate(async () => (await fetch('/v2/me/notifications')).json());
const { notification } = items.find((it) => it.link === link);
await second.close();
const pushed = await push(ann, {
  title: 'ben has published a post',
  body: '',
  link: base + link,
  notification,
  tag: '1',
});
await ann.locator('.whole', { hasText: 'look up' }).waitFor();
await waitForUnread(ann, 0);
await until(async () => (await request(ann, 'GET', '/me/notifications')).unread === 0);

// Archived, and brought back; then for good.
await ann.goto(`${base}/notifications`);
await ann.locator('.notice').nth(1).waitFor();
await posted.locator('button').click();
await posted.waitFor({ state: 'detached' });
await ann.click('.toast button');
await posted.waitFor();
await posted.locator('button').click();
await ann.goto(`${base}/notifications/settings`);
await ann.waitForSelector('.categories');
await ann.waitForFunction(async () => (await (await fetch('/v2/me/notifications')).json()).items.length === 1);

// Preferences are kept, and the device goes with the session.
await ann.click('[aria-label="New followers: Push"]');
await ann.waitForSelector('.toast p');
await ann.reload();
await ann.waitForSelector('.categories');
if (await ann.locator('.categories select').count()) throw new Error('mail is offered without an address');
const isPushed = await ann.isChecked('[aria-label="New followers: Push"]');
const devices = async () =>
  (await ann.evaluate(async () => (await fetch('/v2/me/notifications/targets')).json())).items;
const [device] = await devices();
// The browser has another subscription: so does the server.
await ann.evaluate(() => localStorage.removeItem('subscription-of-test'));
await ann.reload();
await ann.waitForFunction((old) => JSON.parse(localStorage.getItem('push')).target !== old, device.target);
const [renewed, ...others] = await devices();
if (renewed.target === device.target || others.length) throw new Error('the old subscription is still there');
if (await ann.locator('.new-address').count()) throw new Error('a site without mail asks for an address');
// A new password ends all devices, and the next session registers this one again.
await ann.goto(`${base}/settings/password`);
await ann.fill('[name=old]', PASSWORD);
await ann.fill('[name=new]', `${PASSWORD} 2`);
const [registration] = await Promise.all([
  ann.waitForResponse((it) => it.url().endsWith('/notifications/targets') && it.request().method() === 'POST'),
  ann.press('[name=new]', 'Enter'),
]);
if (!registration.ok() || (await devices()).length !== 1) throw new Error('the device has gone with the old password');
await ann.goto(`${base}/settings`);
await ann.click('button.line');
await ann.waitForSelector('.welcome');
await enter(ann, base, 'login', 'ann', `${PASSWORD} 2`);
const devicesLeft = (await devices()).length;

process.stdout.write(
  JSON.stringify({
    followed,
    opened,
    pushed,
    isPushed,
    device: device.label,
    devicesLeft,
    errors,
  }),
);
await browser.close();
