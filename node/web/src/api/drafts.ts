// The table of the browser's database that keeps posts until they are sent.
import type { Post } from 'roost-sdk';
import type { Picture } from '../pictures/address';
import type { Upload } from '../pictures/upload';
import type { NewPoll, Visibility } from './posts';

/** A post as one writes it. */
export type Written = {
  body: string;
  /** What hides the text. `null`: nothing does. */
  warning: string | null;
  visibility: Visibility;
  quote: Post | null;
  /** Its question is the text of the post. */
  poll: Omit<NewPoll, 'question'> | null;
  pictures: readonly Upload[];
};
export const BLANK = {
  body: '',
  warning: null,
  visibility: 'public',
  quote: null,
  poll: null,
  pictures: [],
} satisfies Written;

/** A post that can be sent: the server has its pictures. */
export type Finished = Omit<Written, 'pictures'> & { pictures: readonly Picture[] };

export type Draft = Finished & {
  /** When it was written: also the order in which drafts are sent. */
  id: number;
  user: string;
  key: string;
  /** The answered post, if it is a comment. */
  answers?: Post;
  /** When it was first sent, if it may have arrived. */
  tried: number | null;
  /** Why the server does not want it, if so. */
  problem: { code: string; detail: string } | null;
};

const TABLE = 'drafts';

const result = <Value>(request: IDBRequest<Value>) =>
  new Promise<Value>((resolve, reject) => {
    request.onsuccess = () => resolve(request.result);
    request.onerror = () => reject(request.error);
  });

const open = () => {
  const request = indexedDB.open('roost', 1);
  request.onupgradeneeded = () => request.result.createObjectStore(TABLE, { keyPath: 'id' });
  return result(request);
};
let opened: Promise<IDBDatabase> | undefined;

async function table(mode: IDBTransactionMode) {
  opened ??= open();
  return (await opened).transaction(TABLE, mode).objectStore(TABLE);
}

// Older drafts have fewer fields, and older comments name their author as `commenter`.
type Stored = Draft & { commenter?: string };
const restored = ({ commenter, ...it }: Stored): Draft => ({ ...BLANK, ...it, user: commenter ?? it.user });

export const readAll = async () => (await result((await table('readonly')).getAll())).map(restored);
export const write = async (draft: Draft) => result((await table('readwrite')).put(draft));
export const erase = async (id: number) => result((await table('readwrite')).delete(id));
