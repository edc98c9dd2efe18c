//! Queue actions: create, list, change, purge and delete; attributes, tags and dead-letter queues.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use base::jobs::api::{
    self, Counts, JobBackoff, QueueId, QueueOwnerId, QueueSettings, QueueView, ReadPartition,
    ReadQueue, StartSweep, Sweep, SweepError, SweepView,
};
use base::jobs::own_queues::{self, ReplaceQueue};
use base::page::PageLimit;
use entity::{Operation, Problem, Refusal, RequestContext};
use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_json::{Value, json};

use crate::call::{SqsCall, SqsReply, compact};
use crate::errors::{
    ATTRIBUTE_NAME, ATTRIBUTE_VALUE, NO_QUEUE, NO_RESOURCE, PARAMETER, QUEUE_EXISTS, UNSUPPORTED,
};
use crate::message::MESSAGE_BYTES_MAX;
use crate::names::{SqsEndpoint, at, find, is_fifo, named, of_arn, unknown};

/// Most queues in one reply, and as many as there are. Source: the model of SQS.
const LISTED_MAX: usize = 1_000;

/// Creates a queue. A repeat with the same attributes, or with fewer of them, replies the same.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "PascalCase", deny_unknown_fields)]
pub(crate) struct CreateQueue {
    queue_name: String,
    #[serde(default)]
    attributes: BTreeMap<String, String>,
    #[serde(default, rename = "tags")]
    tags: BTreeMap<String, String>,
}

impl SqsCall for CreateQueue {
    async fn run(&self, site: &SqsEndpoint, cx: &RequestContext) -> Result<SqsReply, Problem> {
        let queue = named(&self.queue_name, cx)?;
        let found = find(&queue, cx).await?.map(|it| QueueAttributes::of(&it));
        let mut wanted = found.clone().unwrap_or_else(|| QueueAttributes::new(&queue));
        for (name, value) in &self.attributes {
            wanted.set(&queue, name, value, cx).await?;
        }
        wanted.tag(&self.tags)?;
        let reply = json!({ "QueueUrl": site.url(&queue) }).into();
        if let Some(found) = found {
            let detail = || format!("The queue {} has other attributes or tags.", queue.name());
            let is_same = found.is_like(&wanted);
            return is_same.then_some(reply).ok_or_else(|| QUEUE_EXISTS.because(detail()));
        }
        if is_fifo(&queue) && !self.attributes.contains_key("FifoQueue") {
            let detail = "A queue whose name ends in .fifo needs the attribute FifoQueue=true.";
            return Err(PARAMETER.because(detail));
        }
        let QueueAttributes { settings, labels } = wanted;
        let (name, labels) = (self.queue_name.clone(), labels.into_iter().collect());
        own_queues::CreateQueue { name, settings, labels }.run(cx).await?;
        Ok(reply)
    }
}

/// Changes attributes of a queue.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "PascalCase", deny_unknown_fields)]
pub(crate) struct SetQueueAttributes {
    queue_url: String,
    attributes: BTreeMap<String, String>,
}

impl SqsCall for SetQueueAttributes {
    async fn run(&self, _: &SqsEndpoint, cx: &RequestContext) -> Result<SqsReply, Problem> {
        let queue = at(&self.queue_url, cx)?;
        let mut wanted = QueueAttributes::read(&queue, cx).await?;
        for (name, value) in &self.attributes {
            wanted.set(&queue, name, value, cx).await?;
        }
        wanted.store(&queue, cx).await
    }
}

/// Reads attributes of a queue.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "PascalCase", deny_unknown_fields)]
pub(crate) struct GetQueueAttributes {
    queue_url: String,
    #[serde(default)]
    attribute_names: Vec<String>,
}

impl SqsCall for GetQueueAttributes {
    async fn run(&self, site: &SqsEndpoint, cx: &RequestContext) -> Result<SqsReply, Problem> {
        let queue = at(&self.queue_url, cx)?;
        let view = find(&queue, cx).await?.ok_or_else(|| unknown(&queue))?;
        let mut counts = Counts::default();
        for partition in cx.ask_many(queue.partitions().map(|it| (it, ReadPartition {}))).await? {
            counts = counts.plus(partition?.counts);
        }
        let mut shown = show(&view, counts, site);
        let is_known = |it: &str| it == "All" || shown.contains_key(it) || OPTIONAL.contains(&it);
        if let Some(name) = self.attribute_names.iter().find(|it| !is_known(it)) {
            return Err(ATTRIBUTE_NAME.because(format!("Unknown Attribute {name}.")));
        }
        if !self.attribute_names.iter().any(|it| it == "All") {
            shown.retain(|name, _| self.attribute_names.iter().any(|it| it == name));
        }
        Ok(json!({ "Attributes": shown }).into())
    }
}

