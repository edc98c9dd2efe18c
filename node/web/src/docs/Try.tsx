// A form that sends a request to a route, and shows it as a command.
import { newKey } from 'roost-sdk';
import { type Signal, useSignal } from '@preact/signals';
import { useEffect } from 'preact/hooks';
import { Answered } from './Answered';
import { Copy } from './Copy';
import type { Route } from './entries';
import { type Api, type Parameter, resolved } from './openapi';
import { type Answer, type Body, curlOf, isKey, isOurs, type Request, requestOf, send, type Values } from './request';
import { texts } from './texts';
import { token } from './Who';

const firstOf = (it: Parameter) => (isKey(it) ? newKey() : String(it.schema.default ?? ''));
const isWritten = (type: string) => /json|^text\//.test(type);

const Input = ({ api, of, values }: { api: Api; of: Parameter; values: Signal<Values> }) => {
  const { enum: options, type } = resolved(api, of.schema);
  const [value, isRequired] = [values.value[of.name], of.required ?? false];
  const set = (it: string) => {
    values.value = { ...values.value, [of.name]: it };
  };
  const all = options ?? ([type].flat()[0] === 'boolean' ? [true, false] : null);
  return (
    <label class="field">
      <span>
        <code>{of.name}</code> {isRequired && <b class="must">{texts.value.required}</b>}
      </span>
      {all ? (
        <select name={of.name} value={value} onChange={(it) => set(it.currentTarget.value)}>
          {!isRequired && <option value="" />}
          {all.map((it) => (
            <option key={String(it)}>{String(it)}</option>
          ))}
        </select>
      ) : (
        <input
          name={of.name}
          value={value}
          required={isRequired && of.in === 'path'}
          autocomplete="off"
          autocapitalize="none"
          spellcheck={false}
          onInput={(it) => set(it.currentTarget.value)}
        />
      )}
      {isKey(of) && <small>{texts.value.newKey}</small>}
    </label>
  );
};

// Text is written, everything else is a file.
const BodyInput = ({ types, body }: { types: string[]; body: Signal<Body> }) => {
  const said = texts.value;
  const type = body.value?.type ?? types[0]!;
  const set = (content: string | File) => {
    body.value = { type, content };
  };
  const choose = (wanted: string) => {
    body.value = { type: wanted, content: isWritten(wanted) ? '' : new File([], '') };
  };
  const text = typeof body.value?.content === 'string' ? body.value.content : '';
  return (
    <>
      {types.length > 1 && (
        <label class="field">
          {said.bodyType}
          <select value={type} onChange={(it) => choose(it.currentTarget.value)}>
            {types.map((it) => (
              <option key={it}>{it}</option>
            ))}
          </select>
        </label>
      )}
      {isWritten(type) ? (
        <label class="field">
          {said.body}
          <textarea
            name="body"
            rows={Math.min(text.split('\n').length + 1, 12)}
            spellcheck={false}
            value={text}
            onInput={(it) => set(it.currentTarget.value)}
          />
        </label>
      ) : (
        <label class="field">
          {said.file}
          <input
            type="file"
            onChange={({ currentTarget: { files } }) => {
              if (files?.[0]) set(files[0]);
            }}
          />
        </label>
      )}
    </>
  );
};

function firstBody({ bodies }: Route): Body {
  const [first] = Object.entries(bodies);
  if (!first) return null;
  const [type, { example = {} }] = first;
  return { type, content: isWritten(type) ? JSON.stringify(example, null, 2) : new File([], '') };
}

type Sent = { is: 'sending' } | { is: 'failed'; why: string } | { is: 'answered'; answer: Answer; request: Request };

export const Try = ({ api, route }: { api: Api; route: Route }) => {
  const ours = route.parameters.filter(isOurs);
  const values = useSignal<Values>(Object.fromEntries(ours.map((it) => [it.name, firstOf(it)])));
  const body = useSignal<Body>(firstBody(route));
  const sent = useSignal<Sent | null>(null);
  const request = requestOf(route, values.value, body.value, token.value);
  // What a picture took is given back when the next answer comes.
  useEffect(() => {
    const shown = sent.value?.is === 'answered' ? sent.value.answer.shown : null;
    return () => {
      if (shown && 'address' in shown) URL.revokeObjectURL(shown.address);
    };
  }, [sent.value]);
  const go = async (event: SubmitEvent) => {
    event.preventDefault();
    sent.value = { is: 'sending' };
    try {
      const answer = await send(request);
      sent.value = { is: 'answered', answer, request };
      // The same key again would be the same request.
      const keys = Object.fromEntries(ours.filter(isKey).map((it) => [it.name, newKey()]));
      if (answer.isOk) values.value = { ...values.value, ...keys };
    } catch (error) {
      sent.value = { is: 'failed', why: (error as Error).message };
    }
  };
  const said = texts.value;
  return (
    <form class="try" onSubmit={go} aria-label={`${said.try}: ${route.id}`}>
      <h3>{said.try}</h3>
      {ours.map((it) => (
        <Input key={it.name} api={api} of={it} values={values} />
      ))}
      {body.value && <BodyInput types={Object.keys(route.bodies)} body={body} />}
      <button class="button primary" disabled={sent.value?.is === 'sending'}>
        {sent.value?.is === 'sending' ? said.sending : said.send}
      </button>
      <Copy text={curlOf(request)} />
      {sent.value?.is === 'failed' && (
        <p class="wrong" role="alert">
          {said.failed(sent.value.why)}
        </p>
      )}
      {sent.value?.is === 'answered' && <Answered {...sent.value} />}
    </form>
  );
};
