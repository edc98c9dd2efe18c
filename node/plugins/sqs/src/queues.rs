//! Calls that create, list, change, purge and delete queues.

use std::collections::BTreeMap;

use base::jobs::api::{self, QueueId, QueueOwnerId, ReadPartition, StartSweep, Sweep};
use base::jobs::own_queues::{self, ReplaceQueue};
use base::page::PageLimit;
use entity::{Operating, Operation, Stop};
use serde::Deserialize;
use serde_json::json;

use crate::attributes::{OPTIONAL, QueueAttributes, show};
use crate::call::{SqsCall, SqsReply};
use crate::errors::{ATTRIBUTE_NAME, NO_QUEUE, PARAMETER, QUEUE_EXISTS};
use crate::names::{SqsEndpoint, at, find, is_fifo, named, unknown};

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
    fn run(&self, site: &SqsEndpoint, cx: &mut Operating<'_>) -> Result<SqsReply, Stop> {
        let queue = named(&self.queue_name, cx)?;
        let found = find(&queue, cx)?.map(|it| QueueAttributes::of(&it));
        let mut wanted = found.clone().unwrap_or_else(|| QueueAttributes::new(&queue));
        for (name, value) in &self.attributes {
            wanted.set(&queue, name, value, cx)?;
        }
        wanted.tag(&self.tags)?;
        let reply = json!({ "QueueUrl": site.url(&queue) }).into();
        if let Some(found) = found {
            let detail = || format!("The queue {} has other attributes or tags.", queue.name());
            let is_same = found.is_like(&wanted);
            return is_same
                .then_some(reply)
                .ok_or_else(|| Stop::Refused(QUEUE_EXISTS.because(detail())));
        }
        if is_fifo(&queue) && !self.attributes.contains_key("FifoQueue") {
            let detail = "A queue whose name ends in .fifo needs the attribute FifoQueue=true.";
            return Err(Stop::Refused(PARAMETER.because(detail)));
        }
        let QueueAttributes { settings, labels } = wanted;
        let (name, labels) = (self.queue_name.clone(), labels.into_iter().collect());
        own_queues::CreateQueue { name, settings, labels }.run(cx)?;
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
    fn run(&self, _: &SqsEndpoint, cx: &mut Operating<'_>) -> Result<SqsReply, Stop> {
        change(&self.queue_url, cx, |queue, wanted, cx| {
            self.attributes.iter().try_for_each(|(name, value)| wanted.set(queue, name, value, cx))
        })
    }
}

/// Changes the attributes of the queue with this URL.
pub(crate) fn change(
    url: &str,
    cx: &mut Operating<'_>,
    edit: impl FnOnce(&QueueId, &mut QueueAttributes, &mut Operating<'_>) -> Result<(), Stop>,
) -> Result<SqsReply, Stop> {
    let queue = at(url, cx)?;
    let mut wanted = QueueAttributes::of(&find(&queue, cx)?.ok_or_else(|| unknown(&queue))?);
    edit(&queue, &mut wanted, cx)?;
    let QueueAttributes { settings, labels } = wanted;
    let (name, labels) = (queue.name().to_owned(), labels.into_iter().collect());
    ReplaceQueue { name, settings, labels }.run(cx)?;
    Ok(SqsReply::empty())
}

/// Asks for attributes of a queue.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "PascalCase", deny_unknown_fields)]
pub(crate) struct GetQueueAttributes {
    queue_url: String,
    #[serde(default)]
    attribute_names: Vec<String>,
}

impl SqsCall for GetQueueAttributes {
    fn run(&self, site: &SqsEndpoint, cx: &mut Operating<'_>) -> Result<SqsReply, Stop> {
        let queue = at(&self.queue_url, cx)?;
        let view = find(&queue, cx)?.ok_or_else(|| unknown(&queue))?;
        let mut counts = api::Counts::default();
        for partition in cx.ask_many(queue.partitions().map(|it| (it, ReadPartition {})))? {
            counts = counts.plus(partition?.counts);
        }
        let mut shown = show(&view, counts, site);
        let is_known = |it: &str| it == "All" || shown.contains_key(it) || OPTIONAL.contains(&it);
        if let Some(name) = self.attribute_names.iter().find(|it| !is_known(it)) {
            return Err(Stop::Refused(
                ATTRIBUTE_NAME.because(format!("Unknown Attribute {name}.")),
            ));
        }
        if !self.attribute_names.iter().any(|it| it == "All") {
            shown.retain(|name, _| self.attribute_names.iter().any(|it| it == name));
        }
        Ok(json!({ "Attributes": shown }).into())
    }
}

/// Asks for the URL of a queue.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "PascalCase", deny_unknown_fields)]
pub(crate) struct GetQueueUrl {
    queue_name: String,
    #[serde(default, rename = "QueueOwnerAWSAccountId")]
    owner: Option<String>,
}

impl SqsCall for GetQueueUrl {
    fn run(&self, site: &SqsEndpoint, cx: &mut Operating<'_>) -> Result<SqsReply, Stop> {
        let account = cx.account()?.to_string();
        if let Some(other) = self.owner.as_ref().filter(|it| **it != account) {
            let detail = format!("You have no queues of the account {other}.");
            return Err(Stop::Refused(NO_QUEUE.because(detail)));
        }
        let queue = named(&self.queue_name, cx)?;
        find(&queue, cx)?.ok_or_else(|| unknown(&queue))?;
        Ok(json!({ "QueueUrl": site.url(&queue) }).into())
    }
}

/// Asks for the queues of the caller.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "PascalCase", deny_unknown_fields)]
pub(crate) struct ListQueues {
    #[serde(default)]
    queue_name_prefix: Option<String>,
    #[serde(flatten)]
    page: Page,
}

/// Which part of a list is wanted.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(crate) struct Page {
    /// The name of the last queue of the page before.
    #[serde(default)]
    next_token: Option<String>,
    #[serde(default)]
    max_results: Option<usize>,
}

