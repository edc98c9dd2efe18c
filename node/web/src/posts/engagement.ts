// What readers have done with posts: the counts, and one's own likes, shares and bookmarks. A click shows at once, and is
// taken back when the server refuses it.
import type { Signal } from '@preact/signals';
import type { Post, Schemas } from 'roost-sdk';
import { call, roost } from '../api/client';
import { Known } from './known';

export type Engagement = Schemas['Engagement'];
export type Reaction = Schemas['Reaction'];
type Written = Pick<Post, 'author' | 'post'>;

const FIELDS = {
  like: ['is_liked', 'likes'],
  share: ['is_shared', 'shares'],
  bookmark: ['is_bookmarked', null],
} as const;

const known = new Known<Engagement>();

/** `null` until the server has told it. */
export const engagementOf = (post: string) => known.of(post);
export const forgetEngagement = known.forget;

/** The server has told the counts, or some of them. What one is just changing stays as one sees it. */
export function learnEngagement(post: string, told: Partial<Engagement>) {
  const state = engagementOf(post);
  const next = { ...NOTHING, ...state.value, ...told };
  for (const reaction of REACTIONS) {
    const [flag, count] = FIELDS[reaction];
    if (state.value && running.has(keyOf(post, reaction))) next[flag] = state.value[flag];
    // Counts may be a second older than one's own reactions.
    if (count && next[flag]) next[count] = Math.max(next[count], 1);
  }
  state.value = next;
}

/** Reads the counts of a post that a list does not have. */
export async function readEngagement(of: Written): Promise<void> {
  const before = changes;
  const told = await roost.live.ask<Schemas['Engagement']>('ReadPostEngagement', { user: of.author, post: of.post });
  // It may not know yet what one has done meanwhile.
  if (changes !== before) return readEngagement(of);
  learnEngagement(of.post, told);
}

const REACTIONS = ['like', 'share', 'bookmark'] as const;
const NOTHING = { likes: 0, shares: 0, comments: 0, is_liked: false, is_shared: false, is_bookmarked: false };
/** Those whose answer is still to come. */
const running = new Set<string>();
let changes = 0;
const keyOf = (post: string, reaction: Reaction) => `${post} ${reaction}`;

function toggle(state: Signal<Engagement | null>, reaction: Reaction) {
  const [flag, count] = FIELDS[reaction];
  const old = state.value ?? NOTHING;
  const isOn = !old[flag];
  changes += 1;
  state.value = { ...old, [flag]: isOn, ...(count && { [count]: Math.max(0, old[count] + (isOn ? 1 : -1)) }) };
}

/** Reacts to a post, or takes it back. Clicks that come before the answer are sent in their order. */
export async function react({ author, post }: Written, reaction: Reaction) {
  const state = engagementOf(post);
  const [flag] = FIELDS[reaction];
  const isOn = () => state.value?.[flag] ?? false;
  let told = isOn();
  toggle(state, reaction);
  const key = keyOf(post, reaction);
  if (running.has(key)) return;
  running.add(key);
  try {
    while (isOn() !== told) {
      const wanted = isOn();
      const path = { user: author, post, reaction };
      await call(wanted ? 'put' : 'delete', '/v2/users/{user}/posts/{post}/reactions/{reaction}', { path });
      told = wanted;
    }
  } catch (error) {
    if (isOn() !== told) toggle(state, reaction);
    throw error;
  } finally {
    running.delete(key);
  }
}
