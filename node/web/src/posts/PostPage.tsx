import { useSignal } from '@preact/signals';
import { useCallback, useEffect, useLayoutEffect, useMemo, useRef } from 'preact/hooks';
import { type Post, Refusal } from 'roost-sdk';
import { place } from '../address';
import { Recommended } from '../discovery/Recommended';
import { NotFound } from '../pages/NotFound';
import { Empty } from '../parts/Empty';
import { Face } from '../parts/Face';
import { Ghosts } from '../parts/Ghosts';
import { Name } from '../parts/Name';
import { Problem } from '../parts/Problem';
import { useLoaded } from '../parts/useLoaded';
import { relationOf } from '../people/relation';
import { isVideo } from '../pictures/address';
import { Actions } from '../posts/Actions';
import { addressOf } from '../posts/address';
import { Attached } from '../posts/Attached';
import { CommentBox, StrandedComment } from '../posts/CommentBox';
import { Comments, InThread } from '../posts/Comments';
import { Unsent } from '../posts/Composer';
import { begunComment } from '../posts/drafts';
import { engagementOf } from '../posts/engagement';
import { HistoryButton } from '../posts/History';
import { removed, withEdits } from '../posts/lists';
import { ReadBy } from '../posts/PostCard';
import { OwnPostAbove, PostMenu } from '../posts/PostMenu';
import { Text } from '../posts/Text';
import {
  branchOf,
  commenters,
  commentsOn,
  followThread,
  forgetBranches,
  readThread,
  type Thread,
} from '../posts/thread';
import { useSeen } from '../posts/views';
import { me } from '../state';
import { dateAndTime, texts } from '../texts';
import { useTitle } from '../title';

/** One post, whole: what it answers above, the comments on it below. */
export const PostPage = ({ handle, post }: { handle: string; post: string }) => {
  const { value, error, load } = useLoaded(`post ${post}`, () => readThread(handle, post));
  useTitle(texts.value.postBy(value.value?.handle ?? handle));
  // A reader who comes back finds the thread as it was.
  useMemo(() => place.value.top === null && forgetBranches(), []);
  const status = error.value instanceof Refusal ? error.value.status : null;
  if (status === 403 || (status === 404 && begunComment(post))) {
    return (
      <>
        <StrandedComment on={post} />
        <Unavailable handle={handle} />
      </>
    );
  }
  if (status === 404 || status === 422) return <NotFound />;
  if (value.value) return <Whole key={post} thread={value.value} id={post} />;
  return error.value ? <Problem error={error.value} onRetry={load} /> : <Ghosts count={1} />;
};

/** The server does not tell a deleted post from one that the reader may not see. */
const Unavailable = ({ handle }: { handle: string }) => {
  const { postUnavailable, postUnavailableMore, logIn, moreBy } = texts.value;
  return (
    <Empty title={postUnavailable} isPage>
      <p>{postUnavailableMore}</p>
      <a class="button" href={me.value ? `/u/${handle}` : '/login'}>
        {me.value ? moreBy(handle) : logIn}
      </a>
    </Empty>
  );
};

const Whole = ({ thread, id }: { thread: Thread; id: string }) => {
  const { postUnavailable, noComments, above, showMore, logInToComment } = texts.value;
  const post = useSignal(thread.post);
  const comments = commentsOn(thread.author, id);
  const branch = branchOf({ author: thread.author, post: id });
  const people = useCallback(
    () => [thread.author, ...thread.above.map((it) => it.author), ...commenters(comments)],
    [thread, comments],
  );
  const own = useMemo(
    () =>
      [{ author: thread.author, post: id, card: thread.post }, ...thread.above].find(
        (it) => it.card && it.author === me.value?.user,
      ),
    [thread],
  );
  const element = useRef<HTMLDivElement>(null);
  useEffect(() => {
    post.value = thread.post;
  }, [thread]);
  useLayoutEffect(() => {
    // One came for this post, not for what is above it.
    if (thread.above.length && place.value.top === null) element.current?.scrollIntoView();
  }, []);
  useEffect(() => followThread(thread.author, id, post, comments), [thread]);
  const write = () => element.current?.querySelector('textarea')?.focus();
  const isDeleted = removed.value.includes(id) && post.value?.author === me.value?.user;
  const shown = isDeleted || relationOf(thread.author).value?.is_blocked ? null : post.value;
  const [first] = thread.above;
  return (
    <>
      {first && (
        <section class="above" aria-label={above}>
          {thread.hasMore && first.card && (
            <a class="button wide" href={`/u/${first.card.handle}/${first.post}`}>
              {showMore}
            </a>
          )}
          {thread.above.map((it) => (
            <InThread key={it.post} item={it} />
          ))}
        </section>
      )}
      <div ref={element} class="thread">
        {shown && <Article post={withEdits(shown)} onComment={write} />}
        {shown && me.value && <CommentBox of={shown} people={people} />}
        {!shown && <StrandedComment on={id} />}
        <Unsent on={id} />
        {shown && !me.value && (
          <a class="button wide" href="/login">
            {logInToComment}
          </a>
        )}
        {!shown && comments.items.value.length > 0 && <h1 class="gap">{postUnavailable}</h1>}
        <OwnPostAbove.Provider value={own}>
          <Comments
            list={comments}
            branch={branch}
            people={people}
            empty={shown ? <Empty title={noComments} /> : <Unavailable handle={thread.handle} />}
          />
        </OwnPostAbove.Provider>
      </div>
      {me.value && shown?.attachments?.some((it) => 'files' in it && it.files.some(isVideo)) && (
        <Recommended query={{ kind: 'videos', after: id, limit: 5 }} title={texts.value.watchNext} />
      )}
    </>
  );
};

type ArticleProps = { post: Post; onComment: () => void };

const Article = ({ post, onComment }: ArticleProps) => {
  const { likes = 0, shares = 0 } = engagementOf(post.post).value ?? {};
  const { postBy, likeCount, shareCount } = texts.value;
  return (
    <article ref={useSeen(post)} class="whole">
      <h1 class="unseen">{postBy(post.handle)}</h1>
      <header>
        <Face user={post.author} handle={post.handle} />
        <a href={`/u/${post.handle}`}>
          <Name {...post} />
        </a>
        <ReadBy post={post} />
        <PostMenu post={post} />
      </header>
      <Text post={post} />
      {!post.warning && <Attached post={post} />}
      <div class="times">
        <time dateTime={post.created_at}>{dateAndTime(post.created_at)}</time>
        <HistoryButton post={post} />
        {likes > 0 && <a href={`${addressOf(post)}/likes`}>{likeCount(likes)}</a>}
        {shares > 0 && <a href={`${addressOf(post)}/shares`}>{shareCount(shares)}</a>}
      </div>
      <Actions post={post} onComment={onComment} />
    </article>
  );
};
