// How many notifications are unread: the same number in every tab and on every device.
import { computed, signal } from '@preact/signals';
import { isPassing } from 'roost-sdk';
import { call, follow } from '../api/client';
import { me } from '../state';

const NONE = { unread: 0, unseen: 0 };
const counts = signal(NONE);
export const unread = computed(() => counts.value.unread);
/** How many have not been on the screen yet: the number on the bell. */
export const unseen = computed(() => counts.value.unseen);

const AGAIN_AFTER = 3_000;
let stop = () => {};

/** Begins with the account that is logged in now. */
export function countUnread() {
  stop();
  stop = () => {};
  counts.value = NONE;
  if (!me.value) return;
  stop = follow(`notifications:${me.value.user}`, {
    onNews: (news) => {
      if ('counts' in news) counts.value = news.counts;
    },
    onGap: read,
  });
}

async function read() {
  const asked = me.value?.user;
  try {
    const page = await call('get', '/v2/me/notifications', { query: { limit: 1 } });
    // Another user may have logged in meanwhile.
    if (me.value?.user === asked) counts.value = page;
  } catch (error) {
    if (isPassing(error)) setTimeout(read, AGAIN_AFTER);
  }
}
