// Service worker: opens the app without a network, shows what is pushed to this browser, and opens what is clicked.
// It keeps only the app's own files, and no answer of the API. The build puts `SHELL` before this text.
const CACHE = `shell ${SHELL.script} ${SHELL.style}`;
const PAGE = '/index.html';
/** After this time without an answer, the kept page is shown. */
const PAGE_TIMEOUT_MS = 4_000;
const ROUTE = '/v2/me/notifications';

const change = (method, path, body) =>
  fetch(ROUTE + path, {
    method,
    headers: { 'content-type': 'application/json', 'idempotency-key': crypto.randomUUID() },
    body: body && JSON.stringify(body),
  });

self.addEventListener('install', (event) => event.waitUntil(install()));
self.addEventListener('activate', (event) => event.waitUntil(activate()));

/** Keeps a whole version or nothing: in a rolling upgrade, nodes serve different ones. The next visit tries again. */
async function install() {
  const page = await fetch(PAGE);
  const text = await page.clone().text();
  if (!text.includes(SHELL.script) || !text.includes(SHELL.style)) throw new Error('the page is of another version');
  const cache = await caches.open(CACHE);
  await cache.addAll(SHELL.files);
  await cache.put(PAGE, page);
  await self.skipWaiting();
}

/** The previous version stays, because tabs that are still open load their other pages from it. */
async function activate() {
  const older = (await caches.keys()).filter((it) => it.startsWith('shell ') && it !== CACHE);
  await Promise.all(older.slice(0, -1).map((it) => caches.delete(it)));
  await self.clients.claim();
}

self.addEventListener('fetch', (event) => {
  const { request } = event;
  const { origin, pathname } = new URL(request.url);
  if (request.method !== 'GET' || origin !== self.location.origin) return;
  const section = pathname.split('/')[1];
  if (section === 'assets') event.respondWith(asset(request));
  else if (request.mode === 'navigate' && SHELL.sections.includes(section)) event.respondWith(navigate(request));
});

/** Nodes answer with `Vary: Origin`. A request for a module has that header, but those of `install` do not. */
const asset = async (request) => (await caches.match(request, { ignoreVary: true })) ?? fetch(request);

/** Asks the network first, so that a reload always brings a new version. */
async function navigate(request) {
  const fetched = fetch(request);
  const late = new Promise((resolve) => setTimeout(resolve, PAGE_TIMEOUT_MS));
  const response = await Promise.race([fetched.catch(() => null), late]);
  if (response && response.status < 500) return response;
  return (await caches.match(PAGE, { cacheName: CACHE })) ?? fetched;
}

self.addEventListener('push', (event) => {
  const {
    title = location.host,
    body = '',
    tag = '',
    link = '/notifications',
    notification,
  } = event.data?.json() ?? {};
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

const key = async () => (await (await fetch('/v2/notifications/web-push-key')).json()).key;
