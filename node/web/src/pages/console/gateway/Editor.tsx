// A dialog that creates or edits something with a name, as JSON.
import { useState } from 'preact/hooks';
import { Dialog } from '../../../parts/Dialog';
import { useWork } from '../../../parts/work';
import { texts } from '../texts';

type Props<Body> = {
  /** Without one, something is created under a name that is not among `taken`. */
  name?: string;
  taken?: string[];
  label: string;
  body: Body;
  onSave: (name: string, body: Body) => Promise<unknown>;
};

function Form<Body>({ name, taken, label, body, onSave, onClose }: Props<Body> & { onClose: () => void }) {
  const said = texts.value.gateway;
  const { isBusy, error, run } = useWork();
  const [text, setText] = useState(JSON.stringify(body, null, 2));
  const save = (event: SubmitEvent) => {
    event.preventDefault();
    const chosen = name ?? String(new FormData(event.currentTarget as HTMLFormElement).get('name'));
    void run(async () => {
      if (taken?.includes(chosen)) throw new Error(said.nameTaken);
      await onSave(chosen, JSON.parse(text));
      onClose();
    });
  };
  return (
    <Dialog title={name ?? label} onClose={onClose}>
      <form class="json-editor" onSubmit={save}>
        {!name && (
          <label class="field">
            {said.columns.name}
            <input
              name="name"
              required
              pattern=".*[^.].*"
              autocomplete="off"
              autocapitalize="none"
              spellcheck={false}
            />
          </label>
        )}
        <label class="field">
          JSON
          <textarea
            rows={16}
            autocapitalize="none"
            spellcheck={false}
            value={text}
            onInput={(event) => setText(event.currentTarget.value)}
          />
        </label>
        {/* In the words of the server or the parser, which name the field. */}
        <p class="wrong" role="alert">
          {error.value instanceof Error && error.value.message}
        </p>
        <div class="row">
          <button type="button" class="button" onClick={onClose}>
            {texts.value.cancel}
          </button>
          <button type="submit" class="button primary" disabled={isBusy.value}>
            {said.save}
          </button>
        </div>
      </form>
    </Dialog>
  );
}

export function Editor<Body>(props: Props<Body>) {
  const [isOpen, setOpen] = useState(false);
  return (
    <>
      <button class="button" aria-haspopup="dialog" onClick={() => setOpen(true)}>
        {props.label}
        {props.name && <span class="unseen"> {props.name}</span>}
      </button>
      {isOpen && <Form {...props} onClose={() => setOpen(false)} />}
    </>
  );
}
