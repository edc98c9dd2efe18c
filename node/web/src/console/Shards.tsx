// A row for each shard. On a phone a row is a card, so each cell knows its title.
import { lasting, number, rate } from './format';
import { shardName, troubleOf } from './Health';
import { ShardMoves } from './Moves';
import { movedClass } from './Nodes';
import { Sign } from './Sign';
import { BEHIND, hueOf, isShardTroubled, namesOf, type ShardLine, type Status } from './status';
import { texts } from './texts';

type Names = Map<number, string>;
const ROWS_MAX = 100; // Until one asks for all.

function remarksOf(it: ShardLine, names: Names) {
  const said = texts.value;
  const copies = it.copies.filter((copy) => it.is_serving && copy.trouble);
  return [
    ...(it.is_serving ? [] : [said.unserved(lasting(it.unserved_ms ?? 0))]),
    ...(it.quarantined ? [said.quarantined(it.quarantined)] : []),
    ...(it.dead_letters ? [said.letters(it.dead_letters)] : []),
    ...copies.map((copy) => `${names.get(copy.node)}: ${troubleOf(copy.trouble!)}`),
  ].join('; ');
}

const Copies = ({ shard, names }: { shard: ShardLine; names: Names }) => {
  const copies = [...shard.copies].sort((one, other) => one.node - other.node);
  return (
    <ul class="copies">
      {copies.map(({ node, lag }) => {
        const [leads, isBehind] = [node === shard.leader, (lag ?? 0) >= BEHIND];
        return (
          <li key={node} class={lag == null ? 'away' : isBehind ? 'late' : leads ? 'leads' : undefined}>
            {names.get(node) ?? node} <b>{lag == null ? '–' : number(lag)}</b>
            {leads && <span class="unseen">{texts.value.isLeader}</span>}
            {isBehind && (
              <>
                <Sign level="degraded" />
                <span class="unseen">{texts.value.isBehind}</span>
              </>
            )}
          </li>
        );
      })}
    </ul>
  );
};

const Row = ({ shard: it, names }: { shard: ShardLine; names: Names }) => {
  const said = texts.value;
  const head = it.copies.find((copy) => copy.node === it.leader);
  const remarks = remarksOf(it, names);
  const figure = (title: string, value: string) => <td data-title={title}>{value}</td>;
  return (
    <tr id={`shard-${it.shard}`}>
      <th scope="row">
        <span class="unseen">{said.shard} </span>
        {shardName(it.shard)}
      </th>
      <td class="leader">
        {it.leader == null ? (
          <span class="shard-chip none">{said.nobody}</span>
        ) : (
          <span class={`shard-chip ${hueOf(it.leader)} ${movedClass(it.shard)}`}>{names.get(it.leader)}</span>
        )}
      </td>
      {figure(said.activation, it.activation == null ? '–' : number(it.activation))}
      {figure(said.applied, head?.applied == null ? '–' : number(head.applied))}
      {figure(said.commits, rate(it.commits))}
      {figure(said.queued, number(it.queued))}
      <td class="shard-copies" data-title={said.copies}>
        <Copies shard={it} names={names} />
      </td>
      <td class="remarks">
        {remarks && (
          <>
            <Sign level={it.is_serving ? 'degraded' : 'broken'} />
            {remarks}
          </>
        )}
        <ShardMoves shard={it.shard} />
      </td>
    </tr>
  );
};

type Props = { status: Status; shown: ShardLine[]; isWhole: boolean; onWhole: () => void };
export const Shards = ({ status, shown, isWhole, onWhole }: Props) => {
  const [said, names] = [texts.value, namesOf(status)];
  const titles = [
    said.shard,
    said.leader,
    said.activation,
    said.applied,
    said.commits,
    said.queued,
    said.copies,
    said.remarks,
  ];
  return (
    <section aria-labelledby="shards">
      <h2 id="shards">
        {said.shards} <small>{shown.length}</small>
      </h2>
      <table class="shards">
        <thead>
          <tr>
            {titles.map((it) => (
              <th key={it} scope="col">
                {it}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {(isWhole ? shown : shown.slice(0, ROWS_MAX)).map((it) => (
            <Row key={it.shard} shard={it} names={names} />
          ))}
        </tbody>
      </table>
      {!isWhole && shown.length > ROWS_MAX && (
        <button class="button all-shards" onClick={onWhole}>
          {said.showAll(shown.length - ROWS_MAX)}
        </button>
      )}
      {!shown.length && <p class="desk-nothing">{said.nothing}</p>}
    </section>
  );
};

// Whether a shard is meant: by its number, or by the name of a node that has a copy.
export const isShardMeant = (it: ShardLine, names: Names, wanted: string, onlyTroubled: boolean) =>
  (!onlyTroubled || isShardTroubled(it)) &&
  (!wanted ||
    shardName(it.shard) === wanted ||
    it.copies.some((copy) => names.get(copy.node)?.toLowerCase() === wanted));
