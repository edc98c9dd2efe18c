// Controls that choose what a list shows.
import { texts, word } from '../manage/texts';

type FindProps = { label: string; value: string; pattern?: string; onFind: (text: string) => void };

export const Find = ({ label, value, pattern, onFind }: FindProps) => (
  <form
    class="filter"
    onSubmit={(event) => {
      event.preventDefault();
      onFind(String(new FormData(event.currentTarget).get('find')).trim());
    }}
  >
    <label class="field">
      {label}
      <input
        name="find"
        type="search"
        defaultValue={value}
        pattern={pattern}
        autocapitalize="none"
        spellcheck={false}
      />
    </label>
    <button class="button">{texts.value.form.find}</button>
  </form>
);

type OnlyProps<Value> = { options: readonly Value[]; value: Value | ''; onChoose: (value: Value | '') => void };

export const Only = <Value extends string>({ options, value, onChoose }: OnlyProps<Value>) => (
  <label class="field">
    {texts.value.form.show}
    <select value={value} onChange={(event) => onChoose(event.currentTarget.value as Value)}>
      <option value="">{texts.value.form.all}</option>
      {options.map((it) => (
        <option key={it} value={it}>
          {word(it)}
        </option>
      ))}
    </select>
  </label>
);
