// The gateway page: reverse proxy, firewall, functions and certificates.
import { useEffect } from 'preact/hooks';
import { call } from '../../api/client';
import { dateAndTime } from '../../texts';
import { clockTime } from '../format';
import { status } from '../session';
import { texts } from '../texts';
import { useWatched } from '../watched';
import { Functions } from './Functions';
import { polling, Section, Table } from './parts';
import { Upstreams } from './Upstreams';
import '../../style/jobs.css';
import '../../style/gateway.css';

const Findings = () => {
  const said = texts.value.gateway;
  const rows = status.value?.gateway?.findings.map((it, key) => ({
    key,
    time: clockTime(Date.parse(it.at)),
    upstream: it.upstream,
    client: it.client,
    path: <bdi>{it.path}</bdi>,
    rules: it.rules.join(', '),
    outcome: it.is_blocked ? said.blocked : <span class="off">{said.detected}</span>,
  }));
  return (
    <Section id="findings" count={rows?.length}>
      <Table columns={['time', 'upstream', 'client', 'path', 'rules', 'outcome']} rows={rows?.reverse()} />
    </Section>
  );
};

const Certificates = () => {
  const { value, error } = useWatched('certificates', () => call('get', '/v2/operator/certificates', polling()));
  const rows = value.value?.items.map((it) => ({
    key: it.host,
    host: it.host,
    expires: it.expires_at ? dateAndTime(it.expires_at) : texts.value.gateway.notIssued,
    renews: it.renews_at ? dateAndTime(it.renews_at) : '–',
    lastError: it.error ? <bdi class="wrong">{it.error}</bdi> : '–',
  }));
  return (
    <Section id="certificates" count={rows?.length} error={error.value}>
      <Table columns={['host', 'expires', 'renews', 'lastError']} rows={rows} />
    </Section>
  );
};

export const Gateway = () => {
  useEffect(() => {
    document.title = `${texts.value.gatewayPage} – roost`;
  });
  return (
    <div class="board gateway">
      <h1>{texts.value.gatewayPage}</h1>
      <Upstreams />
      <Findings />
      <Functions />
      <Certificates />
    </div>
  );
};
