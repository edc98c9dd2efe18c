import { useSignal } from '@preact/signals';
import { useLayoutEffect, useRef } from 'preact/hooks';
import type { History } from 'roost-sdk';

/** This near to the end, the list follows new messages. */
const END_PIXELS = 48;
/** This near to the top, earlier messages are read. */
const TOP_PIXELS = 400;

/**
 * Scrolls a list of messages. It opens at the sought or the first unread one, follows new ones while it is at its end,
 * and otherwise keeps what one reads in place. `onSeen` gets the last message on the screen, only while the page is visible.
 */
export function useScroll(history: History, onSeen: (seq: number) => void) {
  const element = useRef<HTMLDivElement>(null);
  const isAtEnd = useSignal(true);
  const state = useRef({ isOpened: false, top: 0, anchor: null as HTMLElement | null, anchorTop: 0, onSeen }).current;
  state.onSeen = onSeen;

  /** Runs after everything that may have moved the list or its rows. */
  const settle = () => {
    const list = element.current;
    if (!list || history.from.peek() === null) return;
    const end = list.scrollHeight - list.clientHeight;
    const unread = state.isOpened ? null : list.querySelector<HTMLElement>('.divider.new');
    const sought = state.isOpened ? null : list.querySelector<HTMLElement>('.is-sought');
    state.isOpened = true;
    // A list that shrinks moves up too, but only as far as its end.
    const hasMovedUp = list.scrollTop < Math.min(state.top, end) - 1;
    const shift = state.anchor?.isConnected ? state.anchor.offsetTop - state.anchorTop : 0;
    if (sought) list.scrollTop = sought.offsetTop - list.clientHeight / 3;
    else if (unread) list.scrollTop = unread.offsetTop;
    else if (isAtEnd.peek() && !hasMovedUp) list.scrollTop = end;
    else if (shift) list.scrollTop += shift;
    const hasMovedDown = list.scrollTop > state.top;
    isAtEnd.value = end - list.scrollTop <= (hasMovedDown ? END_PIXELS : 1);

    const rows = [...list.querySelectorAll<HTMLElement>('[data-seq]')];
    state.top = list.scrollTop;
    state.anchor = rows.findLast((it) => it.offsetTop < state.top + list.clientHeight) ?? null;
    state.anchorTop = state.anchor?.offsetTop ?? 0;
    if (state.anchor && !document.hidden) state.onSeen(Number(state.anchor.dataset['seq']));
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
  const toEnd = () => {
    element.current!.scrollTop = element.current!.scrollHeight;
    settle();
  };
  return { element, isAtEnd: isAtEnd.value, onScroll: settle, toEnd };
}
