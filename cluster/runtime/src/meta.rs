//! Client for the meta group: commands that change nodes, assignments and member ids.

use std::fmt::{self, Debug, Display, Formatter};
use std::time::Duration;

use bytes::Bytes;
use cluster::meta::api::{ClusterDescription, Describe, TakeIncarnations};
use cluster::meta::application::FinalizeApplication;
use cluster::meta::{ClusterRecord, MetaEntity, MetaKey};
use cluster::request::{EntityRequest, RequestId, RequestKind, ShardResponse, Trace};
use cluster::slots::META;
use entity::digest::sha256;
use entity::registry::EncodedOutcome;
use entity::{Caller, Command, Data, EntityAddress, Id, Key, Kind, Never, Query, Release};

use crate::router::Router;

/// Timeout for a request to the meta group, retries included.
const TIMEOUT: Duration = Duration::from_secs(10);

/// Takes an incarnation for a sender: a number that is never given out again.
pub(crate) async fn take_incarnation(router: &Router) -> Result<u64, String> {
    let taken = once(router, "incarnation", &TakeIncarnations { count: 1 }).await;
    taken.map_err(|error| error.to_string())
}

/// Finalizes the application of a cluster whose nodes have all just been started with one program. Returns when the
/// shards of this node write the release, so that the first request may use it.
///
/// # Errors
///
/// Some node has not registered that program in time.
pub async fn finalize_application(router: &Router, release: u16) -> Result<(), String> {
    const RETRY_PAUSE: Duration = Duration::from_millis(100);
    let context = router.peers().context();
    let deadline = context.now() + 3 * TIMEOUT;
    while router.metadata().catalog.is_some() {
        match once(router, "finalize", &FinalizeApplication { release }).await {
            Ok(()) => break,
            Err(error) if context.now() > deadline => return Err(error.to_string()),
            Err(_) => context.sleep(RETRY_PAUSE).await,
        }
    }
    while writes_below(router, release) {
        if context.now() > deadline + TIMEOUT {
            return Err(format!("this node has not taken up release {release} in time"));
        }
        context.sleep(RETRY_PAUSE).await;
    }
    Ok(())
}

fn writes_below(router: &Router, release: u16) -> bool {
    let is_below = |it: Release| it.application() < release;
    is_below(router.metadata().releases())
        || router.all_hosted().into_iter().any(|(shard, it)| {
            shard != META && it.inbox.is_some() && it.release.is_some_and(is_below)
        })
}

/// The cluster-wide state as the leader of the meta group has it, whereas metadata may be stale. None without an answer.
pub async fn cluster(router: &Router) -> Option<ClusterRecord> {
    let body = Describe {}.encoded(Release::NEWEST);
    let described =
        send::<ClusterDescription, Never>(router, RequestKind::Query, Describe::TAG, body).await;
    Some(described.ok()?.cluster)
}

/// Why a command to the meta group failed.
#[derive(Debug)]
pub enum MetaError<E> {
    /// The meta group refused it.
    Refused(E),
    /// The outcome is unknown.
    Failed(String),
}

/// Sends a command to the meta group, under an idempotency key of its own.
pub async fn once<C>(
    router: &Router,
    what: &str,
    command: &C,
) -> Result<C::Reply, MetaError<C::Error>>
where
    C: Command<Kind = MetaEntity, Error: Debug>,
{
    let context = router.peers().context();
    let key = format!("{what} {:016x}{:016x}", context.seed(), context.seed());
    self::command(router, key, command).await
}

/// Sends a command to the meta group. A repeat under the same idempotency `key` gets the same answer, also from
/// another node and after a restart.
pub async fn command<C>(
    router: &Router,
    key: String,
    command: &C,
) -> Result<C::Reply, MetaError<C::Error>>
where
    C: Command<Kind = MetaEntity, Error: Debug>,
{
    let body = command.encoded(Release::NEWEST);
    let name = RequestId::outside(Id(0), key, sha256(&body));
    send(router, RequestKind::Command(name), C::TAG, body).await
}

async fn send<R: Data, E: Data>(
    router: &Router,
    verb: RequestKind,
    tag: u16,
    body: Bytes,
) -> Result<R, MetaError<E>> {
    let to = EntityAddress { kind: MetaEntity::TAG, key: MetaKey.to_bytes() };
    let request =
        EntityRequest { to, caller: Caller::Operator, verb, tag, body, trace: Trace::default() };
    let deadline = router.peers().context().now() + TIMEOUT;
    let mut answers = router.ask(META, vec![request], deadline).await;
    let failed = |error: &dyn Display| MetaError::Failed(error.to_string());
    match answers.pop() {
        Some(ShardResponse::Outcome(EncodedOutcome::Reply(bytes))) => {
            R::decode(&bytes).map_err(|error| failed(&error))
        }
        Some(ShardResponse::Outcome(EncodedOutcome::Refusal(bytes))) => {
            Err(E::decode(&bytes).map_or_else(|error| failed(&error), MetaError::Refused))
        }
        Some(ShardResponse::Failure(failure)) => {
            Err(router.lost_quorum(META..).map_or_else(|| failed(&failure), MetaError::Failed))
        }
        None => Err(failed(&"no answer")),
    }
}

impl<E: Debug> Display for MetaError<E> {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self {
            Self::Refused(refusal) => write!(f, "the meta group refuses: {refusal:?}"),
            Self::Failed(why) => write!(f, "the meta group: {why}"),
        }
    }
}
