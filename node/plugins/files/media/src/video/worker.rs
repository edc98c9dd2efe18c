//! Worker of the queue `videos.process`.

use std::collections::BTreeMap;
use std::io;
use std::path::PathBuf;
use std::pin::pin;
use std::sync::{Arc, Weak};
use std::task::Poll;
use std::time::Duration;

use base::accounts::api::UserId;
use base::jobs::api::{JobBackoff, QueueSettings};
use blobs::FileStorage;
use blobs::file_storage::is_quota;
use entity::{Id, Problem};
use files::media::api::FileObject;
use files::videos::api::{
    ListTasks, NoteTask, ReadPlan, TaskId, TaskReportOutcome, TaskState, UnknownVideoError,
    VideoId, VideoJob, VideoTaskOutcome, VideoWork, queue,
};
use futures::stream::poll_fn;
use futures::{FutureExt, StreamExt};
use gateway::job_runner::{Failure, Job, JobHandle, Worker};
use tasks::{NodeContext, Shared};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::sleep;

use crate::video::copies::{SourceCache, UploadedSource};
use crate::video::failure::AttemptError;
use crate::video::order::{TIMEOUT_MAX, order};
use crate::video::outcome::failed;
use crate::video::process::{ProcessError, TranscodeOutput};

/// Attempts at a task whose process fails: a file that ends it does so every time. Failures that the file has not
/// caused are retried as often as the queue allows.
const FILE_ATTEMPTS_MAX: u32 = 4;

/// How long an attempt may take besides its process: it may wait for a copy of the file first.
const COPYING_MAX: Duration = Duration::from_hours(1);

/// How long a copy of an uploaded file is kept for the next task of its video.
const COPY_KEPT: Duration = Duration::from_secs(30);

/// Pause before the deletion of a video's output is retried: the attempts last longer than most disturbances.
const DELETE_RETRY: Duration = Duration::from_mins(10);

/// Poll interval for whether an attempt's task is still wanted.
const WANTED_PERIOD: Duration = Duration::from_secs(2);

/// The unit of progress.
const THOUSANDTHS: u64 = 1_000;

/// Runs the tasks of videos.
pub(crate) struct VideoWorker {
    /// The path of `media-worker`.
    pub(crate) program: PathBuf,
    pub(crate) copies: SourceCache,
    pub(crate) storage: FileStorage,
    pub(crate) chunks: ActiveChunks,
}

pub(crate) fn worker(videos: VideoWorker, at_once: u32) -> Worker {
    let videos = Arc::new(videos);
    let run = move |job: Job, handle: JobHandle| {
        let videos = Arc::clone(&videos);
        async move { videos.run(job, handle).await }
    };
    let backoff = JobBackoff { first_seconds: 1, max_seconds: 60 };
    let settings = QueueSettings { backoff, ..QueueSettings::default() };
    let mut worker = Worker::new(queue(), run);
    (worker.settings, worker.at_once) = (settings, at_once);
    worker.timeout = COPYING_MAX + TIMEOUT_MAX;
    worker
}

impl VideoWorker {
    async fn run(&self, job: Job, handle: JobHandle) -> Result<(), Failure> {
        let video: VideoJob = job.read()?;
        let task = match video.work {
            VideoWork::Task(task) => task,
            VideoWork::Delete => {
                let retry = |error: AttemptError| Failure::Retry {
                    error: error.to_string(),
                    after: Some(DELETE_RETRY),
                };
                return self.delete_all(video).await.map_err(retry);
            }
        };
        // After a failure a task runs alone: another rendition may have caused it.
        let is_shared = job.attempt == 1 && handle.client().router().metadata().nodes.len() == 1;
        let turn = match task {
            TaskId::Encode(_, chunk) if is_shared => {
                Some(self.chunks.turn(video.video, chunk).await)
            }
            TaskId::Encode(..)
            | TaskId::Probe
            | TaskId::Pictures
            | TaskId::Sound(_)
            | TaskId::Captions(_) => None,
        };
        let Err(error) = self.attempt(video, task, turn.is_some(), &handle).await else {
            return Ok(());
        };
        let is_permanent = error.is_of_file() && job.attempt >= FILE_ATTEMPTS_MAX;
        if job.is_last || is_permanent {
            tracing::warn!(video = %video.video, ?task, %error, "video task failed for good");
            note(video.video, task, failed(error.advice().to_owned()), None, &handle).await?;
            return Ok(());
        }
        Err(error.into())
    }

