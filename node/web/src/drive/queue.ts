// The queue of uploads. It goes on while other pages of the app are open.
import { computed, type Signal, signal } from '@preact/signals';
import { call, type Problem, refusalOf, Unreachable } from '../api/client';
import { me } from '../state';
import { contentAddress, type Entry, isSamePath, join, type Location } from './rules';

/** A file, or without one an empty folder. `base`: the revision that it replaces. */
export type Source = { path: string; read?: () => Promise<File>; base?: string };
export type Upload = Source & { id: number; at: Location; part: Signal<number> };
/** An upload that has failed, or has become the conflicted copy `copy`. */
export type Notice = { upload: Upload; error?: unknown; copy?: string };

const RUNNING_MAX = 3;

let waiting: Upload[] = [];
let lastId = 0;
let stop = new AbortController();
export const running = signal<Upload[]>([]);
export const notices = signal<Notice[]>([]);
export const counts = signal({ stored: 0, total: 0 });

export function upload(folder: Location, sources: readonly Source[]) {
  const isIdle = !running.value.length && !notices.value.length;
  const { stored, total } = isIdle ? { stored: 0, total: 0 } : counts.value;
  counts.value = { stored, total: total + sources.length };
  for (const it of sources) {
    waiting.push({ ...it, id: ++lastId, at: { ...folder, path: join(folder.path, it.path) }, part: signal(0) });
  }
  startNext();
}

export function retry(failed: Notice) {
  notices.value = notices.value.filter((it) => it !== failed);
  failed.upload.part.value = 0;
  waiting.push(failed.upload);
  startNext();
}

/** Cancels what is not stored yet, and forgets the rest. */
export function clear() {
  stop.abort();
  stop = new AbortController();
  waiting = [];
  running.value = [];
  notices.value = [];
  counts.value = { stored: 0, total: 0 };
}

// No file goes into the drive of the next account.
computed(() => me.value?.user).subscribe(clear);
addEventListener('beforeunload', (event) => {
  if (running.value.length) event.preventDefault();
});

function startNext() {
  const next = waiting.splice(0, RUNNING_MAX - running.value.length);
  running.value = [...running.value, ...next];
  for (const it of next) void run(it, stop.signal);
}

async function run(upload: Upload, signal: AbortSignal) {
  const notice = await store(upload, signal).then(
    (it): Notice | null => (isSamePath(it.path, upload.at.path) ? null : { upload, copy: it.name }),
    (error): Notice => ({ upload, error }),
  );
  if (signal.aborted) return;
  if (notice) notices.value = [...notices.value, notice];
  if (!notice?.error) counts.value = { ...counts.value, stored: counts.value.stored + 1 };
  running.value = running.value.filter((it) => it !== upload);
  startNext();
}

async function store({ at, read, base, part }: Upload, signal: AbortSignal): Promise<Entry> {
  if (!read) return call('post', '/v1/drive/folders', { body: at, key: null });
  const file = await read();
  signal.throwIfAborted();
  const modified_at = new Date(Math.max(0, file.lastModified)).toISOString();
  // Only this kind of request tells how much has been sent.
  const request = new XMLHttpRequest();
  const abort = () => request.abort();
  request.open('PUT', contentAddress(at, { modified_at, ...(base && { base }) }));
  request.responseType = 'json';
  request.upload.onprogress = ({ loaded, total }) => {
    part.value = total ? loaded / total : 1;
  };
  signal.addEventListener('abort', abort);
  await new Promise((resolve) => {
    request.onloadend = resolve;
    request.send(file);
  });
  signal.removeEventListener('abort', abort);
  const { status, response } = request;
  if (status === 201 && response) return response as Entry;
  throw response ? refusalOf(status, response as Problem) : new Unreachable(String(status));
}

export const sourceOf = (file: File): Source => ({ path: file.name, read: async () => file });

/** What was dropped, with all that is below folders. To be called during the event: its items end with it. */
export async function droppedIn({ items }: DataTransfer): Promise<Source[]> {
  const found = [...items].map((item) => {
    const [entry, file] = [item.webkitGetAsEntry(), item.getAsFile()];
    if (entry) return sourcesOf(entry);
    return file ? [sourceOf(file)] : [];
  });
  return (await Promise.all(found)).flat();
}

async function sourcesOf(entry: FileSystemEntry): Promise<Source[]> {
  const path = entry.fullPath;
  if (entry.isFile) return [{ path, read: () => new Promise((...to) => (entry as FileSystemFileEntry).file(...to)) }];
  const reader = (entry as FileSystemDirectoryEntry).createReader();
  const readBatch = () => new Promise<FileSystemEntry[]>((...to) => reader.readEntries(...to));
  const below: Source[][] = [];
  for (let batch = await readBatch(); batch.length; batch = await readBatch()) {
    below.push(...(await Promise.all(batch.map(sourcesOf))));
  }
  return below.length ? below.flat() : [{ path }];
}
