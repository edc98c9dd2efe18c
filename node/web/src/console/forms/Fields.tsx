// The controls of a form: one for each kind of field.
import { useId, useState } from 'preact/hooks';
import { newKey } from 'roost-sdk';
import { Icon } from '../../parts/Icon';
import { texts, word } from '../manage/texts';
import { type Field, parse, print, type Values, valuesOf } from './shape';

/** By the path of a field, such as `rules.percent`: its label, a hint, and the button that adds to a list. */
export type Labels = Record<string, string[]>;
/** `suggestions` are by the path of a field too. Unlike with `choices`, other values can be typed. */
type Shared = { labels: Labels; choices: Record<string, string[]>; suggestions: Labels; folded: string[] };
type Props<Value> = Shared & { field: Field; value: Value; onChange: (value: unknown) => void };
type FieldsProps = Shared & { fields: Field[]; values: Values; onChange: (values: Values) => void };

const MULTILINE = ['body', 'payload', 'targeting'];
const INPUTS: Partial<Record<Field['kind'], object>> = {
  decimal: { type: 'number', step: 'any' },
  mebibytes: { type: 'number', min: 0, step: 'any' },
  number: { type: 'number', min: 0 },
  time: { type: 'datetime-local' },
};

/** The labels of the members of a field. */
const within = (labels: Labels, { name }: Field): Labels =>
  Object.fromEntries(
    Object.entries(labels).flatMap(([path, it]) =>
      path.startsWith(`${name}.`) ? [[path.slice(name.length + 1), it]] : [],
    ),
  );

/** Shows the fields that have a label, in the order of the labels. A group without labelled members is typed as JSON. */
export function Fields({ fields, ...props }: FieldsProps) {
  const folded = fields.filter((it) => props.folded.includes(it.name));
  return (
    <>
      <Controls {...props} fields={fields.filter((it) => !folded.includes(it))} />
      {folded.length > 0 && (
        <details onInvalidCapture={(event) => event.currentTarget.setAttribute('open', '')}>
          <summary>{texts.value.form.advanced}</summary>
          <div class="form">
            <Controls {...props} fields={folded} />
          </div>
        </details>
      )}
    </>
  );
}

const Controls = ({ fields, values, onChange, ...shared }: FieldsProps) =>
  Object.keys(shared.labels).map((name) => {
    const field = fields.find((it) => it.name === name);
    if (!field) return null;
    const props = { ...shared, field, onChange: (it: unknown) => onChange({ ...values, [name]: it }) };
    const value = values[name] ?? undefined;
    const isOpaque = field.kind === 'group' && !Object.keys(within(shared.labels, field)).length;
    // A checkbox cannot tell `false` from a value that is not given.
    if (isOpaque || (field.kind === 'boolean' && name in shared.choices))
      return <Single key={name} {...props} field={{ ...field, kind: 'json' }} value={value} />;
    if (field.kind === 'group' && !field.isList)
      return <Group key={name} {...props} value={value as Values | undefined} />;
    if (field.kind === 'boolean') return <Check key={name} {...props} value={value === true} />;
    if (field.kind === 'group') return <Groups key={name} {...props} value={(value ?? []) as Values[]} />;
    if (field.kind === 'choice' && field.isList)
      return <Checks key={name} {...props} value={(value ?? []) as string[]} />;
    return <Single key={name} {...props} value={value} />;
  });