/// Reads the URL of a queue.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "PascalCase", deny_unknown_fields)]
pub(crate) struct GetQueueUrl {
    queue_name: String,
    #[serde(default, rename = "QueueOwnerAWSAccountId")]
    owner: Option<String>,
}

impl SqsCall for GetQueueUrl {
    async fn run(&self, site: &SqsEndpoint, cx: &RequestContext) -> Result<SqsReply, Problem> {
        let account = cx.account()?.to_string();
        if let Some(other) = self.owner.as_ref().filter(|it| **it != account) {
            let detail = format!("You have no queues of the account {other}.");
            return Err(NO_QUEUE.because(detail));
        }
        let queue = named(&self.queue_name, cx)?;
        find(&queue, cx).await?.ok_or_else(|| unknown(&queue))?;
        Ok(json!({ "QueueUrl": site.url(&queue) }).into())
    }
}

/// Reads the queues of the caller.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "PascalCase", deny_unknown_fields)]
pub(crate) struct SqsListQueues {
    #[serde(default)]
    queue_name_prefix: Option<String>,
    #[serde(flatten)]
    page: SqsPageRequest,
}

/// The requested page of a list.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(crate) struct SqsPageRequest {
    /// The name of the last queue of the page before.
    #[serde(default)]
    next_token: Option<String>,
    #[serde(default)]
    max_results: Option<usize>,
}

impl SqsCall for SqsListQueues {
    async fn run(&self, site: &SqsEndpoint, cx: &RequestContext) -> Result<SqsReply, Problem> {
        let prefix = self.queue_name_prefix.as_deref().unwrap_or_default();
        let queues = own(prefix, cx).await?;
        let (queues, next) = self.page.of(queues)?;
        let urls: Vec<String> = queues.iter().map(|it| site.url(it)).collect();
        Ok(json!({ "QueueUrls": urls, "NextToken": next }).into())
    }
}

impl SqsPageRequest {
    /// The part of a list that is wanted, and the token of the next one.
    pub(crate) fn of(
        &self,
        mut queues: Vec<QueueId>,
    ) -> Result<(Vec<QueueId>, Option<String>), Problem> {
        if let Some(last) = &self.next_token {
            queues.retain(|it| it.name() > last.as_str());
        }
        let count = self.max_results.unwrap_or(LISTED_MAX);
        if !(1..=LISTED_MAX).contains(&count) {
            let detail = format!("MaxResults is {count}; use 1 to {LISTED_MAX}.");
            return Err(PARAMETER.because(detail));
        }
        let is_cut = queues.len() > count;
        queues.truncate(count);
        let next = queues.last().filter(|_| is_cut).map(|it| it.name().to_owned());
        Ok((queues, next))
    }
}

/// All queues of the caller with a name prefix, in the order of their names.
pub(crate) async fn own(prefix: &str, cx: &RequestContext) -> Result<Vec<QueueId>, Problem> {
    let (owner, mut queues, mut cursor) = (QueueOwnerId(cx.account()?), Vec::new(), None);
    loop {
        let (prefix, limit) = (prefix.to_owned(), PageLimit::MAX);
        let list = cx.ask(&owner, &api::ListQueues { prefix, cursor, limit }).await?;
        queues.extend(list.queues);
        cursor = list.next;
        if cursor.is_none() {
            return Ok(queues);
        }
    }
}

/// Deletes a queue with its messages.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "PascalCase", deny_unknown_fields)]
pub(crate) struct DeleteQueue {
    queue_url: String,
}

impl SqsCall for DeleteQueue {
    async fn run(&self, _: &SqsEndpoint, cx: &RequestContext) -> Result<SqsReply, Problem> {
        let name = at(&self.queue_url, cx)?.name().to_owned();
        own_queues::DeleteQueue { name }.run(cx).await?;
        Ok(SqsReply::empty())
    }
}

