import { useSignal } from '@preact/signals';
import { useLayoutEffect } from 'preact/hooks';

/** Debounce of requests that follow a field, in milliseconds. */
export const TYPING_PAUSE_MS = 150;

/**
 * Reads again when `key` has changed and stayed the same for a pause; `null` clears the answer. The last answer stays
 * until the next one is there, and answers for earlier keys are dropped.
 */
export function useAnswer<Value>(key: string | null, read: () => Promise<Value>, pauseMs = TYPING_PAUSE_MS) {
  const [value, error] = [useSignal<Value | null>(null), useSignal<unknown>(null)];
  useLayoutEffect(() => {
    if (key === null) {
      value.value = error.value = null;
      return;
    }
    let isOver = false;
    const show = (answer: Value | null, reason: unknown) => {
      if (!isOver) [value.value, error.value] = [answer, reason];
    };
    const ask = () =>
      read().then(
        (it) => show(it, null),
        (reason) => show(null, reason),
      );
    const timer = setTimeout(ask, pauseMs);
    return () => {
      isOver = true;
      clearTimeout(timer);
    };
  }, [key]);
  return { value, error };
}
