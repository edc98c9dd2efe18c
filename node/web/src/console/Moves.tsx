// Moves by hand: a node's weight, drain and removal, and the node of a shard.
import { useSignal } from '@preact/signals';
import type { ComponentChildren } from 'preact';
import { call } from '../api/client';
import { Dialog } from '../parts/Dialog';
import { useWork } from '../parts/work';
import { Act } from './Act';
import { Alert } from './Alert';
import { number } from './format';
import { shardName } from './Health';
import { status, token } from './session';
import { copiesWithout } from './status';
import { texts } from './texts';
import { useWatched } from './watched';

const options = () => ({ token: token.value ?? '', retry: false });

/** A button that opens a dialog. `about` says to screen readers what it concerns. */
const Opener = ({ label, about, children }: { label: string; about: string; children: ComponentChildren }) => {
  const isOpen = useSignal(false);
  const show = (it: boolean) => () => {
    isOpen.value = it;
  };
  return (
    <>
      <button class="button opener" aria-haspopup="dialog" aria-label={`${label}: ${about}`} onClick={show(true)}>
        {label}
      </button>
      {isOpen.value && (
        <Dialog title={about} onClose={show(false)}>
          {children}
          <button class="button" onClick={show(false)}>
            {texts.value.moves.close}
          </button>
        </Dialog>
      )}
    </>
  );
};

const NodeForm = ({ name }: { name: string }) => {
  const [said, to] = [texts.value.moves, () => ({ ...options(), path: { node: name } })];
  const watched = useWatched(name, () => call('get', '/v2/operator/nodes/{node}', to()));
  const { isBusy, error, run } = useWork();
  const act = (change: () => Promise<unknown>) => run(() => change().then(watched.again));
  const weigh = (event: SubmitEvent) => {
    event.preventDefault();
    const weight = Number(new FormData(event.currentTarget as HTMLFormElement).get('weight'));
    void act(() => call('put', '/v2/operator/nodes/{node}/weight', { ...to(), body: { weight } }));
  };
  const node = watched.value.value;
  if (!node) return <Alert error={watched.error.value} />;
  const drain = (method: 'put' | 'delete') => call(method, '/v2/operator/nodes/{node}/drain', to());
  const left = status.value ? copiesWithout(status.value, name) : 0;
  return (
    <div class="moves">
      <p role="status">
        {node.is_empty
          ? said.isEmpty
          : said.holds(number(node.replicas), node.blobs == null ? '–' : number(node.blobs))}{' '}
        {node.waits_for && said.waits(node.waits_for)}
      </p>
      <form class="row" onSubmit={weigh}>
        <label class="field">
          <span>{texts.value.weight}</span>
          <input name="weight" type="number" min={0} max={1000} required defaultValue={node.weight} />
        </label>
        <button class="button" disabled={isBusy.value}>
          {said.weigh}
        </button>
      </form>
      <p>{said.drainText}</p>
      <div class="row">
        {node.is_draining ? (
          <button class="button primary" disabled={isBusy.value} onClick={() => act(() => drain('delete'))}>
            {said.undrain}
          </button>
        ) : (
          <Act
            title={said.drainSure(name)}
            text={said.copiesLeft(left)}
            label={said.drain}
            isDanger={left < 3}
            onDo={() => drain('put').then(watched.again)}
          />
        )}
        <button
          class="button danger"
          disabled={isBusy.value || !node.is_empty}
          onClick={() => act(() => call('delete', '/v2/operator/nodes/{node}', to()))}
        >
          {said.remove}
        </button>
      </div>
      <Alert error={error.value} />
    </div>
  );
};

export const NodeMoves = ({ name }: { name: string }) => (
  <Opener label={texts.value.moves.manage} about={name}>
    <NodeForm name={name} />
  </Opener>
);

const PLACEMENT = '/v2/operator/shards/{shard}/placement';

const ShardForm = ({ shard }: { shard: number }) => {
  const [said, to] = [texts.value.moves, () => ({ ...options(), path: { shard: String(shard) } })];
  const watched = useWatched(String(shard), () => call('get', PLACEMENT, to()));
  const { isBusy, error, run } = useWork();
  const act = (change: () => Promise<unknown>) => run(() => change().then(watched.again));
  const placement = watched.value.value;
  if (!placement) return <Alert error={watched.error.value} />;
  return (
    <div class="moves">
      <p role="status">{placement.waits_for ? said.waits(placement.waits_for) : said.isPlaced}</p>
      <ul>
        {placement.nodes.map(({ name, role, reason }) => (
          <li key={name}>
            <span>
              <b>{name}</b> {said.roles[role]} <small lang="en">{reason}</small>
            </span>
            <button
              class="button"
              aria-label={`${said.moveHere}: ${name}`}
              disabled={isBusy.value}
              onClick={() => act(() => call('put', PLACEMENT, { ...to(), body: { node: name } }))}
            >
              {said.moveHere}
            </button>
          </li>
        ))}
      </ul>
      <button class="button" disabled={isBusy.value} onClick={() => act(() => call('delete', PLACEMENT, to()))}>
        {said.unpin}
      </button>
      <Alert error={error.value} />
    </div>
  );
};

export const ShardMoves = ({ shard }: { shard: number }) => (
  <Opener label={texts.value.moves.placement} about={`${texts.value.shard} ${shardName(shard)}`}>
    <ShardForm shard={shard} />
  </Opener>
);
