//! Log compaction: flushes rows to the engine, then purges the log below them.

use std::time::Duration;

use cluster::slots::ShardId;
use raft::group::Group;

use crate::host::Host;

/// Poll interval for log compaction. Both a flush and a purge take a while.
const PERIOD: Duration = Duration::from_secs(5);

/// Trims the log of each group, as long as the node lives, and acts when the log of the node is too long
/// all the same. Groups that hardly anything is written to forget then as well: one of them could keep
/// old segments for ever. A member that is behind by more than what is left gets a snapshot, and so does
/// a backup.
pub(crate) async fn keep_short(host: &Host) {
    let context = host.router().peers().context();
    loop {
        context.sleep(probe::knob!(CompactionPeriod, PERIOD)).await;
        let is_long = host.is_log_long() || probe::buggify!(LogForgotten);
        let groups = host.router().all_hosted().into_values().filter_map(|it| it.group);
        let groups: Vec<_> = groups.collect();
        if is_long || probe::buggify!(SnapshotTaken) {
            for group in &groups {
                group.compact().await;
            }
        }
        let trim = |group: &Group| {
            let read = host.0.log_holds.purgeable(ShardId(group.id()), context.now());
            Some(group.can_trim()?.min(read)).filter(|it| *it > group.status().purged)
        };
        let upto = |group: &Group| if is_long { group.can_forget() } else { trim(group) };
        let purged = groups.iter().filter_map(|group| Some((group, upto(group)?)));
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
