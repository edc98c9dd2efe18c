//! Reporter of a partition: extends the leases of the jobs that run here, and reports their results. Both are batched,
//! and run apart from the jobs themselves.

use std::sync::Arc;
use std::time::Duration;

use base::jobs::api::{Ending, Extend, Extension, Finish, FinishedJob};
use runtime::client::Client;

use crate::job_runner::partition::{LEASE_SECONDS, PartitionState};

/// Interval between extensions of a lease: two may be lost before it expires.
const PERIOD: Duration = Duration::from_secs(3);

/// A job whose lease was not extended for this long is cancelled, before another node restarts it.
const HELD_MAX: Duration = Duration::from_secs(LEASE_SECONDS as u64 - 1);

/// Most reports in one command.
const REPORTS_MAX: usize = 200;

/// Most bytes of text in one command, whose size limit is 64,000.
const TEXT_BYTES_MAX: usize = 30_000;

/// Size that the report of a failed or returned job counts for besides its texts: the partition moves the job's whole
/// record.
const MOVED_BYTES: usize = 5_000;

/// Attempts to report how jobs ended. Their leases expire soon after that.
const ATTEMPTS: usize = 3;

/// Reports until the node ends.
pub(crate) async fn report(client: Client, partition: Arc<PartitionState>) -> Result<(), String> {
    let context = client.router().peers().context().clone();
    let mut extended = context.now();
    loop {
        tokio::select! {
            biased;
            () = partition.reports.notified() => {}
            () = context.sleep_until(extended + PERIOD) => {}
        }
        finish(&client, &partition).await;
        let now = context.now();
        let is_due = now - extended >= PERIOD;
        if is_due {
            extended = now;
        }
        for batch in batches(partition.extensions(is_due), |it| it.0) {
            let extensions: Vec<_> = batch.into_iter().map(|it| it.1).collect();
            extend(&client, &partition, &extensions).await;
        }
        if partition.held_since().is_some_and(|it| context.now() - it > HELD_MAX) {
            tracing::warn!(partition = %partition.id, "leases not extended; jobs aborted");
            partition.lose_all();
        }
    }
}

async fn finish(client: &Client, partition: &PartitionState) {
    let text = |it: &FinishedJob| {
        let error = match &it.ending {
            Ending::Done => 0,
            Ending::Returned => MOVED_BYTES,
            Ending::Failed(attempt) => MOVED_BYTES + attempt.error.len(),
            Ending::Permanent(error) => MOVED_BYTES + error.len(),
        };
        error + it.checkpoint.as_ref().map_or(0, String::len)
    };
    for jobs in batches(partition.take_finished(), text) {
        let finish = Finish { jobs };
        for _ in 0..ATTEMPTS {
            match client.context().try_call(&partition.id, &finish).await {
                Ok(Ok(_)) => break,
                Ok(Err(refusal)) => {
                    tracing::error!(partition = %partition.id, ?refusal, "job reports refused");
                    break;
                }
                Err(failure) => {
                    tracing::warn!(partition = %partition.id, %failure, "reporting jobs failed");
                }
            }
        }
    }
    partition.reported();
}

/// Splits reports into batches that each fit into a command.
fn batches<T>(reports: Vec<T>, text_bytes: impl Fn(&T) -> usize) -> Vec<Vec<T>> {
    let (mut batches, mut bytes): (Vec<Vec<T>>, _) = (Vec::new(), 0);
    for report in reports {
        bytes += text_bytes(&report);
        let room =
            batches.last_mut().filter(|it| it.len() < REPORTS_MAX && bytes <= TEXT_BYTES_MAX);
        if let Some(batch) = room {
            batch.push(report);
        } else {
            bytes = text_bytes(&report);
            batches.push(vec![report]);
        }
    }
    batches
}

async fn extend(client: &Client, partition: &PartitionState, extensions: &[Extension]) {
    let asked = client.router().peers().context().now();
    match client.context().try_call(&partition.id, &Extend { leases: extensions.to_vec() }).await {
        Ok(Ok(states)) => partition.extended(extensions, &states.leases, asked),
        Ok(Err(refusal)) => {
            tracing::error!(partition = %partition.id, ?refusal, "lease extension refused");
        }
        Err(failure) => {
            tracing::warn!(partition = %partition.id, %failure, "extending leases failed");
            partition.resend(extensions);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reports_fit_into_commands() {
        let cases = [
            (vec![1; 201], vec![200, 1]),
            (vec![TEXT_BYTES_MAX; 2], vec![1, 1]),
            (vec![TEXT_BYTES_MAX / 2; 3], vec![2, 1]),
            (Vec::new(), Vec::new()),
        ];
        for (reports, expected) in cases {
            let found: Vec<_> = batches(reports, |it| *it).iter().map(Vec::len).collect();
            assert_eq!(found, expected);
        }
    }
}
