// Whether this browser gets notifications while the app is closed. What it takes to change that is loaded when needed.
import { effect, signal } from '@preact/signals';
import { isPassing } from 'roost-sdk';
import { me } from '../state';

/** What this browser is registered as, and for whom. It ends with its session, whose expiry is `until`. */
export type Registered = { user: string; target: string; endpoint: string; until?: string | undefined };

const NAME = 'push';
const AGAIN_AFTER = 30_000;
const stored = (): Registered | null => JSON.parse(localStorage.getItem(NAME) ?? 'null');

export const registered = signal(stored());

export function remember(device: Registered | null) {
  if (device) localStorage.setItem(NAME, JSON.stringify(device));
  else localStorage.removeItem(NAME);
  registered.value = device;
}
addEventListener('storage', ({ key }) => {
  if (key === NAME) registered.value = stored();
});

const pages = () => import('./pages');

/** Ends it, for the server too, before the session ends. */
export async function turnOffPush() {
  if (registered.value) await (await pages()).turnOff();
}

/** Closes the notifications that the system still shows, which the next user could read. */
export async function closeNotifications() {
  const worker = await navigator.serviceWorker?.getRegistration();
  for (const it of (await worker?.getNotifications?.()) ?? []) it.close();
}

/** Keeps the registration as the browser and the session are: either may have changed while the app was closed. */
export const watchPush = () =>
  effect(() => {
    if (registered.value && me.value !== undefined) void check();
  });

async function check() {
  const device = registered.value;
  const worker = await navigator.serviceWorker.getRegistration();
  const subscription = await worker?.pushManager.getSubscription();
  const isSame = subscription?.endpoint === device?.endpoint && device?.user === me.value?.user;
  if (isSame && device?.until === me.value?.until && Notification.permission === 'granted') return;
  try {
    await (await pages()).renew();
  } catch (error) {
    if (!isPassing(error)) throw error;
    setTimeout(check, AGAIN_AFTER);
  }
}
