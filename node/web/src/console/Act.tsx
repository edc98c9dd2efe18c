// Buttons that change something, and what they ask before.
import { useSignal } from '@preact/signals';
import type { ComponentChildren } from 'preact';
import { Dialog } from '../parts/Dialog';
import { useWork } from '../parts/work';
import { Alert } from './Alert';
import { texts } from './texts';

type Act = { title: string; text: string; label: string; isDanger?: boolean; onDo: () => Promise<unknown> };

const Sure = ({ title, text, label, isDanger = false, onDo, onClose }: Act & { onClose: () => void }) => {
  const { isBusy, error, run } = useWork();
  const act = async () => {
    await onDo();
    onClose();
  };
  return (
    <Dialog title={title} onClose={onClose}>
      <p>{text}</p>
      <Alert error={error.value} />
      <div class="row">
        <button class="button" onClick={onClose}>
          {texts.value.cancel}
        </button>
        <button class={`button ${isDanger ? 'danger' : 'primary'}`} disabled={isBusy.value} onClick={() => run(act)}>
          {label}
        </button>
      </div>
    </Dialog>
  );
};

/** Acts once it was confirmed. `about` says to screen readers what it concerns. */
export const Act = ({ about, children, ...act }: Act & { about?: string; children?: ComponentChildren }) => {
  const isAsked = useSignal(false);
  return (
    <>
      <button
        class={`button ${act.isDanger ? 'danger' : ''}`}
        aria-haspopup="dialog"
        onClick={() => {
          isAsked.value = true;
        }}
      >
        {children ?? act.label}
        {about && <span class="unseen"> {about}</span>}
      </button>
      {isAsked.value && (
        <Sure
          {...act}
          onClose={() => {
            isAsked.value = false;
          }}
        />
      )}
    </>
  );
};
