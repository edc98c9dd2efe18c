//! The plugin and its worker. A sweep reads all event logs, so the jobs that wait on a node share the next one.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use base::accounts::api::{AccountClosed, CLOSED_SETTLES_AFTER, UserId};
use base::jobs::api::{Enqueue, JobId, NewJob, QueueId, Start};
use config::{Config, SettingError};
use entity::digest::sha256;
use entity::event::AddressedCommands;
use entity::{Id, Service};
use gateway::Plugin;
use gateway::job_runner::{Failure, Job, Worker};
use gateway::part::{Mount, OpenError, Part};
use runtime::client::Client;
use tasks::Shared;
use tokio::sync::Mutex;
use tokio::time::{Instant, sleep_until};

use crate::erasure::sweep::ErasureSweep;
use crate::erasure::texts;

/// A payload in this queue is the id of an account.
const QUEUE: &str = "accounts.erasures";

/// Most accounts of one sweep. Their ids fit into a command.
const ACCOUNTS_MAX: u16 = 1_000;

/// A pause lasts this many times as long as the sweep before it, so that steady deletions leave time for requests.
const PAUSE_FACTOR: u32 = 4;

/// Longest job: it waits for one sweep and its pause, and takes part in the next.
const JOB_MAX: Duration = Duration::from_hours(24);

/// When the last job starts. Jobs that wait for another attempt cannot be listed, and a notification is tried for a day.
const RETRIES_END_AFTER: Duration = Duration::from_hours(25);

/// Adds the erasure of deleted accounts and texts from event logs, logs of webhooks, calls of functions and dead letters.
pub fn plugin() -> Plugin {
    let service = Service::new("erasure").needs("jobs").on::<AccountClosed, Enqueue>(jobs);
    Plugin::new("erasure").services(edge::services()).services([service]).part::<ErasurePart>()
}

/// The first job starts at once. The second finds what the last requests of the account have written, and the third the
/// dead letters of jobs that were still being retried.
fn jobs(closed: &AccountClosed) -> AddressedCommands<Enqueue> {
    let enqueue = |delay: Duration| {
        let seconds = u32::try_from(delay.as_secs()).expect("it is about a day at most");
        let digest = sha256(format!("{} {seconds}", closed.user).as_bytes());
        let id = Id::random(closed.user.0.time(), u64::from_be_bytes(digest.as_chunks().0[0]));
        let job = NewJob { start: Start::After(seconds), ..NewJob::new(JobId(id), &closed.user) };
        (job.partition(&QueueId::system(QUEUE)), Enqueue { jobs: vec![job] })
    };
    [Duration::ZERO, CLOSED_SETTLES_AFTER, RETRIES_END_AFTER].map(enqueue).into()
}

struct ErasurePart;

impl Part for ErasurePart {
    fn read(_: &Config) -> Result<Self, SettingError> {
        Ok(Self)
    }

    fn open(self, node: &mut Mount<'_>) -> Result<(), OpenError> {
        let (client, waiting) = (node.gateway.client.clone(), Shared::default());
        let eraser = Arc::new(Eraser { client, waiting, next_sweep: Mutex::new(Instant::now()) });
        let mut worker =
            Worker::new(QueueId::system(QUEUE), move |job, _| Arc::clone(&eraser).run(job));
        worker.at_once = ACCOUNTS_MAX.into();
        worker.timeout = JOB_MAX;
        // An erasure has to outlast any outage or upgrade.
        worker.settings.attempts_max = None;
        node.workers.push(worker);
        let client = node.gateway.client.clone();
        node.gateway
            .client
            .supervisor()
            .keep("erasure.texts", move || texts::erase(client.clone()));
        Ok(())
    }
}

struct Eraser {
    client: Client,
    /// The jobs for which no sweep has succeeded yet.
    waiting: Shared<BTreeMap<JobId, UserId>>,
    /// When the pause ends. The job that sweeps holds the lock.
    next_sweep: Mutex<Instant>,
}

impl Eraser {
    async fn run(self: Arc<Self>, job: Job) -> Result<(), Failure> {
        let user: UserId = job.read()?;
        self.waiting.with(|it| it.insert(job.id, user));
        let mut next_sweep = self.next_sweep.lock().await;
        while self.waiting.with(|it| it.contains_key(&job.id)) {
            sleep_until(*next_sweep).await;
            let began = Instant::now();
            let (ids, users): (Vec<_>, Vec<_>) =
                self.waiting.with(|it| it.clone().into_iter().take(ACCOUNTS_MAX.into()).unzip());
            let swept = Box::pin(ErasureSweep::of_accounts(&self.client, users).run()).await;
            *next_sweep = Instant::now() + began.elapsed() * PAUSE_FACTOR;
            swept.map_err(|it| Failure::retry(it.detail))?;
            self.waiting.with(|it| it.retain(|id, _| !ids.contains(id)));
        }
        Ok(())
    }
}
