// What the pages of traces and logs share.
import { useEffect } from 'preact/hooks';
import type { Schemas } from 'roost-sdk';
import { language } from '../../texts';
import { Alert } from '../Alert';
import { rate } from '../format';
import { texts } from '../texts';
import '../../style/jobs.css';
import '../../style/telemetry.css';

export type Entry = Schemas['TelemetryRecord'];

export function useTitle(title: string) {
  useEffect(() => {
    document.title = `${title} – roost`;
  });
}

export const duration = (micros: number) =>
  micros < 1_000 ? `${Math.round(micros)} µs` : `${rate(micros / 1_000)} ms`;

/** Microseconds since 1970. A time has six decimals, of which `Date` reads three. */
export const micros = (time: string) => Date.parse(time) * 1_000 + Number(time.slice(-4, -1));

const TIME = {
  month: 'short',
  day: 'numeric',
  hour: '2-digit',
  minute: '2-digit',
  second: '2-digit',
  fractionalSecondDigits: 3,
  hourCycle: 'h23',
} as const;
export const When = ({ time }: { time: string }) => (
  <time dateTime={time}>{new Date(time).toLocaleString(language.value, TIME)}</time>
);

type GapsProps = { of: { is_partial: boolean; missing_nodes: string[] } | null | undefined; error: unknown };

/** Says what a result may lack. */
export const Gaps = ({ of, error }: GapsProps) => {
  const said = texts.value.telemetry;
  return (
    <div role="alert" class="gaps">
      {Boolean(error) && <Alert error={error} />}
      {of?.is_partial && <p>{of.missing_nodes.length ? said.missing(of.missing_nodes.join(', ')) : said.partial}</p>}
    </div>
  );
};

export const Fields = ({ of }: { of: Entry }) => {
  const events = of.events.flatMap((it) => [[it.name, it.time], ...Object.entries(it.attributes)]);
  const fields = [...Object.entries({ error: of.error, ...of.attributes }), ...events, ...Object.entries(of.resource)];
  return (
    <dl class="fields">
      {fields.map(
        ([name, value], at) =>
          value != null && (
            <div key={at}>
              <dt>{String(name)}</dt>
              <dd>
                <bdi>{String(value)}</bdi>
              </dd>
            </div>
          ),
      )}
    </dl>
  );
};

const inline = (attributes: Entry['attributes']) =>
  Object.entries(attributes)
    .map(([name, value]) => `${name}=${value}`)
    .join(' ');

/** Log lines, or spans that a search has found. */
export const Entries = ({ of }: { of: Entry[] }) => (
  <ol class="entries">
    {of.map((it) => (
      <li key={`${it.time} ${it.node} ${it.span} ${it.text}`} class={`is-${it.level}`}>
        <details>
          <summary>
            <When time={it.time} />
            <span class="level">{it.level}</span>
            <bdi class="origin">{[it.service, it.node].filter(Boolean).join(' / ')}</bdi>
            <bdi class="text">{it.text}</bdi>
            {it.duration_us == null ? (
              <bdi class="attributes">{inline(it.attributes)}</bdi>
            ) : (
              <span class="took">{duration(it.duration_us)}</span>
            )}
          </summary>
          <Fields of={it} />
        </details>
        {it.trace && <a href={`/console/traces/${it.trace}`}>{texts.value.telemetry.trace}</a>}
      </li>
    ))}
  </ol>
);
