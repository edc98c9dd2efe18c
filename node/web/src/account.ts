// Logging in and out, and what happens when a session ends.
import { batch, signal } from '@preact/signals';
import { isPassing, Refusal } from 'roost-sdk';
import { place } from './address';
import { call, keepSession, roost, whenSessionEnds } from './api/client';
import { discardAllOf, drafts, oneAtATime, openOutbox, sendAll } from './api/outbox';
import { watchConversations } from './chat/conversations';
import { hasWrittenDrafts, keepDraftsOf } from './drafts';
import { loadFollowing } from './following';
import { closeNotifications, turnOffPush, watchPush } from './notifications/device';
import { countUnread } from './notifications/unread';
import { learnPeople } from './people';
import { forgetEngagement } from './posts/engagement';
import { forgetLists, homeList, publicList, showSent } from './posts/lists';
import { forgetPolls } from './posts/polls';
import { forgetQuotes } from './posts/quotes';
import { signOff, startHeartbeats } from './presence/heartbeat';
import { type Account, become, me, onOtherTab, remembered } from './state';

export type Credentials = { handle: string; password: string };

/** Whether one is logged out without having asked for it. */
export const hasEnded = signal(false);
const CHECK_AGAIN = 2_000;

/** Begins with the account that was logged in last, and finds out whether it still is. */
export async function start() {
  roost.live.onDismissed = check;
  whenSessionEnds(() => {
    if (!isRenewing()) void leave(true);
  });
  onOtherTab(begin);
  roost.live.connect();
  load();
  watchPush();
  await check();
}

export async function logIn(credentials: Credentials & { code?: string }) {
  await enter(await call('post', '/v2/sessions', { body: { ...credentials, label: deviceName() } }));
}

/** Logs in with the ticket of a browser that has returned from a provider. */
export async function logInByIdentity(code?: string) {
  await enter(await call('post', '/v2/identity-sessions', { body: { ...(code && { code }), label: deviceName() } }));
}

/** Registers an account, and says whether it is logged in. One that waits for approval gets no token. */
export async function join(fields: { handle: string; password?: string; invitation?: string; reason?: string }) {
  const registered = await call('post', '/v2/accounts', { body: { ...fields, label: deviceName() } });
  if (!registered.token) return false;
  await enter(registered);
  return true;
}

/** Whether a log-out would delete something: a post or message that is not sent yet, or a draft. */
export const hasUnsent = () => drafts.value.some((it) => it.user === me.value?.user) || hasWrittenDrafts();

/** Ends this session, for the server too. */
export async function logOut() {
  const user = me.value?.user;
  await sendAll();
  await turnOffPush();
  await signOff();
  await call('delete', '/v2/me/session').catch((error) => {
    // A session that has ended already needs no log-out.
    if (!(error instanceof Refusal && error.isOfSession)) throw error;
  });
  await forget(user);
}

/** Deletes what an account has written in this browser, and goes on as a visitor. */
async function forget(user: string | undefined) {
  keepDraftsOf(null);
  await Promise.all([leave(false), discardAllOf(user)]);
  // The server may have told that it has ended before it answered.
  hasEnded.value = false;
}

// A change of the password ends this session before the browser has the next one. All tabs ignore that end meanwhile.
const RENEWING = 'renewing-until';
const [RENEWAL_MS_MAX, LATE_REFUSAL_MS] = [60_000, 2_000];
const isRenewing = () => Date.now() < Number(localStorage.getItem(RENEWING));

/** Runs a request that replaces this session, and goes on with the new one. */
export async function renewSession(request: () => Promise<Entered>) {
  localStorage.setItem(RENEWING, String(Date.now() + RENEWAL_MS_MAX));
  try {
    await enter(await request());
  } finally {
    localStorage.setItem(RENEWING, String(Date.now() + LATE_REFUSAL_MS));
  }
}

/** Deletes the account for good, and logs out. */
export async function deleteAccount(password: string) {
  const user = me.value?.user;
  await call('post', '/v2/me/deletion', { body: { password } });
  await forget(user);
}

/** Takes over the account's new handle. Loaded posts have the old one. */
export function showHandle(handle: string) {
  if (!me.value || me.value.handle === handle) return;
  learnPeople([{ user: me.value.user, handle }]);
  forgetLists();
  become({ ...me.value, handle });
}

type Entered = Account & { token: string; expires_at: string };
async function enter({ user, handle, token, expires_at }: Entered) {
  // No waiting post is sent while the cookie is of one account and the app of another.
  await oneAtATime(async () => {
    await keepSession(token);
    batch(() => {
      hasEnded.value = false;
      become({ user, handle, until: expires_at });
    });
  });
  begin();
}

async function leave(isUnasked: boolean) {
  if (!me.value) return;
  sessionStorage.removeItem('temporary-password');
  void closeNotifications();
  batch(() => {
    hasEnded.value = isUnasked;
    become(null);
  });
  // What proves nothing any more would be refused even where nothing is needed, as for logging in.
  await keepSession(null);
  begin();
}

/** Begins anew with the account that is logged in now. */
function begin() {
  roost.sessionChanged();
  load();
}

function load() {
  if (me.value) keepDraftsOf(me.value.user);
  forgetLists();
  forgetEngagement();
  forgetPolls();
  forgetQuotes();
  void openOutbox(me.value?.user ?? null, showSent);
  loadFollowing();
  countUnread();
  watchConversations();
  startHeartbeats();
  // The first page needs it: it comes while the page is still being made.
  if (place.value.path === '/') void (me.value ? homeList() : publicList()).more();
}

async function check(): Promise<void> {
  // An answer says nothing about an account that has logged in or out meanwhile.
  const asked = me.value;
  try {
    const { user, handle } = await call('get', '/v2/me');
    if (me.value !== asked) return;
    if (me.value?.user !== user) {
      become({ user, handle });
      begin();
    }
    showHandle(handle);
  } catch (error) {
    if (isPassing(error) || isRenewing()) return void setTimeout(check, CHECK_AGAIN);
    if (me.value === null || me.value !== asked) return;
    // A start without a network would show the drafts of the remembered account. Another tab may have a new session.
    if (JSON.stringify(remembered()) === JSON.stringify(asked)) become(null);
    else me.value = null;
    if (error instanceof Refusal && error.code === 'unauthenticated') return;
    await keepSession(null);
    begin();
  }
}

/** What lists of sessions and devices call this one: "Firefox, Linux". */
export function deviceName() {
  const find = (names: Record<string, RegExp>) =>
    Object.entries(names).find(([, sign]) => sign.test(navigator.userAgent))?.[0];
  const browser = find({ Edge: /Edg\//, Opera: /OPR\//, Firefox: /Firefox\//, Chrome: /Chrome\//, Safari: /Safari\// });
  const system = find({
    iPhone: /iPhone/,
    iPad: /iPad/,
    Android: /Android/,
    Windows: /Windows/,
    macOS: /Mac/,
    Linux: /Linux/,
  });
  return [browser, system].filter(Boolean).join(', ');
}
