// The blob store: the space that files take, as its last check has found it, and their copies on the nodes.
import { call } from '../../api/client';
import { bytes, number } from './format';
import { token } from './session';
import { texts } from './texts';
import { useWatched } from './watched';

const readStore = async () => {
  const options = { token: token.value ?? '', retry: false };
  const [store, space] = await Promise.all([
    call('get', '/v2/operator/blob-store', options),
    call('get', '/v2/operator/blob-store/space', options),
  ]);
  return { check: store.last_check, space };
};

export const Store = () => {
  const { check, space } = useWatched('blob-store', readStore).value.value ?? {};
  if (!check || !space) return null;
  const { bytes: taken, blobs, damaged } = check;
  const said = texts.value;
  const at = new Date(check.ended_at).toLocaleString();
  // Sizes of zero would read as if later uploads were lost.
  if (blobs === 0 && damaged === 0 && space.cold_bytes === 0) return <p id="store">{said.storeWasEmpty(at)}</p>;
  return (
    <p id="store" class={damaged > 0 ? 'error' : undefined}>
      {said.store(bytes(taken), number(blobs), number(damaged), at)}{' '}
      {said.space(bytes(space.picture_bytes), bytes(space.file_bytes), bytes(space.object_bytes))}
      {space.cold_bytes > 0 && ` ${said.cold(bytes(space.cold_bytes))}`} {said.storeLater}
    </p>
  );
};

const readCopies = () => call('get', '/v2/operator/blob-store/location', { token: token.value ?? '', retry: false });

export const Copies = () => {
  const view = useWatched('blob-copies', readCopies).value.value;
  if (!view || (view.location === 'place' && !view.is_moving)) return null;
  const said = texts.value.copiesOfBlobs;
  const copies = view.nodes.flatMap((it) => it.report?.copies ?? []);
  const sum = (of: 'count' | 'bytes' | 'under_replicated' | 'damaged') => copies.reduce((all, it) => all + it[of], 0);
  const [short, damaged] = [sum('under_replicated'), sum('damaged')];
  const examples = copies.flatMap((it) => it.examples);
  return (
    <div id="blob-copies">
      <p class={short + damaged > 0 ? 'error' : undefined}>
        {said.held(number(sum('count')), bytes(sum('bytes')))}
        {view.is_moving && ` ${said.moving[view.location]}`}
        {view.waits_for && ` ${texts.value.moves.waits(view.waits_for)}`}
        {damaged > 0 && ` ${said.damaged(number(damaged))}`}
      </p>
      {short > 0 && (
        <details>
          <summary class="error">{said.short(number(short))}</summary>
          <ul>
            {examples.map((it) => (
              <li key={it}>{it}</li>
            ))}
          </ul>
        </details>
      )}
    </div>
  );
};
