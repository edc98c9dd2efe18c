// Silences, receivers and alerting rules, with their forms.
import type { ComponentChildren } from 'preact';
import { useState } from 'preact/hooks';
import type { Schemas } from 'roost-sdk';
import { call } from '../../api/client';
import { addressOf, subscribe } from '../../notifications/push';
import { useWork } from '../../parts/work';
import { Act } from '../Act';
import { Alert } from '../Alert';
import { lasting } from '../format';
import { readAll } from '../forms/List';
import { Edit, Task } from '../forms/Task';
import { asOperator, polling } from '../gateway/parts';
import { definitions } from '../manage/texts';
import { Table, type TableProps } from '../Table';
import { texts as common } from '../texts';
import { useWatched } from '../watched';
import { dateTime, texts } from './texts';

type Silence = Schemas['AlertSilence'];
type Receiver = Schemas['AlertReceiver'];
type Column = keyof typeof texts.value.columns;

const [SILENCE, RECEIVER, RULE] = [
  '/v2/operator/silences/{name}',
  '/v2/operator/alert-receivers/{name}',
  '/v2/operator/alert-rules/{name}',
] as const;
const SILENCE_MS = 2 * 3_600_000;
const METRICS_PERIOD_MS = 15_000; // Nodes sample as often.
const ADVANCED = {
  silences: ['starts_at'],
  'alert-receivers': [
    'is_fallback',
    'send_resolved',
    'group_by',
    'group_wait_seconds',
    'group_interval_seconds',
    'repeat_seconds',
    'heartbeat_seconds',
    'web_push',
    'apns',
    'fcm',
  ],
  'alert-rules': ['aggregate', 'increase_seconds', 'quantile', 'absent', 'keep_firing_seconds', 'labels'],
};

export const formOf = (kind: keyof typeof ADVANCED, onDone: () => unknown) => ({
  route: `put /operator/${kind}/{name}` as const,
  said: definitions.value[kind],
  advanced: ADVANCED[kind],
  choices: () => ({ absent: ['true', 'false'], send_resolved: ['true', 'false'] }),
  has: async (name: string) =>
    (await readAll<{ name: string }>((it) => call('get', `/v2/operator/${kind}`, it))).some((it) => it.name === name),
  onDone,
});

const named = (name: string) => ({ ...asOperator(), path: { name } });
export const silenceOf = (matchers: Silence['matchers']): Silence => ({
  matchers,
  ends_at: new Date(Date.now() + SILENCE_MS).toISOString(),
  comment: texts.value.silenced,
});
export const labelsOf = (labels: Record<string, string>) =>
  Object.entries(labels)
    .map(([name, it]) => `${name}=${it}`)
    .join(', ') || '–';

type SectionProps<C extends Column> = TableProps<C> & {
  id: keyof typeof texts.value.sections;
  error: unknown;
  children: ComponentChildren;
};

function Section<C extends Column>({ id, error, children, ...table }: SectionProps<C>) {
  const said = texts.value;
  return (
    <section aria-labelledby={id}>
      <header>
        <h2 id={id}>
          {said.sections[id]} <small>{table.rows?.length}</small>
        </h2>
        <div class="acts">{children}</div>
      </header>
      <Alert error={error} />
      {table.rows?.length === 0 && <p class="desk-nothing">{said.none[id]}</p>}
      <Table {...table} titles={said.columns} numeric={[]} />
    </section>
  );
}

const Delete = ({ name, onDo }: { name: string; onDo: () => Promise<unknown> }) => {
  const said = common.value.gateway;
  const text = texts.value.deleteText;
  return <Act title={said.deleteSure(name)} text={text} label={said.delete} about={name} isDanger onDo={onDo} />;
};

export const Silences = () => {
  const { value, error, again } = useWatched('silences', () => call('get', '/v2/operator/silences', polling()));
  const form = formOf('silences', again);
  const rows = value.value?.items.map(({ name, silence }) => ({
    key: name,
    name,
    labels: labelsOf(silence.matchers),
    since: silence.starts_at ? dateTime(silence.starts_at) : '–',
    until: dateTime(silence.ends_at),
    comment: silence.comment,
    actions: (
      <div class="acts">
        <Edit {...form} about={name} fixed={{ name }} initial={silence} />
        <Delete name={name} onDo={() => call('delete', SILENCE, named(name)).then(again)} />
      </div>
    ),
  }));
  return (
    <Section
      id="silences"
      error={error.value}
      columns={['name', 'labels', 'since', 'until', 'comment', 'actions']}
      rows={rows}
    >
      <Task {...form} initial={silenceOf({})} />
    </Section>
  );
};

