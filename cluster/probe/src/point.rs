//! Fault injection points: places where a simulation can trigger legal but rare behaviour.

use crate::named::named;

named! {
    /// A fault injection point: makes a rare event more frequent. The program must stay correct whenever it
    /// fires.
    pub enum Point {
        /// A record is closed although it could take more.
        RecordEndsEarly,
        /// A record waits although it could be proposed.
        RecordWaits,
        /// Obsolete rows are removed at once, however few there are.
        RemovalsEager,
        /// The removal of obsolete rows is deferred.
        RemovalsLate,
        /// A row is not in memory.
        RowNotHere,
        /// Every evictable entity is evicted.
        MemoryShort,
        /// Committed rows stay in the overlay.
        OverlayKept,
        /// A request is refused as if the shard were overloaded.
        RequestRefused,
        /// An answer is lost on its way to the caller.
        AnswerLost,
        /// An envelope is dropped as it arrives.
        EnvelopeDropped,
        /// An envelope is sent twice.
        EnvelopeTwice,
        /// Envelopes are sent again at once.
        ResentSoon,
        /// Handled envelopes are not acknowledged.
        AckUnsent,
        /// An activation ends although this node still leads its group.
        LifeEnds,
        /// The executor takes a step before further inputs are dequeued.
        TurnEndsEarly,
        /// A barrier is asked for late.
        BarrierLate,
        /// A claim is made late.
        ClaimLate,
        /// A record is proposed late.
        ProposalLate,
        /// A record comes back as if the leader had lost touch with its quorum.
        ProposalReturned,
        /// Entries are applied one by one.
        AppliedSingly,
        /// An append arrives, and its answer does not.
        AppendAnswerLost,
        /// An append is sent twice.
        AppendTwice,
        /// A vote is not answered.
        VoteUnanswered,
        /// A part of a snapshot is sent twice.
        PartTwice,
        /// A partly received snapshot is dropped.
        SnapshotDropped,
        /// A snapshot is taken.
        SnapshotTaken,
        /// The log is purged as far as it can be.
        LogForgotten,
        /// Rows are not flushed.
        FlushSkipped,
        /// Few entries are read at once.
        ReadShort,
        /// A batch of the log has one write.
        BatchOfOne,
        /// A segment of the log is closed early.
        SegmentEndsEarly,
        /// Entries of the log are not kept in memory.
        TailForgotten,
        /// Segments that are not needed stay.
        SegmentsKept,
        /// A request of another member is dropped.
        QuestionDropped,
        /// A request of another node is answered late.
        AnswerLate,
        /// A shard's input queue refuses an item.
        InboxRefuses,
        /// A node forgets the leader of a shard.
        LeaderForgotten,
        /// A request is sent to a node that does not lead.
        WrongNodeAsked,
        /// Queries to one shard go to the local replica.
        SingleShardReadLocally,
        /// The members of a group are not reported.
        MembersUnsaid,
        /// A check of the members of a group is skipped.
        MembershipSkipped,
        /// A check of the placement of shards is skipped.
        PlacementSkipped,
        /// A live node counts as down for a moment.
        FalseAlarm,
        /// An election is called without need.
        ElectionCalled,
        /// Leadership is handed over without need.
        HandedOver,
        /// A change of the cluster is learned late.
        RosterLate,
        /// A frame is dropped.
        FrameDropped,
        /// A frame is sent twice.
        FrameTwice,
        /// A node that follows a shard is not answered.
        WatchUnanswered,
        /// A cached answer is evicted.
        KeptForgotten,
        /// A shard's change notifications are not trusted to be complete.
        Distrusted,
        /// The history of a channel is read late.
        PastLate,
        /// A client is asked to subscribe to a channel again.
        FollowedAgain,
        /// A connection is closed as if its send queue were full.
        SocketCut,
        /// A handler runs detached, and takes some time.
        HandlerSlow,
        /// Strong reads learn late that their replica has caught up.
        CatchUpLate,
        /// Topics that have items wait before they form batches.
        DispatchLate,
        /// A batch of topics is rendered late.
        RenderingLate,
        /// A leader applies its entries after its followers.
        LeaderAppliesLate,
    }
}

impl Point {
    /// The point fires in at most one of this many cases, so that a hot path does not stall everything.
    pub fn rarity(self) -> u32 {
        match self {
            Self::LifeEnds => 256,
            Self::FalseAlarm | Self::SocketCut => 64,
            Self::ElectionCalled | Self::HandedOver => 32,
            Self::FollowedAgain => 16,
            Self::ProposalReturned | Self::RequestRefused | Self::SegmentEndsEarly => 8,
            Self::AnswerLost
            | Self::AppendAnswerLost
            | Self::AppendTwice
            | Self::HandlerSlow
            | Self::InboxRefuses
            | Self::LeaderAppliesLate
            | Self::QuestionDropped
            | Self::SnapshotDropped
            | Self::VoteUnanswered => 4,
            Self::AckUnsent
            | Self::AnswerLate
            | Self::AppliedSingly
            | Self::BarrierLate
            | Self::BatchOfOne
            | Self::CatchUpLate
            | Self::ClaimLate
            | Self::DispatchLate
            | Self::Distrusted
            | Self::EnvelopeDropped
            | Self::EnvelopeTwice
            | Self::FlushSkipped
            | Self::FrameDropped
            | Self::FrameTwice
            | Self::KeptForgotten
            | Self::LeaderForgotten
            | Self::LogForgotten
            | Self::MembersUnsaid
            | Self::MembershipSkipped
            | Self::MemoryShort
            | Self::OverlayKept
            | Self::PartTwice
            | Self::PastLate
            | Self::PlacementSkipped
            | Self::ProposalLate
            | Self::ReadShort
            | Self::RecordEndsEarly
            | Self::RecordWaits
            | Self::RemovalsEager
            | Self::RemovalsLate
            | Self::RenderingLate
            | Self::ResentSoon
            | Self::RosterLate
            | Self::RowNotHere
            | Self::SegmentsKept
            | Self::SingleShardReadLocally
            | Self::SnapshotTaken
            | Self::TailForgotten
            | Self::TurnEndsEarly
            | Self::WatchUnanswered
            | Self::WrongNodeAsked => 2,
        }
    }
}
