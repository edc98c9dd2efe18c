// Job queues and consumers of events: what waits, runs and has failed.
import { useSignal } from '@preact/signals';
import { useEffect } from 'preact/hooks';
import { Empty } from '../parts/Empty';
import { Alert } from './Alert';
import { Consumers } from './Consumers';
import { FindVideo } from './FindVideo';
import { clockTime, lasting, number } from './format';
import { listOf } from './Health';
import { pause, type Queue, readConsumers, readQueues } from './queues';
import { status } from './session';
import { Sign } from './Sign';
import { warningsOf } from './status';
import { texts } from './texts';
import { useWatched } from './watched';
import '../style/jobs.css';

const LATE_MS = 60_000; // The age of a ready job from which workers do not keep up.
export const ageOf = (since: string) => Math.max(0, Date.now() - Date.parse(since));
const isLate = (it: Queue) => !!it.oldest_ready_at && ageOf(it.oldest_ready_at) >= LATE_MS;

/** Why what is shown is not all there is, or old. */
export const Gaps = ({ error, at, silent }: { error: unknown; at: number; silent: number }) => {
  const [said, now] = [texts.value.jobs, status.value];
  const unserved = now ? warningsOf(now).find((it) => it.is === 'unserved') : undefined;
  return (
    <div role="alert" class="gaps">
      {unserved?.is === 'unserved' && <p>{said.unserved(listOf(unserved.shards.map((it) => it.shard)))}</p>}
      {silent > 0 && <p>{said.silent(silent)}</p>}
      {!!error && (
        <>
          <Alert error={error} />
          {at > 0 && <p>{said.asOf(clockTime(at))}</p>}
        </>
      )}
    </div>
  );
};

/** Lets a queue go on, or pauses it. */
export const PauseButton = ({ queue: it, onDone }: { queue: Queue; onDone: () => Promise<void> }) => {
  const [isBusy, error] = [useSignal(false), useSignal<unknown>(null)];
  const change = async () => {
    isBusy.value = true;
    error.value = null;
    await pause(it.queue, !it.is_paused).then(onDone, (reason) => {
      error.value = reason;
    });
    isBusy.value = false;
  };
  const said = texts.value.jobs;
  return (
    <>
      <button class="button" disabled={isBusy.value} onClick={change}>
        {it.is_paused ? said.resume : said.pause}
        <span class="unseen"> {it.queue}</span>
      </button>
      <Alert error={error.value} />
    </>
  );
};

const Row = ({ queue: it, onDone }: { queue: Queue; onDone: () => Promise<void> }) => {
  const said = texts.value.jobs;
  const figure = (title: string, value: string, isWrong = false) => (
    <td data-title={title} class={isWrong ? 'off' : undefined}>
      {isWrong && <Sign level="degraded" />}
      {value}
    </td>
  );
  const { counts } = it;
  return (
    <tr data-queue={it.queue}>
      <th scope="row">
        <a href={`/console/jobs/${it.queue}`}>{it.queue}</a>
        {it.is_paused && <span class="paused">{said.paused}</span>}
      </th>
      {figure(said.ready, number(counts.ready))}
      {figure(said.oldest, it.oldest_ready_at ? lasting(ageOf(it.oldest_ready_at)) : '–', isLate(it))}
      {figure(said.running, number(counts.running))}
      {figure(said.delayed, number(counts.delayed))}
      {figure(said.blocked, number(counts.blocked))}
      {figure(said.dead, number(counts.dead), counts.dead > 0)}
      {figure(said.done, number(counts.done))}
      <td class="acts">
        <PauseButton queue={it} onDone={onDone} />
      </td>
    </tr>
  );
};

const Queues = () => {
  const said = texts.value.jobs;
  const { value, error, at, again } = useWatched('queues', readQueues);
  const queues = value.value;
  const titles = [said.queue, said.ready, said.oldest, said.running, said.delayed, said.blocked, said.dead, said.done];
  const silent = Math.max(0, ...(queues ?? []).map((it) => it.silent_partitions));
  return (
    <section aria-labelledby="queues">
      <h2 id="queues">
        {said.queues} {queues && <small>{queues.length}</small>}
      </h2>
      <Gaps error={error.value} at={at.value} silent={silent} />
      {queues?.length === 0 && (
        <Empty title={said.noQueues}>
          <p>{said.noQueuesText}</p>
        </Empty>
      )}
      {!!queues?.length && (
        <table class="queues">
          <thead>
            <tr>
              {titles.map((it) => (
                <th key={it} scope="col">
                  {it}
                </th>
              ))}
              <td />
            </tr>
          </thead>
          <tbody>
            {queues.map((it) => (
              <Row key={it.queue} queue={it} onDone={again} />
            ))}
          </tbody>
        </table>
      )}
    </section>
  );
};

export const Jobs = () => {
  useEffect(() => {
    document.title = `${texts.value.jobs.title} – roost`;
  });
  const { value, error, at } = useWatched('consumers', readConsumers);
  return (
    <div class="board">
      <h1>{texts.value.jobs.title}</h1>
      <Queues />
      <FindVideo />
      <Consumers list={value.value} error={error.value} at={at.value} />
    </div>
  );
};
