// The dialog that creates a key, and shows its secret once.
import { useState } from 'preact/hooks';
import { call } from '../../api/client';
import { CopyButton } from '../../parts/CopyButton';
import { Dialog } from '../../parts/Dialog';
import { useWork } from '../../parts/work';
import { texts as common } from '../../texts';
import { Alert } from '../Alert';
import { asOperator, polling } from '../gateway/parts';
import { texts } from '../texts';
import { useWatched } from '../watched';

const NAME = '[a-z0-9_\\-]{1,63}';
const DAY_MS = 86_400_000;

/** A name with capitals, such as stores:STORE, is a pattern to fill in. */
const isPattern = (scope: string) => /[A-Z]/.test(scope);

const Scopes = ({ initial }: { initial: string }) => {
  const said = texts.value.access;
  const { value, error } = useWatched('scopes', () => call('get', '/v2/operator/scopes', polling()));
  const names = value.value?.items.map((it) => it.name) ?? [];
  const box = (name: string) => (
    <label key={name} class="check">
      <input type="checkbox" name="scope" value={name} />
      <span>
        {name} <small>{said.general[name]}</small>
      </span>
    </label>
  );
  return (
    <fieldset>
      <legend>{said.columns.scopes}</legend>
      {Object.keys(said.general).map(box)}
      <details open={!!initial}>
        <summary>{said.systems}</summary>
        <Alert error={error.value} />
        <div class="systems">{names.filter((it) => !isPattern(it) && !said.general[it]).map(box)}</div>
        <label class="field">
          {said.otherScopes}
          <input name="scope" defaultValue={initial} autocomplete="off" autocapitalize="none" spellcheck={false} />
          <small>{names.filter(isPattern).join(', ')}</small>
        </label>
      </details>
    </fieldset>
  );
};

type FormProps = { scope: string; onSecret: (secret: string) => void; onClose: () => void };

const Form = ({ scope, onSecret, onClose }: FormProps) => {
  const said = texts.value.access;
  const { isBusy, error, run } = useWork();
  const create = (event: SubmitEvent) => {
    event.preventDefault();
    const form = new FormData(event.currentTarget as HTMLFormElement);
    const days = Number(form.get('days'));
    const body = {
      name: String(form.get('name')).trim(),
      scopes: form.getAll('scope').flatMap((it) => String(it).match(/[^\s,]+/g) ?? []),
      expires_at: days ? new Date(Date.now() + days * DAY_MS).toISOString() : null,
    };
    void run(async () => onSecret((await call('post', '/v2/operator/keys', { ...asOperator(), body })).secret));
  };
  return (
    <form class="json-editor" onSubmit={create}>
      <label class="field">
        {said.columns.name}
        <input name="name" required pattern={NAME} autocomplete="off" autocapitalize="none" spellcheck={false} />
        <small>{said.nameHint}</small>
      </label>
      <Scopes initial={scope} />
      <label class="field">
        {said.days}
        <input name="days" type="number" min={1} max={36_500} placeholder={said.never} />
      </label>
      <Alert error={error.value} />
      <div class="row">
        <button type="button" class="button" onClick={onClose}>
          {texts.value.cancel}
        </button>
        <button type="submit" class="button primary" disabled={isBusy.value}>
          {said.create}
        </button>
      </div>
    </form>
  );
};

/** Other pages link to `?scope=SCOPE`, which opens the dialog with that scope. */
export const NewKey = ({ onCreated }: { onCreated: () => unknown }) => {
  const said = texts.value.access;
  const [scope, setScope] = useState(new URLSearchParams(location.search).get('scope'));
  const [secret, setSecret] = useState('');
  const close = () => {
    history.replaceState(history.state, '', location.pathname);
    setScope(null);
  };
  const show = (created: string) => {
    close();
    setSecret(created);
    onCreated();
  };
  return (
    <>
      <button class="button" aria-haspopup="dialog" onClick={() => setScope('')}>
        {said.newKey}
      </button>
      {scope !== null && (
        <Dialog title={said.newKey} onClose={close}>
          <Form scope={scope} onSecret={show} onClose={close} />
        </Dialog>
      )}
      {secret && (
        <Dialog title={said.created} onClose={() => setSecret('')}>
          <p>{said.shownOnce}</p>
          <pre class="payload">{secret}</pre>
          <div class="row">
            <CopyButton text={secret} label={common.value.copy} />
            <button class="button" onClick={() => setSecret('')}>
              {common.value.close}
            </button>
          </div>
        </Dialog>
      )}
    </>
  );
};
