import { useMemo } from 'preact/hooks';
import type { Post } from 'roost-sdk';
import { Face } from '../parts/Face';
import { Icon } from '../parts/Icon';
import { isVideo } from '../pictures/address';
import { ago, texts } from '../texts';
import { addressOf } from './address';
import { quotedPost } from './quotes';

/** The post that another one quotes. All of it is a link, so its text has none. */
export const Quoted = ({ of }: { of: NonNullable<Post['quote']> }) => {
  const found = useMemo(() => quotedPost(of), [of.post]).value;
  if (!found) return <div class="quoted" />;
  if (found === 'gone') return <p class="quoted hint">{texts.value.quoteGone}</p>;
  return (
    <a class="quoted" href={addressOf(found)}>
      <QuotedText post={found} />
    </a>
  );
};

/** The beginning of a post, or the warning that hides it. */
export const QuotedText = ({ post }: { post: Post }) => (
  <>
    <span class="by">
      <Face user={post.author} handle={post.handle} />
      <b dir="auto">{post.display_name ?? post.handle}</b>
      <span class="hint">{ago(post.created_at)}</span>
    </span>
    <span class="text" dir="auto">
      {post.warning ?? post.body}
    </span>
    {!post.warning && <PictureCount post={post} />}
  </>
);

/** How many pictures and videos a post has. */
const PictureCount = ({ post }: { post: Post }) => {
  const files = post.attachments?.flatMap((it) => ('files' in it ? it.files : [])) ?? [];
  const videos = files.filter(isVideo).length;
  const pictures = files.length - videos;
  return (
    <>
      {pictures > 0 && (
        <span class="by hint">
          <Icon name="picture" />
          {texts.value.pictureCount(pictures)}
        </span>
      )}
      {videos > 0 && (
        <span class="by hint">
          <Icon name="video" />
          {texts.value.videoCount(videos)}
        </span>
      )}
    </>
  );
};
