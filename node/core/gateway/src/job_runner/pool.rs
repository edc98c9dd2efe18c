//! Start and drain of the worker pool.

use std::collections::BTreeSet;
use std::mem::take;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use std::{fmt, io};

use base::jobs::api::{
    ChangeQueue, Configure, OpenQueue, QueueOwnerId, ReadQueue, Release, SettingsError, WorkerId,
};
use runtime::client::Client;
use runtime::router::Router;
use runtime::supervisor::{SupervisedTaskSpec, Supervisor};
use tasks::NodeContext;
use tokio::runtime::{Builder, Runtime};
use tokio::sync::{Semaphore, watch};
use tokio::time::timeout;

use crate::job_runner::feeder::{JobFeeder, is_led_here};
use crate::job_runner::partition::{PartitionState, listen, report};
use crate::job_runner::worker::Worker;

/// Threads that run jobs. If one job blocks a thread, another remains.
const THREADS: usize = 2;

/// How long jobs may continue when a node is drained. Longer ones resume elsewhere.
const GRACE: Duration = Duration::from_millis(500);

/// How long it may take to report them.
const REPORTED_MAX: Duration = Duration::from_secs(1);

/// Poll interval for whether all results are reported.
const PERIOD: Duration = Duration::from_millis(10);

const RETRY: Duration = Duration::from_secs(1);

pub struct WorkerPool {
    intake: IntakeState,
    threads: Runtime,
    supervisor: Supervisor,
    /// The names of its tasks in the supervisor.
    children: Vec<String>,
}

/// Whether a pool takes jobs.
#[derive(Clone)]
struct IntakeState {
    partitions: Vec<Arc<PartitionState>>,
    context: NodeContext,
    draining: watch::Sender<bool>,
    /// Set when the node stops: it takes no jobs again.
    is_final: Arc<AtomicBool>,
}

impl WorkerPool {
    /// Starts the workers of a node. Fails if their threads cannot be spawned.
    pub fn start(client: &Client, workers: Vec<Worker>) -> io::Result<Self> {
        let threads = Builder::new_multi_thread()
            .worker_threads(THREADS)
            .thread_name("workers")
            .enable_all()
            .build()?;
        let context = client.router().peers().context().clone();
        let me = WorkerId { node: client.router().peers().me().0, life: context.seed() };
        let (draining, drained) = watch::channel(client.router().metadata().is_paused);
        let mut feeders = Vec::new();
        for worker in workers.into_iter().map(Arc::new) {
            let capacity = Arc::new(Semaphore::new(worker.at_once as usize));
            let configured = watch::Sender::new(None);
            feeders.extend(worker.queue.partitions().map(|partition| JobFeeder {
                client: client.clone(),
                worker: Arc::clone(&worker),
                partition: Arc::new(PartitionState::new(partition)),
                capacity: Arc::clone(&capacity),
                threads: threads.handle().clone(),
                me,
                draining: drained.clone(),
                configured: configured.clone(),
            }));
        }
        let partitions = feeders.iter().map(|it| Arc::clone(&it.partition)).collect();
        let intake = IntakeState { partitions, context, draining, is_final: Arc::default() };
        let mut children = supervise(client, feeders, me);
        let (supervisor, name) = (client.supervisor().clone(), format!("jobs.drain {}", me.life));
        let (following, router) = (intake.clone(), client.router().clone());
        supervisor.run(SupervisedTaskSpec::transient(&name, move || {
            following.clone().follow(router.clone())
        }));
        children.push(name);
        Ok(Self { intake, threads, supervisor, children })
    }

    /// Stops taking jobs, gives running ones a grace period, and returns the rest to their queues. They resume
    /// elsewhere from their last checkpoints, and lose no attempt.
    pub async fn drain(&self) {
        self.intake.is_final.store(true, Ordering::Relaxed);
        self.intake.drain().await;
    }

    /// Stops its tasks and the job threads. A job that never yields is left running.
    pub fn stop(self) {
        self.children.iter().for_each(|it| self.supervisor.stop(it));
        self.threads.shutdown_background();
    }
}

impl IntakeState {
    /// Drains the pool whenever an operator drains its node, or the cluster is paused.
    async fn follow(self, router: Router) -> Result<(), String> {
        let mut metadata_updates = router.metadata_updates();
        loop {
            let is_draining = *self.draining.borrow();
            let is_closed = router.is_drained() || router.metadata().is_paused;
            if is_closed && !is_draining {
                self.drain().await;
            } else if !is_closed && is_draining {
                self.draining.send_modify(|it| *it = self.is_final.load(Ordering::Relaxed));
                self.partitions.iter().for_each(|it| it.wake());
            }
            metadata_updates.changed().await.map_err(|_ended| "the metadata task stopped")?;
        }
    }

    async fn drain(&self) {
        self.draining.send_replace(true);
        if timeout(GRACE, self.wait_until_idle()).await.is_ok() {
            return;
        }
        self.partitions.iter().for_each(|it| it.return_all());
        if timeout(REPORTED_MAX, self.wait_until_idle()).await.is_err() {
            tracing::warn!(
                "returning jobs failed; they go on elsewhere when their leases have ended"
            );
        }
    }

    async fn wait_until_idle(&self) {
        while !self.partitions.iter().all(|it| it.is_idle()) {
            self.context.sleep(PERIOD).await;
        }
    }
}

