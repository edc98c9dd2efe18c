// Previews of links, read once for each post or message.
import { type Signal, signal } from '@preact/signals';
import { pause, Refusal } from 'roost-sdk';
import { call } from '../api/client';
import { me } from '../state';

/** Readers with the same `context` share a preview, so only those of its post or message must know that. */
type Link = { url: string; context: string };
type Preview = Awaited<ReturnType<typeof get>>;

/** The oldest entry gives way. */
const ENTRIES_MAX = 300;
/** Between polls. Together they outlast the 20 seconds that a page and its picture each have. */
const PAUSES_MS = [500, 1_000, 2_000, 4_000, 8_000, 15_000, 15_000];

const entries = new Map<string, Signal<Preview | null>>();
let isOff = false;

// Visitors cannot have a link fetched, so a log-in asks again.
const keyOf = (link: Link) => `${Boolean(me.peek())} ${link.url} ${link.context}`;
const get = (link: Link) => call('get', '/v2/previews', { query: link, retry: false });

export const cachedPreview = (link: Link) => entries.get(keyOf(link));

/** Starts to read a preview, unless that was done. The signal stays null if there is nothing to show. */
export function loadPreview(link: Link) {
  const cached = cachedPreview(link);
  if (cached) return cached;
  const entry = signal<Preview | null>(null);
  entries.set(keyOf(link), entry);
  if (entries.size > ENTRIES_MAX) entries.delete(entries.keys().next().value!);
  read(link).then(
    (preview) => {
      entry.value = preview;
    },
    (error) => {
      isOff ||= error instanceof Refusal && error.code === 'previews_off';
    },
  );
  return entry;
}

async function read(link: Link) {
  if (isOff) return null;
  let preview = await get(link).catch((error) => {
    if (!(error instanceof Refusal && error.code === 'preview_unknown' && me.peek())) throw error;
    return call('post', '/v2/previews', { body: link, key: null, retry: false });
  });
  for (const time of PAUSES_MS) {
    if (preview.state !== 'fetching') break;
    await pause(time);
    if (isOff) return null;
    preview = await get(link);
  }
  return preview.state === 'ready' ? preview : null;
}
