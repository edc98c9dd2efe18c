import { useSignal } from '@preact/signals';
import { useLayoutEffect, useRef } from 'preact/hooks';
import type { History } from 'roost-sdk';

/** This near to the end, the list follows new messages. */
const END_PIXELS = 48;
/** This near to the top, earlier messages are read. */
const TOP_PIXELS = 400;

const seqOf = (row: HTMLElement) => Number(row.dataset['seq']);

/**
 * Scrolls a list of messages. It opens at the sought or the first unread one, follows new ones while it is at its end,
 * and otherwise keeps what one reads in place. By itself it moves no unseen message off a visible screen.
 *
 * `onSeen` gets the last message on the screen, only while the page is visible, and only once the reader has been at the
 * first message behind `read`. Until then `hasSkipped` holds.
 */
export function useScroll(history: History, read: number, onSeen: (seq: number) => void) {
  const element = useRef<HTMLDivElement>(null);
  const isAtEnd = useSignal(true);
  const state = useRef({ isOpened: false, top: 0, anchor: null as HTMLElement | null, anchorTop: 0, onSeen }).current;
  state.onSeen = onSeen;
  const hasSkipped = useSignal(false);
  const progress = useRef({ seen: read, isReached: false }).current;
  progress.seen = Math.max(progress.seen, read);

  /** Runs after everything that may have moved the list or its rows. */
  const settle = () => {
    const list = element.current;
    if (!list || history.from.peek() === null) return;
    const end = list.scrollHeight - list.clientHeight;
    const rows = [...list.querySelectorAll<HTMLElement>('[data-seq]')];
    const isLoaded = Boolean(history.thread) || history.from.peek()! <= progress.seen + 1;
    const isUnseen = (it: HTMLElement) => seqOf(it) > progress.seen && !it.matches('.is-own, :has(.is-deleted)');
    const unseen = isLoaded ? rows.find(isUnseen) : undefined;
    const unread = state.isOpened ? null : list.querySelector<HTMLElement>('.divider.new');
    const sought = state.isOpened ? null : list.querySelector<HTMLElement>('.is-sought');
    state.isOpened = true;
    // A list that shrinks moves up too, but only as far as its end.
    const hasMovedUp = list.scrollTop < Math.min(state.top, end) - 1;
    const shift = state.anchor?.isConnected ? state.anchor.offsetTop - state.anchorTop : 0;
    if (sought) list.scrollTop = sought.offsetTop - list.clientHeight / 3;
    else if (unread) list.scrollTop = unread.offsetTop;
    else if (isAtEnd.peek() && !hasMovedUp) {
      const isStopped = unseen && !document.hidden && progress.isReached;
      list.scrollTop = isStopped ? Math.min(unseen.offsetTop, end) : end;
    } else if (shift) list.scrollTop += shift;
    const hasMovedDown = list.scrollTop > state.top;
    isAtEnd.value = end - list.scrollTop <= (hasMovedDown ? END_PIXELS : 1);

    state.top = list.scrollTop;
    state.anchor = rows.findLast((it) => it.offsetTop < state.top + list.clientHeight) ?? null;
    state.anchorTop = state.anchor?.offsetTop ?? 0;
    const isAbove = unseen && unseen.offsetTop + unseen.offsetHeight <= state.top;
    progress.isReached = isLoaded && (progress.isReached || !isAbove);
    hasSkipped.value = !progress.isReached;
    if (state.anchor && progress.isReached && !document.hidden) {
      progress.seen = Math.max(progress.seen, seqOf(state.anchor));
      state.onSeen(seqOf(state.anchor));
    }
    if (state.top < TOP_PIXELS) history.readEarlier();
    else if (isAtEnd.peek()) history.trim();
  };

  useLayoutEffect(settle);
  useLayoutEffect(() => {
    const watcher = new ResizeObserver(() => requestAnimationFrame(settle));
    watcher.observe(element.current!);
    watcher.observe(element.current!.firstElementChild!);
    document.addEventListener('visibilitychange', settle);
    return () => {
      watcher.disconnect();
      document.removeEventListener('visibilitychange', settle);
    };
  }, []);
  /** The reader chooses to pass over what is unread. */
  const toEnd = () => {
    progress.seen = Math.max(progress.seen, history.messages.peek().at(-1)?.seq ?? 0);
    element.current!.scrollTop = element.current!.scrollHeight;
    settle();
  };
  return { element, isAtEnd: isAtEnd.value, hasSkipped: hasSkipped.value, onScroll: settle, toEnd };
}
