import { useSignal } from '@preact/signals';
import { useEffect } from 'preact/hooks';
import type { Post } from 'roost-sdk';
import { call } from '../api/client';
import { Icon } from '../parts/Icon';
import { Problem } from '../parts/Problem';
import { useWork } from '../parts/work';
import { me } from '../state';
import { texts } from '../texts';
import { EditDialog } from './EditDialog';
import { pinList } from './lists';
import { DeleteButton } from './PostCard';

/** What one can do with a post of one's own; on others there is nothing. */
export const OwnActions = ({ post, onEdited }: { post: Post; onEdited: (post: Post) => void }) => {
  const isEditing = useSignal(false);
  if (post.author !== me.value?.user) return null;
  const name = texts.value.editPost;
  return (
    <div class="own">
      {/* Comments cannot be pinned. */}
      {(!post.reply_to || post.reply_to.author === post.author) && <PinButton post={post} />}
      <button
        type="button"
        class="plain"
        aria-label={name}
        title={name}
        onClick={() => {
          isEditing.value = true;
        }}
      >
        <Icon name="edit" />
      </button>
      <DeleteButton post={post} />
      {isEditing.value && (
        <EditDialog
          post={post}
          onEdited={onEdited}
          onClose={() => {
            isEditing.value = false;
          }}
        />
      )}
    </div>
  );
};

const PinButton = ({ post }: { post: Post }) => {
  const pins = pinList(post.author);
  const { isBusy, error, run } = useWork();
  useEffect(() => void pins.refresh(true), [pins]);
  const isPinned = pins.items.value.some((it) => it.post === post.post);
  const name = texts.value.pinPost;
  const change = () =>
    run(async () => {
      await call(isPinned ? 'delete' : 'put', '/v2/me/pins/{post}', { path: { post: post.post } });
      if (isPinned) pins.remove(post.post);
      else pins.add(post, true);
    });
  return (
    <>
      <Problem error={error.value} />
      <button
        type="button"
        class="plain pin"
        aria-pressed={isPinned}
        aria-label={name}
        title={name}
        disabled={isBusy.value || !pins.isWhole}
        onClick={change}
      >
        <Icon name="pin" />
      </button>
    </>
  );
};
