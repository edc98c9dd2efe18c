// The user's lists of people.
import { call } from '../../api/client';
import { useLoaded } from '../../parts/useLoaded';
import type { UserList } from '../../people/types';

export type { UserList };

export const LIST_NAME_MAX = 100;

/** Reads all lists of the user: there are at most 50. */
export const useLists = () => useLoaded('lists', async () => (await call('get', '/v2/me/lists')).items);

export const createList = (name: string) => call('post', '/v2/me/lists', { body: { name } });

/** The lists among some that have a user. */
export async function listsWith(user: string, lists: readonly UserList[]) {
  const found = await Promise.all(lists.map((it) => hasMember(it.list, user)));
  return new Set(lists.filter((_, at) => found[at]).map((it) => it.list));
}

const PAGE = 100;

async function hasMember(list: string, user: string) {
  let cursor: string | null | undefined;
  do {
    const query = { limit: PAGE, ...(cursor && { cursor }) };
    const page = await call('get', '/v2/me/lists/{list}/members', { path: { list }, query });
    if (page.items.some((it) => it.user === user)) return true;
    cursor = page.next;
  } while (cursor);
  return false;
}

export const putMember = (list: string, user: string, isIn: boolean) =>
  call(isIn ? 'put' : 'delete', '/v2/me/lists/{list}/members/{user}', { path: { list, user } });
