// The busiest shards with their entities, the systems, callers and entities that cost most, and waits by class.
import { call } from '../api/client';
import { number } from './format';
import { token } from './session';
import { texts } from './texts';
import { useWatched } from './watched';
import '../style/jobs.css';

const ROWS_MAX = 5;
const PER_SECOND_MIN = 100; // Above what the nodes' own workers ask.
const MS_PER_SECOND_MIN = 20;
const WAIT_MS_MIN = 50;

const readHot = () => call('get', '/v2/operator/hot', { token: token.value ?? '', retry: false });

type Loads = Awaited<ReturnType<typeof readHot>>;

export const Hot = () => {
  const { value, error } = useWatched('hot', readHot);
  if (error.value || !value.value) return null;
  const { shards, costs, waits } = value.value;
  return (
    <>
      <Shards shards={shards.filter((it) => it.per_second >= PER_SECOND_MIN).slice(0, ROWS_MAX)} />
      <Costs costs={costs.filter((it) => it.ms_per_second >= MS_PER_SECOND_MIN)} />
      <Waits waits={waits} />
    </>
  );
};

const Costs = ({ costs }: Pick<Loads, 'costs'>) => {
  const said = texts.value;
  if (!costs.length) return null;
  return (
    <section aria-labelledby="costs">
      <h2 id="costs">{said.costs}</h2>
      <table class="queues hot">
        <thead>
          <tr>
            <th scope="col">{said.costSubject}</th>
            <th scope="col">{said.costRate}</th>
            <th scope="col" class="wide">
              {said.costName}
            </th>
          </tr>
        </thead>
        <tbody>
          {costs.map((it) => (
            <tr key={`${it.of} ${it.name}`}>
              <th scope="row">{said.costOf[it.of]}</th>
              <td data-title={said.costRate}>{number(it.ms_per_second)}</td>
              <td class="wide" data-title={said.costName}>
                {it.name}
              </td>
            </tr>
          ))}
        </tbody>
      </table>
    </section>
  );
};

const Waits = ({ waits }: Pick<Loads, 'waits'>) => {
  const said = texts.value;
  const names: Record<string, string> = said.waitOf;
  if (waits.every((it) => it.max_ms < WAIT_MS_MIN)) return null;
  return (
    <section aria-labelledby="waits">
      <h2 id="waits">{said.longestWaits}</h2>
      <table class="queues hot">
        <thead>
          <tr>
            <th scope="col">{said.waitClass}</th>
            <th scope="col">{said.waitMs}</th>
          </tr>
        </thead>
        <tbody>
          {waits.map((it) => (
            <tr key={it.class}>
              <th scope="row">{names[it.class] ?? it.class}</th>
              <td data-title={said.waitMs}>{number(it.max_ms)}</td>
            </tr>
          ))}
        </tbody>
      </table>
    </section>
  );
};

const Shards = ({ shards }: Pick<Loads, 'shards'>) => {
  const said = texts.value;
  if (!shards.length) return null;
  return (
    <section aria-labelledby="hot">
      <h2 id="hot">{said.hotShards}</h2>
      <table class="queues hot">
        <thead>
          <tr>
            <th scope="col">{said.shard}</th>
            <th scope="col">{said.load}</th>
            <th scope="col" class="wide">
              {said.hotEntities}
            </th>
          </tr>
        </thead>
        <tbody>
          {shards.map((it) => (
            <tr key={it.shard}>
              <th scope="row">{it.shard}</th>
              <td data-title={said.load}>{number(it.per_second)}</td>
              <td class="wide" data-title={said.hotEntities}>
                {it.hot.map((hot) => `${hot.entity} (${number(hot.per_second)})`).join(', ')}
              </td>
            </tr>
          ))}
        </tbody>
      </table>
    </section>
  );
};