impl fmt::Debug for WorkerPool {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("WorkerPool(..)")
    }
}

/// Runs all parts of the pool, each restarted by itself when it fails. Returns their names.
fn supervise(client: &Client, feeders: Vec<JobFeeder>, me: WorkerId) -> Vec<String> {
    let mut names = Vec::new();
    let mut name = |task: &str, subject: &dyn fmt::Display| {
        let name = format!("jobs.{task} {subject}");
        names.push(name.clone());
        name
    };
    let top = client.supervisor();
    let partitions: Vec<_> = feeders.iter().map(|it| Arc::clone(&it.partition)).collect();
    for feeder in feeders {
        let (id, partition) = (feeder.partition.id.clone(), Arc::clone(&feeder.partition));
        if id.number() == 0 {
            let first = feeder.clone();
            let work = move || configure(first.clone());
            top.run(SupervisedTaskSpec::transient(name("configure", &id.queue()), work));
        }
        let (to, of) = (client.clone(), Arc::clone(&partition));
        let work = move || report(to.clone(), Arc::clone(&of));
        top.run(SupervisedTaskSpec::transient(name("report", &id), work));
        let to = client.clone();
        let work = move || listen(to.clone(), Arc::clone(&partition));
        top.run(SupervisedTaskSpec::transient(name("listen", &id), work));
        top.run(SupervisedTaskSpec::transient(name("feed", &id), move || feeder.clone().feed()));
    }
    // The first partition distinguishes this pool from others on the node.
    if let Some(first) = partitions.first().map(|it| it.id.clone()) {
        let to = client.clone();
        let work = move || release(to.clone(), partitions.clone(), me);
        top.run(SupervisedTaskSpec::transient(name("release", &first), work));
    }
    names
}

/// Gives a queue the settings of its worker.
async fn configure(JobFeeder { client, worker, configured, .. }: JobFeeder) -> Result<(), String> {
    let (cx, owner, queue) = (client.context(), QueueOwnerId::SYSTEM, worker.queue.clone());
    let (settings, labels) = (worker.settings.clone(), Vec::new());
    let mut is_urgent = worker.needs_settings;
    loop {
        let known = cx.try_ask(&owner, &ReadQueue { queue: queue.clone() }).await;
        let answer = match known {
            Ok(Ok(view)) if view.settings == settings => {
                let (settings, changed_at) = (Some(view.settings), view.changed_at);
                configured.send_replace(Some(Configure { settings, changed_at }));
                // Never return: a task that ends would look like a failure.
                return std::future::pending().await;
            }
            Ok(Ok(view)) => {
                let (queue, settings) = (queue.clone(), settings.clone());
                let change = ChangeQueue { queue, settings, labels: view.labels };
                cx.try_call(&owner, &change).await
            }
            Ok(Err(_unknown)) => {
                let (queue, settings, labels) = (queue.clone(), settings.clone(), labels.clone());
                cx.try_call(&owner, &OpenQueue { queue, settings, labels }).await
            }
            Err(failure) => Err(failure),
        };
        match answer {
            // The first jobs of an activity wait for this, so its settings are read back at once.
            Ok(Ok(_) | Err(SettingsError::Exists)) if take(&mut is_urgent) => continue,
            // Another node was quicker.
            Ok(Ok(_) | Err(SettingsError::Exists)) | Err(_) => {}
            Ok(Err(refusal)) => return Err(format!("{queue}: settings refused: {refusal:?}")),
        }
        client.router().peers().context().sleep(RETRY).await;
    }
}

/// Poll interval for nodes that are down.
const RELEASE_PERIOD: Duration = Duration::from_millis(250);

/// Releases the jobs of earlier incarnations of this node, then those of nodes that are down, so that they resume
/// elsewhere before their leases expire.
pub(crate) async fn release(
    client: Client,
    partitions: Vec<Arc<PartitionState>>,
    me: WorkerId,
) -> Result<(), String> {
    let context = client.router().peers().context().clone();
    let cx = client.context();
    let mut mine = partitions.clone();
    // The partitions and nodes already released. An entry is dropped if the partition's leader moves, so that it is
    // released again.
    let mut released = BTreeSet::new();
    loop {
        let mut left = Vec::new();
        for partition in mine {
            let release = Release { node: me.node, living: Some(me.life), cursor: None };
            if cx.try_call(&partition.id, &release).await.is_err() {
                left.push(partition);
            }
        }
        mine = left;
        let nodes: Vec<_> = client.router().metadata().nodes.keys().copied().collect();
        for node in nodes.into_iter().filter(|it| it.0 != me.node) {
            if client.node().silence(node).is_none() {
                released.retain(|(_, it)| *it != node);
                continue;
            }
            let mut count = 0;
            for partition in &partitions {
                let pair = (partition.id.clone(), node);
                if !is_led_here(&client, &partition.id) {
                    released.remove(&pair);
                } else if !released.contains(&pair) {
                    let release = Release { node: node.0, living: None, cursor: None };
                    if cx.try_call(&partition.id, &release).await.is_ok() {
                        released.insert(pair);
                        count += 1;
                    }
                }
            }
            if count > 0 {
                tracing::info!(
                    down = node.0,
                    partitions = count,
                    "released the job leases of a node that is down"
                );
            }
        }
        context.tick(RELEASE_PERIOD).await;
    }
}
