//! Tasks: the clients of an application that take several steps, such as operations and attempts at activities.
//!
//! A task is a future that awaits one call or pause of its [`TaskPort`] at a time. The world resumes it between its
//! other events, so its steps interleave with all other calls and faults.

use std::cell::RefCell;
use std::collections::{BTreeMap, VecDeque};
use std::future::poll_fn;
use std::pin::Pin;
use std::rc::Rc;
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use entity::Time;
use entity::registry::EncodedOutcome;
use workload::Call;

use super::cluster::ExecutorWorld;
use super::event::WorldEvent;
use crate::finding::Finding;

type Task = Pin<Box<dyn Future<Output = ()>>>;

/// The tasks of a world.
#[derive(Default)]
pub(crate) struct Tasks {
    pub(crate) port: TaskPort,
    waiting: BTreeMap<u64, Task>,
    started: u64,
}

/// The handle through which tasks reach their world.
#[derive(Clone, Default)]
pub(crate) struct TaskPort(Rc<RefCell<PortState>>);

#[derive(Default)]
struct PortState {
    now: Time,
    requests: VecDeque<TaskRequest>,
    /// The outcome of the call of the task that is being resumed.
    outcome: Option<EncodedOutcome>,
    spawned: VecDeque<Task>,
}

enum TaskRequest {
    Call { call: Call, is_in_history: bool },
    Pause(Duration),
    Note(String),
    Fail(Finding),
    Think { crew: usize, client: usize },
}

/// The task that waits for a call.
#[derive(Clone, Copy, Debug)]
pub(super) struct CallingTask {
    pub(super) id: u64,
    pub(super) is_in_history: bool,
}

impl TaskPort {
    pub(crate) fn now(&self) -> Time {
        self.0.borrow().now
    }

    pub(crate) fn spawn(&self, task: impl Future<Output = ()> + 'static) {
        self.0.borrow_mut().spawned.push_back(Box::pin(task));
    }

    /// Makes a call of a client, and retries it until it is answered.
    pub(crate) async fn call(&self, call: Call) -> EncodedOutcome {
        self.wait(TaskRequest::Call { call, is_in_history: true }).await.expect("it was answered")
    }

    /// As [`TaskPort::call`], for a call of a node, which the history leaves out.
    pub(crate) async fn call_as_node(&self, call: Call) -> EncodedOutcome {
        self.wait(TaskRequest::Call { call, is_in_history: false }).await.expect("it was answered")
    }

    pub(crate) async fn pause(&self, duration: Duration) {
        self.wait(TaskRequest::Pause(duration)).await;
    }

    /// Writes a line to the journal.
    pub(crate) fn note(&self, line: String) {
        self.request(TaskRequest::Note(line));
    }

    pub(crate) fn fail(&self, finding: Finding) {
        self.request(TaskRequest::Fail(finding));
    }

    /// Lets the client of a workload go on to its next call.
    pub(crate) fn release_client(&self, crew: usize, client: usize) {
        self.request(TaskRequest::Think { crew, client });
    }

    fn request(&self, request: TaskRequest) {
        self.0.borrow_mut().requests.push_back(request);
    }

    async fn wait(&self, request: TaskRequest) -> Option<EncodedOutcome> {
        self.request(request);
        let mut is_resumed = false;
        poll_fn(|_| {
            if std::mem::replace(&mut is_resumed, true) {
                Poll::Ready(self.0.borrow_mut().outcome.take())
            } else {
                Poll::Pending
            }
        })
        .await
    }
}

impl Drop for Tasks {
    /// A task that has not started holds the port that holds it.
    fn drop(&mut self) {
        drop(self.port.0.take());
    }
}

impl Tasks {
    pub(super) fn is_waiting(&self, id: u64) -> bool {
        self.waiting.contains_key(&id)
    }
}

impl ExecutorWorld {
    /// Runs a task up to its first step, and returns its id.
    pub(super) fn start_task(&mut self, task: Task) -> u64 {
        self.tasks.started += 1;
        let id = self.tasks.started;
        self.tasks.waiting.insert(id, task);
        self.resume_task(id, None);
        id
    }

    pub(super) fn start_spawned_tasks(&mut self) {
        let port = self.tasks.port.clone();
        let next = || port.0.borrow_mut().spawned.pop_front();
        while let Some(task) = next() {
            self.start_task(task);
        }
    }

    pub(super) fn resume_task(&mut self, id: u64, outcome: Option<EncodedOutcome>) {
        let port = self.tasks.port.clone();
        port.0.borrow_mut().now = self.now;
        port.0.borrow_mut().outcome = outcome;
        let mut task = self.tasks.waiting.remove(&id).expect("each step resumes its task once");
        if task.as_mut().poll(&mut Context::from_waker(Waker::noop())).is_pending() {
            self.tasks.waiting.insert(id, task);
        }
        let requests = std::mem::take(&mut port.0.borrow_mut().requests);
        for request in requests {
            match request {
                TaskRequest::Call { call, is_in_history } => {
                    self.call_for_task(CallingTask { id, is_in_history }, call);
                }
                TaskRequest::Pause(duration) => {
                    self.agenda.plan(self.now + duration, WorldEvent::Resume { task: id });
                }
                TaskRequest::Note(line) => {
                    let now = self.now;
                    self.log(|it| it.note(now, format_args!("{line}")));
                }
                TaskRequest::Fail(finding) => self.blame(finding),
                TaskRequest::Think { crew, client } => self.plan_think(crew, client),
            }
        }
    }
}
