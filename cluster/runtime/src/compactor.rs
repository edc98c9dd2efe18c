//! Log compaction: flushes rows to the engine, then purges the log below them.

use std::collections::BTreeMap;
use std::time::Duration;

use cluster::meta::RaftMember;
use cluster::sharing::{GroupId, is_shared};
use cluster::transport::NodeId;
use raft::group::RaftGroup;

use crate::host::ShardHost;

/// Poll interval for log compaction. Both a flush and a purge take a while.
const PERIOD: Duration = Duration::from_secs(5);

/// Factor by which the log may exceed its usual limit while a member catches up from a snapshot. Without the entries
/// after that snapshot it would need another one, and so on.
const CATCH_UP_FACTOR: u64 = 32;

/// Polls between two purges of old entries. An entry stays for one to two such periods.
const POLLS_PER_AGE: u32 = 6;

/// Polls between two flushes at most. The engine frees the space of removed rows only once they are flushed.
const POLLS_PER_FLUSH: u32 = 2 * POLLS_PER_AGE;

/// Why the log is purged, which decides how much of it stays.
#[derive(Clone, Copy, Eq, PartialEq)]
enum LogPurgeReason {
    /// A group has written many entries. Retains those that slightly lagging followers and readers need.
    Count,
    /// Entries are old. Retains those that any member or reader needs.
    Age,
    /// The disk is nearly full. Retains those for members that keep up: a snapshot would take more space.
    FullDisk,
    /// The log is above its limit. Retains only the entries after a snapshot in transfer.
    Size,
}

/// Trims the log of each group, as long as the node lives. To free a segment, all groups have to purge: one that is
/// hardly written to could keep it for ever. A member that is behind by more than what is left gets a snapshot, and so
/// does a backup.
pub(crate) async fn compact_logs(host: &ShardHost) {
    let context = host.router().peers().context();
    // The applied index of each group when the current period of age began.
    let mut old = BTreeMap::new();
    for poll in (1..=POLLS_PER_FLUSH).cycle() {
        context.sleep(probe::knob!(CompactionPeriod, PERIOD)).await;
        let is_full = host.0.disk.is_full() && !probe::mutant!(FullDiskKeepsLog);
        host.0.engine.set_disk_full(is_full);
        // The current segment stays in any case.
        let can_shrink = host.0.appender.segments() > 1;
        let reason = if host.is_log_long() || probe::buggify!(LogForgotten) {
            LogPurgeReason::Size
        } else if can_shrink && is_full {
            LogPurgeReason::FullDisk
        } else if can_shrink && poll.is_multiple_of(POLLS_PER_AGE) {
            LogPurgeReason::Age
        } else {
            LogPurgeReason::Count
        };
        // Purges up to the snapshots that an earlier poll has taken.
        let groups = host.router().groups();
        let purged = groups.iter().filter_map(|it| Some((it, purgeable(host, it, reason, &old)?)));
        let purged: Vec<_> = purged.collect();
        if poll.is_multiple_of(POLLS_PER_AGE) {
            old = groups.iter().map(|it| (it.id(), it.status().applied)).collect();
        }
        if reason != LogPurgeReason::Count || probe::buggify!(SnapshotTaken) {
            for group in &groups {
                group.compact().await;
            }
        }
        let is_due = !purged.is_empty() || is_full || poll == POLLS_PER_FLUSH;
        if !is_due || probe::buggify!(FlushSkipped) {
            continue;
        }
        if probe::mutant!(PurgeAhead) {
            for (group, upto) in purged {
                group.purge(upto).await;
            }
            continue;
        }
        let durable = match host.flush().await {
            Ok(durable) => durable,
            Err(error) => {
                tracing::warn!(error, "flushing rows failed; log not purged");
                continue;
            }
        };
        for (group, upto) in purged {
            if let Some(durable) = durable.get(&group.id()) {
                group.purge(upto.min(*durable)).await;
            }
        }
    }
}

/// Up to where the log of a group is to be purged, if any further.
fn purgeable(
    host: &ShardHost,
    group: &RaftGroup,
    reason: LogPurgeReason,
    old: &BTreeMap<GroupId, u64>,
) -> Option<u64> {
    let (parts, status) = (&host.0, group.status());
    let is_up = |member: &RaftMember| !parts.router.is_down(NodeId(member.node));
    let has_room =
        !parts.disk.is_full() && parts.appender.bytes() / CATCH_UP_FACTOR < parts.log_bytes_max;
    let mut needed = group.catching_up();
    needed.retain(|it| has_room && is_up(&it.0));
    let followers = status.matched.iter().filter(|it| it.1 >= status.purged);
    let held =
        || parts.log_holds.purgeable(&parts.router.metadata(), group.id(), group.context().now());
    let upto = match reason {
        LogPurgeReason::Count => {
            // A snapshot of many shards is expensive, so a shared log is retained for a member that is down.
            needed.extend(followers.filter(|_| has_room && is_shared(group.id())));
            group.can_trim()?.min(held())
        }
        LogPurgeReason::Age => {
            needed.extend(followers);
            // Only the leader knows what a member lacks, and any voter may lead when that one returns.
            let upto = if status.voters.iter().all(is_up) { group.can_forget() } else { None };
            upto?.min(*old.get(&group.id())?).min(held())
        }
        LogPurgeReason::FullDisk => {
            // A member whose disk or link hangs counts as up, and would keep this disk full.
            let old = old.get(&group.id()).copied().unwrap_or(0);
            needed.extend(followers.filter(|it| is_up(&it.0) && it.1 >= old));
            group.can_forget()?
        }
        LogPurgeReason::Size => group.can_forget()?,
    };
    Some(needed.iter().map(|it| it.1).fold(upto, u64::min)).filter(|it| *it > status.purged)
}
