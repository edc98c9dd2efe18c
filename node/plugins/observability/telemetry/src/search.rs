//! Searches across the cluster: every node searches its own stores, and the results are merged.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cluster::transport::NodeId;
use entity::Time;
use schemars::JsonSchema;
use serde::Serialize;
use tokio::sync::Semaphore;

use crate::otlp::{LogLevel, TelemetryRecord, TelemetrySignal};
use crate::query::{RecordSelection, TelemetryFilter};
use crate::recorder::TelemetryRecorder;
use crate::store::NodeSearchResult;

const SERVICE: &str = "telemetry";

/// Timeout for a node that is considered up. Its search ends after four seconds.
const CALL_TIMEOUT: Duration = Duration::from_secs(6);

/// Most searches that a node runs at once: each keeps a core busy.
const SEARCHES_MAX: usize = 2;

/// Most spans or log lines of a trace that is read whole.
pub(crate) const TRACE_RECORDS_MAX: usize = 10_000;

/// Most pages of that size that are read for several traces.
const PAGES_MAX: usize = 10;

/// The traces and logs of a cluster. Clones share state.
#[derive(Clone)]
pub struct Telemetry(pub(crate) Arc<TelemetryRecorder>);

#[derive(Clone, Debug, Default)]
pub struct LogFilter {
    /// The text of a search.
    pub text: Option<String>,
    /// The program that has written the log lines.
    pub service: Option<String>,
    /// Minimum severity.
    pub level: Option<LogLevel>,
}

/// Orders the records of all nodes: time, node and ordinal.
pub(crate) type TelemetryPosition = (Time, u32, u64);

/// By node, the ordinal from which later arrivals are found.
pub(crate) type NodeEndOrdinals = BTreeMap<u32, u64>;

/// What a result may lack.
#[derive(Debug, Default, JsonSchema, Serialize)]
pub(crate) struct ResultGaps {
    /// The nodes that have not answered. What they have recorded is missing.
    pub(crate) missing_nodes: Vec<String>,
    /// Whether something may be missing: a node has not answered, or has not read all. Narrow the search.
    pub(crate) is_partial: bool,
}

/// The merged result of a search.
#[derive(Debug, Default)]
pub(crate) struct MergedResults {
    pub(crate) records: Vec<TelemetryRecord>,
    /// The position of the last record, if more may follow.
    pub(crate) next: Option<TelemetryPosition>,
    pub(crate) ends: NodeEndOrdinals,
    pub(crate) gaps: ResultGaps,
}

impl Telemetry {
    /// Counts the log lines that have arrived since a time, on the nodes that answer. A line may be an hour late.
    /// roost's own lines about alerts do not count: a rule would feed on them.
    pub async fn count_logs(&self, filter: &LogFilter, since: Time) -> u64 {
        let LogFilter { text, service, level } = filter.clone();
        let (since, until) = (Some(since), Some(self.0.client.now()));
        let text = TelemetryFilter::of_text(&text.unwrap_or_default());
        let filter = TelemetryFilter { service, level, is_for_rule: true, since, until, ..text };
        let (found, _) =
            self.gather(TelemetrySignal::Logs, &filter, |_| RecordSelection::Count).await;
        found.values().map(|it| it.count).sum()
    }

    /// The newest records, or the next older ones.
    pub(crate) async fn newest(
        &self,
        signal: TelemetrySignal,
        filter: &TelemetryFilter,
        before: Option<TelemetryPosition>,
        limit: usize,
    ) -> MergedResults {
        let wanted = |node: u32| {
            let before = before.map(|(time, of, ordinal)| match node.cmp(&of) {
                std::cmp::Ordering::Less => (time, u64::MAX),
                std::cmp::Ordering::Equal => (time, ordinal),
                std::cmp::Ordering::Greater => (time, 0),
            });
            RecordSelection::Newest { before, limit }
        };
        let (found, gaps) = self.gather(signal, filter, wanted).await;
        // Below the last record of a node that has more, the order is not known.
        let cut = found.iter().filter(|(_, it)| it.has_more);
        let last = |(node, it): (&u32, &NodeSearchResult)| {
            it.records.last().map(|it| (it.1.time, *node, it.0))
        };
        let horizon = cut.filter_map(last).max();
        let (mut records, ends) = merge(found);
        records.sort_by_key(|it| Reverse(it.0));
        records.retain(|it| Some(it.0) >= horizon);
        let has_more = horizon.is_some() || records.len() > limit;
        records.truncate(limit);
        let next = records.last().map(|it| it.0).filter(|_| has_more);
        MergedResults { records: records.into_iter().map(|it| it.1).collect(), next, ends, gaps }
    }

