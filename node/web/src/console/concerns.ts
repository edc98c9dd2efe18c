// What needs an operator although all nodes and shards serve. Each concern links to the page with its remedy.
import { Refusal } from 'roost-sdk';
import { call } from '../api/client';
import { readAll } from './forms/List';
import { polling } from './gateway/parts';
import { texts } from './manage/texts';
import { readQueues } from './queues';
import type { Status } from './status';
import { texts as common } from './texts';
import { useWatched } from './watched';

type Concern = { text: string; href: string };
/** `read` yields the names of what is wrong, or whether anything is. */
type Check = { href: string; isLinkedByName?: true; read: () => Promise<string[] | boolean> };
type Subject = keyof typeof texts.value.concerns.found;

const PERIOD_MS = 15_000; // Some checks ask every shard.
const NAMED_MAX = 5;

const CHECKS: Record<Subject, Check> = {
  alerts: {
    href: '/console/alerts',
    read: async () =>
      (await readAll((it) => call('get', '/v2/operator/alerts', it))).flatMap(({ alert }) =>
        alert.state === 'firing' && alert.severity !== 'info' ? alert.rule : [],
      ),
  },
  pause: { href: '#paused', read: async () => (await call('get', '/v2/operator/pause', polling())).is_paused },
  blobs: {
    href: '#store',
    read: async () => !!(await call('get', '/v2/operator/blob-store', polling())).last_check?.damaged,
  },
  copies: {
    href: '#blob-copies',
    read: async () =>
      (await call('get', '/v2/operator/blob-store/location', polling())).nodes
        .flatMap((it) => it.report?.copies ?? [])
        .some((it) => it.damaged + it.under_replicated > 0),
  },
  credentials: { href: '/console/keys', read: hasLockedCredentials },
  jobs: {
    href: '/console/jobs',
    isLinkedByName: true,
    read: async () => (await readQueues()).flatMap((it) => (it.counts.dead ? it.queue : [])),
  },
  consumers: {
    href: '/console/jobs',
    read: async () =>
      (await readAll((it) => call('get', '/v2/operator/consumers', it))).flatMap((it) => (it.is_behind ? it.name : [])),
  },
  sagas: {
    href: '/console/sagas',
    // Those that are stuck come first.
    read: async () =>
      (await call('get', '/v2/operator/sagas', polling())).items.flatMap((it) => (it.is_stuck ? it.name : [])),
  },
  schedules: {
    href: '/console/schedules',
    read: async () =>
      (await readAll((it) => call('get', '/v2/operator/schedules', it))).flatMap((it) =>
        it.last_error && it.last_error.due_at === it.last_due_at ? it.schedule.name : [],
      ),
  },
  webhooks: { href: '/console/webhooks', isLinkedByName: true, read: failingWebhooks },
  certificates: {
    href: '/console/gateway',
    read: async () =>
      (await readAll((it) => call('get', '/v2/operator/certificates', it))).flatMap((it) => (it.error ? it.host : [])),
  },
  search: {
    href: '/console/search',
    read: async () =>
      (await call('get', '/v2/operator/search', polling())).nodes.flatMap((it) => (it.index?.error ? it.name : [])),
  },
};

export async function hasLockedCredentials() {
  if ((await call('get', '/v2/operator/credentials', polling())).items.length) return true;
  return (await call('get', '/v2/operator/alert-receivers', polling())).items.some((it) => it.is_locked);
}

async function failingWebhooks() {
  const names = (await readAll((it) => call('get', '/v2/operator/webhooks', it))).map(async ({ name }) => {
    const options = { ...polling(), path: { name }, query: { limit: 1 } };
    return (await call('get', '/v2/operator/webhooks/{name}/deliveries', options)).counts.failed ? name : [];
  });
  return (await Promise.all(names)).flat();
}

function ofStatus({ backups, cache, gateway, ledger }: Status): Concern[] {
  const [said, { notices }] = [texts.value.concerns, common.value];
  const warnings = new Set(backups.warnings.map((it) => notices.backups[it.code] ?? notices.backupFailed));
  const failing = (gateway?.upstreams ?? []).filter(({ servers }) =>
    servers.some((it) => it.state === 'down' || it.state === 'open'),
  );
  return [
    ...[...warnings].map((text) => ({ text, href: '/console/backups' })),
    ...failing.map((it) => ({ text: `${said.upstream}: ${it.name}`, href: '/console/gateway' })),
    ...(cache.shared?.is_up === false ? [{ text: said.sharedCache, href: '/console/cache' }] : []),
    ...(ledger && ledger.state !== 'available' ? [{ text: said.ledger, href: '#ledger' }] : []),
  ];
}

function ofCheck(subject: Subject, found: string[] | boolean): Concern[] {
  const [{ href, isLinkedByName }, text] = [CHECKS[subject], texts.value.concerns.found[subject]];
  if (typeof found === 'boolean') return found ? [{ text, href }] : [];
  if (isLinkedByName) return found.map((it) => ({ text: `${text}: ${it}`, href: `${href}/${it}` }));
  const names = [...new Set(found)];
  if (names.length > NAMED_MAX) names.splice(NAMED_MAX, Infinity, '…');
  return names.length ? [{ text: `${text}: ${names.join(', ')}`, href }] : [];
}

/** A system that the cluster does not have is no concern. */
function unlessAbsent(error: unknown) {
  if (error instanceof Refusal && error.status === 404) return false;
  throw error;
}

/** `doubt` says why there may be further concerns. */
export function useConcerns(status: Status) {
  const checks = (Object.keys(CHECKS) as Subject[]).map((subject) => {
    const { value, error } = useWatched(subject, () => CHECKS[subject].read().catch(unlessAbsent), PERIOD_MS);
    return { subject, found: value.value, error: error.value };
  });
  const concerns = [...ofStatus(status), ...checks.flatMap((it) => ofCheck(it.subject, it.found ?? false))];
  const [said, errors] = [texts.value.concerns, checks.flatMap((it) => it.error ?? [])];
  if (errors.some((it) => !(it instanceof Refusal && it.status === 403))) return { concerns, doubt: said.unanswered };
  if (errors.length) return { concerns, doubt: said.limited };
  return { concerns, doubt: checks.some((it) => it.found === null) ? said.checking : null };
}
