//! Bulk writes to an external engine. A request that is too large is split, and only the refused actions are repeated.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;
use std::{io, mem};

use entity::{Backoff, Time};
use reqwest::Method;
use serde_json::{Value, json};
use tasks::{NodeContext, Shared};
use tokio::time::sleep;

use crate::connection::{Connection, Failure};

/// Most bytes of a request with several actions: half the limit of Amazon's small instances.
const REQUEST_BYTES_MAX: usize = 5 << 20;

/// An engine has to take requests of this size. A larger document that it refuses is left out.
const REQUEST_BYTES_MIN: usize = 512 << 10;

/// Timeout of one request.
const TIMEOUT: Duration = Duration::from_mins(2);

/// After so many requests in a row without progress the write fails, so that operators see why.
const ATTEMPTS_MAX: u32 = 3;

/// First and longest pause after a refusal.
const BACKOFF: Backoff = Backoff::new(Duration::from_millis(200), Duration::from_secs(30));

/// Longest `Retry-After` that is followed. The holds on the logs are not renewed during a write.
const RETRY_AFTER_MAX: Duration = Duration::from_mins(2);

/// The last action for each document, so that they can be repeated in any order.
#[derive(Default)]
pub(crate) struct BulkActions(BTreeMap<String, BulkAction>);

struct BulkAction {
    id: String,
    stamp: Time,
    lines: String,
}

/// When queries see a write.
#[derive(Clone, Copy, Eq, PartialEq)]
pub(crate) enum RefreshPolicy {
    Now,
    Later,
}

/// The writer of one node. Its back-off goes on from one failed write to the next.
pub(crate) struct BulkWriter {
    context: NodeContext,
    failures: Shared<u32>,
    pause: Shared<Duration>,
    /// Documents that were left out.
    pub refused: Shared<u64>,
}

impl BulkActions {
    /// Writes a document, or removes it if there is no source.
    pub(crate) fn add(&mut self, id: String, stamp: Time, source: Option<Value>) {
        self.0.insert(id.clone(), BulkAction::new(id, stamp, source));
    }
}

impl BulkAction {
    fn new(id: String, stamp: Time, source: Option<Value>) -> Self {
        let verb = if source.is_some() { "index" } else { "delete" };
        let head =
            json!({ verb: { "_id": id, "version": stamp.0, "version_type": "external_gte" } });
        let lines = source.map_or_else(|| format!("{head}\n"), |it| format!("{head}\n{it}\n"));
        Self { id, stamp, lines }
    }
}

impl BulkWriter {
    pub(crate) fn new(context: NodeContext) -> Self {
        let (failures, pause, refused) = Default::default();
        Self { context, failures, pause, refused }
    }

    pub(crate) async fn write(
        &self,
        engine: &Connection,
        actions: BulkActions,
        refresh: RefreshPolicy,
    ) -> io::Result<()> {
        let path = format!(
            "/_bulk?require_alias=true&refresh={}&filter_path=items.*.status,items.*.error.type",
            refresh == RefreshPolicy::Now
        );
        let mut waiting: VecDeque<_> = actions.0.into_values().collect();
        let (mut bytes_max, mut attempts) = (REQUEST_BYTES_MAX, 0);
        while !waiting.is_empty() {
            sleep(self.pause.with(mem::take)).await;
            let (count, body) = first_lines(&waiting, bytes_max);
            let (before, bytes) = (waiting.len(), body.len());
            let failure = match engine.send(Method::POST, &path, body, TIMEOUT).await {
                Ok(answer) => remove_done(&mut waiting, count, &answer)?,
                Err(failure) => match (failure.status, count, bytes > REQUEST_BYTES_MIN) {
                    // A proxy may close the connection before its 413 is read.
                    (Some(413), 2.., _) | (None, 2.., true) => {
                        bytes_max = bytes / 2;
                        continue;
                    }
                    (Some(413), _, true) => {
                        let id = mem::take(&mut waiting[0].id);
                        tracing::warn!(
                            id,
                            bytes,
                            "document exceeds the search engine's request limit; not indexed"
                        );
                        self.refused.with(|it| *it += 1);
                        // Its former text and audience must not be found.
                        waiting[0] = BulkAction::new(id, waiting[0].stamp, None);
                        continue;
                    }
                    (None | Some(404), ..) => return Err(failure.into()),
                    (Some(_), ..) => {
                        // An engine that is short of memory takes smaller requests.
                        bytes_max = bytes_max.min(REQUEST_BYTES_MIN);
                        Some(failure)
                    }
                },
            };
            attempts = if waiting.len() < before { 0 } else { attempts + 1 };
            if let Some(failure) = failure {
                let retries = self.failures.with(|it| *it);
                self.failures.with(|it| *it += u32::from(attempts > 0));
                let pause = BACKOFF.jittered(retries, self.context.seed());
                self.pause.with(|it| *it = failure.retry_after.clamp(pause, RETRY_AFTER_MAX));
                if attempts == ATTEMPTS_MAX || failure.status == Some(404) {
                    return Err(failure.into());
                }
            } else if waiting.is_empty() {
                self.failures.with(|it| *it = 0);
            }
        }
        Ok(())
    }
}

/// How many of the first actions fit into a request, at least one, and its body.
fn first_lines(actions: &VecDeque<BulkAction>, bytes_max: usize) -> (usize, String) {
    let mut body = String::new();
    for (count, action) in actions.iter().enumerate() {
        if count > 0 && body.len() + action.lines.len() > bytes_max {
            return (count, body);
        }
        body.push_str(&action.lines);
    }
    (actions.len(), body)
}

/// Removes the first actions, and queues the refused ones again. A version conflict says that a later leader was first.
fn remove_done(
    waiting: &mut VecDeque<BulkAction>,
    count: usize,
    answer: &Value,
) -> io::Result<Option<Failure>> {
    let malformed = || io::Error::other("the engine's answer to a bulk request is malformed");
    let mut failure = None;
    for item in answer["items"].as_array().filter(|it| it.len() == count).ok_or_else(malformed)? {
        let result = item.get("index").unwrap_or(&item["delete"]);
        let status = result["status"].as_u64().and_then(|it| u16::try_from(it).ok());
        let (status, action) = (status.ok_or_else(malformed)?, waiting.pop_front());
        if result["error"].is_object() && status != 409 {
            failure = Some(Failure::refusal(status, result));
            waiting.extend(action);
        }
    }
    Ok(failure)
}
