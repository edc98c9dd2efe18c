// Whole listings of folders. The server pages by name, so every other order needs all pages.
import { signal } from '@preact/signals';
import { useMemo } from 'preact/hooks';
import { Refusal } from 'roost-sdk';
import { call } from '../api/client';
import { COLUMNS, type Entry, isSamePath, type Location, type Order, type Role, withChanges } from './rules';
import { usePages } from './usePages';

type Listing = { items: Entry[]; role: Role; changes?: string | null; next?: string | null };

/** How folders are shown. The browser remembers it. */
export const isGrid = signal(localStorage.getItem('drive-layout') === 'grid');
export const order = signal<Order>({
  by: COLUMNS.find((it) => it === localStorage.getItem('drive-order')) ?? 'name',
  isDescending: localStorage.getItem('drive-descending') === 'true',
});
isGrid.subscribe((it) => localStorage.setItem('drive-layout', it ? 'grid' : 'list'));
order.subscribe(({ by, isDescending }) => {
  localStorage.setItem('drive-order', by);
  localStorage.setItem('drive-descending', String(isDescending));
});

/** The entries of the last folder, through which a preview steps, and the last entry that was open. */
export const visited: { entries: readonly Entry[]; entry?: string | undefined } = { entries: [] };

/** All entries of a folder as one page. `reload` updates a long listing from the changes. */
export function useListing(at: Location) {
  const cache = useMemo<{ known: Listing | null }>(() => ({ known: null }), [at.path]);
  return usePages(async () => {
    const first = await call('get', '/v2/drive/entries', { query: at });
    const rest = (first.next && cache.known && (await updated(at, cache.known))) || (await completed(at, first));
    cache.known = { ...first, ...rest, next: null };
    return cache.known;
  }, at.path);
}

async function completed(at: Location, first: Listing) {
  // An entry that is renamed meanwhile may be on two pages.
  const found = new Map<string, Entry>();
  for (let page = first; ; ) {
    for (const it of page.items) found.set(it.entry, it);
    if (!page.next) return { items: [...found.values()] };
    page = await call('get', '/v2/drive/entries', { query: { ...at, cursor: page.next } });
  }
}

/** Nothing if the folder has to be listed again. */
async function updated(at: Location, { items, changes: cursor }: Listing) {
  if (!cursor) return null;
  try {
    const { items: changes, next, has_more } = await call('get', '/v2/drive/changes', { query: { ...at, cursor } });
    if (has_more || changes.some((it) => isSamePath(it.path, at.path))) return null;
    return { items: withChanges(items, at.path, changes), changes: next };
  } catch (error) {
    if (error instanceof Refusal && error.status === 410) return null;
    throw error;
  }
}
