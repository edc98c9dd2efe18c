// Key-value stores: what each holds, its memory, and where clients connect.
import type { Schemas } from 'roost-sdk';
import { call } from '../../api/client';
import { bytes, hitRate, number } from '../format';
import { List, Page } from '../forms/List';
import { Delete, Edit, Task } from '../forms/Task';
import { polling } from '../gateway/parts';
import { texts as common } from '../texts';
import { useWatched } from '../watched';
import { texts } from './texts';

type Usage = Schemas['StoreUsage'];

function rowOf(it: Schemas['StoreView']) {
  const said = texts.value.stores;
  const figure = (of: (usage: Usage) => string) => (it.usage ? of(it.usage) : '–');
  const memory = figure((usage) => bytes(usage.memory_bytes));
  const kind = [it.durability, it.layout, it.eviction].flatMap((each) => (each ? said.kinds[each] : []));
  return {
    key: it.store,
    store: (
      <>
        {it.store}
        {!it.usage && <small class="wrong">{said.silent}</small>}
      </>
    ),
    kind: kind.join(', '),
    keys: figure((usage) => number(usage.keys)),
    memory: it.memory_bytes_max ? said.ofBudget(memory, bytes(it.memory_bytes_max)) : memory,
    hits: figure((usage) => number(usage.hits)),
    misses: figure((usage) => number(usage.misses)),
    hitRate: figure(hitRate),
    evictions: it.eviction ? figure((usage) => number(usage.evicted_keys)) : '–',
  };
}

export const Stores = () => {
  const said = texts.value.stores;
  const ports = useWatched('ports', () => call('get', '/v2/operator/store-ports', polling())).value.value?.ports;
  return (
    <Page title={common.value.storesPage}>
      {ports && <p>{ports.length ? said.ports(ports.map((it) => it.address).join(', ')) : said.noPorts}</p>}
      <List
        said={said}
        read={(it) => call('get', '/v2/stores', it)}
        row={rowOf}
        actions={({ store, ...it }) => (
          <>
            <a class="button" href={`/console/keys?scope=stores:${store}`}>
              {common.value.access.newKey}
              <span class="unseen"> {store}</span>
            </a>
            {it.durability === 'volatile' && (
              <Edit route="put /stores/{store}" said={said.create} about={store} fixed={{ store }} initial={it} />
            )}
            <Delete
              route="delete /stores/{store}"
              about={store}
              fixed={{ store }}
              text={said.delete}
              confirmation={store}
            />
          </>
        )}
      >
        <Task
          route="post /stores"
          said={said.create}
          look="primary"
          omitted={(it) => (it['durability'] === 'volatile' ? [] : ['eviction', 'memory_bytes_max'])}
        />
      </List>
    </Page>
  );
};
