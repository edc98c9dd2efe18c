//! Attributes of queues: settings of `jobs`, and labels for what only SQS knows.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use base::jobs::api::{Backoff, Counts, QueueId, QueueSettings, QueueView};
use entity::{Operating, ProblemClass, Stop};
use serde_json::{Value, json};

use crate::errors::{ATTRIBUTE_NAME, ATTRIBUTE_VALUE};
use crate::message::MESSAGE_BYTES_MAX;
use crate::names::{SqsEndpoint, find, is_fifo, of_arn};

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
pub(crate) const OPTIONAL: [&str; 10] = [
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
    /// Those of a new queue.
    pub(crate) fn new(queue: &QueueId) -> Self {
        let settings = QueueSettings {
            attempts_max: None,
            backoff: Backoff { first_seconds: 0, max_seconds: 0 },
            lease_seconds: 30,
            delay_seconds: 0,
            running_max: None,
            running_per_group_max: if is_fifo(queue) { 1 } else { u32::MAX },
            retention_seconds: Some(RETENTION_SECONDS),
            dead_letters: None,
        };
        Self { settings, labels: BTreeMap::new() }
    }

    /// Those of a queue that exists.
    pub(crate) fn of(view: &QueueView) -> Self {
        Self { settings: view.settings.clone(), labels: view.labels.iter().cloned().collect() }
    }

    /// Default time that a call waits for messages, in seconds.
    pub(crate) fn wait_seconds(&self) -> u32 {
        self.label(WAIT).unwrap_or(0)
    }

    /// Longest message, in bytes.
    pub(crate) fn message_bytes_max(&self) -> usize {
        self.label(LENGTH_MAX).unwrap_or(MESSAGE_BYTES_MAX)
    }

    /// Whether both have the same effect: a default may be spelled out in one of them.
    pub(crate) fn is_like(&self, other: &Self) -> bool {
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

    /// Changes an attribute.
    pub(crate) fn set(
        &mut self,
        queue: &QueueId,
        name: &str,
        value: &str,
        cx: &mut Operating<'_>,
    ) -> Result<(), Stop> {
        let settings = &mut self.settings;
        match name {
            "VisibilityTimeout" => settings.lease_seconds = number(name, value, 0..=43_200)?,
            "DelaySeconds" => settings.delay_seconds = number(name, value, 0..=900)?,
            RETENTION => {
                settings.retention_seconds = Some(number(name, value, 60..=1_209_600)?);
            }
            REDRIVE => self.set_redrive(queue, value, cx)?,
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
            // It has no effect without a key.
            KEY_REUSE => number(name, value, 60..=86_400).map(drop)?,
            FIFO | CONTENT_DEDUPLICATION | DEDUPLICATION_SCOPE | THROUGHPUT => {
                let detail =
                    format!("{name} is for queues whose names end in .fifo, and for all of these.");
                return Err(refused(ATTRIBUTE_VALUE, detail));
            }
            _ => {
                let detail = format!("The attribute {name} cannot be set here.");
                return Err(refused(ATTRIBUTE_NAME, detail));
            }
        }
        Ok(())
    }

    fn keep(&mut self, name: &str, value: String) {
        self.labels.insert(name.to_owned(), value);
    }

    fn set_redrive(
        &mut self,
        queue: &QueueId,
        text: &str,
        cx: &mut Operating<'_>,
    ) -> Result<(), Stop> {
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
        if is_fifo(&target) != is_fifo(queue) || target == *queue || find(&target, cx)?.is_none() {
            let detail = format!(
                "{arn:?} is no dead-letter queue for {}: name another queue that exists, and is FIFO if this one is.",
                queue.name()
            );
            return Err(refused(ATTRIBUTE_VALUE, detail));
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
fn number(name: &str, value: &str, range: RangeInclusive<u32>) -> Result<u32, Stop> {
    let number = value.parse().ok().filter(|it| range.contains(it));
    let detail = || format!("{name} is {value:?}; use {} to {}.", range.start(), range.end());
    number.ok_or_else(|| refused(ATTRIBUTE_VALUE, detail()))
}

/// Takes the one value of an attribute that says how queues work here.
fn only(name: &str, value: &str, supported: &str) -> Result<(), Stop> {
    let detail = || format!("{name} is {value:?}; only {supported} is supported.");
    (value == supported).then_some(()).ok_or_else(|| refused(ATTRIBUTE_VALUE, detail()))
}

fn boolean(name: &str, value: &str) -> Result<bool, Stop> {
    let detail = || format!("{name} is {value:?}; use true or false.");
    value.parse().ok().ok_or_else(|| refused(ATTRIBUTE_VALUE, detail()))
}

fn refused(class: ProblemClass, detail: String) -> Stop {
    Stop::Refused(class.because(detail))
}
