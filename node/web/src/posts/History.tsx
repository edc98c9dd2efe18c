import { useSignal } from '@preact/signals';
import type { Post } from 'roost-sdk';
import { call } from '../api/client';
import { Dialog } from '../parts/Dialog';
import { Ghosts } from '../parts/Ghosts';
import { Problem } from '../parts/Problem';
import { useLoaded } from '../parts/useLoaded';
import { dateAndTime, texts } from '../texts';
import { Text } from './Text';

/** Says when a post was edited, and opens its earlier texts. */
export const HistoryButton = ({ post }: { post: Post }) => {
  const isOpen = useSignal(false);
  if (!post.edited_at) return null;
  const toggle = (isWanted: boolean) => () => {
    isOpen.value = isWanted;
  };
  return (
    <>
      <button type="button" class="plain" aria-haspopup="dialog" onClick={toggle(true)}>
        {texts.value.editedAt(dateAndTime(post.edited_at))}
      </button>
      {isOpen.value && <History post={post} editedAt={post.edited_at} onClose={toggle(false)} />}
    </>
  );
};

const History = ({ post, editedAt, onClose }: { post: Post; editedAt: string; onClose: () => void }) => {
  const path = { user: post.author, post: post.post };
  const { value, error, load } = useLoaded(`history ${post.post} ${editedAt}`, () =>
    call('get', '/v2/users/{user}/posts/{post}/history', { path }),
  );
  const earlier = value.value?.items.toSorted((one, other) => other.created_at.localeCompare(one.created_at));
  const versions = [{ body: post.body, warning: post.warning, created_at: editedAt }, ...(earlier ?? [])];
  return (
    <Dialog title={texts.value.editHistory} onClose={onClose}>
      <ul class="history">
        {versions.map(({ body, warning = null, created_at }) => (
          <li key={created_at}>
            <time dateTime={created_at}>{dateAndTime(created_at)}</time>
            <Text post={{ ...post, body, warning, attachments: [], quote: null }} />
          </li>
        ))}
      </ul>
      {!earlier && !error.value && <Ghosts count={1} />}
      <Problem error={error.value} onRetry={load} />
      <div class="row">
        <button type="button" class="button" onClick={onClose}>
          {texts.value.close}
        </button>
      </div>
    </Dialog>
  );
};
