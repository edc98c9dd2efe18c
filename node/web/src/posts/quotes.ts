// Posts that others quote.
import type { Signal } from '@preact/signals';
import { type Post, Refusal } from 'roost-sdk';
import { call } from '../api/client';
import { Known } from './known';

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

async function read(found: Signal<Quoted | null>, author: string, post: string) {
  try {
    found.value = await call('get', '/v2/posts/{post}', { path: { post }, query: { author } });
  } catch (error) {
    if (error instanceof Refusal && error.status < 500) found.value = 'gone';
  }
}
