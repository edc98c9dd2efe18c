// The lists of people that were seen, so that going back shows them as they were.
import { LiveList } from 'roost-sdk';
import { call } from '../api/client';
import { leaveRow } from '../parts/focus';
import { me } from '../state';
import { learnPeople } from '.';
import type { PeoplePage, Person } from './types';

export type People = LiveList<Person>;

const PAGE = 50;
const LISTS_MAX = 20;
const lists = new Map<string, People>();

type Read = (query: { limit: number; cursor?: string }) => Promise<PeoplePage>;

function peopleOf(name: string, read: Read): People {
  const key = `${me.value?.user} ${name}`;
  const list =
    lists.get(key) ??
    new LiveList<Person>({
      read: async (cursor) => {
        const { items: users, next } = await read({ limit: PAGE, ...(cursor !== null && { cursor: String(cursor) }) });
        learnPeople(users);
        return { items: users, next };
      },
      keyOf: (it) => it.user,
    });
  // The one used last is the last to be forgotten.
  lists.delete(key);
  lists.set(key, list);
  const [oldest] = lists.keys();
  if (lists.size > LISTS_MAX && oldest) lists.delete(oldest);
  return list;
}

export const followersOf = (user: string) =>
  peopleOf(`followers ${user}`, (query) => call('get', '/v2/users/{user}/followers', { path: { user }, query }));
export const followedBy = (user: string) =>
  peopleOf(`following ${user}`, (query) => call('get', '/v2/users/{user}/following', { path: { user }, query }));
export const reactorsOf = (user: string, post: string, reaction: 'like' | 'share') =>
  peopleOf(`${reaction} ${post}`, (query) =>
    call('get', '/v2/users/{user}/posts/{post}/reactions/{reaction}', { path: { user, post, reaction }, query }),
  );
export const requests = () => peopleOf('requests', (query) => call('get', '/v2/me/follow-requests', { query }));
export const blocked = () => peopleOf('blocked', (query) => call('get', '/v2/me/blocks', { query }));
export const muted = () => peopleOf('muted', (query) => call('get', '/v2/me/mutes', { query }));
export const membersOf = (list: string) =>
  peopleOf(`list ${list}`, (query) => call('get', '/v2/me/lists/{list}/members', { path: { list }, query }));

/** Takes a user out of a list at once, and puts them back when the server refuses it. */
export async function takeOut(list: People, user: string, work: () => Promise<unknown>) {
  const at = list.items.value.findIndex((it) => it.user === user);
  const person = list.items.value[at];
  leaveRow(user);
  list.remove(user);
  try {
    await work();
  } catch (error) {
    if (person) list.items.value = list.items.value.toSpliced(at, 0, person);
    throw error;
  }
}
