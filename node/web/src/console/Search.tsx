// The search index: how far each node is, and rebuilding it.
import { useEffect } from 'preact/hooks';
import type { Schemas } from 'roost-sdk';
import { call } from '../api/client';
import { Empty } from '../parts/Empty';
import { Act } from './Act';
import { Alert } from './Alert';
import { Blocklist } from './Blocklist';
import { clockTime, milliseconds, number } from './format';
import { Synonyms } from './manage/Synonyms';
import { token } from './session';
import { Sign } from './Sign';
import { texts } from './texts';
import { useWatched } from './watched';
import '../style/jobs.css';

type Node = Schemas['SearchNode'];

const COLUMNS = ['state', 'shards', 'lag', 'changes', 'queries', 'cached', 'failures'] as const;
const LEVELS = {
  silent: 'broken',
  failed: 'broken',
  building: 'degraded',
  behind: 'degraded',
  current: 'well',
} as const;

const readStatus = () => call('get', '/v2/operator/search', { token: token.value ?? '', retry: false });

export const Search = () => {
  const said = texts.value.index;
  useEffect(() => {
    document.title = `${texts.value.searchPage} – roost`;
  });
  const { value, error, at, again } = useWatched('search', readStatus);
  const status = value.value;
  const rebuild = () => call('post', '/v2/operator/search/rebuild', { token: token.value ?? '' }).then(again);
  return (
    <div class="board">
      <h1>{texts.value.searchPage}</h1>
      <div role="alert" class="gaps">
        {!!error.value && <Alert error={error.value} />}
        {!!error.value && at.value > 0 && <p>{texts.value.jobs.asOf(clockTime(at.value))}</p>}
      </div>
      {status?.engine === 'off' && (
        <Empty title={said.off}>
          <p>{said.offText}</p>
        </Empty>
      )}
      {status && status.engine !== 'off' && (
        <>
          <div class="acts engine">
            <p>{said.engines[status.engine]}</p>
            <Act title={said.rebuildTitle} text={said.rebuildText} label={said.rebuild} onDo={rebuild} />
          </div>
          <table class="queues">
            <thead>
              <tr>
                <th scope="col">{said.node}</th>
                {COLUMNS.map((column) => (
                  <th key={column} class={column === 'state' ? 'wide' : undefined} scope="col">
                    {said[column]}
                  </th>
                ))}
              </tr>
            </thead>
            <tbody>
              {status.nodes.map((it) => (
                <Row key={it.name} node={it} />
              ))}
            </tbody>
          </table>
        </>
      )}
      <Synonyms />
      <Blocklist />
    </div>
  );
};

const Row = ({ node: { name, index } }: { node: Node }) => {
  const said = texts.value.index;
  const shards = index?.shards ?? [];
  const cells = index && {
    shards: `${shards.filter((it) => it.state === 'current').length} / ${shards.length}`,
    lag: milliseconds(Math.max(0, ...shards.map((it) => it.lag_ms))),
    changes: number(index.changes),
    queries: number(index.queries),
    cached: number(index.cached_queries),
    failures: number(index.failures),
  };
  return (
    <tr data-node={name}>
      <th scope="row">{name}</th>
      {COLUMNS.map((column) => (
        <td key={column} class={column === 'state' ? 'wide' : undefined} data-title={said[column]}>
          {column === 'state' ? <State index={index} /> : (cells?.[column] ?? '–')}
        </td>
      ))}
    </tr>
  );
};

/** The worst state of a node's shards. A shard that is not being rebuilt counts as done. */
const State = ({ index }: { index: Node['index'] }) => {
  const said = texts.value.index;
  const shards = index?.shards ?? [];
  const worst = (['building', 'behind'] as const).find((state) => shards.some((it) => it.state === state));
  const state = !index ? 'silent' : index.error ? 'failed' : (worst ?? 'current');
  const percent = Math.floor(shards.reduce((sum, it) => sum + (it.rebuilt_percent ?? 100), 0) / shards.length);
  return (
    <>
      <p class="acts">
        <Sign level={LEVELS[state]} /> {said.states[state]}
      </p>
      {shards.some((it) => typeof it.rebuilt_percent === 'number') && (
        <label class="acts">
          <progress max={100} value={percent} /> {said.rebuilt(percent)}
        </label>
      )}
      {index?.error && <p class="wrong">{index.error}</p>}
    </>
  );
};
