//! Knobs: limits and timeouts that a simulation may vary, and their ranges.

use std::ops::RangeInclusive;
use std::time::Duration;

use crate::named::named;

named! {
    /// A limit or a timeout of the program. No guarantee depends on its value.
    pub enum Knob {
        /// Bytes of a record that does not wait for others.
        EagerBytes,
        /// Time until an envelope is sent again, in microseconds.
        ResendAfter,
        /// Commands of a sender that are not acknowledged.
        SenderWindow,
        /// Idempotency keys that a new one sweeps out.
        SweptKeys,
        /// Panics before an entity is quarantined.
        PanicsMax,
        /// Items in one page of a stream.
        PageItems,
        /// Bytes of one page of a stream.
        PageBytes,
        /// Dead letters in one page.
        LettersPage,
        /// Events in one segment of the event log.
        SegmentEvents,
        /// Entries that are applied as one.
        ApplyEntries,
        /// Bytes of entries that are applied as one.
        ApplyBytes,
        /// Bytes of a part of a snapshot.
        PartBytes,
        /// Attempts to send one part of a snapshot.
        PartAttempts,
        /// Bytes of entries in one read.
        ReadBytes,
        /// Appends in flight to one member.
        AppendsInFlight,
        /// Shortest timeout of an append, in microseconds.
        AppendPatience,
        /// Pause of a leader without contact to its quorum, in microseconds.
        LeasePause,
        /// Writes in one batch of the log.
        BatchWrites,
        /// Bytes of one batch of the log.
        BatchBytes,
        /// Capacity of a shard's input queue.
        InboxItems,
        /// Inputs that are dequeued before the executor takes a step.
        TurnItems,
        /// Longest sleep of a shard, in microseconds.
        ShardSleep,
        /// Queued requests of other members.
        Questions,
        /// Poll interval for the health of the engine, in microseconds.
        RowsPeriod,
        /// Poll interval for whether a member has left, in microseconds.
        LeavePeriod,
        /// Pause before a shard begins another activation, in microseconds.
        LifePause,
        /// Poll interval for the members of a group, in microseconds.
        MembersPeriod,
        /// Entries that a learner may lack when it becomes a voter.
        LagMax,
        /// Timeout for the answer of the node that is to lead, in microseconds.
        HeirPatience,
        /// Time that the preferred leader must have been up, in microseconds.
        PreferAfter,
        /// How long records in flight have to commit before leadership is transferred, in microseconds.
        Drain,
        /// Poll interval for the placement of shards, in microseconds.
        PlacementPeriod,
        /// Heartbeat interval of a node, in microseconds.
        SignPeriod,
        /// Silence after which a node counts as down, in microseconds.
        SilenceMax,
        /// How long it is the turn of one member to call elections, in microseconds.
        Stagger,
        /// Pause between elections that a member calls, in microseconds.
        CallPause,
        /// Poll interval for log compaction, in microseconds.
        CompactionPeriod,
        /// TTL of a cached leader, in microseconds.
        BelievedFor,
        /// Timeout for one attempt of a request, in microseconds.
        AttemptPatience,
        /// Longest pause between two attempts, in microseconds.
        AttemptPause,
        /// How long requests wait for a shard to be opened, in microseconds.
        OpeningPatience,
        /// Poll interval of followers for missed changes, in microseconds.
        FollowPeriod,
        /// Pause before an unanswered request is retried, in microseconds.
        FollowRetry,
        /// Streams that are read at once because something was missed.
        FollowReads,
        /// Items that wait for one reader.
        ReaderItems,
        /// Frames that are buffered because an earlier one has not arrived.
        EarlyFrames,
        /// How long changes are batched, in microseconds.
        GatheredFor,
        /// Bytes of a frame.
        FrameBytes,
        /// Silence after which a node does not follow any more, in microseconds.
        FollowerSilence,
        /// How long a shard's change notifications are trusted to be complete, in microseconds.
        TrustedFor,
        /// Bytes of cached answers.
        CacheBytes,
        /// Rows that a split reads at once.
        SplitPageRows,
        /// How long a group keeps a shard that has left it, in microseconds.
        FormerKept,
        /// Pause before the first restart after a failure, in microseconds.
        BackOff,
        /// Strong reads in one period from which a node is busy.
        BusyReads,
        /// Members from which a topic pauses after a push.
        PauseMembers,
        /// Users of a query from which a table of blocks or mutes is scanned.
        ScanUsers,
    }
}

impl Knob {
    /// The range of values that a simulation may set.
    pub fn range(self) -> RangeInclusive<u64> {
        match self {
            Self::EagerBytes => 1..=64_000,
            Self::ResendAfter => 20_000..=2_000_000,
            Self::SenderWindow => 64..=16_384,
            Self::SweptKeys | Self::PanicsMax | Self::PartAttempts => 2..=5,
            Self::PageItems => 1..=1_000,
            Self::PageBytes | Self::FrameBytes => 64..=256_000,
            Self::LettersPage | Self::SegmentEvents | Self::SplitPageRows => 1..=100,
            Self::ApplyEntries | Self::AppendsInFlight | Self::EarlyFrames => 1..=256,
            Self::ApplyBytes | Self::ReadBytes | Self::PartBytes => 1..=1_000_000,
            Self::AppendPatience => 200_000..=2_000_000,
            Self::LeasePause | Self::LifePause | Self::BackOff => 1_000..=100_000,
            Self::BatchWrites | Self::Questions => 8..=8_192,
            Self::BatchBytes => 1_000..=8_000_000,
            Self::InboxItems => 4..=8_192,
            Self::TurnItems | Self::FollowReads | Self::LagMax | Self::ReaderItems => 1..=1_024,
            Self::ShardSleep | Self::HeirPatience | Self::Drain => 20_000..=500_000,
            Self::RowsPeriod | Self::FollowPeriod | Self::TrustedFor => 50_000..=1_000_000,
            Self::LeavePeriod | Self::CompactionPeriod | Self::FormerKept => 500_000..=10_000_000,
            Self::MembersPeriod => 100_000..=1_000_000,
            Self::PreferAfter => 200_000..=6_000_000,
            Self::PlacementPeriod => 200_000..=3_000_000,
            Self::SignPeriod => 50_000..=200_000,
            Self::SilenceMax => 600_000..=2_000_000,
            Self::Stagger | Self::CallPause => 40_000..=500_000,
            Self::BelievedFor | Self::AttemptPatience => 200_000..=4_000_000,
            Self::AttemptPause => 10_000..=1_000_000,
            Self::OpeningPatience => 1_000..=1_000_000,
            Self::FollowRetry => 5_000..=200_000,
            Self::GatheredFor => 1_000..=200_000,
            Self::FollowerSilence => 2_000_000..=10_000_000,
            Self::CacheBytes => 1_000..=64_000_000,
            Self::BusyReads | Self::PauseMembers | Self::ScanUsers => 1..=4,
        }
    }
}

/// A type that a knob can have.
pub trait KnobValue {
    /// Converts a number, which is in microseconds for a duration.
    fn of(number: u64) -> Self;
}

impl KnobValue for u32 {
    fn of(number: u64) -> Self {
        Self::try_from(number).unwrap_or(Self::MAX)
    }
}

impl KnobValue for u64 {
    fn of(number: u64) -> Self {
        number
    }
}

impl KnobValue for usize {
    fn of(number: u64) -> Self {
        Self::try_from(number).unwrap_or(Self::MAX)
    }
}

impl KnobValue for Duration {
    fn of(number: u64) -> Self {
        Self::from_micros(number)
    }
}
