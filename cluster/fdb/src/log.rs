//! Log of a shard, for backups. Commits write it only while a backup holds it.
//!
//! No transaction lives long enough to read a shard. So a backup holds the log, and reads the rows page by page; the records
//! since the hold bring all of them to one moment.

use bytes::Bytes;
use cluster::backup::LogPosition;
use cluster::record::Record;
use cluster::slots::ShardId;
use entity::Time;
use entity::transaction::{Range, ScanOrder};

use crate::layout::{BackupHold, ShardKeys, in_parts, prefixed};
use crate::port::{FdbErrorCode, FdbMutation, FdbRow, ReadIsolation};
use crate::store::{Fdb, PAGE_BYTES, join, read_all, read_head, rest};

/// Bytes of the number of a part, at the end of its key.
const NUMBER_BYTES: usize = 2;

impl Fdb {
    /// Retains the records after an index for a target, until a time; `u64::MAX` ends the hold. Returns a position
    /// after which all records are in the log.
    ///
    /// # Errors
    ///
    /// The last error, after ten seconds of attempts.
    pub async fn hold(
        &self,
        shard: ShardId,
        target: &str,
        read: u64,
        until: Time,
    ) -> Result<LogPosition, FdbErrorCode> {
        let (keys, mut retry) = (self.keys(shard), self.retry());
        loop {
            let attempt = async {
                // It reads nothing, or it would conflict with every commit of a busy shard.
                let set = FdbMutation::Set(keys.hold(target), BackupHold { read, until }.encode());
                self.begin()?.commit(vec![set], keys.hold(target)).await?;
                self.position(shard).await
            };
            match attempt.await {
                Ok(position) => return Ok(position),
                Err(error) => retry.pause(error).await?,
            }
        }
    }

    /// A batch of the sealed records after a position, and the position after them; none if the log does not reach back
    /// so far.
    pub async fn records(
        &self,
        shard: ShardId,
        after: LogPosition,
    ) -> Result<Option<(Vec<Bytes>, LogPosition)>, FdbErrorCode> {
        let (keys, transaction) = (self.keys(shard), self.begin()?);
        let last = read_head(&*transaction, &keys, ReadIsolation::Snapshot).await?.0.position.index;
        if last <= after.index {
            return Ok(Some((Vec::new(), after)));
        }
        let (from, to) = (keys.log(after.index + 1), keys.log(last + 1));
        let range = Range { from, to, order: ScanOrder::Up, limit: usize::MAX };
        let mut parts = transaction.read(&range, PAGE_BYTES, ReadIsolation::Snapshot).await?.rows;
        // The page may end within a record.
        let open = parts.last().map_or(&range.from[..], entry);
        let open = Range { to: prefixed(open.to_vec()).to, ..rest(&range, &parts) };
        parts.extend(read_all(&*transaction, &open, ReadIsolation::Snapshot).await?);
        if parts.first().is_none_or(|it| entry(it) != range.from) {
            return Ok(None);
        }
        let sealed = sealed(&parts);
        let newest =
            sealed.last().and_then(|it| Record::decode(it).ok()).ok_or(FdbErrorCode::MALFORMED)?;
        let index = after.index + sealed.len() as u64;
        Ok(Some((sealed, LogPosition { index, fence: newest.fence, time: newest.time })))
    }
}

fn entry(part: &FdbRow) -> &[u8] {
    &part.0[..part.0.len() - NUMBER_BYTES]
}

/// The records of some parts.
pub(crate) fn sealed(parts: &[FdbRow]) -> Vec<Bytes> {
    parts.chunk_by(|one, other| entry(one) == entry(other)).map(join).collect()
}

/// Removes expired holds, and the records that no other hold needs. Returns whether a hold is left.
pub(crate) fn trim(
    keys: &ShardKeys,
    holds: Vec<(Bytes, BackupHold)>,
    now: Time,
) -> (Vec<FdbMutation>, bool) {
    if holds.is_empty() {
        return (Vec::new(), false);
    }
    let (live, over): (Vec<_>, Vec<_>) =
        holds.into_iter().partition(|it| it.1.until > now && it.1.read < u64::MAX);
    let kept = live.iter().map(|it| it.1.read + 1).min().unwrap_or(u64::MAX);
    let over = over.into_iter().map(|it| FdbMutation::Clear(it.0.into()));
    (over.chain([FdbMutation::ClearRange(keys.log(0), keys.log(kept))]).collect(), !live.is_empty())
}

/// Adds records from an index on, replacing any that an earlier activation has left there.
pub(crate) fn append(keys: &ShardKeys, first: u64, records: &[&Record], to: &mut Vec<FdbMutation>) {
    to.push(FdbMutation::ClearRange(keys.log(first), keys.log(u64::MAX)));
    for (index, record) in (first..).zip(records) {
        to.extend(in_parts(&keys.log(index), &record.encode()));
    }
}
