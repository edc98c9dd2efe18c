// The tasks of a video as rows of a grid. Nothing here knows of the page.
import type { Schemas } from 'roost-sdk';
import type { Job } from './queues';

type TaskId = Schemas['TaskId'];
export type Task = Schemas['TaskView'];

/** The queue with the tasks of all videos. */
export const VIDEO_QUEUE = 'videos.process';
/** What a job of that queue has as its payload. */
type VideoJob = { video: string; work: { task: TaskId } | 'delete' };
export const jobOf = ({ payload }: Pick<Job, 'payload'>) => JSON.parse(payload) as VideoJob;

/** What a row is about: the file as a whole, one of its tracks, or a rendition with all its chunks. */
export type Subject = 'probe' | 'pictures' | 'sound' | 'captions' | 'encode';
export type Cell = { state: Task['state'] | 'running'; node: number | null };
export type Row = { subject: Subject; number: number; cells: Cell[] };

function rowOf(task: TaskId): [subject: Subject, number: number] {
  if (typeof task === 'string') return [task, 0];
  if ('encode' in task) return ['encode', task.encode[0]];
  return 'sound' in task ? ['sound', task.sound] : ['captions', task.captions];
}

/** Which node runs each task of a video now, by the task as text. */
export function runningTasks(jobs: readonly Job[], video: string) {
  const nodes = new Map<string, number>();
  for (const job of jobs) {
    const lease = typeof job.stage === 'object' && 'running' in job.stage ? job.stage.running : null;
    const { video: of, work } = jobOf(job);
    if (lease?.worker && of === video && typeof work === 'object')
      nodes.set(JSON.stringify(work.task), lease.worker.node);
  }
  return nodes;
}

/** Rows in the order in which their first tasks begin, each with its tasks in their order. */
export function rowsOf(tasks: readonly Task[], running: ReadonlyMap<string, number>): Row[] {
  const rows = new Map<string, Row>();
  for (const { task, state, node = null } of tasks) {
    const [subject, number] = rowOf(task);
    const row = rows.get(`${subject} ${number}`) ?? { subject, number, cells: [] };
    rows.set(`${subject} ${number}`, row);
    const runner = running.get(JSON.stringify(task));
    // What is known of running jobs may be older than the end of the task.
    const isRunning = state === 'enqueued' && runner !== undefined;
    row.cells.push(isRunning ? { state: 'running', node: runner } : { state, node });
  }
  return [...rows.values()];
}
