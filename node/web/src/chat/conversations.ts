// The user's conversations with their unread counts, kept up to date on every page.
import { computed, signal } from '@preact/signals';
import type { Conversations, PendingMessage } from 'roost-sdk';
import { go } from '../address';
import { call, roost } from '../api/client';
import { draft } from '../drafts';
import { me } from '../state';

const current = signal<Conversations | null>(null);

/** Begins with the account that is logged in now. */
export function watchConversations() {
  if (current.value?.user === me.value?.user) return;
  current.value?.close();
  current.value = me.value ? roost.chat(me.value, unsentStorage()) : null;
}

/** Keeps unsent messages with the drafts. */
function unsentStorage() {
  const all = draft<readonly PendingMessage[]>('chat outbox', []);
  const setItem = (_: string, text = '[]') => {
    all.value = JSON.parse(text);
  };
  return { getItem: () => JSON.stringify(all.peek()), setItem, removeItem: setItem };
}

/** The conversations of the account, for pages that need one. */
export const conversations = () => current.value!;

export const unreadInChat = computed(() => current.value?.unread.value ?? 0);

/** Goes to the direct conversation with a user. */
export async function openDirect(user: string) {
  const { conversation } = await call('put', '/v2/me/conversations/{user}', { path: { user } });
  go(`/chat/${conversation}`);
}

/** Leaves a conversation or declines an invitation, and goes to the list. */
export async function leave(conversation: string) {
  const all = conversations();
  await call('delete', '/v2/conversations/{conversation}/members/{user}', { path: { conversation, user: all.user } });
  all.refresh(conversation);
  go('/chat');
}
