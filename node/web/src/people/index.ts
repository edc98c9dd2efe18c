// What users are called, who are known by their ids.
import { type Signal, signal } from '@preact/signals';
import { isPassing, type Post } from 'roost-sdk';
import { call } from '../api/client';
import { me } from '../state';
import type { Person as Listed } from './types';

export type Person = Pick<Listed, 'user' | 'handle'> & {
  /** `null` is none; posts of a user's own page do not tell it. */
  display_name?: string | null | undefined;
  /** Posts do not tell it. */
  is_locked?: boolean | undefined;
  /** The file with their picture. `null` is none; posts of a user's own page do not tell it. */
  avatar?: string | null | undefined;
};
type Author = Pick<Post, 'author' | 'handle'> & Pick<Person, 'display_name' | 'avatar'>;

const ASKED_MAX = 100; // Users of one request.
const AGAIN_AFTER = 2_000;
const FIELDS = ['handle', 'display_name', 'is_locked', 'avatar'] as const;

const people = new Map<string, Signal<Person | null>>();
/** Whom the server was asked about, and who wait for that. */
const asked = new Set<string>();
let waiting: string[] = [];

const known = (user: string) => {
  const person = people.get(user) ?? signal<Person | null>(null);
  people.set(user, person);
  return person;
};

/** Posts tell who has written them. */
export const learn = (posts: readonly Author[]) =>
  learnPeople(posts.map(({ author, ...told }) => ({ ...told, user: author })));

/** Takes over what lists tell of people. */
export function learnPeople(listed: readonly Person[]) {
  for (const told of listed) {
    const person = known(told.user);
    const old = person.peek();
    const { user, handle, display_name = old?.display_name, is_locked = old?.is_locked, avatar = old?.avatar } = told;
    const next: Person = { user, handle, display_name, is_locked, avatar };
    // What is the same is not drawn again.
    if (!old || FIELDS.some((it) => old[it] !== next[it])) person.value = next;
  }
}

/** What is known of a user, or `null` until the server has told it. */
export function personOf(user: string): Person | null {
  const person = known(user).value;
  if (person?.display_name === undefined) askFor(user);
  return person;
}

/** Whether the own account is locked. It counts as open until the server has told it. */
export function isOwnLocked() {
  if (!me.value) return false;
  const isLocked = known(me.value.user).value?.is_locked;
  if (isLocked === undefined) askFor(me.value.user);
  return isLocked === true;
}

function askFor(user: string) {
  if (asked.has(user)) return;
  if (!waiting.length) setTimeout(askAll);
  waiting.push(user);
  asked.add(user);
}

/** What is known of a user, without a request to the server. */
export const knownPerson = (user: string) => people.get(user)?.peek() ?? null;

/** The user's handle, or `null` until the server has told it. */
export const handleOf = (user: string) => personOf(user)?.handle ?? null;

/** Asks for all who have come up since, at once. */
async function askAll() {
  const users = waiting;
  waiting = [];
  for (let at = 0; at < users.length; at += ASKED_MAX) {
    const ids = users.slice(at, at + ASKED_MAX);
    try {
      const told = me.value ? (await call('get', '/v2/users', { query: { ids: ids.join() } })).items : await each(ids);
      learnPeople(told.map((it) => ({ ...it, display_name: it.display_name ?? null, avatar: it.avatar ?? null })));
    } catch (error) {
      if (!isPassing(error)) continue;
      for (const it of ids) asked.delete(it);
      setTimeout(() => ids.forEach(personOf), AGAIN_AFTER);
    }
  }
}

/** Visitors may read profiles only one by one. Users who are gone are left out. */
async function each(users: readonly string[]) {
  const read = (user: string) =>
    call('get', '/v2/users/{user}', { path: { user } }).catch((error: unknown) => {
      if (isPassing(error)) throw error;
      return [];
    });
  return (await Promise.all(users.map(read))).flat();
}