    /// The records that have arrived since an earlier search, at most `limit` of each node, the oldest first.
    pub(crate) async fn arrived(
        &self,
        signal: TelemetrySignal,
        filter: &TelemetryFilter,
        mut ends: NodeEndOrdinals,
        limit: usize,
    ) -> MergedResults {
        // A node that was missing then is followed from now on.
        let wanted =
            |node| RecordSelection::Arrived { from: *ends.get(&node).unwrap_or(&u64::MAX), limit };
        let (found, gaps) = self.gather(signal, filter, wanted).await;
        let (mut records, later) = merge(found);
        records.sort_by_key(|it| it.0);
        ends.extend(later);
        MergedResults {
            records: records.into_iter().map(|it| it.1).collect(),
            next: None,
            ends,
            gaps,
        }
    }

    /// All records of some traces, the oldest first. A span that was sent twice is there once.
    pub(crate) async fn whole(
        &self,
        signal: TelemetrySignal,
        traces: Vec<String>,
    ) -> (Vec<TelemetryRecord>, ResultGaps) {
        let filter = TelemetryFilter { traces, ..TelemetryFilter::default() };
        let records_max = TRACE_RECORDS_MAX * filter.traces.len();
        let (mut records, mut gaps, mut cursor) = (Vec::new(), ResultGaps::default(), None);
        for _ in 0..PAGES_MAX {
            let limit = TRACE_RECORDS_MAX.min(records_max - records.len());
            let page = self.newest(signal, &filter, cursor, limit).await;
            records.extend(page.records);
            (cursor, gaps) = (page.next, if gaps.is_partial { gaps } else { page.gaps });
            if cursor.is_none() || records.len() == records_max {
                break;
            }
        }
        gaps.is_partial |= cursor.is_some();
        if signal == TelemetrySignal::Traces {
            drop_repeats(&mut records);
        }
        records.reverse();
        (records, gaps)
    }

    /// Queries every node.
    pub(crate) async fn gather(
        &self,
        signal: TelemetrySignal,
        filter: &TelemetryFilter,
        wanted: impl Fn(u32) -> RecordSelection,
    ) -> (BTreeMap<u32, NodeSearchResult>, ResultGaps) {
        let query = |NodeId(node)| {
            Bytes::from(serde_json::to_vec(&(signal, filter, wanted(node))).expect("plain data"))
        };
        let mut answers = self.0.client.node().rpc().ask_all(SERVICE, query, CALL_TIMEOUT).await;
        let (mut all, mut gaps) = (BTreeMap::new(), ResultGaps::default());
        for (node, name) in self.0.nodes() {
            let found = answers
                .remove(&node)
                .and_then(|it| serde_json::from_slice::<NodeSearchResult>(&it?).ok());
            gaps.is_partial |= found.as_ref().is_none_or(|it| it.is_partial);
            match found {
                Some(found) => all.extend([(node.0, found)]),
                None => gaps.missing_nodes.push(name),
            }
        }
        (all, gaps)
    }

    /// Answers the searches of all nodes.
    pub(crate) async fn serve(self) {
        let (recorder, searches) = (&self.0, &Semaphore::new(SEARCHES_MAX));
        let answer = |query: Bytes| async move {
            let Ok((signal, filter, wanted)) =
                serde_json::from_slice::<(_, TelemetryFilter, _)>(&query)
            else {
                return Vec::new();
            };
            let _turn = searches.acquire().await;
            let search = move |it: &TelemetryRecorder| {
                it.flush();
                serde_json::to_vec(&it.store(signal).search(&filter, wanted)).expect("plain data")
            };
            recorder.blocking(search).await
        };
        recorder.client.node().rpc().serve(SERVICE, answer).await;
    }
}

/// Keeps the first of the spans with the same ids.
pub(crate) fn drop_repeats(spans: &mut Vec<TelemetryRecord>) {
    let mut seen = std::collections::BTreeSet::new();
    spans.retain(|it| seen.insert((it.trace.clone(), it.span.clone())));
}

fn merge(
    found: BTreeMap<u32, NodeSearchResult>,
) -> (Vec<(TelemetryPosition, TelemetryRecord)>, NodeEndOrdinals) {
    let ends = found.iter().map(|(node, it)| (*node, it.end)).collect();
    let placed = found.into_iter().flat_map(|(node, it)| {
        it.records.into_iter().map(move |(ordinal, it)| ((it.time, node, ordinal), it))
    });
    (placed.collect(), ends)
}
