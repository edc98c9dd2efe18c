//! Port of transactions. The crate `fdb-client` has the real database behind it, and [`crate::model`] a simulated one.

use std::time::Duration;

use bytes::Bytes;
use entity::transaction::Range;
use futures::future::BoxFuture;

/// A key and its value.
pub type FdbRow = (Bytes, Bytes);

/// A database.
pub trait FdbDatabasePort: Send + Sync {
    /// Begins a transaction. It reads at a version that has all commits from before its first read. After
    /// `timeout`, which includes the wait for that version, all its calls fail with [`FdbErrorCode::TIMED_OUT`].
    ///
    /// # Errors
    ///
    /// When the client is shutting down.
    fn begin(
        &self,
        priority: ReadVersionPriority,
        timeout: Duration,
    ) -> Result<Box<dyn FdbTransactionPort>, FdbErrorCode>;
}

/// The order in which a loaded database gives out read versions.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum ReadVersionPriority {
    /// For requests.
    Default,
    /// For scans. It is throttled first, and may be cut off while a machine of the database is down.
    Batch,
}

/// A transaction. One that is dropped during its commit may still take effect.
pub trait FdbTransactionPort: Send + Sync {
    /// Reads the first rows of a range: about `bytes` at most, and maybe fewer than there are.
    fn read(
        &self,
        range: &Range,
        bytes: usize,
        isolation: ReadIsolation,
    ) -> BoxFuture<'_, Result<FdbRangePage, FdbErrorCode>>;

    /// Applies mutations in order, unless a key that was read has changed. Others conflict with it only if they have
    /// read `guard`: conflict ranges for all keys would triple their share of the limit of a transaction.
    fn commit(
        self: Box<Self>,
        mutations: Vec<FdbMutation>,
        guard: Vec<u8>,
    ) -> BoxFuture<'static, Result<(), FdbErrorCode>>;
}

/// Whether a read makes the commit conflict with later writes.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum ReadIsolation {
    /// It conflicts with them.
    Serializable,
    /// It adds no conflict range.
    Snapshot,
}

/// The beginning of a range.
#[derive(Clone, Debug, Default)]
pub struct FdbRangePage {
    /// In the requested order.
    pub rows: Vec<FdbRow>,
    /// Whether rows may follow.
    pub has_more: bool,
}

#[derive(Clone, Debug)]
pub enum FdbMutation {
    Set(Vec<u8>, Vec<u8>),
    Clear(Vec<u8>),
    /// Removes a half-open range of keys.
    ClearRange(Vec<u8>, Vec<u8>),
}

/// An error code of `FoundationDB`, or a negative one of ours.
#[derive(Clone, Copy, Debug, Eq, PartialEq, thiserror::Error)]
#[error("{} (error {})", self.meaning(), self.0)]
pub struct FdbErrorCode(pub i32);

impl FdbErrorCode {
    /// A value was not written by roost.
    pub const MALFORMED: Self = Self(-1);
    /// The prefix is not that of this cluster.
    pub const FOREIGN: Self = Self(-2);
    /// `transaction_too_old`
    pub const TOO_OLD: Self = Self(1007);
    /// `not_committed`
    pub const CONFLICT: Self = Self(1020);
    /// `commit_unknown_result`: committed or not, and no longer under way.
    pub const UNKNOWN_RESULT: Self = Self(1021);
    /// `transaction_timed_out`: a commit may still land.
    pub const TIMED_OUT: Self = Self(1031);
    /// `database_locked`
    pub const LOCKED: Self = Self(1038);
    /// `cluster_version_changed`: the database was upgraded, and a commit may have landed.
    pub const UPGRADED: Self = Self(1039);
    /// `batch_transaction_throttled`
    pub const BATCH_THROTTLED: Self = Self(1051);
    /// `transaction_rejected_range_locked`
    pub const RANGE_LOCKED: Self = Self(1242);
    /// The errors of a database that is overloaded or behind.
    pub const THROTTLED: [Self; 8] = [
        Self(1009),
        Self(1037),
        Self(1042),
        Self::BATCH_THROTTLED,
        Self(1078),
        Self(1213),
        Self(1223),
        Self(1235),
    ];
    /// A transaction, a key or a value is too large.
    pub const TOO_LARGE: [Self; 3] = [Self(2101), Self(2102), Self(2103)];

    /// Whether a commit with this error has had no effect, and will have none. An unlisted code may mean anything.
    pub(crate) fn is_without_effect(self) -> bool {
        let refused = [Self::TOO_OLD, Self::CONFLICT, Self::LOCKED, Self::RANGE_LOCKED];
        [&refused[..], &Self::THROTTLED, &Self::TOO_LARGE].iter().any(|it| it.contains(&self))
    }

    fn meaning(self) -> &'static str {
        match self {
            Self::MALFORMED => "FoundationDB has a value that roost has not written",
            Self::FOREIGN => "the prefix in FoundationDB is not that of this cluster",
            Self::TIMED_OUT => "FoundationDB does not answer",
            Self::LOCKED | Self::RANGE_LOCKED => "FoundationDB is locked",
            _ if Self::THROTTLED.contains(&self) => "FoundationDB is overloaded",
            _ => "a transaction of FoundationDB has failed",
        }
    }
}