impl SqsCall for ListQueues {
    fn run(&self, site: &SqsEndpoint, cx: &mut Operating<'_>) -> Result<SqsReply, Stop> {
        let prefix = self.queue_name_prefix.as_deref().unwrap_or_default();
        let queues = own(prefix, cx)?;
        let (queues, next) = self.page.of(queues)?;
        let urls: Vec<String> = queues.iter().map(|it| site.url(it)).collect();
        Ok(json!({ "QueueUrls": urls, "NextToken": next }).into())
    }
}

impl Page {
    /// The part of a list that is wanted, and the token of the next one.
    pub(crate) fn of(
        &self,
        mut queues: Vec<QueueId>,
    ) -> Result<(Vec<QueueId>, Option<String>), Stop> {
        if let Some(last) = &self.next_token {
            queues.retain(|it| it.name() > last.as_str());
        }
        let count = self.max_results.unwrap_or(LISTED_MAX);
        if !(1..=LISTED_MAX).contains(&count) {
            let detail = format!("MaxResults is {count}; use 1 to {LISTED_MAX}.");
            return Err(Stop::Refused(PARAMETER.because(detail)));
        }
        let is_cut = queues.len() > count;
        queues.truncate(count);
        let next = queues.last().filter(|_| is_cut).map(|it| it.name().to_owned());
        Ok((queues, next))
    }
}

/// All queues of the caller whose names begin so, in the order of their names.
pub(crate) fn own(prefix: &str, cx: &mut Operating<'_>) -> Result<Vec<QueueId>, Stop> {
    let (owner, mut queues, mut cursor) = (QueueOwnerId(cx.account()?), Vec::new(), None);
    loop {
        let (prefix, limit) = (prefix.to_owned(), PageLimit::MAX);
        let list = cx.ask(&owner, &api::ListQueues { prefix, cursor, limit })?;
        let list = list.unwrap_or_else(|never| match never {});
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
    fn run(&self, _: &SqsEndpoint, cx: &mut Operating<'_>) -> Result<SqsReply, Stop> {
        let name = at(&self.queue_url, cx)?.name().to_owned();
        own_queues::DeleteQueue { name }.run(cx)?;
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
    fn run(&self, _: &SqsEndpoint, cx: &mut Operating<'_>) -> Result<SqsReply, Stop> {
        let queue = at(&self.queue_url, cx)?;
        find(&queue, cx)?.ok_or_else(|| unknown(&queue))?;
        for partition in queue.partitions() {
            cx.call(&partition, &StartSweep { sweep: Sweep::Purge })??;
        }
        Ok(SqsReply::empty())
    }
}
