// The page of alerts, with their silences, receivers and rules.
import { useEffect } from 'preact/hooks';
import type { Schemas } from 'roost-sdk';
import { call } from '../../api/client';
import { Alert } from '../Alert';
import { rate } from '../format';
import { Task } from '../forms/Task';
import { polling } from '../gateway/parts';
import { Sign } from '../Sign';
import { Table } from '../Table';
import { texts as common } from '../texts';
import { useWatched } from '../watched';
import { formOf, labelsOf, Receivers, Rules, Silences, silenceOf } from './Entries';
import { dateTime, texts } from './texts';
import '../../style/jobs.css';
import '../../style/gateway.css';
import '../../style/monitoring.css';

type View = Schemas['AlertView'];

const literal = (text: string) => text.replace(/[\\.+*?()|[\]{}^$]/g, '\\$&');

function rowOf({ alert, silenced_by: silences }: View, again: () => Promise<void>) {
  const [said, { rule, state, severity }] = [texts.value, alert];
  const labels = Object.entries({ alertname: rule, ...alert.labels });
  const silence = silenceOf(Object.fromEntries(labels.map(([name, it]) => [name, literal(it)])));
  const form = formOf('silences', again);
  const isCritical = state === 'firing' && severity === 'critical';
  return {
    key: JSON.stringify(labels),
    name: (
      <>
        {rule}
        <small>{alert.summary}</small>
      </>
    ),
    state: (
      <span data-state={state}>
        <Sign level={state === 'resolved' ? 'well' : isCritical ? 'broken' : 'degraded'} />
        {said.states[state]}
        {silences.length > 0 && <span class="paused">{said.silenced}</span>}
      </span>
    ),
    severity: said.severities[severity],
    labels: labelsOf(alert.labels),
    value: rate(alert.value),
    since: dateTime((state === 'resolved' && alert.cleared_at) || alert.active_at),
    actions: state !== 'resolved' && <Task {...form} said={{ ...form.said, label: said.silence }} initial={silence} />,
  };
}

export const Alerts = () => {
  const [said, title] = [texts.value, common.value.alertsPage];
  useEffect(() => {
    document.title = `${title} – roost`;
  });
  const { value, error, again } = useWatched('alerts', () => call('get', '/v2/operator/alerts', polling()));
  const alerts = value.value?.items;
  return (
    <div class="board gateway alerts">
      <h1>{title}</h1>
      <section id="alerts">
        <Alert error={error.value} />
        {alerts?.every((it) => it.alert.state === 'resolved') && <p class="desk-nothing">{said.none.alerts}</p>}
        <Table
          titles={said.columns}
          numeric={['value']}
          columns={['name', 'state', 'severity', 'labels', 'value', 'since', 'actions']}
          rows={alerts?.map((it) => rowOf(it, again))}
        />
      </section>
      <Silences />
      <Receivers />
      <Rules />
    </div>
  );
};
