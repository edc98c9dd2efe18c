// Posts that others quote.
import type { Signal } from '@preact/signals';
import { type Post, Refusal } from 'roost-sdk';
import { call } from '../api/client';
import { Known } from './known';
import { readPost } from './read';

type Ref = NonNullable<Post['quote']>;
/** `'gone'`: it was deleted, or is not for the reader. */
export type Quoted = Post | 'gone';

const known = new Known<Quoted>();
export const forgetQuotes = known.forget;

export function quotedPost({ author, post }: Ref): Signal<Quoted | null> {
  const found = known.of(post);
  if (!found.value) void read(found, author, post);
  return found;
}

async function read(found: Signal<Quoted | null>, user: string, post: string) {
  try {
    const [{ handle }, view] = await Promise.all([
      call('get', '/v2/users/{user}', { path: { user } }),
      readPost({ user, post }),
    ]);
    found.value = { ...view, author: user, author_id: user, handle };
  } catch (error) {
    if (error instanceof Refusal && error.status < 500) found.value = 'gone';
  }
}
