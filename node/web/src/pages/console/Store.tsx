// Space that files take, as the last check of the blob store has found it, and what for.
import { call } from '../../api/client';
import { bytes, number } from './format';
import { token } from './session';
import { texts } from './texts';
import { useWatched } from './watched';

const readStore = async () => {
  const options = { token: token.value ?? '', isPatient: false };
  const [store, space] = await Promise.all([
    call('get', '/v1/operator/blob-store', options),
    call('get', '/v1/operator/blob-store/space', options),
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
