// Previews of links, read once for all cards.
import { type Signal, signal } from '@preact/signals';
import { pause, Refusal } from 'roost-sdk';
import { call } from '../api/client';
import { me } from '../state';

type Preview = Awaited<ReturnType<typeof get>>;

/** The oldest entry gives way. */
const ENTRIES_MAX = 300;
/** Between polls. Together they outlast the 20 seconds that a page and its picture each have. */
const PAUSES_MS = [500, 1_000, 2_000, 4_000, 8_000, 15_000, 15_000];

const entries = new Map<string, Signal<Preview | null>>();
let isOff = false;

// Visitors cannot have a link fetched, so a log-in asks again.
const keyOf = (url: string) => `${Boolean(me.peek())} ${url}`;
const get = (url: string) => call('get', '/v2/previews', { query: { url }, retry: false });

export const cachedPreview = (url: string) => entries.get(keyOf(url));

/** Starts to read a preview, unless that was done. The signal stays null if there is nothing to show. */
export function loadPreview(url: string) {
  const cached = cachedPreview(url);
  if (cached) return cached;
  const entry = signal<Preview | null>(null);
  entries.set(keyOf(url), entry);
  if (entries.size > ENTRIES_MAX) entries.delete(entries.keys().next().value!);
  read(url).then(
    (preview) => {
      entry.value = preview;
    },
    (error) => {
      isOff ||= error instanceof Refusal && error.code === 'previews_off';
    },
  );
  return entry;
}

async function read(url: string) {
  if (isOff) return null;
  let preview = await get(url).catch((error) => {
    if (!(error instanceof Refusal && error.code === 'preview_unknown' && me.peek())) throw error;
    return call('post', '/v2/previews', { body: { url }, key: null, retry: false });
  });
  for (const time of PAUSES_MS) {
    if (preview.state !== 'fetching') break;
    await pause(time);
    if (isOff) return null;
    preview = await get(url);
  }
  return preview.state === 'ready' ? preview : null;
}
