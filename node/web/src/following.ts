// Whom one follows, on whatever device one begins or ceases to.
import { signal } from '@preact/signals';
import { isPassing } from 'roost-sdk';
import { call, follow as listen } from './api/client';
import { learnPeople } from './people';
import { forgetRelations, readRelation, relationOf } from './people/relation';
import type { Person } from './people/types';
import { me } from './state';

/** The users whom one follows, the latest first. `null`: not known yet. */
export const following = signal<readonly string[] | null>(null);

const PAGE = 100;
const AGAIN_AFTER = 3_000;
let stop = () => {};

export function loadFollowing() {
  stop();
  stop = () => {};
  following.value = null;
  forgetRelations();
  if (!me.value) return;
  stop = listen(`follows:${me.value.user}`, {
    onNews: (news) => ('followed' in news ? add(news.followed.user) : remove(news.unfollowed.user)),
    onGap: readAll,
  });
  void readAll();
}

async function readAll() {
  try {
    await readPages();
  } catch (error) {
    if (isPassing(error)) setTimeout(readAll, AGAIN_AFTER);
  }
}

async function readPages() {
  const asked = me.value?.user;
  const found: Person[] = [];
  let cursor: string | null | undefined;
  do {
    const page = await call('get', '/v2/me/following', { query: { limit: PAGE, ...(cursor && { cursor }) } });
    found.push(...page.items);
    learnPeople(page.items);
    cursor = page.next;
  } while (cursor);
  // Another user may have logged in meanwhile.
  if (me.value?.user !== asked) return;
  following.value = found.sort((one, other) => (other.since ?? '').localeCompare(one.since ?? '')).map((it) => it.user);
}

const remove = (user: string) => {
  following.value = (following.value ?? []).filter((it) => it !== user);
};
const add = (user: string) => {
  following.value = [user, ...(following.value ?? []).filter((it) => it !== user)];
};

/** Follows a user, or asks to, where they decide who does. */
export async function follow(user: string) {
  await call('put', '/v2/me/following/{user}', { path: { user } });
  // They may have decided so since their name was read.
  if ((await readRelation(user)).is_following) add(user);
}

/** Ceases to follow a user, or to ask for it. */
export async function unfollow(user: string) {
  await call('delete', '/v2/me/following/{user}', { path: { user } });
  remove(user);
  const relation = relationOf(user);
  if (relation.value) relation.value = { ...relation.value, is_following: false, is_requested: false };
}
