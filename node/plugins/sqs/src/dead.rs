//! Calls for dead-letter queues: which queues use one, and moves of its messages.

use base::jobs::api::{
    QueueId, QueueOwnerId, ReadPartition, ReadQueue, StartSweep, Sweep, SweepError, SweepView,
};
use entity::{Operating, Refusal, Stop};
use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_json::{Value, json};

use crate::call::{SqsCall, SqsReply, compact};
use crate::errors::{NO_RESOURCE, UNSUPPORTED};
use crate::names::{SqsEndpoint, at, find, of_arn, unknown};
use crate::queues::{Page, own};

/// Asks which queues use one for their dead letters.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "PascalCase", deny_unknown_fields)]
pub(crate) struct ListDeadLetterSourceQueues {
    queue_url: String,
    #[serde(flatten)]
    page: Page,
}

impl SqsCall for ListDeadLetterSourceQueues {
    fn run(&self, site: &SqsEndpoint, cx: &mut Operating<'_>) -> Result<SqsReply, Stop> {
        let queue = at(&self.queue_url, cx)?;
        find(&queue, cx)?.ok_or_else(|| unknown(&queue))?;
        let (owner, all) = (QueueOwnerId(cx.account()?), own("", cx)?);
        let questions = all.into_iter().map(|queue| (owner, ReadQueue { queue }));
        // One that has been deleted meanwhile is no source.
        let views = cx.ask_many(questions)?.into_iter().flatten();
        let sources = views.filter(|it| it.settings.dead_letters.as_ref() == Some(&queue));
        let (sources, next) = self.page.of(sources.map(|it| it.queue).collect())?;
        let urls: Vec<String> = sources.iter().map(|it| site.url(it)).collect();
        Ok(json!({ "queueUrls": urls, "NextToken": next }).into())
    }
}

/// Moves all messages of a queue: to another one, or each to the queue that gave it up.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "PascalCase", deny_unknown_fields)]
pub(crate) struct StartMessageMoveTask {
    source_arn: String,
    #[serde(default)]
    destination_arn: Option<String>,
    #[serde(default)]
    max_number_of_messages_per_second: Option<u32>,
}

impl SqsCall for StartMessageMoveTask {
    fn run(&self, _: &SqsEndpoint, cx: &mut Operating<'_>) -> Result<SqsReply, Stop> {
        if self.max_number_of_messages_per_second.is_some() {
            let detail = "Messages are moved as fast as possible; leave out the rate.";
            return Err(Stop::Refused(UNSUPPORTED.because(detail)));
        }
        let source = existing(&self.source_arn, cx)?;
        let target = self.destination_arn.as_ref().map(|it| existing(it, cx)).transpose()?;
        for partition in source.partitions() {
            let sweep = Sweep::Move(target.clone());
            cx.call(&partition, &StartSweep { sweep })?.map_err(|error| match error {
                SweepError::Busy => Stop::Refused(UNSUPPORTED.because(error.problem().detail)),
                SweepError::Itself => error.into(),
            })?;
        }
        Ok(json!({ "TaskHandle": source.name() }).into())
    }
}

/// Asks for the move of messages of a queue that is under way. Past ones are forgotten.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "PascalCase", deny_unknown_fields)]
pub(crate) struct ListMessageMoveTasks {
    source_arn: String,
    /// There is never more than one.
    #[serde(default, rename = "MaxResults")]
    _max_results: IgnoredAny,
}

impl SqsCall for ListMessageMoveTasks {
    fn run(&self, site: &SqsEndpoint, cx: &mut Operating<'_>) -> Result<SqsReply, Stop> {
        let source = existing(&self.source_arn, cx)?;
        let mut tasks = Vec::new();
        for partition in cx.ask_many(source.partitions().map(|it| (it, ReadPartition {})))? {
            tasks.extend(partition?.sweep.and_then(|it| self.task(&source, it, site)));
        }
        Ok(json!({ "Results": tasks }).into())
    }
}

impl ListMessageMoveTasks {
    fn task(&self, source: &QueueId, view: SweepView, site: &SqsEndpoint) -> Option<Value> {
        let Sweep::Move(target) = view.sweep else { return None };
        Some(compact(json!({
            "TaskHandle": source.name(),
            "Status": "RUNNING",
            "SourceArn": self.source_arn,
            "DestinationArn": target.map(|it| site.arn(&it)),
            "ApproximateNumberOfMessagesMoved": view.handled,
        })))
    }
}

fn existing(arn: &str, cx: &mut Operating<'_>) -> Result<QueueId, Stop> {
    let queue = of_arn(arn, cx)?;
    let found = find(&queue, cx)?.is_some();
    let detail = || format!("You have no queue {arn}.");
    found.then_some(queue).ok_or_else(|| Stop::Refused(NO_RESOURCE.because(detail())))
}