    /// Runs a task, unless it is done or not wanted any more, and reports what has become of it. If its process
    /// `is_shared`, it makes the other renditions of the chunk too.
    async fn attempt(
        &self,
        video: VideoJob,
        task: TaskId,
        is_shared: bool,
        handle: &JobHandle,
    ) -> Result<(), AttemptError> {
        let planned = handle.client().context().try_ask(&video.video, &ReadPlan { task }).await;
        let planned = match planned.map_err(AttemptError::NoAnswer)? {
            Ok(planned) if planned.is_wanted => planned,
            Ok(_) => return Ok(()),
            // An earlier attempt may have stored its object after the video was deleted, and died with its node.
            Err(UnknownVideoError::Unknown) => return self.delete_all(video).await,
        };
        let others =
            if is_shared { other_renditions(video.video, task, handle).await? } else { Vec::new() };
        let limited = |task| order(task, planned.plan.as_ref()).ok_or(AttemptError::NoTask);
        let orders =
            (limited(task)?, others.iter().map(|it| limited(*it)).collect::<Result<_, _>>()?);
        let copy = self.copies.copy(video.video, self.upload(video.owner, video.video)).await?;
        let progress = |done: u16| handle.progress(done.into(), Some(THOUSANDTHS));
        let output = TranscodeOutput::start(&self.program, orders, copy.read()?, progress);
        let mut output = output.map_err(AttemptError::Process)?;
        let made = async {
            let mut is_made = self.make(video, task, &mut output, handle).await?;
            // Renditions that are not made here are left to their own jobs.
            for other in others {
                if is_made {
                    output.next_order();
                    is_made = self.make(video, other, &mut output, handle).await?;
                }
            }
            Ok(())
        };
        let made = made.await;
        keep(copy, handle);
        made
    }

    /// Stores and reports what a process makes of a task. False if it has made nothing.
    async fn make(
        &self,
        video: VideoJob,
        task: TaskId,
        output: &mut TranscodeOutput<impl FnMut(u16) + Send>,
        handle: &JobHandle,
    ) -> Result<bool, AttemptError> {
        let attempt = self.storage.id();
        let Some(outcome) = self.store(video, (task, attempt), output, handle).await? else {
            return Ok(false);
        };
        let VideoJob { owner, video, .. } = video;
        if !matches!(outcome, VideoTaskOutcome::Made(_)) {
            return note(video, task, outcome, None, handle).await.map(|_| false);
        }

        let noted = note(video, task, outcome, Some(attempt), handle).await?;
        let own = task.object_key(video, Some(attempt));
        let deleted = if noted == TaskReportOutcome::Taken {
            // Output of earlier attempts can never be used.
            self.storage.delete_prefix(owner, &task.object_key(video, None), Some(&own)).await
        } else {
            self.storage.delete_objects(owner, [own]).await
        };
        deleted.map_err(AttemptError::Storage)?;
        match noted {
            TaskReportOutcome::Obsolete if is_wanted(video, task, handle).await? => {
                Err(AttemptError::Superseded)
            }
            TaskReportOutcome::Taken | TaskReportOutcome::Obsolete => Ok(true),
            TaskReportOutcome::OtherEncoder => Err(AttemptError::OtherEncoder),
        }
    }

    /// Stores what a process makes of a task. None if the task is not wanted any more.
    async fn store(
        &self,
        VideoJob { owner, video, .. }: VideoJob,
        (task, attempt): (TaskId, Id),
        output: &mut TranscodeOutput<impl FnMut(u16) + Send>,
        handle: &JobHandle,
    ) -> Result<Option<VideoTaskOutcome>, AttemptError> {
        let mut is_stopped = false;
        let stored = {
            let (mut made, mut unwanted) =
                (pin!(output.stream()), pin!(unwanted(video, task, handle)));
            // An error in the stream has the storage remove what it has written.
            let mut made = poll_fn(|cx| {
                is_stopped = is_stopped || unwanted.poll_unpin(cx).is_ready();
                if is_stopped {
                    return Poll::Ready(Some(Err(io::Error::other("the task was stopped"))));
                }
                made.poll_next_unpin(cx)
            });
            self.storage.write_object(owner, task.object_key(video, Some(attempt)), &mut made).await
        };
        if is_stopped {
            return Ok(None);
        }
        let ended = output.ended();
        if let Some(Err(error)) = &ended {
            let said = output.stderr_tail();
            tracing::info!(%video, ?task, %error, said, "video task failed");
        }
        outcome(ended, stored).map(Some)
    }

    /// The file as it was uploaded.
    async fn upload(&self, owner: UserId, video: VideoId) -> Result<UploadedSource, AttemptError> {
        let key = FileObject::Upload.key(video.0);
        let found = self.storage.find(owner, key).await.map_err(AttemptError::Storage)?;
        let found = found.ok_or(AttemptError::NoFile)?;
        let size = found.size();
        Ok(UploadedSource { size, bytes: self.storage.read(&found, 0..size) })
    }

