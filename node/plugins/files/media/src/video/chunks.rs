//! Chunks that one process encodes in all missing renditions, so that they are decoded once. Only a cluster of one node
//! does so: in a larger one, several nodes finish sooner.

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};

use files::videos::api::{ListTasks, TaskId, TaskState, VideoId};
use gateway::job_runner::JobHandle;
use runtime::calls::ask;
use tasks::Shared;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use crate::video::failure::AttemptError;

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
pub(crate) async fn other_renditions(
    video: VideoId,
    task: TaskId,
    handle: &JobHandle,
) -> Result<Vec<TaskId>, AttemptError> {
    let listed = ask(handle.client(), &video, &ListTasks {}).await;
    // A deleted video has none.
    let tasks = listed.map_err(AttemptError::NoAnswer)?.into_iter().flat_map(|it| it.tasks);
    let open = tasks.filter(|it| matches!(it.state, TaskState::Waiting | TaskState::Enqueued));
    let is_other = |other: &TaskId| matches!((task, *other), (TaskId::Encode(a, chunk), TaskId::Encode(b, of)) if a != b && chunk == of);
    Ok(open.map(|it| it.task).filter(is_other).collect())
}
