// How many notifications are unread: the same number in every tab and on every device.
import { signal } from '@preact/signals';
import { isPassing } from 'roost-sdk';
import { call, follow } from '../api/client';
import { me } from '../state';

export const unread = signal(0);

const AGAIN_AFTER = 3_000;
let stop = () => {};

/** Begins with the account that is logged in now. */
export function countUnread() {
  stop();
  stop = () => {};
  unread.value = 0;
  if (!me.value) return;
  stop = follow(`notifications:${me.value.user}`, {
    onNews: (news) => {
      if ('counts' in news) unread.value = news.counts.unread;
    },
    onGap: read,
  });
}

async function read() {
  const asked = me.value?.user;
  try {
    const counts = await call('get', '/v2/me/notifications', { query: { limit: 1 } });
    // Another user may have logged in meanwhile.
    if (me.value?.user === asked) unread.value = counts.unread;
  } catch (error) {
    if (isPassing(error)) setTimeout(read, AGAIN_AFTER);
  }
}
