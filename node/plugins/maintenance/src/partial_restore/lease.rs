//! Commands of an import, and its lease. The cluster removes what an import has written when the lease ends.

use std::time::Duration;

use backup::{retry, unavailable};
use entity::{Command, Kind, Problem, Refusal, RequestContext};
use tokio::time::sleep;

/// Lifetime of an import after its node last renewed the lease.
pub(crate) const LEASE_SECONDS: u32 = 600;

const RENEWAL_PERIOD: Duration = Duration::from_mins(1);

/// Most bytes of rows in one command, unless it has only one.
pub(crate) const BATCH_BYTES: usize = 60_000;

/// Sends a command that can be repeated.
pub(crate) async fn send<C: Command>(
    cx: &RequestContext,
    to: &<C::Kind as Kind>::Key,
    command: C,
) -> Result<C::Reply, Problem> {
    answered(async || cx.try_call(to, &command).await).await
}

/// Repeats a request while its shard does not answer.
pub(crate) async fn answered<T, E: Refusal>(
    request: impl AsyncFn() -> Result<Result<T, E>, Problem>,
) -> Result<T, Problem> {
    let retried =
        |it: Problem| if it.class.status == 503 { unavailable(it.class.code) } else { it };
    Ok(retry(async || request().await.map_err(retried)).await??)
}

/// Does the work of an import that has begun. `renew` has its lease end in this many seconds.
pub(crate) async fn leased<T>(
    renew: impl AsyncFn(u32) -> Result<(), Problem>,
    work: impl Future<Output = Result<T, Problem>>,
) -> Result<T, Problem> {
    let keep = async {
        loop {
            sleep(RENEWAL_PERIOD).await;
            renew(LEASE_SECONDS).await?;
        }
    };
    let done = tokio::select! {
        done = work => done,
        lost = keep => lost,
    };
    if done.is_err()
        && let Err(error) = renew(0).await
    {
        tracing::info!(error = error.detail, "a failed restore is removed when its lease ends");
    }
    done
}
