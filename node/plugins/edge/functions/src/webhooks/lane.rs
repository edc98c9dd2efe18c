//! State that the running jobs of one webhook share on a node: their concurrency limit, and the group commit of their reports.

use edge::webhooks::api::{AttemptReport, BATCH_MAX, RecordAttempts};
use entity::Problem;
use runtime::calls::{call, reply};
use runtime::client::Client;
use tasks::Shared;
use tokio::sync::{Mutex, Semaphore, oneshot};

type Waiting = (AttemptReport, oneshot::Sender<Result<(), Problem>>);

/// The running jobs of one webhook.
pub(crate) struct WebhookLane {
    /// One permit for each request.
    pub(crate) requests: Semaphore,
    waiting: Shared<Vec<Waiting>>,
    /// Held by the job that commits a batch.
    committing: Mutex<()>,
}

impl WebhookLane {
    pub(crate) fn new(concurrency: u32) -> Self {
        let requests = Semaphore::new(concurrency as usize);
        Self { requests, waiting: Shared::default(), committing: Mutex::default() }
    }

    /// Waits until the log has a report. The reports that arrive during one commit share the next one.
    pub(crate) async fn record(
        &self,
        client: &Client,
        report: AttemptReport,
    ) -> Result<(), Problem> {
        let (log, (sender, mut recorded)) = (report.job.webhook, oneshot::channel());
        self.waiting.with(|it| it.push((report, sender)));
        loop {
            let _turn = tokio::select! {
                biased;
                result = &mut recorded => {
                    return result.unwrap_or_else(|_aborted| Err(cluster::request::Failure::Unknown.problem()));
                }
                turn = self.committing.lock() => turn,
            };
            let (reports, senders): (Vec<_>, Vec<_>) = self.waiting.with(|all| {
                let count = all.len().min(BATCH_MAX);
                all.drain(..count).unzip()
            });
            let result = reply(call(client, &log, &RecordAttempts { reports }).await);
            for sender in senders {
                // A job that was aborted needs no answer.
                drop(sender.send(result.clone()));
            }
        }
    }
}
