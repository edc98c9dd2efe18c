// A table whose rows become cards on a phone.
import type { ComponentChildren } from 'preact';

export type TableProps<C extends string> = {
  /** The first one names a row. */
  columns: readonly [C, ...C[]];
  rows: (Record<C, ComponentChildren> & { key: string | number })[] | undefined;
};
type Props<C extends string> = TableProps<C> & { titles: Record<NoInfer<C>, string>; numeric: readonly string[] };

export function Table<C extends string>({ columns, rows, titles, numeric }: Props<C>) {
  const [first, ...others] = columns;
  const classOf = (column: C) => (numeric.includes(column) ? undefined : 'wide');
  if (!rows?.length) return null;
  return (
    <table class="queues">
      <thead>
        <tr>
          {columns.map((it) => (
            <th key={it} class={classOf(it)} scope="col">
              {it === 'actions' ? <span class="unseen">{titles[it]}</span> : titles[it]}
            </th>
          ))}
        </tr>
      </thead>
      <tbody>
        {rows.map((row) => (
          <tr key={row.key}>
            <th scope="row">{row[first]}</th>
            {others.map((it) => (
              <td key={it} class={classOf(it)} data-title={it === 'actions' ? undefined : titles[it]}>
                {row[it]}
              </td>
            ))}
          </tr>
        ))}
      </tbody>
    </table>
  );
}
