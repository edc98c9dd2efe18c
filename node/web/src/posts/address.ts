import { isPassing, type Post } from 'roost-sdk';
import { call } from '../api/client';

/** Where a post has its page. */
export const addressOf = ({ handle, post }: Pick<Post, 'handle' | 'post'>) => `/u/${handle}/${post}`;

/** The author of a linked post. Its handle may be another user's by now, so it counts only if the post is not found. */
export const authorOf = (handle: string, post: string) =>
  call('get', '/v2/posts/{post}', { path: { post } }).then(
    (card) => ({ user: card.author, handle: card.handle }),
    (error: unknown) => {
      if (isPassing(error)) throw error;
      return call('get', '/v2/handles/{handle}', { path: { handle } });
    },
  );
