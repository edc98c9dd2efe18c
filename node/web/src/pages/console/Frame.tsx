// The frame of the pages for developers and operators: they do without the rail of the app.
import type { ComponentChildren } from 'preact';
import { Perched } from '../../parts/Bird';
import { Choice } from '../../parts/Choice';
import { paint, theme } from '../../state';
import { language, speak } from '../../texts';
import { texts } from './texts';
import '../../style/console.css';

const TABS = {
  console: '/console',
  metricsPage: '/console/metrics',
  alertsPage: '/console/alerts',
  tracesPage: '/console/traces',
  logsPage: '/console/logs',
  entitiesPage: '/console/entities',
  jobsPage: '/console/jobs',
  storesPage: '/console/stores',
  searchPage: '/console/search',
  reportsPage: '/console/reports',
  crawlsPage: '/console/crawls',
  gatewayPage: '/console/gateway',
  keysPage: '/console/keys',
  auditPage: '/console/audit',
  docs: '/docs',
} as const;
export type Tab = keyof typeof TABS;
type Props = { here: Tab; aside?: ComponentChildren; children: ComponentChildren };

/** On a phone the tabs are one row that scrolls. */
function reveal(tab: HTMLElement | null) {
  tab?.parentElement?.scrollTo(tab.offsetLeft - innerWidth / 3, 0);
}

const Links = ({ here }: Pick<Props, 'here'>) => (
  <nav aria-label={texts.value.pages}>
    {(Object.keys(TABS) as Tab[]).map((it) => (
      <a key={it} href={TABS[it]} ref={it === here ? reveal : null} aria-current={it === here ? 'page' : undefined}>
        {texts.value[it]}
      </a>
    ))}
  </nav>
);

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
      <Links here={here} />
      {aside}
      <Looks />
    </header>
    <main id="desk-main" tabIndex={-1}>
      {children}
    </main>
  </div>
);
