import { useSignal } from '@preact/signals';
import type { Post } from 'roost-sdk';
import { call } from '../api/client';
import { Dialog } from '../parts/Dialog';
import { Problem } from '../parts/Problem';
import { useWork } from '../parts/work';
import { texts } from '../texts';
import { edits, replaceEverywhere } from './lists';
import { Readers } from './Readers';

type Props = { post: Post; onClose: () => void };

/** Changes the text of one's own post and its content warning, and narrows its audience. */
export const EditDialog = ({ post, onClose }: Props) => {
  const body = useSignal(post.body);
  const warning = useSignal(post.warning ?? '');
  const widest = post.visibility ?? 'public';
  const visibility = useSignal(widest);
  const { isBusy, error, run } = useWork();
  // Pictures need no text.
  const isWhole = body.value.trim() !== '' || !!post.attachments?.some((it) => 'files' in it);
  const { editPost, textOf, warningOf, warningHint, save, cancel } = texts.value;
  const send = () =>
    run(async () => {
      const written = { body: body.value.trim(), warning: warning.value.trim() || null };
      const change = visibility.value === widest ? written : { ...written, visibility: visibility.value };
      const told = await call('patch', '/v2/posts/{post}', { path: { post: post.post }, body: change });
      const edited = { ...written, visibility: told.visibility, edited_at: told.edited_at ?? null };
      replaceEverywhere({ ...post, ...edited, share: null });
      edits.value = { ...edits.value, [post.post]: edited };
      onClose();
    });
  return (
    <Dialog title={editPost} onClose={onClose}>
      <form
        class="edit"
        onKeyDown={(event) => {
          if (event.key === 'Enter' && (event.ctrlKey || event.metaKey) && isWhole) void send();
        }}
        onSubmit={(event) => {
          event.preventDefault();
          void send();
        }}
      >
        <label class="field">
          {textOf}
          <textarea
            name="body"
            dir="auto"
            value={body}
            onInput={(event) => {
              body.value = event.currentTarget.value;
            }}
          />
        </label>
        <label class="field">
          {warningOf}
          <input
            name="warning"
            dir="auto"
            maxLength={200}
            value={warning}
            onInput={(event) => {
              warning.value = event.currentTarget.value;
            }}
          />
          <small>{warningHint}</small>
        </label>
        <div class="field">
          <Readers
            value={visibility.value}
            widest={widest}
            onChoose={(it) => {
              visibility.value = it;
            }}
          />
          <small>{texts.value.narrowHint}</small>
        </div>
        <Problem error={error.value} />
        <div class="row">
          <button type="button" class="button" onClick={onClose}>
            {cancel}
          </button>
          <button type="submit" class="button primary" disabled={isBusy.value || !isWhole}>
            {save}
          </button>
        </div>
      </form>
    </Dialog>
  );
};
