import type { ComponentChildren } from 'preact';
import type { Post } from 'roost-sdk';
import { Icon } from '../parts/Icon';
import { Menu } from '../parts/Menu';
import { texts } from '../texts';
import { compose } from './Compose';
import { quoteDraft } from './drafts';

type Props = {
  post: Post;
  isShared: boolean;
  onShare: () => void;
  /** How often it was shared. */
  children: ComponentChildren;
};

/** Shares a post as it is, or quotes it. One that is not for everyone stays where it is. */
export const ShareButton = ({ post, isShared, onShare, children }: Props) => {
  const { share, unshare, quote, onlyPublic } = texts.value;
  const look = `plain share${isShared ? ' on' : ''}`;
  const shown = (
    <>
      <Icon name="share" />
      <span class="unseen">{share}</span>
      {children}
    </>
  );
  if (post.visibility && post.visibility !== 'public') {
    return (
      <button type="button" class={look} disabled title={onlyPublic}>
        {shown}
      </button>
    );
  }
  const items = [
    { icon: 'share', text: isShared ? unshare : share, onChoose: onShare } as const,
    { icon: 'quote', text: quote, onChoose: () => writeQuote(post) } as const,
  ];
  return (
    <Menu name={share} look={look} items={items}>
      {shown}
    </Menu>
  );
};

function writeQuote(post: Post) {
  const writing = quoteDraft(post);
  writing.value = { ...writing.value, quote: post };
  compose(texts.value.quotePost, writing);
}
