// Upstreams: their definitions in the cluster, with the traffic and the servers as the serving node sees them.
import { useState } from 'preact/hooks';
import type { Schemas } from 'roost-sdk';
import { call } from '../../api/client';
import { Act } from '../Act';
import { number, rate } from '../format';
import { Edit, Task } from '../forms/Task';
import { definitions } from '../manage/texts';
import { samples, status } from '../session';
import { Sign } from '../Sign';
import { texts } from '../texts';
import { useWatched } from '../watched';
import { asOperator, polling, Section, Table } from './parts';
import { trafficOf, type UpstreamLine, WINDOW_MS } from './traffic';

type Stored = Schemas['StoredUpstream'];
type Upstream = Schemas['SetUpstream'];
type Route = Schemas['ProxyRoute'];
type Changed = () => Promise<void>;

const PATH = '/v2/operator/upstreams/{name}';
const PLAIN = ['name', 'routes', 'host', 'path', 'https', 'servers', 'url', 'version', 'weight', 'health_check'];

function form() {
  const said = definitions.value.upstream;
  const names = Object.keys(said.fields).map((it) => it.replace('routes.', ''));
  return {
    route: 'put /operator/upstreams/{name}' as const,
    said,
    advanced: names.filter((it) => !PLAIN.includes(it)),
  };
}

const about = (name: string) => ({ ...asOperator(), path: { name } });
const withUnit = (value: number | null | undefined, unit: string) => (value == null ? '–' : `${rate(value)} ${unit}`);

const labelOf = (it: Route) => it.host + (it.path ?? '').replace(/\/+$/, '');
const badgesOf = ({ https, redirect }: Route) => [
  ...(https ? ['HTTPS'] : []),
  ...(redirect ? [`${redirect.status} → ${redirect.to}`] : []),
];

const Routes = ({ line, upstream }: { line: UpstreamLine; upstream: Upstream | undefined }) => {
  // A route is counted from its first request on, and stays counted after its removal.
  const defined = upstream?.routes?.map(labelOf);
  const rows = [...new Set(defined?.length ? defined : Object.keys(line.routes))].map((route) => {
    const traffic = trafficOf(samples.value, line.name, route);
    const badges = new Set(upstream?.routes?.filter((it) => labelOf(it) === route).flatMap(badgesOf));
    return {
      key: route,
      route: (
        <>
          {route}
          {[...badges].map((it) => (
            <span key={it} class="paused">
              {it}
            </span>
          ))}
        </>
      ),
      perSecond: rate(traffic?.perSecond),
      errors: <span class={traffic?.errorPercent ? 'off' : undefined}>{withUnit(traffic?.errorPercent, '%')}</span>,
      latency: withUnit(traffic?.latencyMs, 'ms'),
    };
  });
  return <Table columns={['route', 'perSecond', 'errors', 'latency']} rows={rows} />;
};

const Servers = ({ line, upstream }: { line: UpstreamLine; upstream: Upstream | undefined }) => {
  const rows = line.servers.map(({ url, state, requests }) => ({
    key: url,
    server: (
      <>
        {url}
        {upstream?.servers.map(
          (it) =>
            it.url === url &&
            it.version && (
              <span key={it.version} class="paused">
                {it.version}
              </span>
            ),
        )}
      </>
    ),
    state: (
      <>
        <Sign level={state === 'up' ? 'well' : ['down', 'open'].includes(state) ? 'broken' : 'degraded'} />
        {texts.value.gateway.states[state] ?? state}
      </>
    ),
    inFlight: number(requests),
  }));
  return <Table columns={['server', 'state', 'inFlight']} rows={rows} />;
};

const Release = ({ stored: { upstream, aborted } }: { stored: Stored }) => {
  const said = texts.value.gateway;
  const { version, canary, mirror } = upstream.release ?? {};
  return (
    <p>
      {version && <span class="paused">{said.release(version)}</span>}
      {canary && <span class="paused">{said.canary(canary.version, canary.percent ?? 0)}</span>}
      {mirror && <span class="paused">{said.mirror(mirror.version, mirror.percent ?? 0)}</span>}
      {aborted && <span class="off"> {said.aborted[aborted]}</span>}
    </p>
  );
};

const RollBack = ({ name, onChanged }: { name: string; onChanged: Changed }) => (
  <Act
    title={texts.value.gateway.rollBackSure(name)}
    text={texts.value.gateway.rollBackText}
    label={texts.value.gateway.rollBack}
    about={name}
    onDo={() => call('post', `${PATH}/rollback`, about(name)).then(onChanged)}
  />
);

type ActionsProps = { upstream: Upstream; onChanged: Changed; onDeleted: Changed };

const Actions = ({ upstream: { name, ...definition }, onChanged, onDeleted }: ActionsProps) => {
  const said = texts.value.gateway;
  const versions = new Set(definition.servers.map((it) => it.version ?? ''));
  versions.delete(definition.release?.version ?? '');
  return (
    <div class="acts">
      {[...versions].map((version) => (
        <Act
          key={version}
          title={said.switchSure(name)}
          text={said.switchText}
          label={said.switchTo(version)}
          about={name}
          onDo={() => call('put', `${PATH}/release`, { ...about(name), body: { version } }).then(onChanged)}
        />
      ))}
      <Edit {...form()} about={name} fixed={{ name }} initial={definition} onDone={onChanged} />
      <RollBack name={name} onChanged={onChanged} />
      <Act
        title={said.deleteSure(name)}
        text={said.deleteUpstreamText}
        label={said.delete}
        about={name}
        isDanger
        onDo={() => call('delete', PATH, about(name)).then(onDeleted)}
      />
    </div>
  );
};

export const Upstreams = () => {
  const said = texts.value.gateway;
  const { value, error, again } = useWatched('upstreams', () => call('get', '/v2/operator/upstreams', polling()));
  const [deleted, setDeleted] = useState<string | null>(null);
  const all = new Map(value.value?.items.map((it) => [it.upstream.name, it]));
  const lines = new Map(status.value?.gateway?.upstreams.map((it) => [it.name, it]));
  const names = [...new Set([...all.keys(), ...lines.keys()])].sort();
  const create = (
    <Task {...form()} initial={{ routes: [{}], servers: [{}] }} has={async (it) => all.has(it)} onDone={again} />
  );
  return (
    <Section id="upstreams" count={value.value ? names.length : undefined} error={error.value} action={create}>
      {names.length > 0 && <p class="hint">{said.trafficHint(WINDOW_MS / 1_000)}</p>}
      {deleted && !all.has(deleted) && (
        <div class="acts">
          <p role="status">{said.deleted(deleted)}</p>
          <RollBack name={deleted} onChanged={again} />
        </div>
      )}
      {names.map((name) => {
        const [stored, line] = [all.get(name), lines.get(name)];
        const onDeleted = () => again().then(() => setDeleted(name));
        return (
          <article key={name} class="upstream" data-upstream={name}>
            <header>
              <h3>{name}</h3>
              {stored && <Release stored={stored} />}
              {stored && <Actions upstream={stored.upstream} onChanged={again} onDeleted={onDeleted} />}
              {!stored && value.value && name !== deleted && <p class="hint">{said.ofSettings}</p>}
            </header>
            {line && <Routes line={line} upstream={stored?.upstream} />}
            {line && line.servers.length > 0 && <Servers line={line} upstream={stored?.upstream} />}
          </article>
        );
      })}
    </Section>
  );
};
