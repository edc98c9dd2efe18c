import { Empty } from '../parts/Empty';
import { me } from '../state';
import { texts as common, short } from '../texts';
import { useTitle } from '../title';
import { Box } from './Box';
import { Results } from './Results';
import { countOf, PRIVATE_TABS, queryString, TABS, type Tab } from './rules';
import { texts } from './texts';
import { type Searching, useSearch } from './useSearch';

/** Searches all that the reader may see. */
export const SearchPage = () => {
  const search = useSearch();
  const { q } = search.query;
  const title = common.value.search;
  useTitle(q.trim() ? `${q} · ${title}` : title);
  return (
    <>
      <h1 class="title">{title}</h1>
      <Box search={search} />
      {q.trim() ? (
        <Tabs search={search} />
      ) : (
        <Empty title={texts.value.invitation}>
          <p>{texts.value.syntax}</p>
        </Empty>
      )}
      {q.trim() && <Results search={search} />}
    </>
  );
};

/** Scrolls the row of tabs to the current one. */
const reveal = (tab: HTMLElement | null) => {
  if (tab)
    requestAnimationFrame(() => tab.parentElement?.scrollTo(tab.offsetLeft - tab.parentElement.clientWidth / 2, 0));
};

const Tabs = ({ search: { query, found, choose } }: { search: Searching }) => (
  <nav class="tabs search-tabs" aria-label={texts.value.kinds}>
    {(Object.keys(TABS) as Tab[])
      .filter((tab) => me.value || !PRIVATE_TABS.includes(tab))
      // Most sites crawl nothing.
      .filter((tab) => tab !== 'pages' || tab === query.tab || countOf(tab, found?.facets?.kinds ?? []) > 0)
      .map((tab) => (
        <a
          key={tab}
          ref={tab === query.tab ? reveal : null}
          href={`/search${queryString({ ...query, tab })}`}
          aria-current={tab === query.tab ? 'page' : undefined}
          onClick={(event) => {
            if (event.ctrlKey || event.metaKey) return;
            event.preventDefault();
            choose({ tab });
          }}
        >
          {texts.value.tabs[tab]}{' '}
          {found?.facets && <small class="count">{short(countOf(tab, found.facets.kinds))}</small>}
        </a>
      ))}
  </nav>
);
