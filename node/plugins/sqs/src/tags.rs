//! Calls for the tags of queues: each is a label.

use std::collections::BTreeMap;

use entity::{Operating, Stop};
use serde::Deserialize;
use serde_json::json;

use crate::attributes::QueueAttributes;
use crate::call::{SqsCall, SqsReply};
use crate::errors::PARAMETER;
use crate::names::{SqsEndpoint, at, find, unknown};
use crate::queues::change;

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
    fn run(&self, _: &SqsEndpoint, cx: &mut Operating<'_>) -> Result<SqsReply, Stop> {
        change(&self.queue_url, cx, |_, attributes, _| attributes.tag(&self.tags))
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
    fn run(&self, _: &SqsEndpoint, cx: &mut Operating<'_>) -> Result<SqsReply, Stop> {
        change(&self.queue_url, cx, |_, attributes, _| {
            for key in &self.tag_keys {
                attributes.labels.remove(&format!("{LABEL}{key}"));
            }
            Ok(())
        })
    }
}

/// Asks for the tags of a queue.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "PascalCase", deny_unknown_fields)]
pub(crate) struct ListQueueTags {
    queue_url: String,
}

impl SqsCall for ListQueueTags {
    fn run(&self, _: &SqsEndpoint, cx: &mut Operating<'_>) -> Result<SqsReply, Stop> {
        let queue = at(&self.queue_url, cx)?;
        let attributes = QueueAttributes::of(&find(&queue, cx)?.ok_or_else(|| unknown(&queue))?);
        let tags = attributes.tags();
        Ok(json!({ "Tags": (!tags.is_empty()).then_some(tags) }).into())
    }
}

impl QueueAttributes {
    pub(crate) fn tags(&self) -> BTreeMap<&str, &str> {
        let labels = self.labels.iter();
        labels.filter_map(|(name, value)| Some((name.strip_prefix(LABEL)?, &**value))).collect()
    }

    /// Adds tags, or replaces their values.
    pub(crate) fn tag(&mut self, tags: &BTreeMap<String, String>) -> Result<(), Stop> {
        let fits = |(key, value): (&String, &String)| {
            (1..=KEY_CHARS_MAX).contains(&key.chars().count())
                && value.chars().count() <= VALUE_CHARS_MAX
        };
        self.labels
            .extend(tags.iter().map(|(key, value)| (format!("{LABEL}{key}"), value.clone())));
        if tags.iter().all(fits) && self.tags().len() <= TAGS_MAX {
            return Ok(());
        }
        Err(Stop::Refused(PARAMETER.because(format!(
            "A queue has at most {TAGS_MAX} tags, with keys of 1 to {KEY_CHARS_MAX} characters and values of at most {VALUE_CHARS_MAX}."
        ))))
    }
}
