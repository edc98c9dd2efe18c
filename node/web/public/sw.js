// Service worker: shows what is pushed to this browser while the app is closed, and opens what is clicked.
const ROUTE = '/v1/me/notifications';

const change = (method, path, body) =>
  fetch(ROUTE + path, {
    method,
    headers: { 'content-type': 'application/json', 'idempotency-key': crypto.randomUUID() },
    body: body && JSON.stringify(body),
  });

self.addEventListener('install', () => self.skipWaiting());
self.addEventListener('activate', (event) => event.waitUntil(self.clients.claim()));

self.addEventListener('push', (event) => {
  const { title = 'roost', body = '', tag = '', link = '/notifications', notification } = event.data?.json() ?? {};
  const options = { body, tag, renotify: tag !== '', icon: '/icon.png', data: { link, notification } };
  event.waitUntil(self.registration.showNotification(title, options));
});

self.addEventListener('notificationclick', (event) => {
  event.notification.close();
  const { link, notification } = event.notification.data;
  event.waitUntil(Promise.all([open(link), notification && change('POST', `/${notification}/opened`)]));
});

/** Shows a page of the app in the tab that was used last, or in a new one. */
async function open(address) {
  // Messages have whole addresses, with the name that the operator has given this site.
  const { pathname, search } = new URL(address, self.location.origin);
  const link = pathname + search;
  const [tab] = await self.clients.matchAll({ type: 'window', includeUncontrolled: true });
  if (!tab) return self.clients.openWindow(link);
  tab.postMessage({ link });
  return tab.focus();
}

// The browser has replaced its subscription. The app removes the old one when it is opened.
self.addEventListener('pushsubscriptionchange', (event) => event.waitUntil(renew(event)));

async function renew({ oldSubscription, newSubscription }) {
  const options = oldSubscription?.options ?? { userVisibleOnly: true, applicationServerKey: await key() };
  const subscription = newSubscription ?? (await self.registration.pushManager.subscribe(options));
  const { endpoint, keys } = subscription.toJSON();
  await change('POST', '/targets', { address: { web_push: { endpoint, ...keys } }, label: '' });
}

const key = async () => (await (await fetch('/v1/notifications/web-push-key')).json()).key;
