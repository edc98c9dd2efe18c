// A video: its tasks as a grid of renditions and chunks, with what became of each and which node it is on.
import { useEffect } from 'preact/hooks';
import { call } from '../api/client';
import { Icon } from '../parts/Icon';
import type { Video as Found } from '../videos/types';
import { Act } from './Act';
import { Gaps } from './Jobs';
import { readJobs } from './queues';
import { status, token } from './session';
import { hueOf, namesOf } from './status';
import { type Cell, type Row, rowsOf, runningTasks, VIDEO_QUEUE } from './tasks';
import { texts } from './texts';
import { useWatched } from './watched';
import '../style/jobs.css';
import '../style/tasks.css';

const PAGES_MAX = 5; // Of running jobs: more than a cluster runs of one video.

async function read(video: string) {
  const asked = { token: token.value ?? '', retry: false, path: { video } };
  const [found, { items: tasks }, { jobs }] = await Promise.all([
    call('get', '/v2/videos/{video}', asked),
    call('get', '/v2/videos/{video}/tasks', asked),
    readJobs(VIDEO_QUEUE, 'running', PAGES_MAX),
  ]);
  return { video: found, rows: rowsOf(tasks, runningTasks(jobs, video)) };
}

export const Video = ({ id }: { id: string }) => {
  const said = texts.value.videos;
  useEffect(() => {
    document.title = `${said.title}: ${id} – roost`;
  });
  const { value, error, at, again } = useWatched(id, () => read(id));
  const shown = value.value;
  return (
    <div class="board queue">
      <a class="back" href="/console/jobs">
        <Icon name="back" />
        {texts.value.jobs.title}
      </a>
      <header>
        <h1>{id}</h1>
      </header>
      <Gaps error={error.value} at={at.value} silent={0} />
      {shown && (
        <>
          <State video={shown.video} onDone={again} />
          <Grid rows={shown.rows} sizes={shown.video.renditions.map((it) => Math.min(it.width, it.height))} />
          <Legend />
        </>
      )}
    </div>
  );
};

const State = ({ video: it, onDone }: { video: Found; onDone: () => Promise<void> }) => {
  const said = texts.value.videos;
  const path = { video: it.video };
  const asOperator = { token: token.value ?? '', path };
  const isUnderWay = it.state === 'waiting' || it.state === 'processing';
  return (
    <>
      <p>
        <b>{said.states[it.state]}</b> · {said.done(it.tasks_done, it.tasks)}
        {it.is_playable && <> · {said.isPlayable}</>}
      </p>
      {it.reason && <p class="job-error">{it.reason}</p>}
      <div class="acts">
        {isUnderWay ? (
          <Act
            title={said.cancelSure}
            text={said.cancelText}
            label={said.cancel}
            isDanger
            onDo={() => call('post', '/v2/videos/{video}/cancel', asOperator).then(onDone)}
          />
        ) : (
          <Act
            title={said.retrySure}
            text={said.retryText}
            label={said.retry}
            onDo={() => call('post', '/v2/videos/{video}/retry', { ...asOperator, body: {} }).then(onDone)}
          />
        )}
      </div>
    </>
  );
};

const Grid = ({ rows, sizes }: { rows: readonly Row[]; sizes: readonly number[] }) => {
  const said = texts.value.videos;
  // Those that are whole are known with their sizes, in the same order.
  const whole = rows.filter((it) => it.subject === 'encode' && it.cells.every((cell) => cell.state === 'done'));
  const nameOf = (row: Row) => {
    const size = sizes[whole.indexOf(row)];
    return said.subjects[row.subject](row.number + 1) + (size ? ` (${size}p)` : '');
  };
  return (
    <dl class="tasks">
      {rows.map((row) => (
        <div key={`${row.subject} ${row.number}`}>
          <dt>{nameOf(row)}</dt>
          <dd>
            <ol>
              {row.cells.map((cell, at) => (
                <Task key={at} cell={cell} />
              ))}
            </ol>
          </dd>
        </div>
      ))}
    </dl>
  );
};

const Task = ({ cell: { state, node } }: { cell: Cell }) => {
  const { taskStates } = texts.value.videos;
  const name =
    node === null ? null : ((status.value && namesOf(status.value).get(node)) ?? texts.value.jobs.onNode(node));
  const text = name ? `${taskStates[state]}, ${name}` : taskStates[state];
  return (
    <li class={`task ${state} ${node === null ? '' : hueOf(node)}`} title={text}>
      <span aria-hidden="true">{state === 'failed' ? '×' : (node ?? '')}</span>
      <span class="unseen">{text}</span>
    </li>
  );
};

const SHOWN = ['waiting', 'enqueued', 'running', 'done', 'failed'] as const;

const Legend = () => (
  <ul class="legend">
    {SHOWN.map((it) => (
      <li key={it}>
        <span class={`task ${it} hue0`} aria-hidden="true">
          {it === 'failed' ? '×' : ''}
        </span>
        {texts.value.videos.taskStates[it]}
      </li>
    ))}
    <li>{texts.value.videos.nodeHint}</li>
  </ul>
);
