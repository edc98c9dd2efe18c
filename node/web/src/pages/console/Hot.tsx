// The busiest shards, and the entities that make them so.
import { call } from '../../api/client';
import { number } from './format';
import { token } from './session';
import { texts } from './texts';
import { useWatched } from './watched';
import '../../style/jobs.css';

const ROWS_MAX = 5;
const PER_SECOND_MIN = 100; // Above what the nodes' own workers ask.

const readHot = () => call('get', '/v1/operator/hot', { token: token.value ?? '', isPatient: false });

export const Hot = () => {
  const [said, { value, error }] = [texts.value, useWatched('hot', readHot)];
  const shards = value.value?.shards.filter((it) => it.per_second >= PER_SECOND_MIN).slice(0, ROWS_MAX);
  if (error.value || !shards?.length) return null;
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
