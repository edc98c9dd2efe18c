import type { ComponentChildren } from 'preact';
import { useEffect, useMemo } from 'preact/hooks';
import type { Post } from 'roost-sdk';
import { place } from '../address';
import { follow } from '../api/client';
import { Fresh } from '../parts/Fresh';
import { Ghosts } from '../parts/Ghosts';
import { LongList } from '../parts/LongList';
import { Problem } from '../parts/Problem';
import { learn } from '../people';
import { me } from '../state';
import { texts } from '../texts';
import { hiddenUsers, isHidden, type PostList, replaceEverywhere } from './lists';
import { PostCard } from './PostCard';

type Channel = `feed:${string}` | `posts:${string}` | 'public:all';
type Props = {
  list: PostList;
  /** Where new ones are told. Without one, they come when the list is opened. */
  channel?: Channel | undefined;
  /** Who has written all of them, where posts do not say. */
  author?: { author: string; handle: string };
  /** What to show when there are none. */
  empty: ComponentChildren;
};

const keyOf = (post: Post) => post.post;
/** A post that several people share is there once, where it came last. */
const each = (posts: readonly Post[]) => {
  const seen = new Set<string>();
  return posts.filter(({ post }) => !seen.has(post) && seen.add(post));
};
const card = (post: Post) => <PostCard post={post} />;

/** A list of posts that goes on by itself: down to the oldest, and up to what is being written now. */
export const Posts = ({ list, channel, author, empty }: Props) => {
  useEffect(() => {
    // Whoever opens a page sees the latest; whoever comes back sees what was there.
    let isShown = place.value.top === null;
    if (!channel) return void list.refresh(isShown);
    return follow(channel, {
      onNews: (news) => {
        if ('withdrawn' in news) return list.remove(news.withdrawn.post);
        if ('edited' in news) return replaceEverywhere({ ...author, ...news.edited } as Post);
        const post = { ...author, ...news.post } as Post;
        learn([post]);
        list.add(post, post.author === me.value?.user);
      },
      onGap: () => {
        void list.refresh(isShown);
        isShown = false;
      },
    });
  }, [list, channel]);

  const all = list.items.value;
  const items = useMemo(() => each(all.filter((it) => !isHidden(it))), [all, hiddenUsers.value]);
  // A short page leaves the end in sight, and the next one is read when this one is done.
  const isPaused = all.length > 0 && (list.isLoading.value || list.problem.value !== null);
  const isEmpty = items.length === 0 && list.isWhole && !list.isLoading.value;
  return (
    <>
      <Fresh list={list} text={texts.value.newPosts} />
      <LongList
        items={items}
        keyOf={keyOf}
        label={texts.value.posts}
        onEnd={isPaused ? undefined : list.more}
        heights={list.heights}
      >
        {card}
      </LongList>
      <Problem error={list.problem.value} onRetry={list.retry} />
      {!items.length && list.isLoading.value && <Ghosts />}
      {isEmpty && empty}
      {items.length > 10 && list.isWhole && <p class="end">{texts.value.thatIsAll}</p>}
    </>
  );
};
