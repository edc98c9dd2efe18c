// What there is between the user and others: requests, blocks and mutes. A change shows at once, and is taken back when the
// server refuses it. Whom one follows is in following.ts.
import { type Signal, signal } from '@preact/signals';
import { call } from '../api/client';
import { forgetLists, hiddenUsers } from '../posts/lists';
import type { Relation } from './types';

const NOTHING: Relation = {
  is_following: false,
  is_requested: false,
  is_follower: false,
  has_requested: false,
  is_blocked: false,
  is_blocking: false,
  is_muted: false,
};
const known = new Map<string, Signal<Relation | null>>();

/** `null` until the server has told it. */
export function relationOf(user: string): Signal<Relation | null> {
  const found = known.get(user) ?? signal<Relation | null>(null);
  known.set(user, found);
  return found;
}

export const forgetRelations = () => {
  known.clear();
  hiddenUsers.value = [];
};

export async function readRelation(user: string) {
  const told = await call('get', '/v2/users/{user}/relationship', { path: { user } });
  relationOf(user).value = told;
  return told;
}

/** Shows a change while the server makes it. */
export async function change(user: string, part: Partial<Relation>, work: () => Promise<unknown>) {
  const state = relationOf(user);
  const before = state.value;
  state.value = { ...NOTHING, ...before, ...part };
  try {
    await work();
  } catch (error) {
    state.value = before;
    throw error;
  }
}

/** Whom one does not want to see: their posts come and go everywhere. */
const hide = (kind: 'blocks' | 'mutes', field: 'is_blocked' | 'is_muted') => (user: string, isOn: boolean) =>
  change(user, { [field]: isOn }, async () => {
    await call(isOn ? 'put' : 'delete', `/v2/me/${kind}/{user}`, { path: { user } });
    const { is_muted, is_blocked } = relationOf(user).value ?? NOTHING;
    const others = hiddenUsers.value.filter((it) => it !== user);
    hiddenUsers.value = is_muted || is_blocked ? [...others, user] : others;
    if (!isOn) forgetLists();
  });

export const block = hide('blocks', 'is_blocked');
export const mute = hide('mutes', 'is_muted');

export const removeFollower = (user: string) =>
  change(user, { is_follower: false }, () => call('delete', '/v2/me/followers/{user}', { path: { user } }));
