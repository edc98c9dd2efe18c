// The pages of the crawler: all crawls, and one with its hosts and their addresses.
import { useEffect, useState } from 'preact/hooks';
import type { Schemas } from 'roost-sdk';
import { call } from '../../api/client';
import { useWork } from '../../parts/work';
import { texts as common } from '../../texts';
import { Act } from '../Act';
import { Alert } from '../Alert';
import { number } from '../format';
import { asOperator, polling } from '../gateway/parts';
import { Table } from '../Table';
import { texts } from '../texts';
import { readPages, useWatched } from '../watched';
import { NewCrawl } from './NewCrawl';
import '../../style/jobs.css';
import '../../style/gateway.css';

type Crawl = Schemas['CrawlView'];

const COUNTS = ['stored', 'duplicates', 'failed', 'skipped', 'queued', 'hosts'] as const;

function useCrawlTitle() {
  useEffect(() => {
    document.title = `${texts.value.crawlsPage} – roost`;
  });
}

export const Crawls = () => {
  useCrawlTitle();
  const said = texts.value.crawls;
  // One page has all: there are at most 100.
  const read = () => call('get', '/v2/operator/crawls', { ...polling(), query: { limit: 100 } });
  const { value, error, again } = useWatched('crawls', read);
  const rows = value.value?.items.map((it) => ({
    key: it.crawl,
    seed: <a href={`/console/crawls/${it.crawl}`}>{it.seed}</a>,
    state: (
      <>
        <span class="unbroken">{said.states[it.state]}</span> {it.reason && <bdi class="wrong">{it.reason}</bdi>}
      </>
    ),
    stored: number(it.counts.stored),
    duplicates: number(it.counts.duplicates),
    failed: number(it.counts.failed),
    skipped: number(it.counts.skipped),
    queued: number(it.queued),
    hosts: number(it.hosts),
    actions: <Actions of={it} onDone={again} />,
  }));
  return (
    <div class="board gateway crawls">
      <header>
        <h1>{texts.value.crawlsPage}</h1>
        <NewCrawl onDone={again} />
      </header>
      <section>
        <Alert error={error.value} />
        {rows?.length === 0 && <p class="desk-nothing">{said.none}</p>}
        <Table titles={said.columns} numeric={COUNTS} columns={['seed', 'state', ...COUNTS, 'actions']} rows={rows} />
      </section>
    </div>
  );
};

const Actions = ({ of: { crawl, seed, state }, onDone }: { of: Crawl; onDone: () => Promise<void> }) => {
  const said = texts.value.crawls;
  const { error, run } = useWork();
  const options = { ...asOperator(), path: { crawl } };
  const set = (state: Crawl['state']) =>
    call('put', '/v2/operator/crawls/{crawl}/state', { ...options, body: { state } }).then(onDone);
  const remove = () => call('delete', '/v2/operator/crawls/{crawl}', options).then(onDone);
  return (
    <div class="acts">
      {state !== 'cancelled' && (
        <>
          <button class="button" onClick={() => run(() => set(state === 'paused' ? 'running' : 'paused'))}>
            {state === 'paused' ? said.resume : said.pause}
            <span class="unseen"> {seed}</span>
          </button>
          <Act {...said.cancel} about={seed} onDo={() => set('cancelled')} />
        </>
      )}
      <Act {...said.delete} about={seed} isDanger onDo={remove} />
      {Boolean(error.value) && <Alert error={error.value} />}
    </div>
  );
};

export const CrawlHosts = ({ crawl }: { crawl: string }) => {
  useCrawlTitle();
  const said = texts.value.crawls;
  const [pageCount, setPageCount] = useState(1);
  const [host, setHost] = useState('');
  const options = { ...polling(), path: { crawl } };
  const about = useWatched(crawl, () => call('get', '/v2/operator/crawls/{crawl}', options));
  const { value, error } = useWatched(crawl, () =>
    readPages(pageCount, (cursor) =>
      call('get', '/v2/operator/crawls/{crawl}/hosts', { ...options, query: cursor ? { cursor } : {} }),
    ),
  );
  const rows = value.value
    ?.flatMap((it) => it.items)
    .map((it) => ({
      key: it.host,
      host: (
        <button class="button" aria-pressed={it.host === host} onClick={() => setHost(it.host)}>
          {it.host}
        </button>
      ),
      fetched: number(it.fetched),
      queued: number(it.queued),
      error: it.error ? <bdi class="wrong">{it.error}</bdi> : '–',
    }));
  return (
    <div class="board gateway crawls">
      <h1>{about.value.value?.seed ?? texts.value.crawlsPage}</h1>
      <section aria-labelledby="hosts">
        <h2 id="hosts">{said.columns.hosts}</h2>
        <Alert error={error.value} />
        <Table
          titles={said.columns}
          numeric={['fetched', 'queued']}
          columns={['host', 'fetched', 'queued', 'error']}
          rows={rows}
        />
        {value.value?.at(-1)?.next && (
          <button class="button" onClick={() => setPageCount(value.value!.length + 1)}>
            {common.value.showMore}
          </button>
        )}
      </section>
      {host && <Addresses key={host} crawl={crawl} host={host} />}
    </div>
  );
};

const Addresses = ({ crawl, host }: { crawl: string; host: string }) => {
  const said = texts.value.crawls;
  const [pageCount, setPageCount] = useState(1);
  const options = { ...polling(), path: { crawl, host } };
  const { value, error } = useWatched(crawl, () =>
    readPages(pageCount, (cursor) =>
      call('get', '/v2/operator/crawls/{crawl}/hosts/{host}/pages', { ...options, query: cursor ? { cursor } : {} }),
    ),
  );
  const rows = value.value
    ?.flatMap((it) => it.items)
    .map((it) => ({ key: it.url, url: it.url, reason: it.outcome ? (it.reason ?? '–') : said.columns.queued }));
  return (
    <section aria-labelledby="addresses">
      <h2 id="addresses">{host}</h2>
      <Alert error={error.value} />
      <Table titles={said.columns} numeric={[]} columns={['url', 'reason']} rows={rows} />
      {value.value?.at(-1)?.next && (
        <button class="button" onClick={() => setPageCount(value.value!.length + 1)}>
          {common.value.showMore}
        </button>
      )}
    </section>
  );
};
