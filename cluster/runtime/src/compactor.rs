//! Log compaction: flushes rows to the engine, then purges the log below them.

use std::time::Duration;

use cluster::sharing::is_shared;
use cluster::transport::NodeId;
use raft::group::Group;

use crate::host::Host;

/// Poll interval for log compaction. Both a flush and a purge take a while.
const PERIOD: Duration = Duration::from_secs(5);

/// The log grows to so many times its usual limit for a member that catches up from a snapshot. Without the entries behind
/// that it would need the next snapshot, and so on.
const CATCH_UP_FACTOR: u64 = 32;

/// Trims the log of each group, as long as the node lives, and acts when the log of the node is too long
/// all the same. Groups that hardly anything is written to forget then as well: one of them could keep
/// old segments for ever. A member that is behind by more than what is left gets a snapshot, and so does
/// a backup.
pub(crate) async fn keep_short(host: &Host) {
    let context = host.router().peers().context();
    loop {
        context.sleep(probe::knob!(CompactionPeriod, PERIOD)).await;
        let is_long = host.is_log_long() || probe::buggify!(LogForgotten);
        let groups = host.router().groups();
        if is_long || probe::buggify!(SnapshotTaken) {
            for group in &groups {
                group.compact().await;
            }
        }
        let purged = groups.iter().filter_map(|it| Some((it, purgeable(host, it, is_long)?)));
        let purged: Vec<_> = purged.collect();
        if purged.is_empty() || probe::buggify!(FlushSkipped) {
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
fn purgeable(host: &Host, group: &Group, is_long: bool) -> Option<u64> {
    let (parts, status) = (&host.0, group.status());
    let mut needed = group.catching_up();
    let has_room =
        !parts.disk.is_full() && parts.appender.bytes() / CATCH_UP_FACTOR < parts.log_bytes_max;
    needed.retain(|it| has_room && !parts.router.is_down(NodeId(it.0.node)));
    let upto = if is_long {
        group.can_forget()?
    } else {
        // The snapshot of many shards is dear, so their log waits for a member that is away.
        needed.extend(
            status
                .matched
                .iter()
                .filter(|it| has_room && is_shared(group.id()) && it.1 >= status.purged),
        );
        group.can_trim()?.min(parts.log_holds.purgeable(
            &parts.router.roster(),
            group.id(),
            group.context().now(),
        ))
    };
    Some(needed.iter().map(|it| it.1).fold(upto, u64::min)).filter(|it| *it > status.purged)
}
