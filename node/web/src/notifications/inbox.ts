// The notifications of the user, and what is done with them here.
import { signal } from '@preact/signals';
import { LiveList } from 'roost-sdk';
import { call } from '../api/client';
import { me } from '../state';
import type { Item, News } from './types';

const PAGE = 30;
const SEEN_AFTER = 600; // Milliseconds on the screen.
const UNDO_WITHIN = 7_000;

const newList = () =>
  new LiveList<Item>({
    read: (cursor) =>
      call('get', '/v2/me/notifications', { query: { limit: PAGE, ...(cursor !== null && { cursor: `${cursor}` }) } }),
    keyOf: (it) => it.notification,
    // Something new in a group brings it to the top again.
    newsOf: (it) => it.created_at,
  });
let [whose, list] = ['', newList()];

/** The list of the user who is logged in. It stays as it was while one looks at another page. */
export function inbox() {
  const user = me.value!.user;
  if (whose !== user) [whose, list, seenUntil] = [user, newList(), ''];
  return list;
}

/** Why the latest change did not succeed. */
export const problem = signal<unknown>(null);

async function attempt(work: () => Promise<unknown>) {
  problem.value = null;
  try {
    await work();
  } catch (error) {
    problem.value = error;
    await list.refresh(true);
  }
}

export function hear(news: News) {
  if ('changed' in news) list.add(news.changed, list.items.value.length === 0);
  if ('archived' in news) list.remove(news.archived);
  if ('counts' in news) mark(news.counts.unread === 0, news.counts.unseen === 0);
}

/** Marks what is listed, where that holds for all. */
function mark(isRead: boolean, isSeen: boolean) {
  if (!isRead && !isSeen) return;
  for (const items of [list.items, list.fresh]) {
    if (items.value.every((it) => (it.is_read || !isRead) && it.is_seen)) continue;
    items.value = items.value.map((it) => ({ ...it, is_seen: true, is_read: it.is_read || isRead }));
  }
}

let seenUntil = '';
let timer = 0;

/** Notes that a notification is on the screen: it and all before it are seen. */
export function see({ notification, created_at }: Item) {
  if (created_at <= seenUntil) return;
  seenUntil = created_at;
  clearTimeout(timer);
  timer = setTimeout(
    () => attempt(() => call('put', '/v2/me/notifications/seen', { body: { until: notification } })),
    SEEN_AFTER,
  );
}

export function markRead(item: Item) {
  if (item.is_read) return;
  const { notification } = item;
  list.add({ ...item, is_seen: true, is_read: true }, true);
  void attempt(() => call('put', '/v2/me/notifications/{notification}/read', { path: { notification } }));
}

export const markAllRead = () =>
  attempt(async () => {
    await call('put', '/v2/me/notifications/read');
    mark(true, true);
  });

/** What was archived last, as long as that can be undone. The server is told when it no longer can. */
export const archived = signal<Item | null>(null);
let ending = 0;

export function archive(item: Item) {
  finishArchiving();
  archived.value = item;
  ending = setTimeout(finishArchiving, UNDO_WITHIN);
}

export function undoArchiving() {
  clearTimeout(ending);
  archived.value = null;
}

function finishArchiving() {
  const item = archived.value;
  if (!item) return;
  undoArchiving();
  const { notification } = item;
  list.remove(notification);
  void attempt(() => call('delete', '/v2/me/notifications/{notification}', { path: { notification } }));
}
addEventListener('pagehide', finishArchiving);
