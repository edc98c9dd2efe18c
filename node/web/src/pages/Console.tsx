// The operators' console, and which of its pages an address shows.
import type { ComponentChildren } from 'preact';
import { useEffect } from 'preact/hooks';
import { place, type Routes, routeIn } from '../address';
import { Icon } from '../parts/Icon';
import { Audit } from './console/access/Audit';
import { Keys } from './console/access/Keys';
import { Cluster } from './console/Cluster';
import { CrawlHosts, Crawls } from './console/crawls/Crawls';
import { Enter } from './console/Enter';
import { Entities } from './console/Entities';
import { Frame, type Tab } from './console/Frame';
import { lasting } from './console/format';
import { Gateway } from './console/gateway/Gateway';
import { Jobs } from './console/Jobs';
import { Alerts } from './console/monitoring/Alerts';
import { Metrics } from './console/monitoring/Metrics';
import { Paused } from './console/Notices';
import { Queue } from './console/Queue';
import { Report, Reports } from './console/reports/Reports';
import { Search } from './console/Search';
import { Stores } from './console/Stores';
import { identity, leave, link, open, silentMs, status, token } from './console/session';
import { Records } from './console/telemetry/Records';
import { ServiceMap } from './console/telemetry/ServiceMap';
import { Trace } from './console/telemetry/Trace';
import { texts } from './console/texts';
import { Video } from './console/Video';

/** A page, and the tab of the header that it belongs to. */
type Route = { tab: Tab; page: ComponentChildren };

const ROUTES: Routes<Route> = {
  '/console/alerts': () => ({ tab: 'alertsPage', page: <Alerts /> }),
  '/console/audit': () => ({ tab: 'auditPage', page: <Audit /> }),
  '/console/crawls': () => ({ tab: 'crawlsPage', page: <Crawls /> }),
  '/console/crawls/:crawl': ({ crawl }) => ({ tab: 'crawlsPage', page: <CrawlHosts key={crawl} crawl={crawl!} /> }),
  '/console/entities': () => ({ tab: 'entitiesPage', page: <Entities /> }),
  '/console/gateway': () => ({ tab: 'gatewayPage', page: <Gateway /> }),
  '/console/jobs': () => ({ tab: 'jobsPage', page: <Jobs /> }),
  '/console/jobs/:queue': ({ queue }) => ({ tab: 'jobsPage', page: <Queue key={queue} name={queue!} /> }),
  '/console/keys': () => ({ tab: 'keysPage', page: <Keys /> }),
  '/console/metrics': () => ({ tab: 'metricsPage', page: <Metrics /> }),
  '/console/reports': () => ({ tab: 'reportsPage', page: <Reports /> }),
  '/console/reports/:name': ({ name }) => ({ tab: 'reportsPage', page: <Report key={name} name={name!} /> }),
  '/console/search': () => ({ tab: 'searchPage', page: <Search /> }),
  '/console/stores': () => ({ tab: 'storesPage', page: <Stores /> }),
  '/console/logs': () => ({ tab: 'logsPage', page: <Records signal="logs" /> }),
  '/console/service-map': () => ({ tab: 'tracesPage', page: <ServiceMap /> }),
  '/console/traces': () => ({ tab: 'tracesPage', page: <Records signal="traces" /> }),
  '/console/traces/:id': ({ id }) => ({ tab: 'tracesPage', page: <Trace key={id} id={id!} /> }),
  '/console/videos/:video': ({ video }) => ({ tab: 'jobsPage', page: <Video key={video} id={video!} /> }),
};

const Link = () => {
  const [said, now] = [texts.value, status.value];
  const server = now?.nodes.find((it) => it.node === now.node)?.name ?? '';
  const state = link.value === 'live' && silentMs.value ? 'again' : link.value;
  return (
    <div class="desk-link">
      <span id="link" class={state === 'live' ? 'is-live' : undefined} role="status">
        {state === 'live' ? said.servedBy(server) : said.states[state]}
      </span>
      {identity.value?.id && <bdi id="identity">{identity.value.name}</bdi>}
      {token.value && (
        <button class="plain" onClick={() => leave(null)}>
          <Icon name="leave" />
          {said.logOut}
        </button>
      )}
    </div>
  );
};

export const Console = () => {
  useEffect(open, []);
  const [said, { path }] = [texts.value, place.value];
  useEffect(() => {
    if (!token.value) document.title = `${said.console} – roost`;
  });
  const { tab, page } = routeIn(ROUTES, path) ?? { tab: 'console', page: <Cluster /> };
  return (
    <Frame here={tab} aside={<Link />}>
      {silentMs.value > 0 && (
        <p class="silence">
          <strong role="alert">{said.unlinked}</strong> {said.stale(lasting(silentMs.value))}
        </p>
      )}
      {status.value && <Paused />}
      {!token.value ? <Enter /> : page}
    </Frame>
  );
};
