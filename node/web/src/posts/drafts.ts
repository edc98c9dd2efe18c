// Drafts of posts, comments and quotes. Of their pictures and videos, those that the server has are stored.
import type { Post } from 'roost-sdk';
import { BLANK, type Finished, type Written } from '../api/outbox';
import { type Codec, draft, hasDraft } from '../drafts';
import { Upload } from '../pictures/upload';
import { me } from '../state';

const CODEC: Codec<Written, Finished> = {
  save: (written) => ({ ...written, pictures: written.pictures.flatMap((it) => it.ready ?? []) }),
  restore: (stored) => ({ ...stored, pictures: stored.pictures.map((it) => Upload.again(me.peek()!.user, it)) }),
};

export const postDraft = () => draft<Written, Finished>('post', BLANK, CODEC);

/** A quote begins with the audience that the next post has. */
export const quoteDraft = (of: Post) =>
  draft<Written, Finished>(`quote ${of.post}`, { ...BLANK, visibility: postDraft().peek().visibility }, CODEC);

/** A comment begins with the visibility of the answered post. */
export const blankComment = (of: Post): Written => ({ ...BLANK, visibility: of.visibility ?? 'public' });
export const commentDraft = (of: Post) => draft(`comment ${of.post}`, blankComment(of), CODEC);

/** The comment on a post that the user has begun, if any. The post itself may be gone. */
export function begunComment(post: string) {
  const writing = hasDraft(`comment ${post}`) ? draft<Written, Finished>(`comment ${post}`, BLANK, CODEC) : null;
  return writing && !isBlank(writing.value) ? writing : null;
}

export const isBlank = ({ body, pictures, poll, warning }: Written) =>
  body === '' && !pictures.length && poll === null && warning === null;
