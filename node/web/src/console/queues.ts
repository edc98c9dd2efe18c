// Job queues and consumers of events, as operators read and change them.
import type { Schemas } from 'roost-sdk';
import { call } from '../api/client';
import { token } from './session';
import { readPages } from './watched';

export type Queue = Schemas['QueueStatus'];
export type Job = Schemas['JobView'];
export type Consumer = Schemas['ConsumerStatus'];
/** Jobs of a queue, as far as they were asked for. */
export type Listed = { jobs: Job[]; hasMore: boolean; silent: number };

const QUEUES_MAX = 1_000; // That an owner may have.
const PAGE = 100;
const JOBS_PAGE = 20;
// What comes again by itself is not repeated: another look comes soon.
const asking = () => ({ token: token.value ?? '', retry: false });
const changing = () => ({ token: token.value ?? '' });

export async function readQueues(): Promise<Queue[]> {
  const pages = await readPages(QUEUES_MAX / PAGE, (cursor) =>
    call('get', '/v2/operator/queues', { ...asking(), query: { limit: PAGE, ...(cursor && { cursor }) } }),
  );
  return pages.flatMap((it) => it.items);
}

export async function readJobs(queue: string, of: 'running' | 'dead', pageCount: number): Promise<Listed> {
  const pages = await readPages(pageCount, (cursor) =>
    call('get', '/v2/operator/queues/{queue}/jobs', {
      ...asking(),
      path: { queue },
      query: { of, limit: JOBS_PAGE, ...(cursor && { cursor }) },
    }),
  );
  const last = pages.at(-1)!;
  return { jobs: pages.flatMap((it) => it.items), hasMore: Boolean(last.next), silent: last.silent_partitions };
}

export const readConsumers = () => call('get', '/v2/operator/consumers', asking());

export const pause = (queue: string, isPaused: boolean) =>
  call('put', '/v2/operator/queues/{queue}/pause', { ...changing(), path: { queue }, body: { is_paused: isPaused } });
export const retry = (queue: string, job: string) =>
  call('post', '/v2/operator/queues/{queue}/jobs/{job}/retry', { ...changing(), path: { queue, job } });
export const discard = (queue: string, job: string) =>
  call('delete', '/v2/operator/queues/{queue}/jobs/{job}', { ...changing(), path: { queue, job } });
export const sweep = (queue: string, what: 'retry_dead' | 'discard_dead') =>
  call('post', '/v2/operator/queues/{queue}/sweep', { ...changing(), path: { queue }, body: { sweep: what } });
