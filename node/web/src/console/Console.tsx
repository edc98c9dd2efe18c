// The operators' console, and which of its pages an address shows.
import type { ComponentChildren } from 'preact';
import { useEffect, useLayoutEffect } from 'preact/hooks';
import { place, type Routes, routeIn } from '../address';
import { Icon } from '../parts/Icon';
import { Audit } from './access/Audit';
import { Keys } from './access/Keys';
import { Cluster } from './Cluster';
import { CrawlHosts, Crawls } from './crawls/Crawls';
import { Enter } from './Enter';
import { Entities, Workflows } from './Entities';
import { lasting } from './format';
import { Frame, type Tab } from './Frame';
import { Gateway } from './gateway/Gateway';
import { Jobs } from './Jobs';
import { Backups } from './manage/Backups';
import { Notifications } from './manage/Notifications';
import { Stores } from './manage/Stores';
import { Cache, Flags, Limits } from './manage/Traffic';
import { Buckets, Handles, User, Users } from './manage/Users';
import { Webhook, Webhooks } from './manage/Webhooks';
import { DeadLetters, Sagas, Schedules } from './manage/Work';
import { Alerts } from './monitoring/Alerts';
import { Metrics } from './monitoring/Metrics';
import { Paused } from './Notices';
import { Queue } from './Queue';
import { Report, Reports } from './reports/Reports';
import { Search } from './Search';
import { identity, leave, link, open, silentMs, status, token } from './session';
import { Records } from './telemetry/Records';
import { ServiceMap } from './telemetry/ServiceMap';
import { Trace } from './telemetry/Trace';
import { texts } from './texts';
import { Video } from './Video';

/** A page, and the entry of the navigation that it belongs to. */
type Route = { tab: Tab; page: ComponentChildren };

const ROUTES: Routes<Route> = {
  '/console/alerts': () => ({ tab: 'alertsPage', page: <Alerts /> }),
  '/console/audit': () => ({ tab: 'auditPage', page: <Audit /> }),
  '/console/backups': () => ({ tab: 'backupsPage', page: <Backups /> }),
  '/console/buckets': () => ({ tab: 'bucketsPage', page: <Buckets /> }),
  '/console/buckets/:handle': ({ handle }) => ({ tab: 'bucketsPage', page: <Buckets key={handle} handle={handle!} /> }),
  '/console/cache': () => ({ tab: 'cachePage', page: <Cache /> }),
  '/console/crawls': () => ({ tab: 'crawlsPage', page: <Crawls /> }),
  '/console/crawls/:crawl': ({ crawl }) => ({ tab: 'crawlsPage', page: <CrawlHosts key={crawl} crawl={crawl!} /> }),
  '/console/dead-letters': () => ({ tab: 'lettersPage', page: <DeadLetters /> }),
  '/console/entities': () => ({ tab: 'entitiesPage', page: <Entities /> }),
  '/console/flags': () => ({ tab: 'flagsPage', page: <Flags /> }),
  '/console/gateway': () => ({ tab: 'gatewayPage', page: <Gateway /> }),
  '/console/handles': () => ({ tab: 'handlesPage', page: <Handles /> }),
  '/console/jobs': () => ({ tab: 'jobsPage', page: <Jobs /> }),
  '/console/jobs/:queue': ({ queue }) => ({ tab: 'jobsPage', page: <Queue key={queue} name={queue!} /> }),
  '/console/keys': () => ({ tab: 'keysPage', page: <Keys /> }),
  '/console/limits': () => ({ tab: 'limitsPage', page: <Limits /> }),
  '/console/logs': () => ({ tab: 'logsPage', page: <Records signal="logs" /> }),
  '/console/metrics': () => ({ tab: 'metricsPage', page: <Metrics /> }),
  '/console/notifications': () => ({ tab: 'notificationsPage', page: <Notifications /> }),
  '/console/reports': () => ({ tab: 'reportsPage', page: <Reports /> }),
  '/console/reports/:name': ({ name }) => ({ tab: 'reportsPage', page: <Report key={name} name={name!} /> }),
  '/console/sagas': () => ({ tab: 'sagasPage', page: <Sagas /> }),
  '/console/schedules': () => ({ tab: 'schedulesPage', page: <Schedules /> }),
  '/console/search': () => ({ tab: 'searchPage', page: <Search /> }),
  '/console/service-map': () => ({ tab: 'tracesPage', page: <ServiceMap /> }),
  '/console/stores': () => ({ tab: 'storesPage', page: <Stores /> }),
  '/console/traces': () => ({ tab: 'tracesPage', page: <Records signal="traces" /> }),
  '/console/traces/:id': ({ id }) => ({ tab: 'tracesPage', page: <Trace key={id} id={id!} /> }),
  '/console/users': () => ({ tab: 'usersPage', page: <Users /> }),
  '/console/users/:handle': ({ handle }) => ({ tab: 'usersPage', page: <User key={handle} handle={handle!} /> }),
  '/console/videos/:video': ({ video }) => ({ tab: 'jobsPage', page: <Video key={video} id={video!} /> }),
  '/console/webhooks': () => ({ tab: 'webhooksPage', page: <Webhooks /> }),
  '/console/webhooks/:name': ({ name }) => ({ tab: 'webhooksPage', page: <Webhook key={name} name={name!} /> }),
  '/console/workflows': () => ({ tab: 'workflowsPage', page: <Workflows /> }),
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
  const [said, { path, entry, top }] = [texts.value, place.value];
  useLayoutEffect(() => {
    scrollTo(0, top ?? 0);
  }, [entry]);
  useEffect(() => {
    if (!token.value) document.title = `${said.console} – roost`;
  });
  const { tab, page } = routeIn(ROUTES, path) ?? { tab: 'overviewPage', page: <Cluster /> };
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
