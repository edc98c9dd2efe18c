// The searches of spans and of logs. The address has the search, so that it can be shared.
import { useState } from 'preact/hooks';
import { go, place } from '../../address';
import { call } from '../../api/client';
import { texts as common } from '../../texts';
import { polling } from '../gateway/parts';
import { texts } from '../texts';
import { readPages, useWatched } from '../watched';
import { Entries, Gaps, useTitle } from './parts';

type Props = { signal: 'traces' | 'logs' };

const MINUTES = ['15', '60', '1440', ''] as const;

export const Records = ({ signal }: Props) => <Found key={place.value.entry} signal={signal} />;

const Found = ({ signal }: Props) => {
  const [said, title] = [texts.value.telemetry, texts.value[`${signal}Page`]];
  useTitle(title);
  const [pageCount, setPageCount] = useState(1);
  const asked = Object.fromEntries(new URLSearchParams(location.search));
  const { minutes, ...filter } = asked;
  const read = (cursor: string | null) => {
    const since = Number(minutes) > 0 ? new Date(Date.now() - Number(minutes) * 60_000).toISOString() : '';
    // Without a search, one span stands for each request.
    const roots = signal === 'traces' && !filter['text'] && !filter['level'] ? { is_root: 'true' } : {};
    const query = { ...filter, ...roots, since, cursor: cursor ?? '', limit: '50' };
    return call('get', `/v2/operator/${signal}` as '/v2/operator/traces', { ...polling(), query });
  };
  const { value, error } = useWatched(signal, () => readPages(pageCount, read));
  const pages = value.value;
  return (
    <div class="board telemetry">
      <header>
        <h1>{title}</h1>
        {signal === 'traces' && <a href="/console/service-map">{said.map}</a>}
      </header>
      <Filters signal={signal} asked={asked} />
      <Gaps of={pages?.[0]} error={error.value} />
      {pages?.[0]?.items.length === 0 && <p class="desk-nothing">{said.none}</p>}
      <Entries of={pages?.flatMap((it) => it.items) ?? []} />
      {pages?.at(-1)?.next && (
        <button class="button" onClick={() => setPageCount(pages.length + 1)}>
          {common.value.showMore}
        </button>
      )}
    </div>
  );
};

const Filters = ({ signal, asked }: Props & { asked: Record<string, string> }) => {
  const said = texts.value.telemetry;
  const [now, setNow] = useState(asked);
  const bound = (name: string) => ({
    name,
    value: now[name] ?? '',
    onInput: (event: { currentTarget: { value: string } }) => setNow({ ...now, [name]: event.currentTarget.value }),
  });
  const search = (event: Event) => {
    event.preventDefault();
    const text = now['text']?.trim() ?? '';
    const query = new URLSearchParams(Object.entries({ ...now, text }).filter(([, value]) => value));
    go(/^[0-9a-f]{32}$/i.test(text) ? `/console/traces/${text}` : `/console/${signal}?${query}`);
  };
  return (
    <form onSubmit={search}>
      {(['text', 'service', 'fields'] as const).map((name) => (
        <label key={name}>
          {said.filters[name]} <input autocapitalize="off" spellcheck={false} {...bound(name)} />
        </label>
      ))}
      <label>
        {said.filters.level}
        <select {...bound('level')}>
          <option value="">{said.all}</option>
          {(signal === 'logs' ? ['info', 'warn', 'error'] : ['error']).map((it) => (
            <option key={it}>{it}</option>
          ))}
        </select>
      </label>
      <label>
        {said.filters.minutes}
        <select {...bound('minutes')}>
          {MINUTES.map((it) => (
            <option key={it} value={it}>
              {it ? said.periods[it] : said.all}
            </option>
          ))}
        </select>
      </label>
      <button class="button">{said.search}</button>
    </form>
  );
};
