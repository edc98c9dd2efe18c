// Notices about disasters: a lost quorum, a paused cluster, a missing or old backup, and locked credentials.
import type { ComponentChildren } from 'preact';
import { call } from '../../api/client';
import { dateAndTime } from '../../texts';
import { Act } from './Act';
import { asOperator, polling } from './gateway/parts';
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

export const Backups = ({ of }: { of: Status['backups'] | undefined }) => {
  const said = texts.value.notices;
  // A node of an older version does not report them.
  if (!of) return null;
  if (!of.warnings.length) return of.newest ? <p id="backup">{said.newest(dateAndTime(of.newest))}</p> : null;
  return of.warnings.map(({ code, detail }) => (
    <Notice key={detail} id={code} title={said.backups[code] ?? said.backupFailed}>
      <span lang="en">{detail.split('`').map((it, at) => (at % 2 ? <code key={at}>{it}</code> : it))}</span>
    </Notice>
  ));
};

const readCredentials = () => call('get', '/v2/operator/credentials', polling());
const readReceivers = () => call('get', '/v2/operator/alert-receivers', polling());

export const LockedCredentials = () => {
  const said = texts.value.notices;
  const credentials = useWatched('credentials', readCredentials, CREDENTIALS_PERIOD_MS).value.value?.items;
  const receivers = useWatched('receivers', readReceivers, CREDENTIALS_PERIOD_MS).value.value?.items;
  if (!credentials?.length && !receivers?.some((it) => it.is_locked)) return null;
  return (
    <Notice id="locked" title={said.locked}>
      <span>
        {said.lockedText} <code>roost credentials</code>
      </span>
    </Notice>
  );
};
