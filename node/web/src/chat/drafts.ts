// What the user has begun to write in each conversation and thread. It stays while one looks at other pages.
import { type Signal, signal } from '@preact/signals';
import type { History } from 'roost-sdk';
import type { Upload } from '../pictures/upload';
import { me } from '../state';

type Draft = { body: string; pictures: readonly Upload[]; replyTo: number | null };

export const BLANK: Draft = { body: '', pictures: [], replyTo: null };
const drafts = new Map<string, Signal<Draft>>();

export function draftOf({ id, thread }: History) {
  const key = `${me.value?.user} ${id} ${thread}`;
  const draft = drafts.get(key) ?? signal(BLANK);
  drafts.set(key, draft);
  return draft;
}
