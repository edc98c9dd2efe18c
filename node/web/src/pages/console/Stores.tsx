// Key-value stores: what each holds, and how often reads find their key.
import { useEffect } from 'preact/hooks';
import type { Schemas } from 'roost-sdk';
import { call } from '../../api/client';
import { Empty } from '../../parts/Empty';
import { Alert } from './Alert';
import { bytes, clockTime, number, rate } from './format';
import { token } from './session';
import { texts } from './texts';
import { readPages, useWatched } from './watched';
import '../../style/jobs.css';

type Store = Schemas['StoreView'];
type Usage = Schemas['StoreUsage'];

const STORES_MAX = 1_000; // Of a cluster.
const PAGE = 50;
const COLUMNS = ['kind', 'keys', 'memory', 'hits', 'misses', 'hitRate', 'evictions'] as const;

async function readStores(): Promise<Store[]> {
  const asking = { token: token.value ?? '', retry: false };
  const pages = await readPages(STORES_MAX / PAGE, (cursor) =>
    call('get', '/v2/stores', { ...asking, query: { limit: PAGE, ...(cursor && { cursor }) } }),
  );
  return pages.flatMap((it) => it.items);
}

const hitRate = ({ hits, misses }: Usage) => (hits + misses ? `${rate((100 * hits) / (hits + misses))} %` : '–');

const Row = ({ store: it }: { store: Store }) => {
  const said = texts.value.stores;
  const figure = (of: (usage: Usage) => string) => (it.usage ? of(it.usage) : '–');
  const memory = figure((usage) => bytes(usage.memory_bytes));
  const kind = [said.durabilities[it.durability], said.layouts[it.layout], it.eviction && said.policies[it.eviction]];
  const cells = {
    kind: kind.filter(Boolean).join(', '),
    keys: figure((usage) => number(usage.keys)),
    memory: it.memory_bytes_max ? said.ofBudget(memory, bytes(it.memory_bytes_max)) : memory,
    hits: figure((usage) => number(usage.hits)),
    misses: figure((usage) => number(usage.misses)),
    hitRate: figure(hitRate),
    evictions: it.eviction ? figure((usage) => number(usage.evicted_keys)) : '–',
  };
  return (
    <tr data-store={it.store}>
      <th scope="row">{it.store}</th>
      {COLUMNS.map((column) => (
        <td key={column} class={column === 'kind' ? 'wide' : undefined} data-title={said[column]}>
          {cells[column]}
        </td>
      ))}
    </tr>
  );
};

export const Stores = () => {
  const said = texts.value.stores;
  useEffect(() => {
    document.title = `${texts.value.storesPage} – roost`;
  });
  const { value, error, at } = useWatched('stores', readStores);
  const stores = value.value;
  const silent = (stores ?? []).filter((it) => !it.usage).map((it) => it.store);
  return (
    <div class="board">
      <h1>{texts.value.storesPage}</h1>
      <section>
        <div role="alert" class="gaps">
          {silent.length > 0 && <p>{said.silent(silent.join(', '))}</p>}
          {!!error.value && <Alert error={error.value} />}
          {!!error.value && at.value > 0 && <p>{texts.value.jobs.asOf(clockTime(at.value))}</p>}
        </div>
        {stores?.length === 0 && (
          <Empty title={said.none}>
            <p>{said.noneText}</p>
            <code>roost stores create jobs</code>
          </Empty>
        )}
        {!!stores?.length && (
          <table class="queues">
            <thead>
              <tr>
                <th scope="col">{said.store}</th>
                {COLUMNS.map((column) => (
                  <th key={column} class={column === 'kind' ? 'wide' : undefined} scope="col">
                    {said[column]}
                  </th>
                ))}
              </tr>
            </thead>
            <tbody>
              {stores.map((it) => (
                <Row key={it.store} store={it} />
              ))}
            </tbody>
          </table>
        )}
      </section>
    </div>
  );
};
