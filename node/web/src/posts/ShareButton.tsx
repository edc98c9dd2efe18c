import { useSignal } from '@preact/signals';
import type { ComponentChildren } from 'preact';
import type { Post } from 'roost-sdk';
import { BLANK, type Written } from '../api/outbox';
import { Dialog } from '../parts/Dialog';
import { Icon } from '../parts/Icon';
import { Menu } from '../parts/Menu';
import { texts } from '../texts';
import { WriteForm } from './WriteForm';

type Props = {
  post: Post;
  isShared: boolean;
  onShare: () => void;
  /** How often it was shared. */
  children: ComponentChildren;
};

/** Shares a post as it is, or quotes it. One that is not for everyone stays where it is. */
export const ShareButton = ({ post, isShared, onShare, children }: Props) => {
  const isQuoting = useSignal(false);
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
    {
      icon: 'quote',
      text: quote,
      onChoose: () => {
        isQuoting.value = true;
      },
    } as const,
  ];
  return (
    <>
      <Menu name={share} look={look} items={items}>
        {shown}
      </Menu>
      {isQuoting.value && (
        <QuoteDialog
          post={post}
          onClose={() => {
            isQuoting.value = false;
          }}
        />
      )}
    </>
  );
};

const QuoteDialog = ({ post, onClose }: { post: Post; onClose: () => void }) => {
  const writing = useSignal<Written>({ ...BLANK, quote: post });
  const close = () => {
    // Those of a post that was sent are no longer there.
    for (const it of writing.value.pictures) it.remove();
    onClose();
  };
  return (
    <Dialog title={texts.value.quotePost} onClose={close}>
      <WriteForm writing={writing} isOpen onSent={onClose} />
      <div class="row">
        <button type="button" class="button" onClick={close}>
          {texts.value.cancel}
        </button>
      </div>
    </Dialog>
  );
};
