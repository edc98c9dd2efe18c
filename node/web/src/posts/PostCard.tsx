import { useSignal } from '@preact/signals';
import { type ComponentChildren, createContext } from 'preact';
import { useContext } from 'preact/hooks';
import type { Post } from 'roost-sdk';
import { call } from '../api/client';
import { Face } from '../parts/Face';
import { Icon } from '../parts/Icon';
import { Name } from '../parts/Name';
import { Sure } from '../parts/Sure';
import { personOf } from '../people';
import { me } from '../state';
import { ago, dateAndTime, texts } from '../texts';
import { isolated } from '../userText';
import { Actions } from './Actions';
import { addressOf } from './address';
import { Attached } from './Attached';
import { removeEverywhere } from './lists';
import { Text } from './Text';
import { useSeen } from './views';
import { VISIBILITY_ICONS } from './WriteForm';

// More than fits a small screen is shown on the post's own page.
const isLong = ({ body, warning }: Post) => !warning && (body.length > 600 || body.split('\n').length > 11);

type Props = { post: Post; onComment?: (() => void) | undefined; children?: ComponentChildren };

/** A post in a list, below its `children`. `onComment` opens a form for a comment in place. */
export const PostCard = ({ post, onComment, children }: Props) => (
  <article ref={useSeen(post)} class="post" aria-labelledby={`by-${post.post}`}>
    {children}
    {post.share && <SharedBy share={post.share} />}
    <Face user={post.author} handle={post.handle} />
    <div class="said">
      <header>
        <a id={`by-${post.post}`} href={`/u/${post.handle}`}>
          <Name {...post} />
        </a>
        <ReadBy post={post} />
        <a class="when" href={addressOf(post)}>
          <time dateTime={post.created_at} title={dateAndTime(post.created_at)}>
            {ago(post.created_at)}
          </time>
          {post.edited_at && <span title={dateAndTime(post.edited_at)}> · {texts.value.edited}</span>}
        </a>
        <DeleteButton post={post} />
      </header>
      {post.reply_to && <Answered of={post.reply_to} />}
      <div class={isLong(post) ? 'clamped' : undefined}>
        <Text post={post} />
      </div>
      {isLong(post) && (
        <a class="all" href={addressOf(post)}>
          {texts.value.readAll}
        </a>
      )}
      {!post.warning && <Attached post={post} />}
      <Actions post={post} onComment={onComment} />
    </div>
  </article>
);

/** Who has brought a post into the feed, if that was not its author. */
const SharedBy = ({ share }: { share: NonNullable<Post['share']> }) => (
  <p class="shared">
    <Icon name="share" />
    <a href={`/u/${share.handle}`}>{texts.value.sharedBy(isolated(share.display_name ?? share.handle))}</a>
  </p>
);

/** Says that a post is not for everyone. */
export const ReadBy = ({ post: { visibility = 'public' } }: { post: Post }) => {
  if (visibility === 'public') return null;
  const { readers, readersOf } = texts.value;
  return (
    <span class="read-by" title={`${readers}: ${readersOf[visibility]}`}>
      <Icon name={VISIBILITY_ICONS[visibility]} />
      <span class="unseen">{readersOf[visibility]}</span>
    </span>
  );
};

/** Says which post this one answers, where that is not above it. */
const Answered = ({ of }: { of: NonNullable<Post['reply_to']> }) => {
  const author = personOf(of.author);
  return (
    <p class="answers">
      {author && (
        <a href={addressOf({ handle: author.handle, post: of.post })}>
          {texts.value.answers(isolated(author.display_name || author.handle))}
        </a>
      )}
    </p>
  );
};

/** A post of the reader's own above the comments that are shown: its author may remove them. */
export const OwnPostAbove = createContext<Post['reply_to']>(null);

/** Deletes a post of one's own, or removes a comment from below one. On other posts there is nothing. */
export const DeleteButton = ({ post }: { post: Post }) => {
  const isAsking = useSignal(false);
  const user = me.value?.user;
  const above = [post.reply_to, useContext(OwnPostAbove)].find((it) => it && it.author === user);
  const below = post.author === user ? null : above;
  if (post.author !== user && !below) return null;
  const said = texts.value;
  const [title, text, action] = below
    ? [said.removeComment, said.removeCommentSure, said.removeComment]
    : [said.deletePost, said.deletePostSure, said.delete];
  const close = () => {
    isAsking.value = false;
  };
  const remove = async () => {
    if (below) {
      const path = { user: below.author, post: below.post, comment: post.post };
      await call('delete', '/v2/users/{user}/posts/{post}/comments/{comment}', { path });
    } else {
      await call('delete', '/v2/posts/{post}', { path: { post: post.post } });
    }
    close();
    removeEverywhere(post.post);
    // The button that was pressed is gone.
    document.getElementById('main')?.focus({ preventScroll: true });
  };
  return (
    <>
      <button
        type="button"
        class="plain last"
        aria-label={title}
        onClick={() => {
          isAsking.value = true;
        }}
      >
        <Icon name="delete" />
      </button>
      {isAsking.value && <Sure title={title} text={text} action={action} onDelete={remove} onClose={close} />}
    </>
  );
};
