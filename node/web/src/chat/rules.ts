// Rules of chat that need no browser: read positions, roles, mentions.
import { hasRole } from 'roost-sdk';
import { isImeKey } from '../parts/ime';
import type { Conversation, Role } from './types';

/** The read position after seeing some messages of a thread: it passes no message outside of the thread. */
export const readInThread = (read: number, seen: readonly number[]) =>
  seen.reduce((position, seq) => (seq === position + 1 ? seq : position), read);

export const canWrite = (it: Conversation) => hasRole(it, it.is_read_only ? 'admin' : 'member');

export const canPin = (it: Conversation) => it.kind === 'direct' || hasRole(it, 'admin');

export type MemberAction = 'member' | 'admin' | 'owner' | 'remove' | 'ban' | 'unban';

/** What a user with the role `own` may do with another one. */
export function memberActions(own: Role, role: Role): MemberAction[] {
  if (!hasRole({ role: own }, 'admin') || hasRole({ role }, own)) return [];
  if (role === 'banned') return ['unban'];
  if (own !== 'owner' || role === 'invited') return ['remove', 'ban'];
  return [role === 'admin' ? 'member' : 'admin', 'owner', 'remove', 'ban'];
}

/** The beginning of the handle that a text ends with, behind its `@`. */
export const begunMention = (text: string) => /(?<![\w@#/&])@(\w{0,30})$/.exec(text)?.[1]?.toLowerCase() ?? null;

/** Whether a key sends: Enter, unless it breaks the line or confirms a syllable of an input method. */
export const isSendKey = (event: KeyboardEvent) => event.key === 'Enter' && !event.shiftKey && !isImeKey(event);

/** The categories in alphabetical order, each with its conversations by name: new messages do not move them. */
export function byCategory(all: readonly Conversation[]) {
  const { compare } = new Intl.Collator(undefined, { numeric: true });
  const sorted = all.toSorted((one, other) => compare(one.name ?? '', other.name ?? ''));
  const names = [...new Set(all.flatMap((it) => it.category ?? []))].sort(compare);
  return names.map((name) => [name, sorted.filter((it) => it.category === name)] as const);
}
