// Web Push: the subscription of this browser, and what the server knows of it.
import { signal } from '@preact/signals';
import { Refusal } from 'roost-sdk';
import { deviceName } from '../account';
import { call, readPushKey } from '../api/client';
import { me } from '../state';
import { type Registered, registered, remember } from './device';
import { introduce } from './preferences';

/** Why there can be no notifications here, or whether they are on. */
export type State = 'on' | 'off' | 'blocked' | 'insecure' | 'install' | 'missing';

const permission = signal(window.Notification?.permission ?? 'denied');
// Changed in the settings of the browser, too.
navigator.permissions
  ?.query({ name: 'notifications' })
  .then((status) => {
    status.onchange = () => {
      permission.value = Notification.permission;
    };
  })
  .catch(() => undefined); // Some browsers do not know this name: they show the change with the next page.

export function stateOfPush(): State {
  if (!isSecureContext) return 'insecure';
  if (!('PushManager' in window)) return 'standalone' in navigator ? 'install' : 'missing';
  if (permission.value === 'denied') return 'blocked';
  return registered.value ? 'on' : 'off';
}

/** Asks the browser, so only after a click. Why it was not turned on, if so. */
export async function turnOn(): Promise<'refused' | 'unreachable' | null> {
  permission.value = await Notification.requestPermission();
  if (permission.value !== 'granted') return 'refused';
  try {
    const subscription = await subscribe();
    await introduce();
    await register(subscription);
    return null;
  } catch (error) {
    // What browsers say when their push service does not answer, or is turned off in their settings.
    if (error instanceof DOMException && error.name === 'AbortError') return 'unreachable';
    throw error;
  }
}

// One change after the other: a session may end while its device is being registered anew.
let latest: Promise<void> = Promise.resolve();
function inTurn(work: () => Promise<void>) {
  latest = latest.then(work, work);
  return latest;
}

export const turnOff = () => inTurn(end);

async function end() {
  const device = registered.value;
  if (device) await removeTarget(device.target);
  await forget();
}

/** Registers a subscription that is new to the browser or the session, and ends one whose user has gone. */
export const renew = () => inTurn(update);

async function update() {
  const device = registered.value;
  if (!device) return;
  if (device.user !== me.value?.user) return forget();
  if (Notification.permission !== 'granted') return end();
  const subscription = await subscribe();
  const isSame = subscription.endpoint === device.endpoint;
  if (isSame && device.until === me.value.until) return;
  // In this order: if the page is closed in between, the next one begins anew.
  if (!isSame) await removeTarget(device.target);
  await register(subscription);
}

/** The subscription that the browser has, or a new one. */
export async function subscribe() {
  await navigator.serviceWorker.register('/sw.js');
  const { pushManager } = await navigator.serviceWorker.ready;
  const key = await readPushKey();
  const old = await pushManager.getSubscription();
  if (old && toText(old.options.applicationServerKey) === key) return old;
  await old?.unsubscribe();
  return pushManager.subscribe({ userVisibleOnly: true, applicationServerKey: key });
}

export function addressOf(subscription: PushSubscription) {
  const [p256dh, auth] = [toText(subscription.getKey('p256dh')), toText(subscription.getKey('auth'))];
  return { web_push: { endpoint: subscription.endpoint, p256dh, auth } };
}

async function register(subscription: PushSubscription) {
  const { endpoint } = subscription;
  const body = { address: addressOf(subscription), label: deviceName() };
  const { target } = await call('post', '/v2/me/notifications/targets', { body });
  remember({ user: me.value!.user, target, endpoint, until: me.value!.until });
}

async function removeTarget(target: Registered['target']) {
  try {
    await call('delete', '/v2/me/notifications/targets/{target}', { path: { target } });
  } catch (error) {
    // Removed on another device, for one.
    if (!(error instanceof Refusal && error.status === 404)) throw error;
  }
}

/** Ends the subscription in the browser: the server learns it when it sends the next notification. */
async function forget() {
  remember(null);
  const registration = await navigator.serviceWorker.getRegistration();
  await (await registration?.pushManager.getSubscription())?.unsubscribe();
}

// Without padding: RFC 7515, appendix C.
const toText = (bytes: ArrayBuffer | null) =>
  btoa(String.fromCharCode(...new Uint8Array(bytes ?? [])))
    .replaceAll('+', '-')
    .replaceAll('/', '_')
    .replaceAll('=', '');
