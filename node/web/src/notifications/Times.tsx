import { Choice } from '../parts/Choice';
import { type Language, languageNames } from '../texts';
import { zoneHere } from './preferences';
import { texts } from './texts';
import type { Preferences } from './types';

type Props = { value: Preferences; hasMail: boolean; onChange: (part: Partial<Preferences>) => void };

const USUAL = { from: 22 * 60, until: 7 * 60 };

/** When notifications may come, and in which language. */
export const Times = ({ value, hasMail, onChange }: Props) => {
  const { quiet, quietMore, from, until, digestAt, language } = texts.value;
  const hours = value.quiet ?? USUAL;
  return (
    <div class="times">
      <label class="check">
        <input
          type="checkbox"
          checked={!!value.quiet}
          onChange={(event) => onChange({ quiet: event.currentTarget.checked ? USUAL : null })}
        />
        <span>
          {quiet}
          <small>{quietMore}</small>
        </span>
      </label>
      <fieldset class="hours" disabled={!value.quiet} aria-label={quiet}>
        <Minute name={from} value={hours.from} onChange={(it) => onChange({ quiet: { ...hours, from: it } })} />
        <Minute name={until} value={hours.until} onChange={(it) => onChange({ quiet: { ...hours, until: it } })} />
      </fieldset>
      {hasMail && <Minute name={digestAt} value={value.digest_at} onChange={(it) => onChange({ digest_at: it })} />}
      <ZoneField value={value.zone} onChange={(zone) => onChange({ zone })} />
      <Choice
        title={language}
        name="language-messages"
        value={value.language as Language}
        options={languageNames}
        onChoose={(it) => onChange({ language: it })}
      />
    </div>
  );
};

const toClock = (minute: number) =>
  [Math.floor(minute / 60), minute % 60].map((it) => String(it).padStart(2, '0')).join(':');

/** A minute of the day, on the clock. */
const Minute = ({ name, value, onChange }: { name: string; value: number; onChange: (minute: number) => void }) => (
  <label class="field">
    {name}
    <input
      type="time"
      required
      value={toClock(value)}
      onChange={({ currentTarget: { value: typed } }) => {
        const [hour, minute] = typed.split(':').map(Number);
        // Nothing, while one still types.
        if (hour !== undefined && minute !== undefined) onChange(hour * 60 + minute);
      }}
    />
  </label>
);

const ZoneField = ({ value, onChange }: { value: string; onChange: (zone: string) => void }) => {
  const { zone, useZone } = texts.value;
  const here = zoneHere();
  const zones = [...new Set([value, here, 'UTC', ...Intl.supportedValuesOf('timeZone')])].sort();
  return (
    <div class="zone">
      <label class="field">
        {zone}
        <select value={value} onChange={(event) => onChange(event.currentTarget.value)}>
          {zones.map((it) => (
            <option key={it} value={it}>
              {it.replaceAll('_', ' ')}
            </option>
          ))}
        </select>
      </label>
      {here !== value && (
        <button type="button" class="button" onClick={() => onChange(here)}>
          {useZone(here.replaceAll('_', ' '))}
        </button>
      )}
    </div>
  );
};
