// Hides live messages of blocked and muted users in large conversations, whose channel is the same for all members.
import { call } from '../api/client';
import { relationOf } from '../people/relation';
import type { Message } from './types';

const PAGE_USERS = 100;

/** Whom the user has blocked or muted. */
export async function readHidden(): Promise<ReadonlySet<string>> {
  const hidden = new Set<string>();
  for (const route of ['/v1/me/blocks', '/v1/me/mutes'] as const) {
    let cursor: string | null | undefined;
    do {
      const page = await call('get', route, { query: { limit: PAGE_USERS, ...(cursor && { cursor }) } });
      for (const it of page.users) hidden.add(it.user);
      cursor = page.next;
    } while (cursor);
  }
  return hidden;
}

/** A message as the history would have it. Blocks and mutes made in this tab count at once. */
export function screened(message: Message, hidden: ReadonlySet<string> | null): Message {
  if (!message.author) return message;
  const { user } = message.author;
  const relation = relationOf(user).peek();
  const isHidden = relation ? relation.is_blocked || relation.is_blocking || relation.is_muted : hidden?.has(user);
  return isHidden ? { ...message, state: 'hidden', body: '', mentions: [], files: [] } : message;
}
