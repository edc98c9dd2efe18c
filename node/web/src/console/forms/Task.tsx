// A button with a dialog that sends one request. The dialog has a form if the texts name fields.
import type { ComponentChildren } from 'preact';
import { useContext, useRef, useState } from 'preact/hooks';
import { newKey, Refusal } from 'roost-sdk';
import type { Api } from '../../docs/openapi';
import { CopyButton } from '../../parts/CopyButton';
import { Dialog } from '../../parts/Dialog';
import { useWork } from '../../parts/work';
import { Alert } from '../Alert';
import { texts } from '../manage/texts';
import { texts as common } from '../texts';
import { Fields, type Labels } from './Fields';
import { Listing } from './List';
import { send } from './send';
import { type Field, fieldsOf, partsOf, type Route, type Values, valuesOf } from './shape';

type Props<Reply> = {
  route: Route;
  said: { label: string; text?: string; submit?: string; fields?: Labels };
  /** The name of what it concerns. */
  about?: string;
  look?: 'primary' | 'danger';
  /** Values that are sent, and not asked for. */
  fixed?: Values;
  initial?: Values;
  /** Fields that are folded away, at any depth. */
  advanced?: string[];
  /** Fields that do not apply, and are not sent. */
  omitted?: (values: Values) => string[];
  choices?: (values: Values) => Record<string, string[]>;
  /** Values that are offered while one types, by the path of a field. */
  suggestions?: Labels;
  /** What has to be typed first. */
  confirmation?: string;
  /** Shown below the fields. */
  preview?: (values: Values) => ComponentChildren;
  /** Shown in place of the form when it has succeeded. */
  result?: (reply: Reply) => ComponentChildren;
  /** Whether a name is taken. A task in a `List` needs neither this nor `onDone`. */
  has?: (name: string) => Promise<boolean>;
  onDone?: () => unknown;
};

let api: Api | undefined;

export function Task<Reply>(props: Props<Reply>) {
  const { said, about, look = '' } = props;
  const [fields, setFields] = useState<Field[] | null>(null);
  const { isBusy, error, run } = useWork();
  const open = async () => {
    if (!said.fields) return setFields([]);
    api ??= await send<Api>('get /openapi.json', {});
    setFields(fieldsOf(api, props.route));
  };
  return (
    <>
      <button class={`button ${look}`} aria-haspopup="dialog" aria-busy={isBusy.value} onClick={() => run(open)}>
        {said.label}
        {about && <span class="unseen"> {about}</span>}
      </button>
      {!!error.value && <Alert error={error.value} />}
      {fields && (
        <Dialog title={about ? `${said.label}: ${about}` : said.label} onClose={() => setFields(null)}>
          <Form {...props} fields={fields} onClose={() => setFields(null)} />
        </Dialog>
      )}
    </>
  );
}

type FormProps<Reply> = Props<Reply> & { fields: Field[]; onClose: () => void };

function useSubmission<Reply>({ route, fixed = {}, result, has, onDone, onClose }: FormProps<Reply>) {
  const [listing, work, attempt] = [useContext(Listing), useWork(), useRef({ text: '', key: '' })];
  const [outcome, setOutcome] = useState<ComponentChildren>(null);
  const submit = async (values: Values) => {
    // A repeat after a lost reply has the same key, so that it takes effect once.
    const text = JSON.stringify(values);
    if (attempt.current.text !== text) {
      // A PUT would replace what has the name already.
      const name = partsOf(route)
        .flatMap((it) => (it in fixed ? [] : values[it]))
        .join('/');
      if (name && route.startsWith('put') && (await (has ?? listing.has)(name)))
        throw new Error(common.value.gateway.nameTaken);
      attempt.current = { text, key: newKey() };
    }
    const reply = await send<Reply>(route, values, { key: attempt.current.key }).catch((error) => {
      if (error instanceof Refusal && error.effect === 'none') attempt.current.text = '';
      throw error;
    });
    await (onDone ?? listing.again)();
    if (result) setOutcome(result(reply));
    else onClose();
  };
  return { ...work, outcome, submit: (values: Values) => work.run(() => submit(values)) };
}

function Form<Reply>(props: FormProps<Reply>) {
  const { said, fields, fixed = {}, advanced = [], confirmation, onClose } = props;
  const [values, setValues] = useState(() => valuesOf(fields, props.initial));
  const { isBusy, error, outcome, submit } = useSubmission(props);
  const omitted = props.omitted?.(values) ?? [];
  const asked = fields.filter((it) => !(it.name in fixed || omitted.includes(it.name)));
  const sent = { ...Object.fromEntries(asked.map((it) => [it.name, values[it.name]])), ...fixed };
  const shared = { labels: said.fields ?? {}, choices: props.choices?.(values) ?? {}, values, onChange: setValues };
  const onSubmit = (event: Event) => {
    event.preventDefault();
    void submit(sent);
  };
  if (outcome) return <Outcome onClose={onClose}>{outcome}</Outcome>;
  return (
    <form class="form" onSubmit={onSubmit}>
      {said.text && <p>{said.text}</p>}
      <Fields {...shared} suggestions={props.suggestions ?? {}} fields={asked} folded={advanced} />
      {confirmation && (
        <label class="field">
          {texts.value.form.confirm(confirmation)}
          <input name="confirmation" required pattern={confirmation} autocomplete="off" autocapitalize="none" />
        </label>
      )}
      {props.preview?.(sent)}
      <footer>
        <Why error={error.value} />
        <div class="row">
          <button type="button" class="button" onClick={onClose}>
            {common.value.cancel}
          </button>
          <button type="submit" class={`button ${props.look ?? 'primary'}`} disabled={isBusy.value}>
            {said.submit ?? said.label}
          </button>
        </div>
      </footer>
    </form>
  );
}

const focus = (element: HTMLElement | null) => element?.focus();

const Outcome = ({ children, onClose }: { children: ComponentChildren; onClose: () => void }) => (
  <div class="form" tabIndex={-1} ref={focus}>
    {children}
    <div class="row">
      <button class="button" onClick={onClose}>
        {common.value.moves.close}
      </button>
    </div>
  </div>
);

/** In the words of the server, which name the field and its limit. */
export const Why = ({ error }: { error: unknown }) => (
  <p class="wrong" role="alert">
    {error instanceof Error && <span lang={error instanceof Refusal ? 'en' : undefined}>{error.message}</span>}
  </p>
);

export const Secret = ({ of, text }: { of: string; text: string }) => (
  <>
    <p>{text}</p>
    <div class="form-secret">
      <pre class="payload">{of}</pre>
      <CopyButton text={of} label={texts.value.form.copy} />
    </div>
  </>
);

/** Opens the form that creates something, to change the one that `fixed` names. */
export const Edit = (props: Props<unknown>) => (
  <Task {...props} said={{ ...props.said, label: common.value.gateway.edit, submit: common.value.gateway.save }} />
);

export const Delete = ({ text, ...props }: Omit<Props<unknown>, 'said'> & { text: string }) => (
  <Task {...props} said={{ label: common.value.gateway.delete, text }} look="danger" />
);