/// Deletes the messages of a queue, in the background.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "PascalCase", deny_unknown_fields)]
pub(crate) struct PurgeQueue {
    queue_url: String,
}

impl SqsCall for PurgeQueue {
    async fn run(&self, _: &SqsEndpoint, cx: &RequestContext) -> Result<SqsReply, Problem> {
        let queue = at(&self.queue_url, cx)?;
        find(&queue, cx).await?.ok_or_else(|| unknown(&queue))?;
        for partition in queue.partitions() {
            cx.call(&partition, &StartSweep { sweep: Sweep::Purge }).await?;
        }
        Ok(SqsReply::empty())
    }
}

/// Returns which queues use one for their dead letters.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "PascalCase", deny_unknown_fields)]
pub(crate) struct ListDeadLetterSourceQueues {
    queue_url: String,
    #[serde(flatten)]
    page: SqsPageRequest,
}

impl SqsCall for ListDeadLetterSourceQueues {
    async fn run(&self, site: &SqsEndpoint, cx: &RequestContext) -> Result<SqsReply, Problem> {
        let queue = at(&self.queue_url, cx)?;
        find(&queue, cx).await?.ok_or_else(|| unknown(&queue))?;
        let (owner, all) = (QueueOwnerId(cx.account()?), own("", cx).await?);
        let questions = all.into_iter().map(|queue| (owner, ReadQueue { queue }));
        // A queue that has been deleted meanwhile is skipped.
        let views = cx.ask_many(questions).await?.into_iter().flatten();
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
    async fn run(&self, _: &SqsEndpoint, cx: &RequestContext) -> Result<SqsReply, Problem> {
        if self.max_number_of_messages_per_second.is_some() {
            let detail = "Messages are moved as fast as possible; leave out the rate.";
            return Err(UNSUPPORTED.because(detail));
        }
        let source = existing(&self.source_arn, cx).await?;
        let target = match &self.destination_arn {
            Some(arn) => Some(existing(arn, cx).await?),
            None => None,
        };
        for partition in source.partitions() {
            let sweep = Sweep::Move(target.clone());
            cx.try_call(&partition, &StartSweep { sweep }).await?.map_err(|error| match error {
                SweepError::Busy => UNSUPPORTED.because(error.problem().detail),
                SweepError::Itself => error.into(),
            })?;
        }
        Ok(json!({ "TaskHandle": source.name() }).into())
    }
}

/// Reads the move of messages of a queue that is under way. Past ones are forgotten.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "PascalCase", deny_unknown_fields)]
pub(crate) struct ListMessageMoveTasks {
    source_arn: String,
    /// Ignored: a queue has at most one move task.
    #[serde(default, rename = "MaxResults")]
    _max_results: IgnoredAny,
}

impl SqsCall for ListMessageMoveTasks {
    async fn run(&self, site: &SqsEndpoint, cx: &RequestContext) -> Result<SqsReply, Problem> {
        let source = existing(&self.source_arn, cx).await?;
        let mut tasks = Vec::new();
        for partition in cx.ask_many(source.partitions().map(|it| (it, ReadPartition {}))).await? {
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

async fn existing(arn: &str, cx: &RequestContext) -> Result<QueueId, Problem> {
    let queue = of_arn(arn, cx)?;
    let found = find(&queue, cx).await?.is_some();
    let detail = || format!("You have no queue {arn}.");
    found.then_some(queue).ok_or_else(|| NO_RESOURCE.because(detail()))
}

// Calls for the tags of queues: each is a label.

/// Begins the name of a label that is a tag. No attribute has a colon.
const LABEL: &str = "tag:";

/// Most tags of a queue. Source: the quotas of SQS.
const TAGS_MAX: usize = 50;

/// Longest key of a tag, in characters. Source: the quotas of SQS.
const KEY_CHARS_MAX: usize = 128;

/// Longest value of a tag, in characters. Source: the quotas of SQS.
const VALUE_CHARS_MAX: usize = 256;

/// Adds tags to a queue, or replaces their values.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "PascalCase", deny_unknown_fields)]
pub(crate) struct TagQueue {
    queue_url: String,
    tags: BTreeMap<String, String>,
}

impl SqsCall for TagQueue {
    async fn run(&self, _: &SqsEndpoint, cx: &RequestContext) -> Result<SqsReply, Problem> {
        let queue = at(&self.queue_url, cx)?;
        let mut attributes = QueueAttributes::read(&queue, cx).await?;
        attributes.tag(&self.tags)?;
        attributes.store(&queue, cx).await
    }
}

/// Removes tags from a queue.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "PascalCase", deny_unknown_fields)]
pub(crate) struct UntagQueue {
    queue_url: String,
    tag_keys: Vec<String>,
}

impl SqsCall for UntagQueue {
    async fn run(&self, _: &SqsEndpoint, cx: &RequestContext) -> Result<SqsReply, Problem> {
        let queue = at(&self.queue_url, cx)?;
        let mut attributes = QueueAttributes::read(&queue, cx).await?;
        for key in &self.tag_keys {
            attributes.labels.remove(&format!("{LABEL}{key}"));
        }
        attributes.store(&queue, cx).await
    }
}

/// Reads the tags of a queue.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "PascalCase", deny_unknown_fields)]
pub(crate) struct ListQueueTags {
    queue_url: String,
}

impl SqsCall for ListQueueTags {
    async fn run(&self, _: &SqsEndpoint, cx: &RequestContext) -> Result<SqsReply, Problem> {
        let queue = at(&self.queue_url, cx)?;
        let attributes = QueueAttributes::read(&queue, cx).await?;
        let tags = attributes.tags();
        Ok(json!({ "Tags": (!tags.is_empty()).then_some(tags) }).into())
    }
}

impl QueueAttributes {
    fn tags(&self) -> BTreeMap<&str, &str> {
        let labels = self.labels.iter();
        labels.filter_map(|(name, value)| Some((name.strip_prefix(LABEL)?, &**value))).collect()
    }

    /// Adds tags, or replaces their values.
    pub(crate) fn tag(&mut self, tags: &BTreeMap<String, String>) -> Result<(), Problem> {
        let fits = |(key, value): (&String, &String)| {
            (1..=KEY_CHARS_MAX).contains(&key.chars().count())
                && value.chars().count() <= VALUE_CHARS_MAX
        };
        self.labels
            .extend(tags.iter().map(|(key, value)| (format!("{LABEL}{key}"), value.clone())));
        if tags.iter().all(fits) && self.tags().len() <= TAGS_MAX {
            return Ok(());
        }
        Err(PARAMETER.because(format!(
            "A queue has at most {TAGS_MAX} tags, with keys of 1 to {KEY_CHARS_MAX} characters and values of at most {VALUE_CHARS_MAX}."
        )))
    }
}

// Attributes of queues: settings of `jobs`, and labels for what only SQS knows.

/// Default retention of messages, in seconds: four days. Source: the defaults of SQS.
const RETENTION_SECONDS: u32 = 345_600;

const CONTENT_DEDUPLICATION: &str = "ContentBasedDeduplication";
const FIFO: &str = "FifoQueue";
const LENGTH_MAX: &str = "MaximumMessageSize";
const REDRIVE: &str = "RedrivePolicy";
const RETENTION: &str = "MessageRetentionPeriod";
const WAIT: &str = "ReceiveMessageWaitTimeSeconds";

const DEDUPLICATION_SCOPE: &str = "DeduplicationScope";
const ENCRYPTION: &str = "SqsManagedSseEnabled";
const KEY: &str = "KmsMasterKeyId";
const KEY_REUSE: &str = "KmsDataKeyReusePeriodSeconds";
const POLICY: &str = "Policy";
const REDRIVE_ALLOWED: &str = "RedriveAllowPolicy";
const THROUGHPUT: &str = "FifoThroughputLimit";

/// Attributes of the protocol that a queue need not have.
const OPTIONAL: [&str; 10] = [
    CONTENT_DEDUPLICATION,
    DEDUPLICATION_SCOPE,
    FIFO,
    KEY,
    KEY_REUSE,
    POLICY,
    REDRIVE,
    REDRIVE_ALLOWED,
    RETENTION,
    THROUGHPUT,
];

/// Settings and labels of a queue.
#[derive(Clone, Debug)]
pub(crate) struct QueueAttributes {
    pub(crate) settings: QueueSettings,
    /// Attributes that only SQS knows, by their names there.
    pub(crate) labels: BTreeMap<String, String>,
}

impl QueueAttributes {
    /// The defaults of a new queue.
    pub(crate) fn new(queue: &QueueId) -> Self {
        let settings = QueueSettings {
            attempts_max: None,
            backoff: JobBackoff { first_seconds: 0, max_seconds: 0 },
            lease_seconds: 30,
            delay_seconds: 0,
            running_max: None,
            running_per_group_max: if is_fifo(queue) { 1 } else { u32::MAX },
            retention_seconds: Some(RETENTION_SECONDS),
            dead_letters: None,
        };
        Self { settings, labels: BTreeMap::new() }
    }

    pub(crate) fn of(view: &QueueView) -> Self {
        Self { settings: view.settings.clone(), labels: view.labels.iter().cloned().collect() }
    }

    async fn read(queue: &QueueId, cx: &RequestContext) -> Result<Self, Problem> {
        Ok(Self::of(&find(queue, cx).await?.ok_or_else(|| unknown(queue))?))
    }

    async fn store(self, queue: &QueueId, cx: &RequestContext) -> Result<SqsReply, Problem> {
        let (name, labels) = (queue.name().to_owned(), self.labels.into_iter().collect());
        ReplaceQueue { name, settings: self.settings, labels }.run(cx).await?;
        Ok(SqsReply::empty())
    }

    /// Default time that a call waits for messages, in seconds.
    pub(crate) fn wait_seconds(&self) -> u32 {
        self.label(WAIT).unwrap_or(0)
    }

    pub(crate) fn message_bytes_max(&self) -> usize {
        self.label(LENGTH_MAX).unwrap_or(MESSAGE_BYTES_MAX)
    }

    /// Whether both have the same effect: a default may be spelled out in one of them.
    fn is_like(&self, other: &Self) -> bool {
        let values = |it: &Self| {
            (it.wait_seconds(), it.message_bytes_max(), it.is_deduplicated_by_content())
        };
        self.settings == other.settings
            && values(self) == values(other)
            && self.tags() == other.tags()
    }

    /// Whether messages with the same body are duplicates.
    pub(crate) fn is_deduplicated_by_content(&self) -> bool {
        self.label(CONTENT_DEDUPLICATION).unwrap_or(false)
    }

    fn label<T: std::str::FromStr>(&self, name: &str) -> Option<T> {
        self.labels.get(name)?.parse().ok()
    }

    pub(crate) async fn set(
        &mut self,
        queue: &QueueId,
        name: &str,
        value: &str,
        cx: &RequestContext,
    ) -> Result<(), Problem> {
        let settings = &mut self.settings;
        match name {
            "VisibilityTimeout" => settings.lease_seconds = number(name, value, 0..=43_200)?,
            "DelaySeconds" => settings.delay_seconds = number(name, value, 0..=900)?,
            RETENTION => {
                settings.retention_seconds = Some(number(name, value, 60..=1_209_600)?);
            }
            REDRIVE => self.set_redrive(queue, value, cx).await?,
            WAIT => self.keep(name, number(name, value, 0..=20)?.to_string()),
            LENGTH_MAX => self.keep(name, number(name, value, 1_024..=1_048_576)?.to_string()),
            CONTENT_DEDUPLICATION if is_fifo(queue) => {
                self.keep(name, boolean(name, value)?.to_string());
            }
            FIFO if boolean(name, value)? == is_fifo(queue) => {}
            DEDUPLICATION_SCOPE if is_fifo(queue) => only(name, value, "queue")?,
            THROUGHPUT if is_fifo(queue) => only(name, value, "perQueue")?,
            ENCRYPTION => only(name, value, "false")?,
            KEY | POLICY | REDRIVE_ALLOWED if value.is_empty() => {}
            REDRIVE_ALLOWED => {
                let policy: Value = serde_json::from_str(value).unwrap_or_default();
                only(name, policy["redrivePermission"].as_str().unwrap_or(value), "allowAll")?;
            }
            // The attribute has no effect without an encryption key.
            KEY_REUSE => number(name, value, 60..=86_400).map(drop)?,
            FIFO | CONTENT_DEDUPLICATION | DEDUPLICATION_SCOPE | THROUGHPUT => {
                let detail =
                    format!("{name} is for queues whose names end in .fifo, and for all of these.");
                return Err(ATTRIBUTE_VALUE.because(detail));
            }
            _ => {
                let detail = format!("The attribute {name} cannot be set here.");
                return Err(ATTRIBUTE_NAME.because(detail));
            }
        }
        Ok(())
    }

    fn keep(&mut self, name: &str, value: String) {
        self.labels.insert(name.to_owned(), value);
    }

    async fn set_redrive(
        &mut self,
        queue: &QueueId,
        text: &str,
        cx: &RequestContext,
    ) -> Result<(), Problem> {
        if text.is_empty() {
            (self.settings.attempts_max, self.settings.dead_letters) = (None, None);
            return Ok(());
        }
        let policy: Value = serde_json::from_str(text).unwrap_or_default();
        let count = &policy["maxReceiveCount"];
        // Some programs write it as a text.
        let count = count.as_str().map_or_else(|| count.to_string(), str::to_owned);
        let count = number("maxReceiveCount", &count, 1..=1_000)?;
        let arn = policy["deadLetterTargetArn"].as_str().unwrap_or_default();
        let target = of_arn(arn, cx)?;
        if is_fifo(&target) != is_fifo(queue)
            || target == *queue
            || find(&target, cx).await?.is_none()
        {
            let detail = format!(
                "{arn:?} is no dead-letter queue for {}: name another queue that exists, and is FIFO if this one is.",
                queue.name()
            );
            return Err(ATTRIBUTE_VALUE.because(detail));
        }
        (self.settings.attempts_max, self.settings.dead_letters) = (Some(count), Some(target));
        Ok(())
    }
}

/// All attributes of a queue as it is now, all as texts.
pub(crate) fn show(
    view: &QueueView,
    counts: Counts,
    site: &SqsEndpoint,
) -> BTreeMap<&'static str, String> {
    let (attributes, settings) = (QueueAttributes::of(view), &view.settings);
    let mut shown = BTreeMap::from([
        ("ApproximateNumberOfMessages", (counts.ready + counts.blocked).to_string()),
        ("ApproximateNumberOfMessagesDelayed", counts.delayed.to_string()),
        ("ApproximateNumberOfMessagesNotVisible", counts.running.to_string()),
        ("CreatedTimestamp", (view.created_at.micros() / 1_000_000).to_string()),
        ("DelaySeconds", settings.delay_seconds.to_string()),
        (ENCRYPTION, false.to_string()),
        ("LastModifiedTimestamp", (view.changed_at.micros() / 1_000_000).to_string()),
        (LENGTH_MAX, attributes.message_bytes_max().to_string()),
        ("QueueArn", site.arn(&view.queue)),
        (WAIT, attributes.wait_seconds().to_string()),
        ("VisibilityTimeout", settings.lease_seconds.to_string()),
    ]);
    if let Some(seconds) = settings.retention_seconds {
        shown.insert(RETENTION, seconds.to_string());
    }
    // Celery deletes what it rejects only if there is no policy.
    if let Some((target, count)) = settings.dead_letters.as_ref().zip(settings.attempts_max) {
        let policy = json!({ "deadLetterTargetArn": site.arn(target), "maxReceiveCount": count });
        shown.insert(REDRIVE, policy.to_string());
    }
    if is_fifo(&view.queue) {
        shown.insert(FIFO, true.to_string());
        shown.insert(DEDUPLICATION_SCOPE, "queue".to_owned());
        shown.insert(THROUGHPUT, "perQueue".to_owned());
        let is_deduplicated = attributes.is_deduplicated_by_content();
        shown.insert(CONTENT_DEDUPLICATION, is_deduplicated.to_string());
    }
    shown
}

/// Reads a number within its limits.
fn number(name: &str, value: &str, range: RangeInclusive<u32>) -> Result<u32, Problem> {
    let number = value.parse().ok().filter(|it| range.contains(it));
    let detail = || format!("{name} is {value:?}; use {} to {}.", range.start(), range.end());
    number.ok_or_else(|| ATTRIBUTE_VALUE.because(detail()))
}

/// Takes the one value of an attribute that says how queues work here.
fn only(name: &str, value: &str, supported: &str) -> Result<(), Problem> {
    let detail = || format!("{name} is {value:?}; only {supported} is supported.");
    (value == supported).then_some(()).ok_or_else(|| ATTRIBUTE_VALUE.because(detail()))
}

fn boolean(name: &str, value: &str) -> Result<bool, Problem> {
    let detail = || format!("{name} is {value:?}; use true or false.");
    value.parse().ok().ok_or_else(|| ATTRIBUTE_VALUE.because(detail()))
}
