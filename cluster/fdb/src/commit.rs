//! Claims and commits. Each is one transaction that reads the fence and writes it, so of several attempts at most one
//! takes effect, however late it lands.

use cluster::backup::LogPosition;
use cluster::ledger::LedgerCompletion;
use cluster::record::{Fence, Record};
use cluster::slots::ShardId;
use futures::future::try_join;
use tokio::time::Instant;

use crate::layout::{FdbShardHead, ShardKeys};
use crate::log;
use crate::port::{FdbErrorCode, FdbMutation, ReadIsolation};
use crate::store::{Fdb, read_head};

/// Records are committed together up to this many bytes. A larger one is committed alone.
pub(crate) const BATCH_BYTES: usize = 1_000_000;

/// The attempts at committing some records.
struct CommitAttempts<'a> {
    fdb: &'a Fdb,
    keys: ShardKeys,
    records: &'a [Record],
    /// Whether an attempt may have committed them, or still may.
    is_in_doubt: bool,
    /// Whether the log has them already: a large record does not fit into one transaction twice.
    is_logged: bool,
}

impl Fdb {
    /// Begins the next activation of a shard. `token` is random.
    ///
    /// # Errors
    ///
    /// The last error, after ten seconds of attempts.
    pub async fn claim(&self, shard: ShardId, token: u64) -> Result<LogPosition, FdbErrorCode> {
        self.seed_jitter(token);
        let (keys, mut retry) = (self.keys(shard), self.retry());
        loop {
            let attempt = async {
                let transaction = self.begin()?;
                let read = read_head(&*transaction, &keys, ReadIsolation::Serializable);
                let ((head, _), ()) = try_join(read, self.check_identity(&*transaction)).await?;
                if head.token == token && head.position.fence.activation > 0 {
                    return Ok(head.position);
                }
                let fence = Fence { activation: head.position.fence.activation + 1, sequence: 0 };
                let head = FdbShardHead { position: LogPosition { fence, ..head.position }, token };
                transaction
                    .commit(vec![FdbMutation::Set(keys.head(), head.encode())], keys.head())
                    .await?;
                Ok(head.position)
            };
            match attempt.await {
                Ok(position) => return Ok(position),
                Err(error) => retry.pause(error).await?,
            }
        }
    }

    /// Commits records for as long as each directly follows the last. Returns the completion of each.
    pub async fn commit(&self, shard: ShardId, records: &[Record]) -> Vec<LedgerCompletion> {
        let (keys, mut retry) = (self.keys(shard), self.retry());
        let mut commit =
            CommitAttempts { fdb: self, keys, records, is_in_doubt: false, is_logged: false };
        loop {
            match commit.attempt().await {
                Ok(Some(ends)) => return ends,
                Ok(None) => {}
                Err(error) if retry.pause(error).await.is_ok() => {}
                Err(error) => {
                    tracing::warn!(shard = shard.0, %error, is_in_doubt = commit.is_in_doubt, "commit given up");
                    return records.iter().map(|it| commit.failed(it.fence)).collect();
                }
            }
        }
    }
}

impl CommitAttempts<'_> {
    /// Returns none if it has only written the log.
    async fn attempt(&mut self) -> Result<Option<Vec<LedgerCompletion>>, FdbErrorCode> {
        let (began, transaction, keys) = (Instant::now(), self.fdb.begin()?, &self.keys);
        let isolation = if probe::mutant!(FenceReadAsSnapshot) {
            ReadIsolation::Snapshot
        } else {
            ReadIsolation::Serializable
        };
        let (mut head, holds) = read_head(&*transaction, keys, isolation).await?;
        let before = head.position.index;
        let ends: Vec<_> =
            self.records.iter().map(|it| self.judge(it, &mut head.position)).collect();
        let accepted: Vec<_> =
            ends.iter().zip(self.records).filter(|it| it.0.1).map(|it| it.1).collect();
        let ends = ends.into_iter().map(|it| it.0).collect();
        if accepted.is_empty() {
            return Ok(Some(ends));
        }

        let (mut mutations, is_held) = log::trim(keys, holds, head.position.time);
        if is_held && !self.is_logged {
            log::append(keys, before + 1, &accepted, &mut mutations);
            if accepted[0].bytes() > BATCH_BYTES {
                transaction.commit(mutations, keys.log(before + 1)).await?;
                self.is_logged = true;
                return Ok(None);
            }
        }
        accepted.iter().flat_map(|it| &it.writes).for_each(|it| keys.write(it, &mut mutations));
        mutations.push(FdbMutation::Set(keys.head(), head.encode()));
        let committed = transaction.commit(mutations, keys.head()).await;
        self.is_in_doubt |= committed.is_err_and(|it| !it.is_without_effect());
        committed?;
        self.fdb.note(|it| {
            (it.commits, it.commit_time) = (it.commits + 1, it.commit_time + began.elapsed());
        });
        Ok(Some(ends))
    }

    /// Decides the outcome of a record, and whether this attempt has to write it. If so, it advances the position.
    fn judge(&self, record: &Record, at: &mut LogPosition) -> (LedgerCompletion, bool) {
        let Record { fence, time, .. } = *record;
        let is_ours = fence.activation == at.fence.activation;
        let is_next = is_ours && fence.sequence == at.fence.sequence + 1 && time > at.time;
        if is_next {
            *at = LogPosition { index: at.index + 1, fence, time };
        }
        let has_landed = self.is_in_doubt && is_ours && fence.sequence <= at.fence.sequence;
        (
            if is_next || has_landed {
                LedgerCompletion::Committed { fence }
            } else {
                self.failed(fence)
            },
            is_next,
        )
    }

    fn failed(&self, fence: Fence) -> LedgerCompletion {
        if self.is_in_doubt && !probe::mutant!(DoubtCountedAsLost) {
            LedgerCompletion::Unknown { fence }
        } else {
            LedgerCompletion::Lost { fence }
        }
    }
}
