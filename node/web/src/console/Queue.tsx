// One queue: its running jobs, and the dead letters that wait for an operator.
import { useSignal } from '@preact/signals';
import { useEffect, useRef } from 'preact/hooks';
import { Icon } from '../parts/Icon';
import { Act } from './Act';
import { lasting, number } from './format';
import { ageOf, Gaps, PauseButton } from './Jobs';
import {
  discard,
  type Job,
  type Listed,
  type Queue as QueueStatus,
  readJobs,
  readQueues,
  retry,
  sweep,
} from './queues';
import { status } from './session';
import { namesOf } from './status';
import { jobOf, VIDEO_QUEUE } from './tasks';
import { texts } from './texts';
import { useWatched } from './watched';
import '../style/jobs.css';

const FIGURES = ['ready', 'running', 'delayed', 'blocked', 'dead', 'done', 'failed'] as const;

const Figures = ({ queue: it }: { queue: QueueStatus }) => (
  <dl class="queue-figures">
    {FIGURES.map((name) => (
      <div key={name}>
        <dt>{texts.value.jobs[name]}</dt>
        <dd>{number(it.counts[name])}</dd>
      </div>
    ))}
  </dl>
);

const Sweeps = ({ queue: it }: { queue: QueueStatus }) => {
  const said = texts.value.jobs;
  const handled = new Map<string, number>();
  for (const { sweep: what, handled: count } of it.sweeps) {
    const name = typeof what === 'string' ? what : 'move';
    handled.set(name, (handled.get(name) ?? 0) + count);
  }
  return (
    <>
      {[...handled].map(([name, count]) => (
        <p key={name} class="sweeping">
          {said.sweeps[name as keyof typeof said.sweeps](number(count))}
        </p>
      ))}
    </>
  );
};

function nodeOf(job: Job) {
  const stage = typeof job.stage === 'object' && 'running' in job.stage ? job.stage.running : null;
  const node = stage?.worker?.node;
  if (node === undefined) return texts.value.jobs.client;
  return (status.value && namesOf(status.value).get(node)) ?? texts.value.jobs.onNode(node);
}
const sinceOf = ({ stage }: Job) =>
  typeof stage === 'string' ? null : 'running' in stage ? stage.running.since : 'dead' in stage ? stage.dead : null;
const isCancelled = ({ stage }: Job) => typeof stage === 'object' && 'running' in stage && stage.running.is_cancelled;

const Progress = ({ of: { done, total } }: { of: Job['progress'] }) => {
  if (!total) return <>{done ? number(done) : '–'}</>;
  return (
    <>
      <progress value={done} max={total} aria-label={texts.value.jobs.progress} />
      {texts.value.jobs.progressOf(number(done), number(total))}
    </>
  );
};

/** What is to be done, and where more is known of it. */
const Payload = ({ queue, job }: { queue: string; job: Job }) => (
  <>
    <code class="payload">{job.payload}</code>
    {queue === VIDEO_QUEUE && <a href={`/console/videos/${jobOf(job).video}`}>{texts.value.videos.ofVideo}</a>}
  </>
);

const Running = ({ queue, job: it }: { queue: string; job: Job }) => {
  const [said, since] = [texts.value.jobs, sinceOf(it)];
  return (
    <li class="job" data-job={it.job}>
      <code class="job-id">{it.job}</code>
      <dl>
        <div>
          <dt>{texts.value.node}</dt>
          <dd>{nodeOf(it)}</dd>
        </div>
        <div>
          <dt>{said.attempt}</dt>
          <dd>{number(it.attempts)}</dd>
        </div>
        <div>
          <dt>{said.since}</dt>
          <dd>{since ? lasting(ageOf(since)) : '–'}</dd>
        </div>
        <div class="wide">
          <dt>{said.progress}</dt>
          <dd>{isCancelled(it) ? said.cancelled : <Progress of={it.progress} />}</dd>
        </div>
      </dl>
      <Payload queue={queue} job={it} />
    </li>
  );
};

