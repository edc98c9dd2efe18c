import type { ComponentChildren } from 'preact';
import { useEffect, useRef } from 'preact/hooks';
import { Problem } from '../parts/Problem';
import { useWork } from '../parts/work';
import { texts } from './texts';

type FormProps = {
  /** The text of its button. */
  action: string;
  onSend: (field: (name: string) => string) => Promise<unknown>;
  onCancel?: () => void;
  children: ComponentChildren;
};

/** Fields with one button, and the error of the last attempt. */
export const Form = ({ action, onSend, onCancel, children }: FormProps) => {
  const { isBusy, error, run } = useWork();
  const send = (event: SubmitEvent) => {
    event.preventDefault();
    const fields = new FormData(event.currentTarget as HTMLFormElement);
    void run(() => onSend((name) => String(fields.get(name))));
  };
  return (
    <form class="security-form" onSubmit={send}>
      {children}
      <Problem error={error.value} />
      <div class="security-buttons">
        <button type="submit" class="button primary" disabled={isBusy}>
          {action}
        </button>
        {onCancel && (
          <button type="button" class="button" onClick={onCancel}>
            {texts.value.cancel}
          </button>
        )}
      </div>
    </form>
  );
};

/** A code of the authenticator app or a recovery code, unless `hint` asks for another. It takes the focus. */
export const CodeField = ({ hint }: { hint?: string }) => {
  const input = useRef<HTMLInputElement>(null);
  useEffect(() => input.current?.focus({ preventScroll: true }), []);
  return (
    <label class="field">
      {texts.value.code}
      <input
        ref={input}
        name="code"
        inputMode={hint ? 'numeric' : 'text'}
        autocomplete="one-time-code"
        autocapitalize="none"
        spellcheck={false}
        maxLength={40}
        required
      />
      <small>{hint ?? texts.value.codeHint}</small>
    </label>
  );
};
