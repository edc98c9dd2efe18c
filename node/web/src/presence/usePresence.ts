import { useSignal } from '@preact/signals';
import { useEffect } from 'preact/hooks';
import { followOnly, newer, type Schemas } from 'roost-sdk';
import { call, follow } from '../api/client';

export type Presence = Schemas['UserPresence'];

/** Users of one request. */
const USERS_MAX = 100;
/** Users of one list whose changes come live: a socket has 128 subscriptions. */
const FOLLOWED_MAX = 30;
/** No channel tells that one may see a user now, or no longer. */
const READ_EVERY_MS = 30_000;
/** Subscriptions that begin within this time share a request. */
const GATHER_MS = 200;

/** The presence of the first users of a list, as far as one may see it. */
export function usePresence(users: readonly string[]): ReadonlyMap<string, Presence> {
  const known = useSignal(new Map<string, Presence>());
  const wanted = users.slice(0, USERS_MAX);
  const ids = wanted.toSorted().join();
  useEffect(() => {
    if (!ids) return;
    const followed = new Map<string, () => void>();
    let timer: number | undefined;
    let isOver = false;
    const latest = (told: Presence) => newer(known.value.get(told.user), told);
    const onNews = (told: Presence) => {
      known.value = new Map(known.value).set(told.user, latest(told));
    };
    const readIn = (ms: number) => {
      clearTimeout(timer);
      timer = setTimeout(read, ms);
    };
    const read = async () => {
      readIn(READ_EVERY_MS);
      // Without an answer no presence is shown, until the next one.
      const told = await call('get', '/v2/presence', { query: { ids } }).catch(() => ({ items: [] }));
      if (isOver) return;
      known.value = new Map(told.items.map((it) => [it.user, latest(it)]));
      const visible = wanted.filter((it) => known.value.has(it)).slice(0, FOLLOWED_MAX);
      followOnly(followed, visible, (user) => follow(`presence:${user}`, { onNews, onGap: () => readIn(GATHER_MS) }));
    };
    void read();
    return () => {
      isOver = true;
      clearTimeout(timer);
      for (const stop of followed.values()) stop();
    };
  }, [ids]);
  return known.value;
}
