import { useSignal } from '@preact/signals';
import { Problem } from '../../parts/Problem';
import { useWork } from '../../parts/work';
import { texts } from '../../people/texts';
import { LIST_NAME_MAX } from './own';

type Props = {
  name?: string;
  /** What the button says. */
  action: string;
  onSend: (name: string) => Promise<unknown>;
};

/** Asks for the name of a list, and sends it. */
export const NameField = ({ name = '', action, onSend }: Props) => {
  const typed = useSignal(name);
  const { isBusy, error, run } = useWork();
  const wanted = typed.value.trim();
  const send = () =>
    run(async () => {
      await onSend(wanted);
      typed.value = name;
    });
  return (
    <form
      class="name-field"
      onSubmit={(event) => {
        event.preventDefault();
        void send();
      }}
    >
      <label class="field">
        {texts.value.listName}
        <input
          name="name"
          dir="auto"
          autocomplete="off"
          required
          maxLength={LIST_NAME_MAX}
          value={typed}
          onInput={(event) => {
            typed.value = event.currentTarget.value;
          }}
        />
      </label>
      <button type="submit" class="button" disabled={isBusy.value || !wanted}>
        {action}
      </button>
      <Problem error={error.value} />
    </form>
  );
};
