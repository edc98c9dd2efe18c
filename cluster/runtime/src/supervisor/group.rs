//! Task group: one child of a supervisor that owns many tasks of one kind.
//!
//! An actor for each task would cost every idle socket four channels. So the actor of the group stands for all: it
//! receives their panics, restarts those that are to be restarted, and ends them when it ends.

use std::collections::BTreeMap;
use std::mem::take;
use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt;
use futures::future::BoxFuture;
use tasks::{NodeContext, Shared};
use tokio::sync::Notify;
use tokio::task::AbortHandle;

use super::failures::{FailureRecord, Failures, caught};

/// Creates the future of a restartable task.
type RestartableTask = Arc<dyn Fn() -> BoxFuture<'static, ()> + Send + Sync>;

/// Tasks of one kind.
pub(super) struct Group {
    name: &'static str,
    context: NodeContext,
    record: FailureRecord,
    tasks: Shared<TaskGroupState>,
    panicked: Notify,
}

#[derive(Default)]
struct TaskGroupState {
    numbers: u64,
    /// A task has no handle while it is being spawned.
    running: BTreeMap<u64, Option<AbortHandle>>,
    /// Panics that the actor has not seen yet, at most one for each task.
    panics: Vec<(String, Option<TaskRestart>)>,
}

struct TaskRestart {
    work: RestartableTask,
    failures: Failures,
}

/// A task belongs to its group until this is dropped.
struct TaskGroupMember {
    group: Arc<Group>,
    number: u64,
}

/// Ends the tasks of a group when its actor ends.
struct TaskGroupGuard(Arc<Group>);

impl Group {
    pub(super) fn new(name: &'static str, context: NodeContext, record: FailureRecord) -> Self {
        Self { name, context, record, tasks: Shared::default(), panicked: Notify::new() }
    }

    /// Starts a task that is not restarted.
    pub(super) fn spawn<F>(self: Arc<Self>, task: F) -> AbortHandle
    where
        F: Future<Output = ()> + Send + 'static,
    {
        self.start(task, None)
    }

    /// Starts a task that is restarted after a panic.
    pub(super) fn keep(self: Arc<Self>, work: RestartableTask) {
        self.start(work(), Some(TaskRestart { work, failures: Failures::default() }));
    }

    /// The work of the group's actor. It never ends.
    pub(super) async fn watch(self: Arc<Self>) -> Result<(), String> {
        let _owner = TaskGroupGuard(Arc::clone(&self));
        loop {
            self.panicked.notified().await;
            for (failure, restart) in self.tasks.with(|it| take(&mut it.panics)) {
                tracing::error!(child = self.name, failure, "supervised task panicked");
                let Some(mut restart) = restart else {
                    self.record.count(self.name);
                    continue;
                };
                let pause = self.record.fail(self.name, &mut restart.failures, self.context.now());
                Arc::clone(&self).restart(restart, pause);
            }
        }
    }

    fn restart(self: Arc<Self>, restart: TaskRestart, pause: Duration) {
        let (pause, work) = (self.context.sleep(pause), Arc::clone(&restart.work));
        self.start(pause.then(move |()| work()), Some(restart));
    }

    fn start<F>(self: Arc<Self>, task: F, restart: Option<TaskRestart>) -> AbortHandle
    where
        F: Future<Output = ()> + Send + 'static,
    {
        let number = self.tasks.with(|tasks| {
            tasks.numbers += 1;
            tasks.running.insert(tasks.numbers, None);
            tasks.numbers
        });
        let member = TaskGroupMember { group: Arc::clone(&self), number };
        let task = caught(task).map(move |ended| member.end(ended, restart));
        let handle = self.context.spawn(task).abort_handle();
        self.tasks.with(|tasks| {
            if let Some(running) = tasks.running.get_mut(&number) {
                *running = Some(handle.clone());
            }
        });
        handle
    }
}

impl TaskGroupMember {
    fn end(self, ended: Result<(), String>, restart: Option<TaskRestart>) {
        if let Err(failure) = ended {
            self.group.tasks.with(|it| it.panics.push((failure, restart)));
            self.group.panicked.notify_one();
        }
    }
}

impl Drop for TaskGroupMember {
    fn drop(&mut self) {
        self.group.tasks.with(|it| it.running.remove(&self.number));
    }
}

impl Drop for TaskGroupGuard {
    fn drop(&mut self) {
        let running = self.0.tasks.with(|it| take(&mut it.running));
        running.values().flatten().for_each(AbortHandle::abort);
    }
}
