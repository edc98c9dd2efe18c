// Functions with their active version. Versions and calls are read while a function is opened.
import { useState } from 'preact/hooks';
import type { Schemas } from 'roost-sdk';
import { call } from '../../api/client';
import { dateAndTime } from '../../texts';
import { Act } from '../Act';
import { Alert } from '../Alert';
import { clockTime, rate } from '../format';
import { texts } from '../texts';
import { useWatched } from '../watched';
import { asOperator, polling, Section, Table } from './parts';

type Props = { view: Schemas['FunctionView']; onChanged: () => Promise<void> };

const PATH = '/v2/operator/functions/{name}';

const Versions = ({ view: { name, active_version: active }, onChanged }: Props) => {
  const said = texts.value.gateway;
  const { value, error } = useWatched(name, () => call('get', `${PATH}/versions`, { ...polling(), path: { name } }));
  const rows = value.value?.items.map(({ version, created_at }) => ({
    key: version,
    version,
    deployed: dateAndTime(created_at),
    actions:
      version === active ? (
        said.active
      ) : (
        <Act
          title={said.activateSure(name, version)}
          text={said.activateText}
          label={said.activate}
          about={String(version)}
          onDo={() =>
            call('put', `${PATH}/active`, { ...asOperator(), path: { name }, body: { version } }).then(onChanged)
          }
        />
      ),
  }));
  return (
    <>
      <Alert error={error.value} />
      <Table columns={['version', 'deployed', 'actions']} rows={rows} />
    </>
  );
};

const Calls = ({ name }: { name: string }) => {
  const said = texts.value.gateway;
  const { value, error } = useWatched(name, () => call('get', `${PATH}/calls`, { ...polling(), path: { name } }));
  const { calls, silent_nodes: silent } = value.value ?? {};
  const rows = calls?.map((it, key) => ({
    key,
    time: clockTime(Date.parse(it.created_at)),
    call: <bdi>{[said.versionOf(it.version), it.trigger, it.status].filter(Boolean).join(', ')}</bdi>,
    latency: `${rate(it.micros / 1_000)} ms`,
    output: (
      <>
        {it.error && <pre class="payload wrong">{it.error}</pre>}
        {it.log.length > 0 && <pre class="payload">{it.log.join('\n')}</pre>}
        {!it.error && !it.log.length && '–'}
      </>
    ),
  }));
  return (
    <>
      <Alert error={error.value} />
      {!!silent && <p class="wrong">{said.silentNodes(silent)}</p>}
      {calls?.length === 0 && <p class="desk-nothing">{said.noCalls}</p>}
      <Table columns={['time', 'call', 'latency', 'output']} rows={rows} />
    </>
  );
};

const Row = (props: Props) => {
  const [isOpen, setOpen] = useState(false);
  const [said, { name, active_version: active }] = [texts.value.gateway, props.view];
  return (
    <details class="function" data-function={name} onToggle={(event) => setOpen(event.currentTarget.open)}>
      <summary>
        <b>{name}</b> <span class="paused">{active ? said.versionOf(active) : said.inactive}</span>
      </summary>
      {isOpen && <Versions {...props} />}
      {isOpen && <Calls name={name} />}
    </details>
  );
};

export const Functions = () => {
  const { value, error, again } = useWatched('functions', () => call('get', '/v2/operator/functions', polling()));
  const all = value.value?.items;
  return (
    <Section id="functions" count={all?.length} error={error.value}>
      {all?.map((it) => (
        <Row key={it.name} view={it} onChanged={again} />
      ))}
    </Section>
  );
};
