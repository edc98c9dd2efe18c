import { isPassing } from 'roost-sdk';
import { Empty } from '../parts/Empty';
import { Ghosts } from '../parts/Ghosts';
import { Icon } from '../parts/Icon';
import { Problem } from '../parts/Problem';
import { useWork } from '../parts/work';
import { texts as common } from '../texts';
import { Hit, keyOf } from './Hit';
import { type Query, SORTS } from './rules';
import { texts } from './texts';
import type { Searching } from './useSearch';

/** What a search has found, in which order, and how well it matches. */
export const Results = ({ search }: { search: Searching }) => {
  const { query, found, error, choose } = search;
  const said = texts.value;
  return (
    <>
      <div class="search-summary">
        <div role="status">
          {found && <p>{said.total(found.total)}</p>}
          {found && found.total > 0 && found.matching !== 'all' && <p>{said.matchings[found.matching]}</p>}
          {found?.is_partial && <p>{said.partial}</p>}
        </div>
        {Boolean(found?.total) && <Sort value={query.sort} onChoose={(sort) => choose({ sort })} />}
      </div>
      <Problem error={error} {...(isPassing(error) && { onRetry: () => choose({}) })} />
      {search.isOpening && <Ghosts />}
      {found?.items.length === 0 && !found.next && (
        <Empty title={said.nothing}>
          <p>{said.nothingMore}</p>
        </Empty>
      )}
      <ul class="hits" aria-label={said.results}>
        {found?.items.map((it) => (
          <li key={keyOf(it)} data-kind={it.kind}>
            <Hit result={it} />
          </li>
        ))}
      </ul>
      {found?.next && <More key={JSON.stringify(found.fields)} read={search.readMore} />}
    </>
  );
};

const Sort = ({ value, onChoose }: { value: Query['sort']; onChoose: (sort: Query['sort']) => void }) => (
  <label class="select">
    <Icon name="order" />
    <select
      name="sort"
      aria-label={common.value.order}
      value={value}
      onChange={(event) => onChoose(event.currentTarget.value as Query['sort'])}
    >
      {SORTS.map((it) => (
        <option key={it} value={it}>
          {texts.value.sorts[it]}
        </option>
      ))}
    </select>
  </label>
);

const More = ({ read }: { read: () => Promise<void> }) => {
  const { isBusy, error, run } = useWork();
  return (
    <div class="search-more">
      <Problem error={error.value} />
      <button type="button" class="button" aria-disabled={isBusy.value} onClick={() => run(read)}>
        {isBusy.value ? common.value.loading : common.value.showMore}
      </button>
    </div>
  );
};
