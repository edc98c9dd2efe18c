// Presence of this tab: heartbeats while an account is logged in.
import { newKey } from 'roost-sdk';
import { call } from '../api/client';
import { me } from '../state';

const EVERY_MS = 30_000;
/** A page that is shown but not touched for this long counts as away. */
const IDLE_AFTER_MS = 300_000;

const ROUTE = '/v2/me/presence/devices/{device}';
const options = { path: { device: newKey() }, key: null };
let timer: number | undefined;
let usedAt = Date.now();
let isAway = false;

/** Sends a heartbeat now, and further ones as long as an account is logged in. */
export function startHeartbeats() {
  clearTimeout(timer);
  if (!me.value) return;
  timer = setTimeout(startHeartbeats, EVERY_MS);
  isAway = document.hidden || Date.now() - usedAt > IDLE_AFTER_MS;
  // The next one makes up for one that is lost.
  call('put', ROUTE, { ...options, body: { is_away: isAway } }).catch(() => {});
}

/** Says that this tab goes. If that is lost, its last heartbeat expires. */
export async function signOff() {
  if (me.value) await call('delete', ROUTE, { ...options, retry: false }).catch(() => {});
}

function noteUse() {
  usedAt = Date.now();
  if (isAway && !document.hidden) startHeartbeats();
}

for (const name of ['pointerdown', 'pointermove', 'keydown', 'wheel'])
  addEventListener(name, noteUse, { passive: true });
document.addEventListener('visibilitychange', () => {
  usedAt = Date.now();
  // A page that is being closed runs no timer, so no heartbeat overtakes its sign-off.
  setTimeout(startHeartbeats);
});
addEventListener('online', startHeartbeats);
addEventListener('pagehide', signOff);
