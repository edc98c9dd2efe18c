import type { ComponentChildren } from 'preact';
import { useContext } from 'preact/hooks';
import type { Post } from 'roost-sdk';
import { go } from '../address';
import { Face } from '../parts/Face';
import { Icon } from '../parts/Icon';
import { Name } from '../parts/Name';
import { personOf } from '../people';
import { ago, dateAndTime, texts } from '../texts';
import { isolated } from '../userText';
import { Actions } from './Actions';
import { addressOf } from './address';
import { Attached } from './Attached';
import { Matches } from './Body';
import { isHidden, withEdits } from './lists';
import { PostMenu } from './PostMenu';
import { Text } from './Text';
import { useSeen } from './views';
import { VISIBILITY_ICONS } from './Readers';

// More than fits a small screen is shown on the post's own page.
const isLong = ({ body, warning }: Post) => !warning && (body.length > 600 || body.split('\n').length > 11);

/** About as many characters of a long post are shown in a list. */
const CLAMPED_CHARS = 250;
/** The parts of a post that have their own use for a click. */
const CONTROLS = 'a, button, summary, label, dialog, .menu, .video, .actions';

/** Opens a post after a click on it. Keyboards use the link of its time. */
function openPost(post: Post, event: MouseEvent) {
  // The path still has a control that the click has taken out of the page.
  const isControl = event.composedPath().some((it) => it instanceof Element && it.matches(CONTROLS));
  if (isControl || getSelection()?.toString()) return;
  if (event.ctrlKey || event.metaKey) open(addressOf(post));
  else go(addressOf(post));
}

type Props = { post: Post; onComment?: (() => void) | undefined; children?: ComponentChildren };

/** A post in a list, below its `children`. `onComment` opens a form for a comment in place. */
export const PostCard = (props: Props) =>
  isHidden(props.post) ? null : <Card {...props} post={withEdits(props.post)} />;

const Card = ({ post, onComment, children }: Props) => {
  const matches = useContext(Matches);
  const isClamped = isLong(post) && !(matches && post.body.search(matches) > CLAMPED_CHARS);
  return (
    // biome-ignore lint/a11y/useKeyWithClickEvents: the time is a link to the same page.
    <article
      ref={useSeen(post)}
      class="post"
      aria-labelledby={`by-${post.post}`}
      onClick={(event) => openPost(post, event)}
    >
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
          <PostMenu post={post} />
        </header>
        {post.reply_to && <Answered of={post.reply_to} />}
        <div class={isClamped ? 'clamped' : undefined}>
          <Text post={post} />
        </div>
        {isClamped && (
          <a class="all" href={addressOf(post)}>
            {texts.value.readAll}
          </a>
        )}
        {!post.warning && <Attached post={post} />}
        <Actions post={post} onComment={onComment} />
      </div>
    </article>
  );
};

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
