// Rules of chat: merging by version, unread counts, roles.
import type { ChatEvent, Conversation, Message, Role } from '../types.js';

type Maybe<Value> = Value | null | undefined;

/** Of two copies the one with the higher version holds, whether it came live or over HTTP. */
export const newer = <Value extends { version: number }>(known: Maybe<Value>, told: Value) =>
  known && known.version > told.version ? known : told;

/** Merges two copies of a message. Only pages of the history have the reader's own reactions. */
export function mergeMessage(known: Maybe<Message>, told: Message): Message {
  const kept = newer(known, told);
  return { ...kept, own_reactions: kept.own_reactions ?? known?.own_reactions ?? told.own_reactions ?? null };
}

/** Notes in a message that the reader has given or taken back a reaction, on any device. */
export function withOwnReaction(message: Message, change: ChatEvent['change'], reader: string): Message {
  if (typeof change === 'string' || !('reacted' in change) || change.reacted.user !== reader) return message;
  const { emoji, is_given } = change.reacted;
  const others = message.own_reactions?.filter((it) => it !== emoji) ?? [];
  return { ...message, own_reactions: is_given ? [...others, emoji] : others };
}

/** Takes a message and counts into a conversation, unless it has later ones. */
export function advance(known: Conversation, message: Maybe<Message>, counts: Conversation['counts']): Conversation {
  if (!hasRole(known, 'member')) return known;
  const next = { ...known };
  if (counts) next.counts = newer(known.counts, counts);
  if (message && message.seq >= (known.latest?.seq ?? 0)) {
    next.latest = message.seq === known.latest?.seq ? newer(known.latest, message) : message;
    if (Date.parse(message.created_at) > Date.parse(known.active_at)) next.active_at = message.created_at;
  }
  return next;
}

/** Takes a conversation as it was read, with what has come live meanwhile. */
export const mergeConversation = (known: Maybe<Conversation>, told: Conversation) =>
  // Of equal versions the one just read holds: a block hides a message without changing it.
  advance(advance(told, known?.latest, known?.counts), told.latest, told.counts);

/** Unread messages. Those of a large conversation come without counts, and are added. Sending reads all, except in a thread. */
export function unreadOf({ counts, latest }: Conversation, reader: string) {
  if (!counts) return 0;
  if (!latest || latest.seq <= counts.last) return counts.unread;
  const unread = counts.unread + latest.seq - counts.last;
  if (latest.author?.user !== reader) return unread;
  return latest.thread ? unread - 1 : 0;
}

/** What a conversation adds to a badge of unread messages. */
export function badgeOf(conversation: Conversation, reader: string) {
  if (conversation.is_request) return 0;
  if (conversation.role === 'invited') return 1;
  return conversation.is_muted ? (conversation.counts?.mentions ?? 0) : unreadOf(conversation, reader);
}

/** Whether an event changes members or settings. It does not tell all of them. */
export const changesSetup = ({ change }: ChatEvent) =>
  typeof change === 'string' ? change === 'settings' : 'role' in change;

/** Whether a change gives the user a role that may read the messages. */
export const admits = (change: ChatEvent['change'], user: string) =>
  typeof change !== 'string' && 'role' in change && change.role.user === user && hasRole(change.role, 'member');

/** Whether the conversation has to be read again after an event. */
export function isOutdatedBy(known: Conversation, event: ChatEvent) {
  const { message, counts } = event;
  if (changesSetup(event) || !known.counts) return true;
  return !counts && message?.state === 'deleted' && message.seq > known.counts.read;
}

const ROLES: readonly Maybe<Role>[] = ['banned', 'invited', 'member', 'admin', 'owner'];

/** Whether a user has a role, or a higher one. */
export const hasRole = ({ role }: { role?: Maybe<Role> }, least: Role) => ROLES.indexOf(role) >= ROLES.indexOf(least);
