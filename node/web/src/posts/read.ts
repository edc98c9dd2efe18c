import type { Schemas } from 'roost-sdk';
import { roost } from '../api/client';

/** Reads a post by its author: an older post is not found by its id alone until the backfill has indexed it. */
export const readPost = async (path: { user: string; post: string }): Promise<Schemas['PostView']> =>
  (await roost.fetch('get', '/v2/users/{user}/posts/{post}', { path })).json();
