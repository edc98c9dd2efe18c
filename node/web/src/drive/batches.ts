// Moves and deletions of several entries. An entry that is refused is reported, and the others go on.
import { computed, signal } from '@preact/signals';
import { isPassing, Refusal } from 'roost-sdk';
import { call } from '../api/client';
import { me } from '../state';
import { idAt, pin } from './identity';
import { type Entry, join, type Location, parentOf } from './rules';

export type Batch = {
  id: number;
  kind: 'moved' | 'deleted' | 'restored';
  done: number;
  total: number;
  failures: { entry: Entry; error: unknown }[];
  isRunning: boolean;
  undo?: () => Promise<unknown>;
};

const REQUESTS_MAX = 4;
/** Largest batch whose files get idempotency keys. An account has 10,000 a day, and a repeat for a file is refused. */
const KEYED_MAX = 100;

let lastId = 0;
export const batches = signal<Batch[]>([]);

/** Forgets a batch. One that is running stops. */
export function dismiss(id: number) {
  batches.value = batches.value.filter((it) => it.id !== id);
}

computed(() => me.value?.user).subscribe(() => {
  batches.value = [];
});
addEventListener('beforeunload', (event) => {
  if (batches.value.some((it) => it.isRunning)) event.preventDefault();
});

const keyFor = ({ file }: Entry, count: number) => file && count > KEYED_MAX && { key: null };

export function move({ share }: Location, it: Entry, to: string, count = 1, guard = {}) {
  const body = { share: share ?? null, from: it.path, to, entry: it.entry, ...guard };
  return call('post', '/v2/drive/moves', { body, ...keyFor(it, count) });
}

/** Moves entries of one folder into another. */
export async function moveAll(at: Location, entries: readonly Entry[], folder: string, pinned?: () => Promise<string>) {
  const [origin, moved] = [parentOf(entries[0]!.path), [] as Entry[]];
  if (origin === folder) return;
  const [target, back] = [pinned ?? pin({ ...at, path: folder }), pin({ ...at, path: origin })];
  const id = await run('moved', entries, async (it) => {
    // Undo has to know the origin before anything leaves it.
    if (!moved.length) await back();
    moved.push(await move(at, it, join(folder, it.name), entries.length, { folder: await target() }));
  });
  if (moved.length) update(id, () => ({ undo: () => moveAll(at, moved, origin, back) }));
}

export async function deleteAll(at: Location, entries: readonly Entry[]) {
  const deleted: Entry[] = [];
  const id = await run('deleted', entries, async (it) => {
    const query = { ...at, path: it.path, ...(it.file && { base: it.file.revision }) };
    if (!it.file) await idAt(query, it.entry);
    await call('delete', '/v2/drive/entry', { query, ...keyFor(it, entries.length) });
    deleted.push(it);
  });
  // Only the owner reaches the trash.
  if (deleted.length && !at.share) update(id, () => ({ undo: () => restoreAll(deleted) }));
}

function restoreAll(entries: readonly Entry[]) {
  const items = findInTrash(entries);
  return run('restored', entries, async (it) => {
    const item = (await items).get(it.entry);
    if (!item) throw new Refusal(404, 'drive_trash_unknown', '', 'none');
    await call('post', '/v2/drive/trash/{item}/restore', { path: { item }, ...keyFor(it, entries.length) });
  });
}

/** The latest items of the trash by their entries, as far back as it takes to find these. */
async function findInTrash(entries: readonly Entry[]) {
  const found = new Map<string, string>();
  for (let page = {}; ;) {
    const { items, next } = await call('get', '/v2/drive/trash', { query: { limit: 100, ...page } });
    for (const it of items) found.set(it.entry, it.item);
    if (!next || entries.every((it) => found.has(it.entry))) return found;
    page = { cursor: next };
  }
}

async function run(kind: Batch['kind'], entries: readonly Entry[], change: (entry: Entry) => Promise<unknown>) {
  const [id, waiting] = [++lastId, [...entries]];
  const kept = batches.value.filter((it) => it.isRunning || it.failures.length);
  batches.value = [...kept, { id, kind, done: 0, total: entries.length, failures: [], isRunning: true }];
  const work = async () => {
    while (waiting.length && batches.value.some((it) => it.id === id)) {
      const entry = waiting.shift()!;
      try {
        await change(entry);
        update(id, ({ done }) => ({ done: done + 1 }));
      } catch (error) {
        // Without a server, each of the others would take seconds to fail.
        const failed = [entry, ...(isPassing(error) ? waiting.splice(0) : [])];
        update(id, ({ failures }) => ({ failures: [...failures, ...failed.map((it) => ({ entry: it, error }))] }));
      }
    }
  };
  await Promise.all(Array.from({ length: REQUESTS_MAX }, work));
  update(id, () => ({ isRunning: false }));
  return id;
}

function update(id: number, change: (batch: Batch) => Partial<Batch>) {
  batches.value = batches.value.map((it) => (it.id === id ? { ...it, ...change(it) } : it));
}
