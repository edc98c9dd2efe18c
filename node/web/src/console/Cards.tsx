// Figures of the blob store, the caches and the ledger.
import { call } from '../api/client';
import { Card } from './Card';
import { bytes, hitRate, milliseconds, number } from './format';
import { polling } from './gateway/parts';
import { texts, time } from './manage/texts';
import type { Status } from './status';
import { texts as common } from './texts';
import { useWatched } from './watched';

export const Cards = ({ status: { cache, ledger } }: { status: Status }) => {
  const said = texts.value.cards;
  return (
    <div class="desk-cards">
      <Store />
      <Copies />
      <CacheCards of={cache} />
      {ledger && (
        <Card
          id="ledger"
          title="FoundationDB"
          figures={[
            [said.state, common.value.ledgerStates[ledger.state] ?? ledger.state],
            [said.latency, milliseconds(Math.ceil(ledger.latency_ms))],
            [said.commits, number(ledger.commits)],
            [said.conflicts, number(ledger.conflicts)],
            [said.throttled, number(ledger.throttled)],
          ]}
        />
      )}
    </div>
  );
};

export const CacheCards = ({ of: { shared, ...own } }: { of: Status['cache'] }) => {
  const said = texts.value.cards;
  const counts = (it: { hits: number; misses: number }): [string, string][] => [
    [said.hitRate, hitRate(it)],
    [said.hits, number(it.hits)],
    [said.misses, number(it.misses)],
  ];
  return (
    <>
      <Card
        id="cache"
        title={said.cache}
        figures={[...counts(own), [said.memory, bytes(own.memory_bytes)], [said.disk, bytes(own.disk_bytes)]]}
      />
      {shared && (
        <Card
          id="shared-cache"
          title={said.shared}
          figures={[
            ...counts(shared),
            [said.errors, number(shared.errors)],
            [said.state, shared.is_up ? said.connected : said.disconnected],
          ]}
        />
      )}
    </>
  );
};

const readStore = () =>
  Promise.all([
    call('get', '/v2/operator/blob-store', polling()),
    call('get', '/v2/operator/blob-store/space', polling()),
  ]);

const Store = () => {
  const [store, space] = useWatched('blob-store', readStore).value.value ?? [];
  const [said, check] = [texts.value.cards, store?.last_check];
  if (!check || !space) return null;
  const figures: [string, string][] = [
    [said.size, bytes(check.bytes)],
    [said.blobs, number(check.blobs)],
    [said.damaged, number(check.damaged)],
    [said.pictures, bytes(space.picture_bytes)],
    [said.files, bytes(space.file_bytes)],
    [said.objects, bytes(space.object_bytes)],
  ];
  if (space.cold_bytes > 0) figures.push([said.cold, bytes(space.cold_bytes)]);
  // Sizes of zero would read as if later uploads were lost.
  const wasEmpty = check.blobs + check.damaged + space.cold_bytes === 0;
  return (
    <Card id="store" title={said.store} figures={wasEmpty ? [[said.size, said.unknown]] : figures}>
      <p>{said.checked(time(check.ended_at))}</p>
      {check.damaged > 0 && <p class="wrong">{said.repair}</p>}
    </Card>
  );
};

const Copies = () => {
  const view = useWatched('blob-copies', () => call('get', '/v2/operator/blob-store/location', polling())).value.value;
  if (!view || (view.location === 'place' && !view.is_moving)) return null;
  const said = texts.value.cards;
  const copies = view.nodes.flatMap((it) => it.report?.copies ?? []);
  const sum = (of: 'count' | 'bytes' | 'under_replicated' | 'damaged') => copies.reduce((all, it) => all + it[of], 0);
  return (
    <Card
      id="blob-copies"
      title={said.onNodes}
      figures={[
        [said.copies, number(sum('count'))],
        [said.size, bytes(sum('bytes'))],
        [said.damaged, number(sum('damaged'))],
      ]}
    >
      {view.is_moving && <p>{said.moving[view.location]}</p>}
      {view.waits_for && <p>{common.value.moves.waits(view.waits_for)}</p>}
      {sum('under_replicated') > 0 && (
        <details>
          <summary class="wrong">{said.short(number(sum('under_replicated')))}</summary>
          <ul>
            {copies
              .flatMap((it) => it.examples)
              .map((it) => (
                <li key={it}>{it}</li>
              ))}
          </ul>
        </details>
      )}
    </Card>
  );
};
