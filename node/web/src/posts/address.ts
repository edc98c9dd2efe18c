import type { Post } from 'roost-sdk';

/** Where a post has its page. */
export const addressOf = ({ handle, post }: Pick<Post, 'handle' | 'post'>) => `/u/${handle}/${post}`;
