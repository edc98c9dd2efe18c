// What the sections of the gateway page share.
import type { ComponentChildren } from 'preact';
import { Alert } from '../Alert';
import { token } from '../session';
import { texts } from '../texts';

export const asOperator = () => ({ token: token.value ?? '' });
/** For what is read again soon anyway. */
export const polling = () => ({ ...asOperator(), isPatient: false });

type SectionProps = {
  id: 'upstreams' | 'findings' | 'functions' | 'certificates' | 'flags';
  /** Unknown until the list is read. */
  count: number | undefined;
  error?: unknown;
  action?: ComponentChildren;
  children: ComponentChildren;
};

export const Section = ({ id, count, error, action, children }: SectionProps) => (
  <section aria-labelledby={id}>
    <header>
      <h2 id={id}>
        {texts.value.gateway[id]} <small>{count}</small>
      </h2>
      {action}
    </header>
    <Alert error={error} />
    {count === 0 && <p class="desk-nothing">{texts.value.gateway.none[id]}</p>}
    {children}
  </section>
);

type Column = keyof typeof texts.value.gateway.columns;
type TableProps<C extends Column> = {
  /** The first one names a row. */
  columns: readonly [C, ...C[]];
  rows: (Record<C, ComponentChildren> & { key: string | number })[] | undefined;
};
const NUMERIC: readonly Column[] = ['perSecond', 'errors', 'latency', 'inFlight'];
const classOf = (column: Column) => (NUMERIC.includes(column) ? undefined : 'wide');

export function Table<C extends Column>({ columns, rows }: TableProps<C>) {
  const [said, [first, ...others]] = [texts.value.gateway.columns, columns];
  if (!rows?.length) return null;
  return (
    <table class="queues">
      <thead>
        <tr>
          {columns.map((it) => (
            <th key={it} class={classOf(it)} scope="col">
              {it === 'actions' ? <span class="unseen">{said[it]}</span> : said[it]}
            </th>
          ))}
        </tr>
      </thead>
      <tbody>
        {rows.map((row) => (
          <tr key={row.key}>
            <th scope="row">{row[first]}</th>
            {others.map((it) => (
              <td key={it} class={classOf(it)} data-title={it === 'actions' ? undefined : said[it]}>
                {row[it]}
              </td>
            ))}
          </tr>
        ))}
      </tbody>
    </table>
  );
}
