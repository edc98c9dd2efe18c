// Consumers of events: each has a position in the event log of every shard.
import { Alert } from './Alert';
import { clockTime, lasting, number } from './format';
import { listOf } from './Health';
import { ageOf } from './Jobs';
import type { Consumer, readConsumers } from './queues';
import { Sign } from './Sign';
import { texts } from './texts';

type List = Awaited<ReturnType<typeof readConsumers>>;

const Positions = ({ of }: { of: Consumer[] }) => {
  const said = texts.value.jobs;
  return (
    <details>
      <summary>{listOf(of.map((it) => it.shard))}</summary>
      <ul class="positions">
        {of.map((it) => (
          <li key={it.shard}>
            {said.position(it.shard, number(it.position), number(it.lag))}
            {it.is_behind && <Sign level="degraded" />}
          </li>
        ))}
      </ul>
    </details>
  );
};

const Row = ({ name, of }: { name: string; of: Consumer[] }) => {
  const said = texts.value.jobs;
  const ages = of.flatMap((it) => (it.oldest_at ? [ageOf(it.oldest_at)] : []));
  const behind = of.filter((it) => it.is_behind);
  return (
    <tr data-consumer={name}>
      <th scope="row">{name}</th>
      <td data-title={said.lag}>{number(of.reduce((sum, it) => sum + it.lag, 0))}</td>
      <td data-title={said.lagTime}>{ages.length ? lasting(Math.max(...ages)) : '–'}</td>
      <td class="wide" data-title={said.positions}>
        <Positions of={of} />
      </td>
      <td class={behind.length ? 'wide off' : 'wide'} data-title={said.state}>
        {behind.length > 0 && <Sign level="degraded" />}
        {behind.length ? said.fallenBehind(listOf(behind.map((it) => it.shard))) : said.consuming}
      </td>
    </tr>
  );
};

export const Consumers = ({ list, error, at }: { list: List | null; error: unknown; at: number }) => {
  const said = texts.value.jobs;
  const all = list?.items ?? [];
  const names = [...new Set(all.map((it) => it.name))].sort();
  const silent = list?.silent_shards ?? [];
  return (
    <section aria-labelledby="consumers">
      <h2 id="consumers">
        {said.consumers} {list && <small>{names.length}</small>}
      </h2>
      <div role="alert" class="gaps">
        {silent.length > 0 && <p>{said.silentShards(listOf(silent))}</p>}
        {!!error && <Alert error={error} />}
        {!!error && at > 0 && <p>{said.asOf(clockTime(at))}</p>}
      </div>
      {list && !names.length && <p class="desk-nothing">{said.noConsumers}</p>}
      {names.length > 0 && (
        <table class="queues consumers">
          <thead>
            <tr>
              {[said.consumer, said.lag, said.lagTime, said.positions, said.state].map((it) => (
                <th key={it} scope="col">
                  {it}
                </th>
              ))}
            </tr>
          </thead>
          <tbody>
            {names.map((name) => (
              <Row key={name} name={name} of={all.filter((it) => it.name === name)} />
            ))}
          </tbody>
        </table>
      )}
    </section>
  );
};
