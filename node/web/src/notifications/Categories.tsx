import { texts } from './texts';
import type { Category, Preferences } from './types';

type Props = {
  categories: readonly Category[];
  /** Whether the user has a mail address. */
  hasMail: boolean;
  /** Whether the user has a phone number. */
  hasPhone: boolean;
  onChange: (part: Partial<Preferences>) => void;
};

/** What the user hears of, and where: a row for each category, a column for each channel. */
export const Categories = ({ categories, hasMail, hasPhone, onChange }: Props) => {
  const { category: title, channels } = texts.value;
  const change = (changed: Category) =>
    onChange({ categories: categories.map((it) => (it.category === changed.category ? changed : it)) });
  return (
    <table class="categories">
      <thead>
        <tr>
          <th scope="col">{title}</th>
          <th scope="col">{channels.in_app}</th>
          <th scope="col">{channels.push}</th>
          {hasMail && <th scope="col">{channels.mail}</th>}
          {hasPhone && <th scope="col">{channels.sms}</th>}
        </tr>
      </thead>
      <tbody>
        {categories.map((it) => (
          <Row key={it.category} value={it} hasMail={hasMail} hasPhone={hasPhone} onChange={change} />
        ))}
      </tbody>
    </table>
  );
};

type RowProps = { value: Category; hasMail: boolean; hasPhone: boolean; onChange: (value: Category) => void };

const Row = ({ value, hasMail, hasPhone, onChange }: RowProps) => {
  const { categories, cell, channels, mail } = texts.value;
  const name = categories[value.category] ?? value.category;
  const box = (channel: 'in_app' | 'push' | 'sms') => (
    <td>
      <label>
        <input
          type="checkbox"
          aria-label={cell(name, channels[channel])}
          checked={value[channel]}
          onChange={(event) => onChange({ ...value, [channel]: event.currentTarget.checked })}
        />
      </label>
    </td>
  );
  return (
    <tr>
      <th scope="row">{name}</th>
      {box('in_app')}
      {box('push')}
      {hasMail && (
        <td>
          <select
            aria-label={cell(name, channels.mail)}
            value={value.mail}
            onChange={(event) => onChange({ ...value, mail: event.currentTarget.value as Category['mail'] })}
          >
            {Object.entries(mail).map(([each, text]) => (
              <option key={each} value={each}>
                {text}
              </option>
            ))}
          </select>
        </td>
      )}
      {hasPhone && box('sms')}
    </tr>
  );
};
