//! Log matching: two logs of a group that have an entry with the same index and leadership have the same entry, and the
//! same ones before it.
//!
//! For each index and leadership, the first log seen provides the entry's checksum and the leadership of its
//! predecessor. All other logs are compared with these, and the prefix follows by induction.

use std::collections::BTreeMap;

use bytes::Bytes;
use cluster::transport::NodeId;
use wal::GroupLog;

use super::laws::{TermAndLeader, leadership_of};
use crate::finding::{Finding, Oracle};

/// Entries of a log that are compared again in each check, in case its end was truncated and rewritten.
const AGAIN: u64 = 4;

/// Most bytes of a log that one check reads. The next check reads the rest.
const READ_BYTES_MAX: usize = 256 << 10;

/// Checks Raft's log matching property against the entries seen so far.
#[derive(Default)]
pub(super) struct LogMatching {
    links: BTreeMap<(u32, u64, TermAndLeader), LogLink>,
    /// Up to where the log of each node was compared.
    read: BTreeMap<(NodeId, u32), u64>,
}

/// An entry's checksum, and the leadership of its predecessor, if that was seen.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
struct LogLink {
    sum: u32,
    before: Option<TermAndLeader>,
}

impl LogMatching {
    /// Compares what is new in the log of a node.
    ///
    /// # Errors
    ///
    /// An entry that differs from that of another log, or follows another one.
    pub(super) fn read(&mut self, node: NodeId, group: u32, log: &GroupLog) -> Result<(), Finding> {
        let Some((first, last)) = log.first_index().zip(log.last_index()) else { return Ok(()) };
        let read = self.read.get(&(node, group)).copied().unwrap_or(0).min(last);
        let from = read.saturating_sub(AGAIN).max(first);
        // Unreadable entries are corruption, which is checked elsewhere.
        let entries = log.read(from..last + 1, READ_BYTES_MAX).unwrap_or_default();
        let mut before = None;
        for (index, bytes) in entries {
            let Some(leadership) = leadership_of(&bytes) else { return Ok(()) };
            self.compare((group, index, leadership), &bytes, before, node)?;
            before = Some(leadership);
            self.read.insert((node, group), index);
        }
        Ok(())
    }

    fn compare(
        &mut self,
        place: (u32, u64, TermAndLeader),
        bytes: &Bytes,
        before: Option<TermAndLeader>,
        node: NodeId,
    ) -> Result<(), Finding> {
        let link = LogLink { sum: crc32c::crc32c(bytes), before };
        let known = self.links.entry(place).or_insert(link);
        let is_same = known.sum == link.sum
            && known.before.zip(before).is_none_or(|(known, before)| known == before);
        known.before = known.before.or(before);
        Oracle::Raft.checks(is_same, || {
            format!("the log of node {} has {link:?} at {place:?}, another one {known:?}", node.0)
        })
    }
}
