// Typing notices and read positions of an open conversation: those of the others, and one's own.
import { useSignal } from '@preact/signals';
import { useEffect, useRef } from 'preact/hooks';
import { isPassing, pause } from 'roost-sdk';
import { call, follow } from '../api/client';
import { conversations } from './conversations';
import { useRoster } from './roster';
import type { ChatEvent, Conversation } from './types';

const TYPING_SHOWN_MS = 5_000;
const TYPING_EVERY_MS = 3_000;
const MARK_EVERY_MS = 1_000;
/** Enough for all members of a small conversation. */
const ROSTER_PAGES = 2;

/** The other members with their read positions, and those of them who are typing. Large conversations tell neither. */
export function useActivity({ conversation: id, is_large, peer }: Conversation) {
  const { users = [], load } = useRoster(id, 'members', is_large ? 1 : ROSTER_PAGES);
  const positions = useSignal<Record<string, number>>({});
  const typing = useSignal<readonly string[]>([]);
  useEffect(() => {
    if (is_large) return;
    const timers = new Map<string, number>();
    const noteRead = (user: string, seq: number) => {
      positions.value = { ...positions.value, [user]: Math.max(seq, positions.value[user] ?? 0) };
    };
    const endTyping = (user: string) => {
      clearTimeout(timers.get(user));
      typing.value = typing.value.filter((it) => it !== user);
    };
    const beginTyping = (user: string) => {
      endTyping(user);
      typing.value = [...typing.value, user];
      timers.set(user, setTimeout(endTyping, TYPING_SHOWN_MS, user));
    };
    const onEvent = ({ change, message }: ChatEvent) => {
      if (typeof change === 'string' || !('sent' in change) || !message?.author) return;
      endTyping(message.author.user);
      if (!message.thread) noteRead(message.author.user, message.seq);
    };
    const stops = [
      conversations().listen({ id, onEvent, onGap: () => {} }),
      follow(`activity:${id}`, {
        onNews: (news) => {
          if ('typing' in news) beginTyping(news.typing);
          if ('read' in news) noteRead(news.read.user, news.read.seq);
        },
        onGap: load,
      }),
    ];
    return () => {
      for (const stop of stops) stop();
    };
  }, [id, is_large]);
  const listed = users.filter((it) => it.profile.user !== conversations().user);
  // The other user of a direct conversation becomes a member with its next message, and no event tells of that.
  const members = peer && !listed.length ? [{ profile: peer, read: 0 }] : listed;
  const others = members.map(({ profile, read }) => ({
    ...profile,
    read: Math.max(read ?? 0, positions.value[profile.user] ?? 0),
  }));
  return { others, typing: others.filter((it) => typing.value.includes(it.user)) };
}

/** A function to call at each key that is typed. */
export function useTyping({ conversation, is_large }: Conversation) {
  const toldAt = useRef(Number.NEGATIVE_INFINITY);
  return () => {
    if (is_large || performance.now() - toldAt.current < TYPING_EVERY_MS) return;
    toldAt.current = performance.now();
    // A notice is of no use later, and sending tells what is wrong.
    call('post', '/v2/conversations/{conversation}/typing', {
      path: { conversation },
      key: null,
      retry: false,
    }).catch(() => {});
  };
}

/** A function that moves the user's read position, with at most one request a second, and why it was refused. */
export function useMarkRead(conversation: string) {
  const state = useRef({ wanted: 0, isBusy: false }).current;
  const error = useSignal<unknown>(null);
  const all = conversations();
  const isBehind = () => state.wanted > (all.known.value.get(conversation)?.counts?.read ?? state.wanted);
  const markRead = async (seq: number) => {
    if (seq <= state.wanted) return;
    state.wanted = seq;
    if (state.isBusy) return;
    state.isBusy = true;
    error.value = null;
    while (all === conversations() && isBehind() && !error.value) {
      try {
        const request = { path: { conversation }, body: { seq: state.wanted }, key: null };
        const counts = await call('put', '/v2/conversations/{conversation}/read', request);
        all.receive({ conversation, change: 'counts', counts });
      } catch (reason) {
        if (!isPassing(reason)) error.value = reason;
      }
      await pause(MARK_EVERY_MS);
    }
    state.isBusy = false;
  };
  return { markRead, error: error.value };
}
