// Drafts of posts, comments and quotes. Of their pictures and videos, those that the server has are stored.
import type { Post } from 'roost-sdk';
import { BLANK, type Finished, type Written } from '../api/outbox';
import { type Codec, draft } from '../drafts';
import { Upload } from '../pictures/upload';
import { me } from '../state';

const CODEC: Codec<Written, Finished> = {
  save: (written) => ({ ...written, pictures: written.pictures.flatMap((it) => it.ready ?? []) }),
  restore: (stored) => ({ ...stored, pictures: stored.pictures.map((it) => Upload.again(me.peek()!.user, it)) }),
};

export const postDraft = () => draft<Written, Finished>('post', BLANK, CODEC);
export const quoteDraft = (of: Post) => draft<Written, Finished>(`quote ${of.post}`, BLANK, CODEC);

/** A comment begins with the visibility of the answered post. */
export const blankComment = (of: Post): Written => ({ ...BLANK, visibility: of.visibility ?? 'public' });
export const commentDraft = (of: Post) => draft(`comment ${of.post}`, blankComment(of), CODEC);

export const isBlank = ({ body, pictures, poll, warning }: Written) =>
  body === '' && !pictures.length && poll === null && warning === null;
