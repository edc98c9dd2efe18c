// The lists of posts that were seen, so that going back shows them as they were.
import { signal } from '@preact/signals';
import { LiveList, type Page, type Post, type Schemas } from 'roost-sdk';
import { place } from '../address';
import { call } from '../api/client';
import type { Draft } from '../api/outbox';
import type { Attachment } from '../api/posts';
import { learn } from '../people';
import { me } from '../state';
import { learnEngagement } from './engagement';

export type PostList = LiveList<Post>;

const PAGE = 30;
const LISTS_MAX = 20;
const lists = new Map<string, PostList>();

// What one list has told as its cursor is no cursor of another.
type Read<Cursor> = (query: { limit: number; cursor?: Cursor }) => Promise<Page<Post, Cursor>>;

const listWith = <Cursor extends string | number>(read: Read<Cursor>): PostList =>
  new LiveList({
    read: async (cursor) => {
      const page = await read({ limit: PAGE, ...(cursor !== null && { cursor: cursor as Cursor }) });
      learn(page.items);
      for (const { post, engagement } of page.items) if (engagement) learnEngagement(post, engagement);
      return page;
    },
    keyOf: (it) => it.share?.post ?? it.post,
  });

function listOf<Cursor extends string | number = string>(name: string, read: Read<Cursor>) {
  const list = lists.get(name) ?? listWith(read);
  // The one used last is the last to be forgotten.
  lists.delete(name);
  lists.set(name, list);
  const [oldest] = lists.keys();
  if (lists.size > LISTS_MAX && oldest) lists.delete(oldest);
  return list;
}

export type FeedOrder = 'latest' | 'ranked';
export const feedOrder = signal((localStorage.getItem('feed-order') ?? 'latest') as FeedOrder);
export const chooseOrder = (order: FeedOrder) => {
  localStorage.setItem('feed-order', order);
  feedOrder.value = order;
};

/** What those one follows have written, in the order that one has chosen. */
export const homeList = () => {
  const order = feedOrder.value;
  return listOf(`home ${order}`, (query) => call('get', '/v2/me/feed', { query: { ...query, order } }));
};
export const publicList = () => listOf<number>('public', (query) => call('get', '/v2/public/posts', { query }));

/** The posts with a hashtag. */
export const tagList = (tag: string) =>
  listOf(`#${tag}`, (query) => call('get', '/v2/tags/{tag}/posts', { path: { tag }, query }));

/** The posts that many people react to now. */
export const trendingList = () => listOf('trends', () => call('get', '/v2/trends/posts'));

/** The posts that one has bookmarked, the latest bookmark first. */
export const bookmarkList = () =>
  listOf('bookmarks', (query) => call('get', '/v2/me/reactions/{reaction}', { path: { reaction: 'bookmark' }, query }));

/** What the members of one of the user's lists of people have posted. */
export const listFeed = (list: string) =>
  listOf(`list ${list}`, (query) => call('get', '/v2/me/lists/{list}/feed', { path: { list }, query }));

export const authorList = (author: string, filter: Schemas['PostFilter']) =>
  listOf(`${filter} ${author}`, (query) => call('get', '/v2/posts', { query: { ...query, author, filter } }));

/** The posts that an author's page shows first. */
export const pinList = (author: string) => authorList(author, 'pinned');

export const forgetLists = () => {
  lists.clear();
  removed.value = [];
  edits.value = {};
  sent.value = null;
};

const sharesOf = (post: string, list: PostList) => list.items.value.filter((it) => it.share && it.post === post);

/** The posts that the user has deleted, and the comments that the user has removed, in this tab. */
export const removed = signal<readonly string[]>([]);

/** The users whom the user has muted or blocked in this tab. What was loaded before still has their posts. */
export const hiddenUsers = signal<readonly string[]>([]);

/** Whether a loaded post is no longer shown. Posts of a muted user stay on that user's own pages. */
export const isHidden = ({ post, author, handle, share }: Post) =>
  removed.value.includes(post) ||
  (hiddenUsers.value.some((it) => it === author || it === share?.user) &&
    !`${place.peek().path}/`.startsWith(`/u/${handle}/`));

/** The user's edits in this tab, by post. */
export const edits = signal<Record<string, Pick<Post, 'body' | 'warning' | 'visibility' | 'edited_at'>>>({});

/** A post with the user's edit, unless it has a later one. Threads and search results are in no list. */
export function withEdits(post: Post): Post {
  const edit = edits.value[post.post];
  // A change of the audience alone leaves the time as it is.
  return edit && Date.parse(edit.edited_at ?? '1970') >= Date.parse(post.edited_at ?? '1970')
    ? { ...post, ...edit }
    : post;
}

/** Takes a deleted post out of all lists. */
export const removeEverywhere = (post: string) => {
  removed.value = [...removed.value, post];
  for (const list of lists.values()) {
    list.remove(post);
    for (const it of sharesOf(post, list)) list.remove(it.share!.post);
  }
};

/** Shows the new text of an edited post, wherever the old one is. */
export const replaceEverywhere = (post: Post) => {
  for (const list of lists.values()) {
    list.replace(post);
    for (const { share = null } of sharesOf(post.post, list)) list.replace({ ...post, share });
  }
};

/** The post that was sent last. `isApart`: it is in no feed. */
export const sent = signal<{ handle: string; post: string; isApart: boolean } | null>(null);

/** The comment that was sent last. Its thread shows it. */
export const sentComment = signal<{ answers: Post; card: Schemas['PostCard'] } | null>(null);

/** Shows a post or comment that was just published, without waiting to be told. */
export function showSent(post: string, draft: Draft, attachments: Attachment[]) {
  if (!me.value) return;
  const [{ user, handle }, { body, warning, visibility, quote, answers }] = [me.value, draft];
  const written = { post, author: user, author_id: user, handle, body, warning, visibility, attachments };
  const card = { ...written, created_at: new Date().toISOString(), mentions: [] };
  if (answers) {
    const engagement = { likes: 0, shares: 0, comments: 0, is_liked: false, is_shared: false, is_bookmarked: false };
    const reply_to = { author: answers.author, post: answers.post };
    sentComment.value = { answers, card: { ...card, reply_to, engagement } };
    return;
  }
  // Feeds have no posts for some people only.
  const isApart = visibility === 'mentioned';
  sent.value = { handle, post, isApart };
  if (!isApart) homeList().add({ ...card, quote }, true);
}