const Single = ({ field, value, onChange, labels, choices, suggestions }: Props<unknown>) => {
  const [id, [label, hint], own] = [useId(), labels[field.name]!, choices[field.name]];
  const suggested = suggestions[field.name];
  const [text, setText] = useState(() => print(field, value));
  const onInput = ({ currentTarget: it }: { currentTarget: Pick<HTMLInputElement, 'value' | 'setCustomValidity'> }) => {
    setText(it.value);
    try {
      onChange(parse(field, it.value));
      it.setCustomValidity('');
    } catch {
      const { notJson, notMap, notNumber } = texts.value.form;
      it.setCustomValidity(field.kind === 'json' ? notJson : field.kind === 'map' ? notMap : notNumber);
    }
  };
  const control = {
    id,
    name: field.name,
    value: text,
    required: field.isRequired,
    'aria-describedby': hint && `${id}-hint`,
    onInput,
  };
  const typed = { ...control, autocomplete: 'off', autocapitalize: 'none', spellcheck: false } as const;
  return (
    <div class="field">
      <label for={id}>{label}</label>
      {own || field.kind === 'choice' ? (
        <select {...control}>
          {field.preset == null && <option value="">{texts.value.form[field.isRequired ? 'choose' : 'unset']}</option>}
          {(own ?? field.options).map((it) => (
            <option key={it} value={it}>
              {own && field.kind !== 'json' ? it : word(it)}
            </option>
          ))}
        </select>
      ) : field.isList || field.kind === 'map' || field.fields.length || MULTILINE.includes(field.name) ? (
        <textarea {...typed} rows={3} />
      ) : (
        <input {...typed} {...INPUTS[field.kind]} list={suggested && `${id}-list`} />
      )}
      {suggested && (
        <datalist id={`${id}-list`}>
          {suggested.map((it) => (
            <option key={it} value={it} />
          ))}
        </datalist>
      )}
      {hint && <small id={`${id}-hint`}>{hint}</small>}
    </div>
  );
};

const Check = ({ field: { name }, value, onChange, labels }: Props<boolean>) => (
  <label class="check">
    <input type="checkbox" name={name} checked={value} onChange={() => onChange(!value)} />
    <span>
      {labels[name]![0]} <small>{labels[name]![1]}</small>
    </span>
  </label>
);

const Checks = ({ field: { name, options }, value, onChange, labels }: Props<string[]>) => (
  <fieldset name={name}>
    <legend>
      {labels[name]![0]} <small>{labels[name]![1]}</small>
    </legend>
    <div class="form-checks">
      {options.map((option) => (
        <label key={option} class="check">
          <input
            type="checkbox"
            value={option}
            checked={value.includes(option)}
            onChange={() => onChange(value.includes(option) ? value.filter((it) => it !== option) : [...value, option])}
          />
          {word(option)}
        </label>
      ))}
    </div>
  </fieldset>
);

/** An optional group has a checkbox that adds it. */
const Group = ({ field, value, onChange, ...shared }: Props<Values | undefined>) => (
  <fieldset name={field.name}>
    <legend>
      {field.preset ? (
        shared.labels[field.name]![0]
      ) : (
        <Check
          {...shared}
          field={field}
          value={!!value}
          onChange={(it) => onChange(it ? valuesOf(field.fields) : undefined)}
        />
      )}
    </legend>
    {value && (
      <div class="form form-group">
        <Fields
          {...shared}
          labels={within(shared.labels, field)}
          suggestions={within(shared.suggestions, field)}
          fields={field.fields}
          values={valuesOf(field.fields, value)}
          onChange={onChange}
        />
      </div>
    )}
  </fieldset>
);

const Groups = ({ field, value, onChange, ...shared }: Props<Values[]>) => {
  const [said, [label, hint, add]] = [texts.value.form, shared.labels[field.name]!];
  // What is typed stays with its item when others are removed or moved.
  const [keys, setKeys] = useState(() => value.map(newKey));
  const places = [...value.keys()];
  const arrange = (order: number[]) => {
    setKeys(order.map((at) => keys[at] ?? newKey()));
    onChange(order.map((at) => value[at] ?? valuesOf(field.fields)));
  };
  return (
    <fieldset name={field.name}>
      <legend>
        {label} <small>{hint}</small>
      </legend>
      {value.map((item, at) => (
        <div key={keys[at]} class="form-item" role="group" aria-label={`${label} ${at + 1}`}>
          <div>
            <Fields
              {...shared}
              labels={within(shared.labels, field)}
              fields={field.fields}
              values={item}
              onChange={(it) => onChange(value.with(at, it))}
            />
          </div>
          <button
            type="button"
            class="plain"
            aria-label={said.remove}
            title={said.remove}
            onClick={() => arrange(places.toSpliced(at, 1))}
          >
            <Icon name="close" />
          </button>
          {at > 0 && (
            <button
              type="button"
              class="plain form-up"
              aria-label={said.moveUp}
              title={said.moveUp}
              onClick={() => arrange(places.toSpliced(at - 1, 2, at, at - 1))}
            >
              <Icon name="back" />
            </button>
          )}
        </div>
      ))}
      <button type="button" class="button" onClick={() => arrange([...places, value.length])}>
        {add}
      </button>
    </fieldset>
  );
};
