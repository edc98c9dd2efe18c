// The search of the audit log. The address has the search, so that it can be shared.
import { useEffect, useState } from 'preact/hooks';
import { go, place } from '../../address';
import { call } from '../../api/client';
import { useWork } from '../../parts/work';
import { texts as common, language } from '../../texts';
import { asOperator } from '../gateway/parts';
import { Table } from '../Table';
import { Gaps, useTitle } from '../telemetry/parts';
import { texts } from '../texts';
import '../../style/access.css';

const COLUMNS = ['operation', 'target', 'who', 'time', 'address', 'result'] as const;
const FILTERS = ['text', 'who', 'operation', 'from', 'to'] as const;
/** The filters that are days, with the local time of day at which they cut. */
const BOUNDS: Record<string, string> = { from: 'T00:00:00', to: 'T23:59:59.999' };
/** Pages without a match that one click reads through. Each stands for up to 1,000 entries. */
const EMPTY_PAGES_MAX = 50;

async function search(asked: URLSearchParams, after: string | null | undefined) {
  const given = FILTERS.filter((it) => asked.get(it)).map((it) => [
    it,
    BOUNDS[it] ? new Date(asked.get(it) + BOUNDS[it]).toISOString() : asked.get(it),
  ]);
  const read = (cursor: typeof after) =>
    call('get', '/v2/operator/audit-log', {
      ...asOperator(),
      query: { ...Object.fromEntries(given), limit: 50, ...(cursor && { cursor }) },
    });
  let page = await read(after);
  for (let count = 1; count < EMPTY_PAGES_MAX && page.next && !page.items.length; count++) page = await read(page.next);
  return page;
}

export const Audit = () => {
  // The same search again leaves the address as it is.
  const [count, setCount] = useState(0);
  return <Found key={`${place.value.entry} ${count}`} onSearch={() => setCount(count + 1)} />;
};

const Found = ({ onSearch }: { onSearch: () => void }) => {
  const [said, asked] = [texts.value.access, new URLSearchParams(location.search)];
  useTitle(texts.value.auditPage);
  const [pages, setPages] = useState<Awaited<ReturnType<typeof search>>[]>([]);
  const { isBusy, error, run } = useWork();
  const next = pages.at(-1)?.next;
  const readMore = () => run(async () => setPages([...pages, await search(asked, next)]));
  useEffect(() => void readMore(), []);
  const submit = (event: SubmitEvent) => {
    event.preventDefault();
    const form = new FormData(event.currentTarget as HTMLFormElement);
    const filters = FILTERS.map((it) => [it, String(form.get(it)).trim()]);
    go(`/console/audit?${new URLSearchParams(filters.filter(([, value]) => value))}`);
    onSearch();
  };
  const entries = pages.flatMap((it) => it.items);
  const rows = entries.map((it) => ({
    key: it.id,
    operation: it.operation,
    target: <bdi>{it.target || '–'}</bdi>,
    who: <bdi title={it.key ?? ''}>{it.who}</bdi>,
    time: <time dateTime={it.created_at}>{new Date(it.created_at).toLocaleString(language.value)}</time>,
    address: it.address,
    result: <span class={it.result === 'ok' ? undefined : 'wrong'}>{said.results[it.result] ?? it.result}</span>,
  }));
  return (
    <div class="board telemetry access">
      <h1>{texts.value.auditPage}</h1>
      <form onSubmit={submit}>
        {FILTERS.map((it) => (
          <label key={it}>
            {said.filters[it]}
            <input
              name={it}
              {...(BOUNDS[it] ? { type: 'date' } : { type: 'text' })}
              defaultValue={asked.get(it) ?? ''}
              autocapitalize="off"
            />
          </label>
        ))}
        <button class="button">{texts.value.telemetry.search}</button>
      </form>
      <Gaps of={null} error={error.value} />
      {pages.length > 0 && !rows.length && (
        <p class="desk-nothing">{next ? said.noneYet : texts.value.telemetry.none}</p>
      )}
      <Table columns={COLUMNS} rows={rows} titles={said.columns} numeric={[]} />
      {next && (
        <button class="button" disabled={isBusy.value} onClick={readMore}>
          {common.value.showMore}
        </button>
      )}
    </div>
  );
};