/** A button that says how its work has ended, in the words of the server or the browser. */
const Try = ({ label, done, onDo }: { label: string; done?: string; onDo: () => Promise<unknown> }) => {
  const { isBusy, error, run } = useWork();
  const [isDone, setDone] = useState(false);
  const act = async () => {
    setDone(false);
    await onDo();
    setDone(true);
  };
  return (
    <>
      <span role="status">{error.value instanceof Error ? error.value.message : isDone && done}</span>
      <button class="button" disabled={isBusy.value} onClick={() => run(act)}>
        {label}
      </button>
    </>
  );
};

// The rest of a webhook's URL may be a secret.
function targetOf({ webhook, address }: Receiver) {
  if (!address) return webhook?.split(/[/?]/)[2]?.replace(/.*@/, '');
  return 'mail' in address ? address.mail.address : 'phone' in address ? address.phone.number : Object.keys(address)[0];
}

export const Receivers = () => {
  const said = texts.value;
  const { value, error, again } = useWatched('receivers', () => call('get', '/v2/operator/alert-receivers', polling()));
  const save = (name: string, body: Receiver) => call('put', RECEIVER, { ...named(name), body }).then(again);
  const form = formOf('alert-receivers', again);
  const addBrowser = async () => {
    const isAllowed = 'PushManager' in window && (await Notification.requestPermission()) === 'granted';
    if (!isAllowed) throw new Error(said.pushRefused);
    const address = addressOf(await subscribe());
    await save(`browser_${address.web_push.p256dh.replace(/\W/g, '').slice(-8)}`, { address, severity_min: 'warning' });
  };
  const test = (name: string) => call('post', `${RECEIVER}/test`, { ...named(name), retry: false });
  const rows = value.value?.items.map(({ name, receiver, is_locked: isLocked }) => ({
    key: name,
    name,
    target: isLocked ? <span class="wrong">{common.value.notices.lockedReceiver}</span> : targetOf(receiver),
    labels: labelsOf(receiver.heartbeat_seconds ? { alertname: 'Watchdog' } : (receiver.matchers ?? {})),
    severity: `≥ ${said.severities[receiver.severity_min]}`,
    actions: (
      <div class="acts">
        <Try label={said.test} done={said.sent} onDo={() => test(name)} />
        <Edit {...form} about={name} fixed={{ name }} initial={receiver} />
        <Delete name={name} onDo={() => call('delete', RECEIVER, named(name)).then(again)} />
      </div>
    ),
  }));
  return (
    <Section
      id="receivers"
      error={error.value}
      columns={['name', 'target', 'labels', 'severity', 'actions']}
      rows={rows}
    >
      <Try label={said.notifyBrowser} onDo={addBrowser} />
      <Task {...form} />
    </Section>
  );
};

const readMetrics = () => readAll<Schemas['AlertMetric']>((it) => call('get', '/v2/operator/alert-metrics', it));

export const Rules = () => {
  const said = texts.value;
  const { value, error, again } = useWatched('rules', () => call('get', '/v2/operator/alert-rules', polling()));
  // A change of the rules changes which of them match.
  const metrics = useWatched(JSON.stringify(value.value), readMetrics, METRICS_PERIOD_MS).value.value ?? [];
  const unmatched = metrics.flatMap((it) => it.rules_without_series);
  const form = { ...formOf('alert-rules', again), suggestions: { 'metric.name': metrics.map((it) => it.name) } };
  const rows = value.value?.items.map(({ name, rule, expr, is_built_in: isBuiltIn, is_custom: isCustom }) => {
    const remove = () => call('delete', RULE, named(name)).then(again);
    const bound = rule.above == null ? `< ${rule.below}` : `> ${rule.above}`;
    return {
      key: name,
      name: (
        <>
          {name}
          {isCustom && <span class="paused">{said.custom}</span>}
          {rule.is_disabled && <span class="paused">{said.disabled}</span>}
          {!isBuiltIn && unmatched.includes(name) && <span class="paused">{said.noSeries}</span>}
        </>
      ),
      condition: <code>{expr ?? `logs ${JSON.stringify(rule.logs)} ${bound}`}</code>,
      delay: rule.for_seconds ? lasting(rule.for_seconds * 1_000) : '–',
      severity: said.severities[rule.severity],
      actions: (
        <div class="acts">
          <Edit {...form} about={name} fixed={{ name }} initial={rule} />
          {isCustom && isBuiltIn && (
            <Act title={name} text={said.restoreText} label={said.restore} about={name} onDo={remove} />
          )}
          {!isBuiltIn && <Delete name={name} onDo={remove} />}
        </div>
      ),
    };
  });
  return (
    <Section id="rules" error={error.value} columns={['name', 'condition', 'delay', 'severity', 'actions']} rows={rows}>
      <Task {...form} initial={{ metric: {} }} />
    </Section>
  );
};
