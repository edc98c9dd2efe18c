// What a page of the console reads again and again, as long as it is shown.
import { useSignal } from '@preact/signals';
import { useEffect, useRef } from 'preact/hooks';

const PERIOD_MS = 2_000;

/**
 * Reads at once, every two seconds by default, and when `again` is called. What was read last stays when reading fails; `key`
 * tells what is read from all else.
 */
export function useWatched<Value>(key: string, read: () => Promise<Value>, periodMs = PERIOD_MS) {
  const [value, error, at] = [useSignal<Value | null>(null), useSignal<unknown>(null), useSignal(0)];
  const latest = useRef(read);
  latest.current = read;
  // Answers may come in another order than they were asked for.
  const [asked, answered] = [useRef(0), useRef(0)];
  const again = async () => {
    const number = ++asked.current;
    const isStale = () => number < answered.current;
    try {
      const news = await latest.current();
      if (isStale()) return;
      [value.value, error.value, at.value] = [news, null, Date.now()];
    } catch (reason) {
      if (isStale()) return;
      error.value = reason;
    }
    answered.current = number;
  };
  useEffect(() => {
    [value.value, error.value, answered.current] = [null, null, asked.current + 1];
    let timer = 0;
    let isOver = false;
    const look = async () => {
      if (!document.hidden) await again();
      if (!isOver) timer = window.setTimeout(look, periodMs);
    };
    void look();
    return () => {
      isOver = true;
      clearTimeout(timer);
    };
  }, [key]);
  return { value, error, at, again };
}

type Page = { next?: string | null };
/** The first pages of a list, one after the other. */
export async function readPages<P extends Page>(count: number, read: (cursor: string | null) => Promise<P>) {
  const pages = [await read(null)];
  while (pages.length < count && pages.at(-1)!.next) pages.push(await read(pages.at(-1)!.next!));
  return pages;
}
