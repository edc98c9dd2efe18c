// The frame of the pages for developers and operators: they do without the rail of the app.
import type { ComponentChildren } from 'preact';
import { useState } from 'preact/hooks';
import { Perched } from '../parts/Bird';
import { Choice } from '../parts/Choice';
import { paint, theme } from '../state';
import { language, speak } from '../texts';
import { texts } from './texts';
import '../style/console.css';

const GROUPS = {
  monitor: {
    overviewPage: '/console',
    metricsPage: '/console/metrics',
    alertsPage: '/console/alerts',
    tracesPage: '/console/traces',
    logsPage: '/console/logs',
  },
  community: {
    usersPage: '/console/users',
    handlesPage: '/console/handles',
    notificationsPage: '/console/notifications',
    searchPage: '/console/search',
  },
  data: {
    backupsPage: '/console/backups',
    storesPage: '/console/stores',
    bucketsPage: '/console/buckets',
    reportsPage: '/console/reports',
    entitiesPage: '/console/entities',
    crawlsPage: '/console/crawls',
  },
  work: {
    jobsPage: '/console/jobs',
    schedulesPage: '/console/schedules',
    workflowsPage: '/console/workflows',
    sagasPage: '/console/sagas',
    lettersPage: '/console/dead-letters',
    webhooksPage: '/console/webhooks',
  },
  traffic: {
    gatewayPage: '/console/gateway',
    flagsPage: '/console/flags',
    limitsPage: '/console/limits',
    cachePage: '/console/cache',
  },
  access: { keysPage: '/console/keys', auditPage: '/console/audit', docs: '/docs' },
};
type Group = keyof typeof GROUPS;
export type Tab = { [G in Group]: keyof (typeof GROUPS)[G] }[Group];
type Props = { here: Tab; aside?: ComponentChildren; children: ComponentChildren };

/** Beside the page where there is room, and behind a button otherwise. */
const Links = ({ here }: Pick<Props, 'here'>) => {
  const [said, [isOpen, setOpen]] = [texts.value, useState(false)];
  return (
    <nav class="desk-nav" aria-label={said.pages}>
      <button class="button" aria-expanded={isOpen} onClick={() => setOpen(!isOpen)}>
        {said.menu}
      </button>
      <div>
        {(Object.keys(GROUPS) as Group[]).map((group) => (
          <div key={group} role="group" aria-labelledby={`pages-${group}`}>
            <strong id={`pages-${group}`}>{said.groups[group]}</strong>
            {Object.entries(GROUPS[group]).map(([tab, href]) => (
              <a key={tab} href={href} aria-current={tab === here ? 'page' : undefined} onClick={() => setOpen(false)}>
                {said[tab as Tab]}
              </a>
            ))}
          </div>
        ))}
      </div>
    </nav>
  );
};

const Looks = () => {
  const other = language.value === 'ko' ? 'en' : 'ko';
  return (
    <div class="desk-looks">
      <Choice
        title={texts.value.theme}
        name="desk-theme"
        value={theme.value}
        options={texts.value.themes}
        onChoose={paint}
      />
      <button class="plain" lang={other} onClick={() => speak(other)}>
        {texts.value.language}
      </button>
    </div>
  );
};

export const Frame = ({ here, aside, children }: Props) => (
  <div class={`desk desk-${here}`}>
    <a class="button jump" href="#desk-main">
      {texts.value.skip}
    </a>
    <header class="desk-top">
      <a class="desk-name" href="/">
        <Perched />
        roost
      </a>
      {aside}
      <Looks />
    </header>
    <Links here={here} />
    <main id="desk-main" tabIndex={-1}>
      {children}
    </main>
  </div>
);
