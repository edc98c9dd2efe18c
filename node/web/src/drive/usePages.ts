import { signal } from '@preact/signals';
import { useEffect, useMemo } from 'preact/hooks';

export type Paging = { next?: string | null };
export type Pages<Page extends Paging> = ReturnType<typeof pagesOf<Page>>;
type Read<Page> = (query: { cursor?: string; limit: number }) => Promise<Page>;

const PAGE_ITEMS = 100;

/** Reads a list by cursor, again whenever `key` changes. `reload` reads all pages that are shown. */
export function usePages<Page extends Paging>(read: Read<Page>, key = '') {
  const pages = useMemo(() => pagesOf(read), [key]);
  useEffect(() => void pages.reload(), [pages]);
  return pages;
}

function pagesOf<Page extends Paging>(read: Read<Page>) {
  const pages = signal<Page[] | null>(null);
  const error = signal<unknown>(null);
  let queue = Promise.resolve();
  let isReloadQueued = false;
  // One read at a time, so that no answer replaces a newer one.
  const enqueue = (work: () => Promise<Page[]>) => {
    queue = queue.then(async () => {
      try {
        pages.value = await work();
        error.value = null;
      } catch (reason) {
        error.value = reason;
      }
    });
    return queue;
  };
  const extended = async (known: Page[]) => {
    const cursor = known.at(-1)?.next;
    return cursor ? [...known, await read({ cursor, limit: PAGE_ITEMS })] : known;
  };
  const readShown = async () => {
    isReloadQueued = false;
    let fresh: Page[] = [await read({ limit: PAGE_ITEMS })];
    for (let count = 1; count < (pages.peek()?.length ?? 0); count++) fresh = await extended(fresh);
    return fresh;
  };
  const reload = () => {
    if (isReloadQueued) return queue;
    isReloadQueued = true;
    return enqueue(readShown);
  };
  return { pages, error, reload, readMore: () => enqueue(() => extended(pages.peek() ?? [])) };
}
