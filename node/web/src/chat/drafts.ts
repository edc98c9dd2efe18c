// What the user has begun to write in each conversation and thread.
import type { History } from 'roost-sdk';
import { draft } from '../drafts';
import { Upload } from '../pictures/upload';
import { me } from '../state';

type Draft = { body: string; pictures: readonly Upload[]; replyTo: number | null };

export const BLANK: Draft = { body: '', pictures: [], replyTo: null };

/** Of the uploads, those that the server has are kept. */
const save = (it: Draft) => ({
  ...it,
  pictures: it.pictures.flatMap(({ ready, stage: { value } }) => (value.is === 'stored' ? value : ready) ?? []),
});
const restore = (it: ReturnType<typeof save>): Draft => ({
  ...it,
  pictures: it.pictures.map((file) => ('is' in file ? Upload.stored(file) : Upload.again(me.value!.user, file))),
});

export const draftOf = ({ id, thread }: History) => draft(`chat ${id} ${thread}`, BLANK, { save, restore });

/** The message that is being edited, with its new text. */
export const editOf = ({ id }: History) => draft<{ seq: number; body: string } | null>(`chat edit ${id}`, null);
