//! Supervision: failed tasks are restarted with a growing backoff, and counted.

use std::any::Any;
use std::collections::{BTreeMap, VecDeque};
use std::future::Future;
use std::mem::take;
use std::panic::AssertUnwindSafe;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use entity::Backoff;
use futures::future::BoxFuture;
use futures::{FutureExt, TryFutureExt};
use ractor::{Actor, ActorId, ActorProcessingErr, ActorRef, SupervisionEvent};
use tasks::{ExternalTaskGuard, Moment, NodeContext, Shared};
use tokio::sync::{Notify, oneshot};
use tokio::task::AbortHandle;

// Supervisor: restarts failed tasks with a growing backoff, and fails itself when restarts do not help.
//
// ractor starts and links the actors and reports how they end. The restart policy is ours: ractor has none, and its
// default stops the parent with the child.

/// Creates the future of a child. An error is a failure, and so is a panic.
pub type ChildFactory =
    Arc<dyn Fn() -> Pin<Box<dyn Future<Output = Result<(), String>> + Send>> + Send + Sync>;

/// Most failures of one permanent child within [`WINDOW`]. One more, and its supervisor fails. A transient
/// child is restarted for ever.
pub const FAILURES_MAX: usize = 8;

/// Specification of a supervised task.
#[derive(Clone)]
pub struct SupervisedTaskSpec {
    /// Unique under its supervisor. Metrics count restarts by its first word.
    pub name: String,
    /// Called for each start.
    pub work: ChildFactory,
    /// Whether it is restarted when it ends without a failure.
    pub is_permanent: bool,
}

impl SupervisedTaskSpec {
    /// Work that never ends by itself.
    pub fn permanent<F, W>(name: impl Into<String>, work: W) -> Self
    where
        F: Future<Output = Result<(), String>> + Send + 'static,
        W: Fn() -> F + Send + Sync + 'static,
    {
        Self { name: name.into(), work: Arc::new(move || Box::pin(work())), is_permanent: true }
    }

    /// Work that may end: it is restarted only after a failure.
    pub fn transient<F, W>(name: impl Into<String>, work: W) -> Self
    where
        F: Future<Output = Result<(), String>> + Send + 'static,
        W: Fn() -> F + Send + Sync + 'static,
    {
        Self { is_permanent: false, ..Self::permanent(name, work) }
    }
}

/// The supervisor actor. Its strategy is one-for-one: only the failed child is restarted.
struct SupervisorActor;

/// A running supervisor. Clones share state.
#[derive(Clone)]
pub struct Supervisor {
    actor: ActorRef<SupervisorMessage>,
    context: NodeContext,
    record: FailureRecord,
    groups: Arc<Shared<BTreeMap<&'static str, Arc<TaskGroup>>>>,
}

enum SupervisorMessage {
    Start(SupervisedTaskSpec),
    Restart(String),
    Stop(String),
    List(oneshot::Sender<Vec<String>>),
}

struct SupervisorState {
    context: NodeContext,
    record: FailureRecord,
    known: BTreeMap<String, SupervisedChild>,
    _tally: ExternalTaskGuard,
}

struct SupervisedChild {
    child: SupervisedTaskSpec,
    running: Option<ActorRef<ChildEnded>>,
    failures: FailureTimes,
}

impl Supervisor {
    /// Starts a supervisor at the top of a tree. `on_failure` is called when it gives up.
    ///
    /// # Errors
    ///
    /// When the runtime is going down.
    pub async fn start(
        context: &NodeContext,
        on_failure: impl FnOnce() + Send + 'static,
    ) -> Result<Self, String> {
        Self::start_with(context, FailureRecord::default(), on_failure).await
    }

    async fn start_with(
        context: &NodeContext,
        record: FailureRecord,
        on_failure: impl FnOnce() + Send + 'static,
    ) -> Result<Self, String> {
        // No name: ractor's names are global to the process, and there may be several nodes.
        let (actor, ended) = Actor::spawn(None, SupervisorActor, (context.clone(), record.clone()))
            .await
            .map_err(|error| error.to_string())?;
        let watched = actor.clone();
        let is_over = context.clone();
        context.spawn(async move {
            // A node that is going down ends its supervisors too; that is no failure.
            if ended.await.is_ok()
                && !is_over.is_over()
                && watched.get_status() == ractor::ActorStatus::Stopped
            {
                on_failure();
            }
        });
        Ok(Self { actor, context: context.clone(), record, groups: Arc::default() })
    }

