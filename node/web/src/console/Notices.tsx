// Notices about disasters: a lost quorum, a paused cluster, a missing or old backup, and locked credentials.
import type { ComponentChildren } from 'preact';
import { call } from '../api/client';
import { Act } from './Act';
import { hasLockedCredentials } from './concerns';
import { asOperator, polling } from './gateway/parts';
import { identity, link } from './session';
import { type Status, stateOf } from './status';
import { texts } from './texts';
import { useWatched } from './watched';

const CREDENTIALS_PERIOD_MS = 30_000; // It asks every shard.

const Notice = ({ id, title, children }: { id: string; title: string; children: ComponentChildren }) => (
  <div class="desk-notice" id={id}>
    <strong role="status">{title}</strong>
    {children}
  </div>
);

export const LostQuorum = ({ of: { nodes, shards } }: { of: Status }) => {
  const said = texts.value.notices;
  const downCount = nodes.filter((it) => stateOf(it) === 'down').length;
  if (2 * downCount < nodes.length || shards.every((it) => it.is_serving)) return null;
  return (
    <Notice id="quorum" title={said.noQuorum}>
      <span>
        {said.noQuorumText} <code>roost recover</code>
      </span>
    </Notice>
  );
};

export const Paused = () => {
  const said = texts.value.notices;
  const { value, again } = useWatched('pause', () => call('get', '/v2/operator/pause', polling()));
  const resume = () => call('put', '/v2/operator/pause', { ...asOperator(), body: { is_paused: false } }).then(again);
  if (!value.value?.is_paused) return null;
  return (
    <Notice id="paused" title={said.paused}>
      <span>{said.pausedText}</span>
      <Act label={said.resume} title={said.resumeSure} text={said.resumeText} onDo={resume} />
    </Notice>
  );
};

export const BackupWarnings = ({ of }: { of: Status['backups']['warnings'] }) => {
  const said = texts.value.notices;
  return of.map(({ code, detail }) => (
    <Notice key={detail} id={code} title={said.backups[code] ?? said.backupFailed}>
      <span lang="en">{detail.split('`').map((it, at) => (at % 2 ? <code key={at}>{it}</code> : it))}</span>
    </Notice>
  ));
};

/** In place of a page that needs the status of the cluster. */
export const NoStatus = () => (
  <p class="desk-nothing" role="status">
    {link.value === 'limited'
      ? `${texts.value.noStatus} ${identity.value?.scopes.join(', ') ?? ''}`
      : `${texts.value.waiting}…`}
  </p>
);

export const LockedCredentials = () => {
  const said = texts.value.notices;
  if (!useWatched('credentials', hasLockedCredentials, CREDENTIALS_PERIOD_MS).value.value) return null;
  return (
    <Notice id="locked" title={said.locked}>
      <span>
        {said.lockedText} <code>roost credentials status</code>
      </span>
    </Notice>
  );
};
