//! Consumer of the event logs that this node leads: each event becomes a job for each function that has subscribed to it.

use std::collections::BTreeMap;
use std::time::Duration;

use base::accounts::api::UserId;
use base::erasure::user_of;
use base::jobs::api::{
    DeduplicationKey, ENQUEUED_MAX, Enqueue, JobId, NewJob, PAYLOAD_BYTES_MAX, QueuePartitionId,
};
use cluster::events::{ERASED_NAME, EventView, ReadEvents};
use cluster::slots::ShardId;
use edge::functions::api::{FunctionJob, FunctionView, ListFunctions, calls_queue};
use edge::json::AnyJson;
use edge::upstreams::api::UpstreamCatalogId;
use entity::{Id, Offset, Problem, RequestContext, Time};
use futures::future::join_all;
use gateway::job_runner::{Failure, Job};
use runtime::client::Client;
use runtime::led::{self, EventLogConsumer};
use serde::{Deserialize, Serialize};

/// Its name among the consumers of a shard.
const CONSUMER: &str = "functions";

/// Poll interval for events.
const PERIOD: Duration = Duration::from_millis(250);

/// Poll interval for a first subscription. No event is lost meanwhile.
const IDLE_PERIOD: Duration = Duration::from_secs(2);

/// For this long an event that is read again makes no second job.
const UNIQUE_SECONDS: u32 = 600;

/// A call that starts later than this after its event checks that the event is not erased.
const LATE_AFTER: Duration = Duration::from_secs(5);

/// The payload of a job whose event is too large to be in it.
///
/// It has no field `function`, so that it is not taken for the call of a schedule.
#[derive(Deserialize, Serialize)]
struct EventReference {
    subscriber: String,
    /// The event's name. An erasure finds the dead letter by this and `user`, since its error may quote the event.
    cause: String,
    user: Option<UserId>,
    shard: ShardId,
    offset: Offset,
    at: Time,
}

/// The payload of a job that has its event, and says where the log has it. Nodes of release 4 get a [`FunctionJob`] instead.
#[derive(Deserialize, Serialize)]
struct EventCall {
    function: String,
    cause: String,
    body: Option<AnyJson>,
    shard: ShardId,
    offset: Offset,
    at: Time,
}

/// Returns the call of a job, or none if its event has been erased.
pub(crate) async fn read_call(client: &Client, job: &Job) -> Result<Option<FunctionJob>, Failure> {
    if let Ok(EventCall { function, cause, body, shard, offset, at }) = job.read() {
        // No erasure reaches a job that waits.
        let is_late = job.attempt > 1 || client.now().since(at) > LATE_AFTER;
        let logged = if is_late { find_event(client, shard, offset, at).await? } else { None };
        let is_erased = logged.is_some_and(|it| it.name == ERASED_NAME);
        return Ok((!is_erased).then_some(FunctionJob { function, cause, body }));
    }
    let Ok(EventReference { subscriber, shard, offset, at, .. }) = job.read() else {
        return job.read().map(Some);
    };
    let event = find_event(client, shard, offset, at).await?;
    let event =
        event.ok_or_else(|| Failure::Permanent("the event is no longer kept".to_owned()))?;
    Ok((event.name != ERASED_NAME).then(|| call_with(subscriber, &event)))
}

async fn find_event(
    client: &Client,
    shard: ShardId,
    offset: Offset,
    at: Time,
) -> Result<Option<EventView>, Failure> {
    let read = ReadEvents { after: Some(Offset(offset.0.saturating_sub(1))) };
    let page = client.context().ask(&shard, &read).await?;
    // After a restore, another event may have this offset.
    Ok(page.events.into_iter().next().filter(|it| (it.offset, it.at) == (offset, at)))
}

