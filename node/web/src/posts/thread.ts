// A thread: a post, what it answers, and the comments on it.
import { type Signal, signal } from '@preact/signals';
import { LiveList, type Post, Refusal, type Schemas } from 'roost-sdk';
import { place } from '../address';
import { call, follow } from '../api/client';
import { learn } from '../people';
import { me } from '../state';
import { begunComment } from './drafts';
import { engagementOf, learnEngagement } from './engagement';
import { removed, sentComment } from './lists';

/** A post of a thread. A deleted one has no card, and leaves a gap. */
export type ThreadItem = Schemas['ThreadItem'];
export type CommentList = LiveList<ThreadItem>;
export type Thread = Awaited<ReturnType<typeof readThread>>;
type Card = Schemas['PostCard'];

const [COMMENTS_PAGE, ANSWERS_PAGE] = [30, 5];
const LISTS_MAX = 20;
const lists = new Map<string, CommentList>();

export const itemOf = (card: Card): ThreadItem => {
  learn([card]);
  learnEngagement(card.post, card.engagement);
  return { post: card.post, author: card.author, card };
};
const learned = (items: readonly ThreadItem[]) => items.map((it) => (it.card ? itemOf(it.card) : it));

/** Nothing, where there is no such post. */
const ifThere = <Found>(found: Promise<Found>) =>
  found.catch((error: unknown) => {
    if (error instanceof Refusal && error.code === 'post_unknown') return null;
    throw error;
  });

/** Reads a post and those above it. One that is deleted keeps its place as long as there are comments on it. */
export async function readThread(linked: string, post: string) {
  const read = (query: { author?: string }) => ifThere(call('get', '/v2/posts/{post}', { path: { post }, query }));
  const indexed: Post | null = await read({});
  const { user, handle } = indexed
    ? { user: indexed.author, handle: indexed.handle }
    : await call('get', '/v2/handles/{handle}', { path: { handle: linked } });
  const found: Post | null = indexed ?? (await read({ author: user }));
  const above = await ifThere(call('get', '/v2/users/{user}/posts/{post}/ancestors', { path: { user, post } }));
  return {
    author: user,
    handle,
    post: found,
    above: learned(above?.items ?? []),
    hasMore: above?.has_more ?? false,
  };
}

const listOf = (user: string, post: string, order: 'newest' | 'oldest', limit: number): CommentList =>
  new LiveList({
    read: async (cursor) => {
      const [path, query] = [
        { user, post },
        { order, limit, ...(cursor !== null && { cursor: String(cursor) }) },
      ];
      // A deleted post has no thread once its last comment is gone.
      const page = await ifThere(call('get', '/v2/users/{user}/posts/{post}/comments', { path, query }));
      return { items: learned(page?.items ?? []), next: page?.next };
    },
    keyOf: (it) => it.post,
  });

// What one account was shown is not for the next one.
const keyOf = (post: string) => `${me.value?.user} ${post}`;

/** The comments on the post of a page, newest first. */
export function commentsOn(user: string, post: string): CommentList {
  const key = keyOf(post);
  const list = lists.get(key) ?? listOf(user, post, 'newest', COMMENTS_PAGE);
  lists.delete(key);
  lists.set(key, list);
  const [oldest] = lists.keys();
  if (lists.size > LISTS_MAX && oldest) lists.delete(oldest);
  return list;
}

/** What a page keeps for each post of its thread. Rows that scroll out of sight lose their own state. */
export class Branch {
  /** The answers to a comment, oldest first. */
  readonly answers: CommentList;
  /** Whether the reader has asked for the answers. */
  readonly isOpened = signal(false);
  /** Whether the form for an answer is open. */
  readonly isAnswering = signal(false);
  /** Answers that the user has just sent: the server lists them a moment later. */
  readonly sent = signal<readonly ThreadItem[]>([]);

  constructor(author: string, post: string) {
    this.answers = listOf(author, post, 'oldest', ANSWERS_PAGE);
  }

  /** The listed answers and the sent ones, without those that were deleted here; oldest first. */
  merge(listed: readonly ThreadItem[]) {
    const all = new Map([...this.sent.value, ...listed].map((it) => [it.post, it]));
    for (const post of removed.value) {
      const item = all.get(post);
      if (item && needsGap(post)) all.set(post, { ...item, card: null });
      else all.delete(post);
    }
    return [...all.values()].sort((one, other) => (one.post < other.post ? -1 : 1));
  }
}

const branches = new Map<string, Branch>();

export function branchOf({ author, post }: Pick<Post, 'author' | 'post'>) {
  const branch = branches.get(keyOf(post)) ?? new Branch(author, post);
  branches.set(keyOf(post), branch);
  return branch;
}

sentComment.subscribe((it) => {
  if (!it || it.card.author !== me.value?.user) return;
  const { sent } = branchOf(it.answers);
  sent.value = [...sent.value, itemOf(it.card)];
});

/** Has nested answers read anew. */
export const forgetBranches = () => branches.clear();

/** The authors of the loaded comments below a post. */
export const commenters = (comments: CommentList) =>
  [comments, ...[...branches.values()].map((it) => it.answers)].flatMap((it) => it.items.value).map((it) => it.author);

/** Whether something answers a comment, or the user has begun to. */
const needsGap = (post: string) => !!engagementOf(post).peek()?.comments || !!begunComment(post);

/** Takes a deleted comment out of the list, unless something answers it. */
function leaveGap(comments: CommentList, post: string) {
  const found = comments.items.value.find((it) => it.post === post);
  if (found && needsGap(post)) comments.replace({ ...found, card: null });
  else comments.remove(post);
}

/** Shows what happens to a post while it is looked at, until the returned function is called. */
export function followThread(author: string, id: string, post: Signal<Post | null>, comments: CommentList) {
  let isShown = place.value.top === null;
  // The channels are for accounts: visitors read the comments once.
  if (!me.value) return void comments.refresh(true);
  const ends = [
    follow(`post:${id}`, {
      onNews: (news) => {
        if (news === 'deleted') post.value = null;
        else if ('counted' in news) learnEngagement(id, news.counted);
        else if ('commented' in news) comments.add(itemOf(news.commented), news.commented.author === me.value?.user);
        else leaveGap(comments, news.comment_deleted.post);
      },
      onGap: () => {
        void comments.refresh(isShown);
        isShown = false;
      },
      // 2000: the server has ended the subscription, because the post is deleted or no longer for this reader.
      onRefused: ({ code }) => {
        if (code === 2000) post.value = null;
      },
    }),
    follow(`posts:${author}`, {
      onNews: (news) => {
        if ('edited' in news && news.edited.post === id && post.value) post.value = { ...post.value, ...news.edited };
      },
      onGap: () => {},
    }),
  ];
  return () => {
    for (const end of ends) end();
  };
}