    /// Starts a child supervisor. After a failure it restarts empty, so `fill` starts its children each time.
    pub fn branch<F>(&self, name: &str, fill: impl Fn(Self) -> F + Send + Sync + 'static)
    where
        F: Future<Output = ()> + Send + 'static,
    {
        let (context, record, fill) = (self.context.clone(), self.record.clone(), Arc::new(fill));
        self.run(SupervisedTaskSpec::permanent(name, move || {
            let (context, record, fill) = (context.clone(), record.of_branch(), Arc::clone(&fill));
            async move {
                let (failed, failure) = oneshot::channel();
                let branch = Self::start_with(&context, record, move || notify(failed)).await?;
                let guard = BranchGuard(branch.clone());
                fill(branch).await;
                let end =
                    failure.await.map_or("the task ended", |()| "supervised task failed too often");
                drop(guard);
                Err(end.to_owned())
            }
        }));
    }

    /// Starts a child, unless one of its name is there.
    pub fn run(&self, child: SupervisedTaskSpec) {
        self.order(SupervisorMessage::Start(child));
    }

    /// Starts a task in a group, on the runtime of the caller. A panic ends this task alone, and is counted. For work
    /// that is retried elsewhere: a client reconnects, a queue retries its job.
    pub fn spawn<F>(&self, group: &'static str, task: F) -> AbortHandle
    where
        F: Future<Output = ()> + Send + 'static,
    {
        self.group(group).spawn(task)
    }

    /// Starts a task in a group, on the runtime of the caller. After a panic `work` is called again.
    pub fn keep<F, W>(&self, group: &'static str, work: W)
    where
        F: Future<Output = ()> + Send + 'static,
        W: Fn() -> F + Send + Sync + 'static,
    {
        self.group(group).keep(Arc::new(move || Box::pin(work())));
    }

    /// The group of a name. Its first task starts it as a child.
    fn group(&self, name: &'static str) -> Arc<TaskGroup> {
        let start = || {
            let group = Arc::new(TaskGroup::new(name, self.context.clone(), self.record.clone()));
            let watched = Arc::clone(&group);
            self.run(SupervisedTaskSpec::transient(name, move || Arc::clone(&watched).watch()));
            group
        };
        self.groups.with(|groups| Arc::clone(groups.entry(name).or_insert_with(start)))
    }

    /// How often tasks anywhere in the tree have failed, by the first word of their names.
    pub fn restarts(&self) -> BTreeMap<String, u64> {
        self.record.restarts()
    }

    /// Names of its children and groups with a task that keeps failing: see [`FAILING_MIN`].
    pub fn failing(&self) -> Vec<String> {
        self.record.failing(self.context.now())
    }

    /// Stops a child; whatever it was doing is dropped.
    pub fn stop(&self, name: &str) {
        self.order(SupervisorMessage::Stop(name.to_owned()));
    }

    /// The names of its children that run.
    pub async fn children(&self) -> Vec<String> {
        let (sender, receiver) = oneshot::channel();
        self.order(SupervisorMessage::List(sender));
        receiver.await.unwrap_or_default()
    }

    /// Ends it with all that is below it, without waiting.
    pub fn kill(&self) {
        self.actor.kill();
    }

    fn order(&self, order: SupervisorMessage) {
        // A supervisor that is shutting down does not need the message.
        drop(self.actor.cast(order));
    }
}

fn notify(failed: oneshot::Sender<()>) {
    // The receiver is gone when the node goes down.
    failed.send(()).ok();
}

/// Kills a child supervisor when its task is dropped.
struct BranchGuard(Supervisor);

impl Drop for BranchGuard {
    fn drop(&mut self) {
        self.0.kill();
    }
}

impl Actor for SupervisorActor {
    type Msg = SupervisorMessage;
    type State = SupervisorState;
    type Arguments = (NodeContext, FailureRecord);

    async fn pre_start(
        &self,
        _: ActorRef<SupervisorMessage>,
        (context, record): Self::Arguments,
    ) -> Result<SupervisorState, ActorProcessingErr> {
        let tally = context.tally();
        Ok(SupervisorState { context, record, known: BTreeMap::new(), _tally: tally })
    }

    async fn handle(
        &self,
        me: ActorRef<SupervisorMessage>,
        order: SupervisorMessage,
        children: &mut SupervisorState,
    ) -> Result<(), ActorProcessingErr> {
        match order {
            SupervisorMessage::Start(child) => {
                let name = child.name.clone();
                if !children.known.contains_key(&name) {
                    children.record.register(&name);
                    let known =
                        SupervisedChild { child, running: None, failures: FailureTimes::default() };
                    children.known.insert(name.clone(), known);
                    children.begin(&me, &name).await?;
                }
            }
            SupervisorMessage::Restart(name) => children.begin(&me, &name).await?,
            SupervisorMessage::Stop(name) => {
                if let Some(running) = children.known.remove(&name).and_then(|it| it.running) {
                    running.stop(None);
                }
            }
            SupervisorMessage::List(sender) => {
                let names = children.known.iter().filter(|(_, it)| it.running.is_some());
                drop(sender.send(names.map(|(name, _)| name.clone()).collect()));
            }
        }
        Ok(())
    }

    async fn handle_supervisor_evt(
        &self,
        me: ActorRef<SupervisorMessage>,
        event: SupervisionEvent,
        children: &mut SupervisorState,
    ) -> Result<(), ActorProcessingErr> {
        match event {
            SupervisionEvent::ActorFailed(actor, error) => {
                children.ended(&me, actor.get_id(), Some(&error.to_string()))
            }
            SupervisionEvent::ActorTerminated(actor, ..) => {
                children.ended(&me, actor.get_id(), None)
            }
            SupervisionEvent::ActorStarted(_) | SupervisionEvent::ProcessGroupChanged(_) => Ok(()),
        }
    }
}

impl SupervisorState {
    async fn begin(
        &mut self,
        me: &ActorRef<SupervisorMessage>,
        name: &str,
    ) -> Result<(), ActorProcessingErr> {
        let Some(known) = self.known.get_mut(name).filter(|it| it.running.is_none()) else {
            return Ok(());
        };
        let arguments = (self.context.clone(), Arc::clone(&known.child.work));
        let (actor, _) = Actor::spawn_linked(None, ChildActor, arguments, me.get_cell()).await?;
        known.running = Some(actor);
        Ok(())
    }

    fn ended(
        &mut self,
        me: &ActorRef<SupervisorMessage>,
        actor: ActorId,
        failure: Option<&str>,
    ) -> Result<(), ActorProcessingErr> {
        let is_it =
            |known: &SupervisedChild| known.running.as_ref().is_some_and(|it| it.get_id() == actor);
        // A child that was stopped on purpose has been removed already.
        let Some((name, known)) = self.known.iter_mut().find(|(_, it)| is_it(it)) else {
            return Ok(());
        };
        let name = name.clone();
        known.running = None;
        if failure.is_none() && !known.child.is_permanent {
            self.known.remove(&name);
            return Ok(());
        }
        let pause = self.record.fail(&name, &mut known.failures, self.context.now());
        tracing::warn!(child = name, ?failure, ?pause, "supervised task ended");
        if known.child.is_permanent && known.failures.count() > FAILURES_MAX {
            return Err(format!("{name} failed too often").into());
        }
        let (context, me) = (self.context.clone(), me.clone());
        self.context.spawn(async move {
            context.sleep(pause).await;
            drop(me.cast(SupervisorMessage::Restart(name)));
        });
        Ok(())
    }
}

/// The actor that runs one child.
struct ChildActor;

/// The work has ended.
struct ChildEnded(Result<(), String>);

struct ChildActorState {
    task: AbortHandle,
    _tally: ExternalTaskGuard,
}

impl Drop for ChildActorState {
    fn drop(&mut self) {
        self.task.abort();
    }
}

impl Actor for ChildActor {
    type Msg = ChildEnded;
    type State = ChildActorState;
    type Arguments = (NodeContext, ChildFactory);

    async fn pre_start(
        &self,
        me: ActorRef<ChildEnded>,
        (context, work): Self::Arguments,
    ) -> Result<ChildActorState, ActorProcessingErr> {
        let task = context.spawn(async move {
            let result = caught(async move { work().await }).await;
            drop(me.cast(ChildEnded(result.flatten())));
        });
        Ok(ChildActorState { task: task.abort_handle(), _tally: context.tally() })
    }

    async fn handle(
        &self,
        me: ActorRef<ChildEnded>,
        ChildEnded(result): ChildEnded,
        _: &mut ChildActorState,
    ) -> Result<(), ActorProcessingErr> {
        result?;
        me.stop(None);
        Ok(())
    }
}

// Task group: one child of a supervisor that owns many tasks of one kind.
//
// An actor for each task would cost every idle socket four channels. So the actor of the group represents all tasks: it
// receives their panics, restarts those that are to be restarted, and ends them when it ends.

/// Creates the future of a restartable task.
type RestartableTask = Arc<dyn Fn() -> BoxFuture<'static, ()> + Send + Sync>;

/// Tasks of one kind.
struct TaskGroup {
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
    failures: FailureTimes,
}

/// A task belongs to its group until this is dropped.
struct TaskGroupMember {
    group: Arc<TaskGroup>,
    number: u64,
}

/// Ends the tasks of a group when its actor ends.
struct TaskGroupGuard(Arc<TaskGroup>);

impl TaskGroup {
    fn new(name: &'static str, context: NodeContext, record: FailureRecord) -> Self {
        Self { name, context, record, tasks: Shared::default(), panicked: Notify::new() }
    }

    /// Starts a task that is not restarted.
    fn spawn<F>(self: Arc<Self>, task: F) -> AbortHandle
    where
        F: Future<Output = ()> + Send + 'static,
    {
        self.start(task, None)
    }

    /// Starts a task that is restarted after a panic.
    fn keep(self: Arc<Self>, work: RestartableTask) {
        self.start(work(), Some(TaskRestart { work, failures: FailureTimes::default() }));
    }

    /// The work of the group's actor. It never ends.
    async fn watch(self: Arc<Self>) -> Result<(), String> {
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

// Failures of supervised tasks: the backoff of each, and the record that metrics and readiness read.

/// How long a failure counts. A branch that fails as quickly as it can fails more than
/// [`FAILURES_MAX`] times within it.
pub const WINDOW: Duration = Duration::from_mins(1);

/// Pause before the first restart. Each further one within [`WINDOW`] doubles it.
pub const BACK_OFF_MIN: Duration = Duration::from_millis(20);

/// Longest pause before a restart.
pub const BACK_OFF_MAX: Duration = Duration::from_secs(1);

/// A task with this many failures within [`WINDOW`] keeps failing, until [`RECOVERED_AFTER`] has passed since the last one.
pub const FAILING_MIN: usize = 5;

/// See [`FAILING_MIN`]. Longer than the backoff and the period of a loop together.
pub const RECOVERED_AFTER: Duration = Duration::from_secs(10);

/// When one task has failed, within [`WINDOW`].
#[derive(Default)]
struct FailureTimes(VecDeque<Moment>);

/// Failures of the children of a supervisor. Clones share state.
#[derive(Clone, Default)]
struct FailureRecord {
    /// Of the whole tree, by the first word of a name.
    restarts: Arc<Shared<BTreeMap<String, u64>>>,
    /// The last failure of each child that keeps failing.
    failing: Arc<Shared<BTreeMap<String, Moment>>>,
}

impl FailureTimes {
    fn count(&self) -> usize {
        self.0.len()
    }
}

impl FailureRecord {
    /// The record of a supervisor below this one.
    fn of_branch(&self) -> Self {
        Self { restarts: Arc::clone(&self.restarts), failing: Arc::default() }
    }

    /// Creates the restart counter of a child before its first failure: a rate needs the initial 0.
    fn register(&self, name: &str) {
        self.add(name, 0);
    }

    /// Counts a failure.
    fn count(&self, name: &str) {
        self.add(name, 1);
    }

    /// Counts the failure of a task, and returns the backoff before its restart.
    fn fail(&self, name: &str, failures: &mut FailureTimes, now: Moment) -> Duration {
        self.count(name);
        failures.0.retain(|at| now - *at < WINDOW);
        let before = u32::try_from(failures.count()).expect("a few");
        failures.0.push_back(now);
        if failures.count() >= FAILING_MIN {
            self.failing.with(|it| it.insert(name.to_owned(), now));
        }
        Backoff::new(probe::knob!(BackOff, BACK_OFF_MIN), BACK_OFF_MAX).delay(before)
    }

    fn restarts(&self) -> BTreeMap<String, u64> {
        self.restarts.with(|it| it.clone())
    }

    fn failing(&self, now: Moment) -> Vec<String> {
        self.failing.with(|failing| {
            failing.retain(|_, at| now - *at < RECOVERED_AFTER);
            failing.keys().cloned().collect()
        })
    }

    fn add(&self, name: &str, failures: u64) {
        let kind = name.split(' ').next().unwrap_or(name);
        self.restarts.with(|it| *it.entry(kind.to_owned()).or_default() += failures);
    }
}

/// Returns the output of `future`, or the text of its panic. No `async` block: it would hold `future` twice.
fn caught<F: Future>(future: F) -> impl Future<Output = Result<F::Output, String>> {
    AssertUnwindSafe(future).catch_unwind().map_err(|panic| panic_text(&*panic))
}

/// The message of a caught panic, for logs and errors.
pub fn panic_text(panic: &(dyn Any + Send)) -> String {
    let text = panic.downcast_ref::<String>().map(String::as_str);
    let text = text.or(panic.downcast_ref::<&str>().copied()).unwrap_or("without a text");
    format!("panic: {text}")
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicUsize, Ordering};

    use tasks::ClockDrift;

    use super::*;

    /// Work that fails `times` times, then waits for ever.
    fn fails(times: usize, runs: &Arc<AtomicUsize>) -> SupervisedTaskSpec {
        let runs = Arc::clone(runs);
        SupervisedTaskSpec::permanent("it", move || {
            let run = runs.fetch_add(1, Ordering::Relaxed);
            async move {
                assert!(run % 2 == 1 || run >= times, "every second failure is a panic");
                if run < times { Err("failed".to_owned()) } else { std::future::pending().await }
            }
        })
    }

    #[tokio::test(start_paused = true)]
    async fn a_failed_task_is_restarted() {
        std::panic::set_hook(Box::new(|_| {}));
        let (context, runs) =
            (NodeContext::new(1, ClockDrift::default()), Arc::new(AtomicUsize::new(0)));
        let supervisor =
            Supervisor::start(&context, || unreachable!("it does not fail")).await.unwrap();
        supervisor.run(fails(5, &runs));
        tokio::time::sleep(Duration::from_secs(10)).await;
        assert_eq!(runs.load(Ordering::Relaxed), 6);
        assert_eq!(supervisor.children().await, ["it"]);

        supervisor.stop("it");
        assert_eq!(supervisor.children().await, [""; 0]);
    }

    #[tokio::test(start_paused = true)]
    async fn a_task_that_always_fails_fails_its_supervisor() {
        std::panic::set_hook(Box::new(|_| {}));
        let (context, runs) =
            (NodeContext::new(1, ClockDrift::default()), Arc::new(AtomicUsize::new(0)));
        let (failed, failure) = oneshot::channel();
        let top = Supervisor::start(&context, move || notify(failed)).await.unwrap();
        let counted = Arc::clone(&runs);
        top.branch("branch", move |branch| {
            branch.run(fails(usize::MAX, &counted));
            async {}
        });
        tokio::time::timeout(Duration::from_hours(1), failure).await.unwrap().unwrap();
        assert!(runs.load(Ordering::Relaxed) > 10 * FAILURES_MAX);
    }

    #[tokio::test(start_paused = true)]
    async fn a_task_of_a_group_is_failing_until_it_recovers() {
        std::panic::set_hook(Box::new(|_| {}));
        let (context, runs) =
            (NodeContext::new(1, ClockDrift::default()), Arc::new(AtomicUsize::new(0)));
        let top = Supervisor::start(&context, || unreachable!("it does not fail")).await.unwrap();
        top.keep("loops", move || {
            let run = runs.fetch_add(1, Ordering::Relaxed);
            async move { assert!(run >= 20, "it fails") }
        });
        tokio::time::sleep(Duration::from_millis(50)).await;
        assert_eq!(top.failing(), [""; 0]);
        tokio::time::sleep(Duration::from_secs(5)).await;
        assert_eq!(top.failing(), ["loops"]);
        tokio::time::sleep(Duration::from_secs(30)).await;
        assert_eq!((top.failing().len(), top.restarts()["loops"]), (0, 20));
    }

    #[tokio::test(start_paused = true)]
    async fn tasks_that_are_not_restarted_fail_alone_and_end_with_their_group() {
        std::panic::set_hook(Box::new(|_| {}));
        let context = NodeContext::new(1, ClockDrift::default());
        let top = Supervisor::start(&context, || unreachable!("it does not fail")).await.unwrap();
        let sound = top.spawn("sessions", std::future::pending());
        for _ in 0..20 {
            top.spawn("sessions", async { panic!("it fails") });
        }
        tokio::time::sleep(Duration::from_secs(1)).await;
        assert_eq!((top.failing().len(), top.restarts()["sessions"]), (0, 20));
        assert!(!sound.is_finished());

        top.stop("sessions");
        tokio::time::sleep(Duration::from_secs(1)).await;
        assert!(sound.is_finished());
    }

    #[tokio::test(start_paused = true)]
    async fn nothing_is_left_of_a_node_that_ends() {
        let context = NodeContext::new(1, ClockDrift::default());
        let top = Supervisor::start(&context, || {}).await.unwrap();
        top.branch("branch", |branch| {
            branch.run(SupervisedTaskSpec::permanent("leaf", std::future::pending));
            async {}
        });
        tokio::time::sleep(Duration::from_secs(1)).await;
        assert!(context.tasks() > 4);
        context.end();
        top.kill();
        tokio::time::sleep(Duration::from_secs(1)).await;
        assert_eq!(context.tasks(), 0);
    }
}