/// Consumes until the node ends.
pub(crate) async fn consume(client: Client) {
    let (cx, mut period, mut was_subscribed) = (client.context(), IDLE_PERIOD, false);
    loop {
        if !period.is_zero() {
            client.router().peers().context().tick(period).await;
        }
        // The cache would have the shard polled more often than this.
        let Ok(list) = cx.ask(&UpstreamCatalogId::ONLY, &ListFunctions {}).await else {
            period = period.max(PERIOD);
            continue;
        };
        let since = list.functions.iter().flat_map(|it| &it.events).map(|it| it.since).min();
        period = if since.is_some() { PERIOD } else { IDLE_PERIOD };
        if !std::mem::replace(&mut was_subscribed, since.is_some()) && since.is_none() {
            continue;
        }
        let client = &client;
        let steps = led::shards(client).into_iter().map(|shard| {
            EventLogConsumer { client, shard, name: CONSUMER }
                .step(since, 1, move |it| deliver(client, shard, it))
        });
        for result in join_all(steps).await {
            match result {
                Ok(true) => period = Duration::ZERO,
                Ok(false) => {}
                Err(error) => {
                    tracing::warn!(
                        error = error.detail,
                        "delivering events to functions failed; trying again"
                    );
                    was_subscribed = true;
                }
            }
        }
    }
}

async fn deliver(client: &Client, shard: ShardId, events: Vec<EventView>) -> Result<(), Problem> {
    let cx = client.context();
    // Read again, so that a subscription that was added meanwhile does not miss these events.
    let list = cx.ask(&UpstreamCatalogId::ONLY, &ListFunctions {}).await?;
    let is_finalized = client.router().metadata().release().is_finalized();
    let jobs = events.iter().flat_map(|it| jobs(shard, it, &list.functions, is_finalized));
    enqueue(&cx, jobs.collect()).await
}

fn jobs(
    shard: ShardId,
    event: &EventView,
    functions: &[FunctionView],
    is_finalized: bool,
) -> Vec<NewJob> {
    let wants = |it: &&FunctionView| {
        it.events.iter().any(|it| it.name == event.name && it.since <= event.at)
    };
    let job = |function: &FunctionView| {
        let key = format!("{}@{}.{}", function.name, shard.0, event.offset.0);
        // An event that is read again has the same id, so that a function can detect the repeat.
        let bits = u64::from_be_bytes(entity::digest::sha256(key.as_bytes()).as_chunks().0[0]);
        let id = JobId(Id::random(event.at, bits));
        let call = call_with(function.name.clone(), event);
        let mut job = if is_finalized {
            let FunctionJob { function, cause, body } = call;
            let call =
                EventCall { function, cause, body, shard, offset: event.offset, at: event.at };
            NewJob::of_text(id, serde_json::to_string(&call).expect("it is plain data"))
        } else {
            NewJob::new(id, &call)
        };
        if job.payload.len() > PAYLOAD_BYTES_MAX {
            let reference = EventReference {
                subscriber: function.name.clone(),
                cause: event.name.clone(),
                user: user_of(&event.body),
                shard,
                offset: event.offset,
                at: event.at,
            };
            job.payload = serde_json::json!(reference).to_string();
        }
        NewJob { unique: Some(DeduplicationKey { key, seconds: UNIQUE_SECONDS }), ..job }
    };
    functions.iter().filter(wants).map(job).collect()
}

fn call_with(function: String, event: &EventView) -> FunctionJob {
    FunctionJob {
        function,
        cause: event.name.clone(),
        body: serde_json::from_str(&event.body).ok(),
    }
}

/// Enqueues in batches, concurrently for different partitions.
async fn enqueue(cx: &RequestContext, jobs: Vec<NewJob>) -> Result<(), Problem> {
    let mut batches = BTreeMap::<QueuePartitionId, Vec<Vec<NewJob>>>::new();
    let bytes = |it: &NewJob| it.payload.len() + 200;
    for job in jobs {
        let batches = batches.entry(job.partition(&calls_queue())).or_default();
        let has_room = |it: &&mut Vec<NewJob>| {
            it.len() < ENQUEUED_MAX
                && it.iter().chain([&job]).map(bytes).sum::<usize>() <= PAYLOAD_BYTES_MAX
        };
        match batches.last_mut().filter(has_room) {
            Some(batch) => batch.push(job),
            None => batches.push(vec![job]),
        }
    }
    let send = |(partition, batches): (QueuePartitionId, Vec<Vec<NewJob>>)| async move {
        for jobs in batches {
            cx.call(&partition, &Enqueue { jobs }).await?;
        }
        Ok::<_, Problem>(())
    };
    join_all(batches.into_iter().map(send)).await.into_iter().collect()
}