    async fn delete_all(
        &self,
        VideoJob { owner, video, .. }: VideoJob,
    ) -> Result<(), AttemptError> {
        let deleted = self.storage.delete_prefix(owner, &format!("{video}/video/"), None).await;
        deleted.map_err(AttemptError::Storage)
    }
}

async fn note(
    video: VideoId,
    task: TaskId,
    outcome: VideoTaskOutcome,
    attempt: Option<Id>,
    handle: &JobHandle,
) -> Result<TaskReportOutcome, AttemptError> {
    let node = handle.client().router().peers().me().0;
    let noted =
        handle.client().context().call(&video, &NoteTask { task, node, outcome, attempt }).await;
    noted.map_err(AttemptError::NoAnswer)
}

async fn is_wanted(video: VideoId, task: TaskId, handle: &JobHandle) -> Result<bool, AttemptError> {
    let planned = handle.client().context().try_ask(&video, &ReadPlan { task }).await;
    Ok(planned.map_err(AttemptError::NoAnswer)?.is_ok_and(|it| it.is_wanted))
}

/// Waits until a video is cancelled or deleted, or another attempt has done the task. Work continues while the video does
/// not answer.
async fn unwanted(video: VideoId, task: TaskId, handle: &JobHandle) {
    loop {
        sleep(WANTED_PERIOD).await;
        if matches!(is_wanted(video, task, handle).await, Ok(false)) {
            return;
        }
    }
}

/// Keeps a copy for a while: the next task of its video often begins when this one has ended.
fn keep<T: Send + 'static>(copy: T, handle: &JobHandle) {
    let context: NodeContext = handle.client().router().peers().context().clone();
    let sleep = context.sleep(COPY_KEPT);
    context.spawn(async move {
        sleep.await;
        drop(copy);
    });
}

/// The outcome of a task, from how its process ended and whether its output was stored.
fn outcome(
    ended: Option<Result<VideoTaskOutcome, ProcessError>>,
    stored: Result<u64, Problem>,
) -> Result<VideoTaskOutcome, AttemptError> {
    match (ended, stored) {
        (Some(Err(error)), _) => Err(AttemptError::Process(error)),
        // Nothing was to be stored, or all of it is.
        (Some(Ok(outcome @ (VideoTaskOutcome::Probed(_) | VideoTaskOutcome::Failed(_)))), _)
        | (Some(Ok(outcome @ VideoTaskOutcome::Made(_))), Ok(_)) => Ok(outcome),
        // Its owner has to delete something first, so another attempt would not help.
        (_, Err(problem)) if is_quota(&problem) => Ok(failed(problem.detail)),
        (_, Err(problem)) => Err(AttemptError::Storage(problem)),
        (None, Ok(_)) => unreachable!("what is stored has ended"),
    }
}

// Chunks that one process encodes in all missing renditions, so that they are decoded once. Only a cluster of one node
// does so: in a larger one, several nodes finish sooner.

/// The chunks that this node is encoding.
#[derive(Default)]
pub(crate) struct ActiveChunks(Shared<BTreeMap<(VideoId, u16), Weak<Semaphore>>>);

impl ActiveChunks {
    /// Waits until no other task encodes a chunk. That task has made this one's rendition too, unless it has failed.
    pub(crate) async fn turn(&self, video: VideoId, chunk: u16) -> OwnedSemaphorePermit {
        let turns = self.0.with(|chunks| {
            chunks.retain(|_, it| it.strong_count() > 0);
            chunks.get(&(video, chunk)).and_then(Weak::upgrade).unwrap_or_else(|| {
                let turns = Arc::new(Semaphore::new(1));
                chunks.insert((video, chunk), Arc::downgrade(&turns));
                turns
            })
        });
        turns.acquire_owned().await.expect("it is never closed")
    }
}

/// The tasks that are still to encode the chunk of `task` in other renditions.
async fn other_renditions(
    video: VideoId,
    task: TaskId,
    handle: &JobHandle,
) -> Result<Vec<TaskId>, AttemptError> {
    let listed = handle.client().context().try_ask(&video, &ListTasks {}).await;
    // A deleted video has none.
    let tasks = listed.map_err(AttemptError::NoAnswer)?.into_iter().flat_map(|it| it.tasks);
    let open = tasks.filter(|it| matches!(it.state, TaskState::Waiting | TaskState::Enqueued));
    let is_other = |other: &TaskId| matches!((task, *other), (TaskId::Encode(a, chunk), TaskId::Encode(b, of)) if a != b && chunk == of);
    Ok(open.map(|it| it.task).filter(is_other).collect())
}