type Done = (news: string) => Promise<void>;
const Dead = ({ queue, job: it, onDone }: { queue: string; job: Job; onDone: Done }) => {
  const [said, since] = [texts.value.jobs, sinceOf(it)];
  return (
    <li class="job" data-job={it.job}>
      <code class="job-id">{it.job}</code>
      <p class="job-error">{it.error ?? said.noError}</p>
      <p class="job-past">{said.gaveUp(number(it.attempts), since ? lasting(ageOf(since)) : '')}</p>
      <Payload queue={queue} job={it} />
      <div class="acts">
        <Act
          title={said.retryOne}
          text={said.retryOneText}
          label={said.retry}
          about={it.job}
          onDo={() => retry(queue, it.job).then(() => onDone(said.retried))}
        />
        <Act
          title={said.discardOne}
          text={said.discardOneText}
          label={said.discard}
          about={it.job}
          isDanger
          onDo={() => discard(queue, it.job).then(() => onDone(said.discarded))}
        />
      </div>
    </li>
  );
};

const All = ({ queue, count, onDone }: { queue: string; count: string; onDone: Done }) => {
  const said = texts.value.jobs;
  return (
    <div class="acts">
      <Act
        title={said.retryAll(count)}
        text={said.retryAllText}
        label={said.retryEach}
        onDo={() => sweep(queue, 'retry_dead').then(() => onDone(said.sweepStarted))}
      />
      <Act
        title={said.discardAll(count)}
        text={said.discardAllText}
        label={said.discardEach}
        isDanger
        onDo={() => sweep(queue, 'discard_dead').then(() => onDone(said.sweepStarted))}
      />
    </div>
  );
};

/** Jobs of a queue, and a button for more of them. */
function useJobs(queue: string, of: 'running' | 'dead') {
  const pageCount = useSignal(1);
  const jobs = useWatched<Listed>(`${queue} ${of}`, () => readJobs(queue, of, pageCount.value));
  const more = () => {
    pageCount.value += 1;
    void jobs.again();
  };
  return { ...jobs, more };
}

export const Queue = ({ name }: { name: string }) => {
  const said = texts.value.jobs;
  useEffect(() => {
    document.title = `${name} – roost`;
  });
  const queues = useWatched(name, readQueues);
  const [running, dead] = [useJobs(name, 'running'), useJobs(name, 'dead')];
  const news = useSignal('');
  const heading = useRef<HTMLHeadingElement>(null);
  const queue = queues.value.value?.find((it) => it.queue === name);
  const onDone = async (text: string) => {
    news.value = text;
    await Promise.all([queues.again(), running.again(), dead.again()]);
    // The button that had the focus may be gone.
    setTimeout(() => document.activeElement === document.body && heading.current?.focus());
  };
  const count = number(queue?.counts.dead ?? 0);
  const error = queues.error.value ?? running.error.value ?? dead.error.value;
  const silent = Math.max(running.value.value?.silent ?? 0, dead.value.value?.silent ?? 0);
  const isUnknown = queues.value.value !== null && !queue;
  return (
    <div class="board queue">
      <a class="back" href="/console/jobs">
        <Icon name="back" />
        {said.allQueues}
      </a>
      <header>
        <h1>{name}</h1>
        {queue?.is_paused && <span class="paused">{said.paused}</span>}
        {queue && <PauseButton queue={queue} onDone={queues.again} />}
      </header>
      <Gaps error={error} at={queues.at.value} silent={silent} />
      {isUnknown && <p class="desk-nothing">{said.unknown}</p>}
      {queue && <Figures queue={queue} />}
      {queue && <Sweeps queue={queue} />}
      <p role="status" class="news">
        {news.value}
      </p>
      <section aria-labelledby="running">
        <h2 id="running">{said.runningJobs}</h2>
        <Jobs list={running.value.value} none={said.nothingRuns} onMore={running.more}>
          {(it) => <Running key={it.job} queue={name} job={it} />}
        </Jobs>
      </section>
      <section aria-labelledby="dead">
        <h2 id="dead" ref={heading} tabIndex={-1}>
          {said.deadLetters}
        </h2>
        {!!dead.value.value?.jobs.length && <All queue={name} count={count} onDone={onDone} />}
        <Jobs list={dead.value.value} none={said.noDead} onMore={dead.more}>
          {(it) => <Dead key={it.job} queue={name} job={it} onDone={onDone} />}
        </Jobs>
      </section>
    </div>
  );
};

type JobsProps = { list: Listed | null; none: string; onMore: () => void; children: (job: Job) => preact.VNode };
const Jobs = ({ list, none, onMore, children }: JobsProps) => (
  <>
    {list?.jobs.length === 0 && <p class="desk-nothing">{none}</p>}
    {!!list?.jobs.length && <ol class="jobs">{list.jobs.map(children)}</ol>}
    {list?.hasMore && (
      <button class="button more-jobs" onClick={onMore}>
        {texts.value.jobs.more}
      </button>
    )}
  </>
);
