// The queue of uploads. It goes on while other pages of the app are open.
import { computed, type Signal, signal } from '@preact/signals';
import { Refusal } from 'roost-sdk';
import { call } from '../api/client';
import { me } from '../state';
import { pin } from './identity';
import { type Entry, isSamePath, join, type Location, namesOf, numbered, parentOf } from './rules';

/** A file, or without one an empty folder. */
export type Source = { path: string; read?: () => Promise<File> };
/** What becomes of an upload whose name is taken. */
export type Decision = 'replace' | 'keepBoth' | 'skip';
export type Upload = Source & {
  id: number;
  at: Location;
  part: Signal<number>;
  /** Shared by the uploads that were chosen together, with the user's answer for all of them. */
  group: { size: number; decision?: Decision };
  /** Yields the id of the folder that the user chose, as long as that has its path. */
  chosen?: () => Promise<string>;
  /** What had its path at the first attempt. Only that revision is replaced: the user knows of no later one. */
  existing?: Entry | null;
  decision?: Decision;
  /** Where it is sent. A repeat goes there too, so that a lost answer makes no second copy. */
  target?: Location;
};
/** An upload that has failed, or has become the conflicted copy `copy`. */
export type Notice = { upload: Upload; error?: unknown; copy?: string };

const RUNNING_MAX = 3;

let waiting: Upload[] = [];
let lastId = 0;
let stop = new AbortController();
export const running = signal<Upload[]>([]);
export const notices = signal<Notice[]>([]);
/** Uploads that wait for a decision. The others go on meanwhile. */
export const undecided = signal<Upload[]>([]);
export const counts = signal({ stored: 0, total: 0 });

export function upload(folder: Location, sources: readonly Source[]) {
  const chosen = pin(folder);
  enqueue(sources.map((it) => ({ ...it, chosen, at: { ...folder, path: join(folder.path, it.path) } })));
}

export const replaceFile = (at: Location, existing: Entry, file: File) =>
  enqueue([
    { ...sourceOf(file), at, existing, decision: 'replace', ...(at.path !== '/' && { chosen: pin(above(at)) }) },
  ]);

const above = (at: Location) => ({ ...at, path: parentOf(at.path) });
const makeFolder = (body: Location) => call('post', '/v2/drive/folders', { body, key: null });

function enqueue(added: readonly Omit<Upload, 'id' | 'part' | 'group'>[]) {
  const isIdle = !running.value.length && !notices.value.length && !undecided.value.length;
  const { stored, total } = isIdle ? { stored: 0, total: 0 } : counts.value;
  counts.value = { stored, total: total + added.length };
  const group = { size: added.length };
  for (const it of added) waiting.push({ ...it, id: ++lastId, group, part: signal(0) });
  startNext();
}

const decisionOf = (it: Upload) => it.decision ?? it.group.decision;

/** Decides for an upload, or for all of its group. Only the first decision counts. */
export function decide(asked: Upload, decision: Decision, scope: 'one' | 'group') {
  if (!undecided.value.includes(asked)) return;
  (scope === 'one' ? asked : asked.group).decision = decision;
  waiting = [...undecided.value.filter(decisionOf), ...waiting];
  undecided.value = undecided.value.filter((it) => !decisionOf(it));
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
  undecided.value = [];
  counts.value = { stored: 0, total: 0 };
}

// No file goes into the drive of the next account.
computed(() => me.value?.user).subscribe(clear);
addEventListener('beforeunload', (event) => {
  const hasFailed = notices.value.some((it) => !it.copy);
  if (running.value.length || undecided.value.length || hasFailed) event.preventDefault();
});

function startNext() {
  const next = waiting.splice(0, RUNNING_MAX - running.value.length);
  running.value = [...running.value, ...next];
  for (const it of next) void run(it, stop.signal);
}

async function run(upload: Upload, signal: AbortSignal) {
  await attempt(upload, signal).catch((error) => {
    if (!signal.aborted) notices.value = [...notices.value, { upload, error }];
  });
  if (signal.aborted) return;
  running.value = running.value.filter((it) => it !== upload);
  startNext();
}

async function attempt(upload: Upload, signal: AbortSignal) {
  const folder = await folderOf(upload);
  if (upload.read && upload.existing === undefined) upload.existing = await find(upload.at);
  signal.throwIfAborted();
  const { at, existing } = upload;
  // A file never replaces a folder.
  const decision = existing && (existing.file ? decisionOf(upload) : 'keepBoth');
  if (existing && !decision) undecided.value = [...undecided.value, upload];
  else if (decision === 'skip') counts.value = { ...counts.value, total: counts.value.total - 1 };
  else {
    upload.target ??= decision === 'keepBoth' ? await freeBeside(at, existing!.name) : at;
    const base = decision === 'replace' ? existing?.file?.revision : undefined;
    const { path, name } = await store(upload, { ...(folder && { folder }), ...(base && { base }) }, signal);
    signal.throwIfAborted();
    if (!isSamePath(path, upload.target.path)) notices.value = [...notices.value, { upload, copy: name }];
    counts.value = { ...counts.value, stored: counts.value.stored + 1 };
  }
}

/** The id of the folder in which an upload has to arrive. A file that is shared by itself has none. */
async function folderOf({ at, path, chosen }: Upload) {
  const id = await chosen?.();
  if (namesOf(path).length === 1) return id;
  const { entry } = await makeFolder(above(at));
  await chosen?.();
  return entry;
}

const find = (query: Location) =>
  call('get', '/v2/drive/entry', { query }).catch((error) => {
    if (error instanceof Refusal && error.code === 'drive_path_unknown') return null;
    throw error;
  });

/** The first numbered name that neither the folder nor another upload has. */
async function freeBeside(at: Location, name: string) {
  for (let number = 2; ; number++) {
    const path = join(parentOf(at.path), numbered(name, number));
    const isQueued = [...running.value, ...waiting].some((it) => it.at.path === path);
    if (!isQueued && !(await find({ ...at, path }))) return { ...at, path };
  }
}

async function store({ target, read, part }: Upload, conditions: object, signal: AbortSignal): Promise<Entry> {
  if (!read) return makeFolder(target!);
  const file = await read();
  signal.throwIfAborted();
  const modified_at = new Date(Math.max(0, file.lastModified)).toISOString();
  const onProgress = (sent: number) => {
    part.value = sent;
  };
  const query = { ...target!, modified_at, ...conditions };
  return call('put', '/v2/drive/content', { query, body: file, key: null, retry: false, signal, onProgress });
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
