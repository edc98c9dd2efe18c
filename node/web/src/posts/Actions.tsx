import { useEffect } from 'preact/hooks';
import type { Post } from 'roost-sdk';
import { go } from '../address';
import { connection } from '../api/client';
import { Icon } from '../parts/Icon';
import { Problem } from '../parts/Problem';
import { useWork } from '../parts/work';
import { me } from '../state';
import { short, texts } from '../texts';
import { addressOf } from './address';
import { engagementOf, type Reaction, react, readEngagement } from './engagement';
import { ShareButton } from './ShareButton';

type Props = {
  post: Post;
  /** Opens a form for a comment. Without it, the button leads to the post's page. */
  onComment?: (() => void) | undefined;
};

/** What one can do with a post: comment, share, like, bookmark. Visitors see the counts, and are led to log in. */
export const Actions = ({ post, onComment }: Props) => {
  const isLive = connection.value === 'live';
  const { error, run } = useWork();
  useEffect(() => {
    // A post that is gone has no counts; without a connection they are read when it is back.
    if (isLive) readEngagement(post).catch(() => {});
  }, [post.post, isLive]);

  const found = engagementOf(post.post).value;
  const { comment, comments, like, share, bookmark } = texts.value;
  const forAccounts = (work: () => void) => (me.value ? work : () => go('/login'));
  const button = (reaction: Reaction, name: string, isOn = false, count = 0) => (
    <button
      type="button"
      class={`plain ${reaction}`}
      aria-pressed={isOn}
      title={name}
      onClick={forAccounts(() => run(() => react(post, reaction)))}
    >
      <Label icon={reaction} name={name} count={count} />
    </button>
  );
  return (
    <>
      <div class="actions">
        {onComment ? (
          <button type="button" class="plain comment" title={comment} onClick={forAccounts(onComment)}>
            <Label icon="comment" name={comment} count={found?.comments} />
          </button>
        ) : (
          <a class="plain comment" href={addressOf(post)} title={comments}>
            <Label icon="comment" name={comments} count={found?.comments} />
          </a>
        )}
        {me.value ? (
          <ShareButton post={post} isShared={!!found?.is_shared} onShare={() => run(() => react(post, 'share'))}>
            <Count count={found?.shares} />
          </ShareButton>
        ) : (
          button('share', share, false, found?.shares)
        )}
        {button('like', like, found?.is_liked, found?.likes)}
        {button('bookmark', bookmark, found?.is_bookmarked)}
      </div>
      <Problem error={error.value} />
    </>
  );
};

type Counted = { count?: number | undefined };

const Label = ({ icon, name, count }: Counted & { icon: Reaction | 'comment'; name: string }) => (
  <>
    <Icon name={icon} />
    <span class="unseen">{name}</span>
    <Count count={count} />
  </>
);

const Count = ({ count = 0 }: Counted) => <span>{count > 0 && short(count)}</span>;
