import { useSignal } from '@preact/signals';
import type { ComponentChildren } from 'preact';
import { Problem } from '../parts/Problem';
import { useWork } from '../parts/work';
import { useTitle } from '../title';

type Props = {
  title: string;
  intro: string;
  /** The text of the submit button. */
  action: string;
  isDanger?: boolean;
  /** Sends the fields. A text that it returns is shown as the confirmation. */
  onSend: (field: (name: string) => string) => Promise<string | null>;
  children: ComponentChildren;
};

/** A page with one form, which is cleared after success. */
export const Form = ({ title, intro, action, isDanger = false, onSend, children }: Props) => {
  const { isBusy, error, run } = useWork();
  const confirmation = useSignal<string | null>(null);
  useTitle(title);
  const send = (event: SubmitEvent) => {
    event.preventDefault();
    const form = event.currentTarget as HTMLFormElement;
    const fields = new FormData(form);
    void run(async () => {
      confirmation.value = null;
      confirmation.value = await onSend((name) => String(fields.get(name) ?? ''));
      form.reset();
    });
  };
  return (
    <form class="settings account-form" onSubmit={send}>
      <h1>{title}</h1>
      <p class="hint">{intro}</p>
      {children}
      <Problem error={error.value} />
      <button type="submit" class={isDanger ? 'button danger' : 'button primary'} disabled={isBusy}>
        {action}
      </button>
      <p role="status">{confirmation}</p>
    </form>
  );
};
