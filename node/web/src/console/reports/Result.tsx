// A table of the warehouse, with a bar chart of one of its columns, and its exports.
import { useState } from 'preact/hooks';
import { Choice } from '../../parts/Choice';
import { useWork } from '../../parts/work';
import { Alert } from '../Alert';
import { number } from '../format';
import { Table } from '../Table';
import { texts } from '../texts';
import { type Cell, download, type Rows, type Source } from './tables';

const [BARS_MAX, ROWS_MAX] = [30, 500];

// Numbers are neither rounded nor grouped: they may be rates, years or ids.
const shown = (cell: Cell | undefined) => `${cell ?? '–'}`;

/** A report with one row a day has a bar for each day; another has one for each row of its last day. */
function barsOf({ columns, rows }: Rows) {
  const isByDay = columns[0]?.name === 'report_day' && new Set(rows.map((it) => it[0])).size < rows.length;
  const last = rows.at(-1)?.[0];
  const bars = (isByDay ? rows.filter((it) => it[0] === last) : rows).slice(0, BARS_MAX);
  return { label: isByDay ? 1 : 0, day: isByDay ? last : null, bars };
}

const Chart = ({ of }: { of: Rows }) => {
  const [chosen, choose] = useState('');
  const { label, day, bars } = barsOf(of);
  const numeric = of.columns.flatMap((it, at) =>
    at > label && it.type !== 'text' ? [[`${at}`, it.name] as const] : [],
  );
  const at = (numeric.find(([at]) => at === chosen) ?? numeric[0])?.[0];
  if (!at || !bars.length) return null;
  const most = Math.max(...bars.map((it) => Number(it[Number(at)]))) || 1;
  const title = [texts.value.reports.chart, day].filter(Boolean).join(', ');
  return (
    <div class="chart">
      <Choice title={title} name="charted" value={at} options={Object.fromEntries(numeric)} onChoose={choose} />
      <dl>
        {bars.map((it, row) => (
          <div key={row}>
            <dt>{shown(it[label])}</dt>
            <dd>
              <span style={{ width: `${Math.max(0, (75 * Number(it[Number(at)])) / most)}%` }} />
              {shown(it[Number(at)])}
            </dd>
          </div>
        ))}
      </dl>
    </div>
  );
};

export const Result = ({ of, source }: { of: Rows; source: Source }) => {
  const said = texts.value.reports;
  const { error, run } = useWork();
  const keys = of.columns.map((_, at) => `c${at}`) as [string, ...string[]];
  const byKey = <T,>(values: T[]) => Object.fromEntries(values.map((it, at) => [`c${at}`, it]));
  // Of a report the latest days are of most interest.
  const rows = 'report' in source ? of.rows.slice(-ROWS_MAX) : of.rows.slice(0, ROWS_MAX);
  return (
    <section aria-labelledby="result">
      <header>
        <h2 id="result">
          {said.result} <small>{said.rows(number(rows.length), number(of.rows.length))}</small>
        </h2>
        <div class="acts">
          <button class="button" onClick={() => run(() => download(source, 'csv'))}>
            CSV
          </button>
          <button class="button" onClick={() => run(() => download(source, 'parquet'))}>
            Parquet
          </button>
        </div>
      </header>
      <Alert error={error.value} />
      <Chart of={of} />
      <Table
        columns={keys}
        titles={byKey(of.columns.map((it) => it.name))}
        numeric={keys.filter((_, at) => of.columns[at]!.type !== 'text')}
        rows={rows.map((it, key) => ({ ...byKey(it.map(shown)), key }))}
      />
    </section>
  );
};
