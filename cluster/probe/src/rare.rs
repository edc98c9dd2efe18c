//! Rare states, whose coverage simulations count: a run that never reaches one proves nothing about it.

use crate::named::named;

named! {
    /// A state that many seeds together have to reach.
    pub enum Rare {
        /// A leader has lost contact with its quorum, and kept its pending proposals.
        QuorumLost,
        /// A leader stepped down because no other member answered it.
        Forsaken,
        /// A record was refused by the fence.
        FenceRefused,
        /// A replica that started had to apply entries of its log again.
        AppliedAgain,
        /// A snapshot was installed.
        SnapshotInstalled,
        /// A snapshot was interrupted on its way.
        SnapshotInterrupted,
        /// A member found that its log lacked what it had acknowledged.
        TailLost,
        /// Conflicting entries of a former leader were truncated.
        ConflictCut,
        /// A leader began in the middle of a change of members.
        JointInherited,
        /// Members changed while entries were in flight.
        MembersChangedUnderLoad,
        /// An election was called because a node had fallen silent.
        ElectionCalled,
        /// Leadership was transferred to the preferred member.
        HandedOver,
        /// A member led although its node had been assigned a newer member id.
        LeaderSuperseded,
        /// Most clocks contradicted the one of a node.
        ClockWrong,
        /// Leadership went to another successor than the first, because that one lagged.
        OtherHeir,
        /// A torn write at the tail of the log was truncated.
        TornTailCut,
        /// A corrupt byte was found in the log.
        RottenByteFound,
        /// An old segment was removed.
        SegmentRemoved,
        /// An entry was read from its segment.
        EntryReadBack,
        /// A replica that had lost data rejoined under a new member id.
        LifeBegun,
        /// The rows of a replica ended before the start of its log.
        RowsLost,
        /// A replica was removed after its shard had moved elsewhere.
        CopyGone,
        /// A disk was damaged or lost after the cluster had recovered from an earlier one.
        HurtAgain,
        /// A node whose disk was lost came back empty.
        WipedNodeReturned,
        /// All nodes were down.
        AllNodesOff,
        /// A leader lost power while entries were in flight.
        LeaderKilledUnderLoad,
        /// An fsync failed, and the node ended.
        SyncFailed,
        /// The log of a node did not fit on its disk any more.
        LogFull,
        /// The rows of a node could not be made durable.
        FlushFailed,
        /// Rows that were committed did not fit on the disk of a node.
        RowsFull,
        /// Two members of a group believed at the same time that they lead it.
        TwoLeaders,
        /// Two replicas had applied the same entries, and were compared row by row.
        CopiesCompared,
        /// A leader was paused.
        LeaderPaused,
        /// A client was answered that the outcome of its command is unknown.
        UnknownReported,
        /// An activation of a shard ended while commands were in flight.
        LifeEndedUnderLoad,
        /// A shard was lost while it was being taken over.
        LostWhileLoading,
        /// Taking over took more than one page.
        LoadedInPages,
        /// A repeat of a command got the reply of the first one.
        TwinAnswered,
        /// A repeat under an `Idempotency-Key` got the reply of the first one.
        KeyAnswered,
        /// A repeat came when its reply was forgotten.
        TwinTooLate,
        /// An envelope was sent again.
        EnvelopeResent,
        /// An envelope arrived that had already been handled.
        EnvelopeRepeated,
        /// Envelopes had gone to a former leader, and were resent.
        EnvelopeRedirected,
        /// An envelope arrived out of order, or beyond the window.
        EnvelopeEarly,
        /// A message became a dead letter.
        LetterDied,
        /// A sender was notified that its message was refused.
        RefusalReturned,
        /// A shard's queue was full, and it refused a command.
        QueueFull,
        /// A shard had sent too much that was not acknowledged, and refused a command (back-pressure).
        OutboxFull,
        /// A message waited until the outbox was shorter.
        Postponed,
        /// A message was handled although the outbox was full.
        LetThrough,
        /// An entity was evicted from memory.
        PutOut,
        /// A handler was unwound, and ran again when its row had come.
        RanAgain,
        /// An entity panicked too often.
        Quarantined,
        /// A wake-up was handled.
        WokenUp,
        /// A command was refused because the disk was nearly full.
        StorageFullReported,
        /// A reader resumed at its offset after missing items.
        ReaderResumed,
        /// A reader did not keep up and was left behind.
        ReaderLeftBehind,
        /// A frame arrived out of order.
        FrameEarly,
        /// A session of a follower was broken.
        SessionLost,
        /// Readers were notified that a shard has long been silent.
        SilenceReported,
        /// A shard on its way to a node that was lost was sent somewhere else.
        MoveLost,
        /// A change of members went on without one that was not ready.
        MembersChangedInPart,
        /// An isolated node sent a client away.
        AloneReported,
        /// An answer came from the cache.
        CachedAnswerServed,
        /// A caller waited for an answer that another one had asked for.
        AnswerAwaited,
        /// A cached answer was not used, because its shard was silent.
        KeptAnswerDistrusted,
        /// A client reconnected and missed nothing.
        SocketRecovered,
        /// A client reconnected and was notified of a gap.
        SocketGapReported,
        /// A connection was ended because its client did not read.
        SlowSocketCut,
        /// A connection was closed because its node had lost contact with a subscribed shard.
        SilentSocketEnded,
        /// A connection was closed because its token is no longer valid.
        RevokedSocketEnded,
        /// Topics with the same items have shared a rendering.
        TopicsGrouped,
        /// A topic has paused after a push.
        TopicPaused,
        /// A request was redirected to the current leader.
        Redirected,
        /// A request waited for a shard that was being opened.
        OpeningAwaited,
        /// A request without a leader heard of a new one before it was time to try again.
        WokenByNews,
        /// A node fell silent while a request waited for its answer.
        FellWhileAsked,
        /// An inbox was full.
        InboxFull,
        /// A request timed out.
        TimeUp,
        /// A shard was assigned to other nodes.
        ShardMoved,
        /// A leader ended in the middle of a change of members.
        MoveInterrupted,
        /// Others took the place of a node that had been silent for long.
        NodeReplaced,
        /// A drained node was found empty.
        NodeDrained,
        /// A drain was refused because another one was under way.
        SecondDrainRefused,
        /// A node lost power while it was drained and still held shards.
        DrainingNodeKilled,
        /// A node that had been removed was started again.
        RemovedNodeReturned,
        /// A shard has handed slots over to a new one.
        SlotsHandedOver,
        /// A message has come to a shard that had handed its receiver over.
        MessageForwarded,
        /// An idle group has stopped its heartbeats.
        GroupQuiesced,
        /// A node was found dead by its closed port.
        PortClosed,
        /// A replica has answered a query.
        ReplicaAnswered,
        /// An entry holds several records of shards.
        EntryShared,
        /// A shard has migrated to another group.
        ShardMigrated,
        /// A new leader has gone on with a migration.
        MigrationResumed,
        /// A replica has answered a strong read.
        ReadLocally,
        /// Several strong reads have shared a catch-up.
        CatchUpShared,
        /// The indexer knew from its cache that a related table is empty.
        EmptyTableCached,
        /// The indexer has skipped entries that hold no record of its shard.
        IndexerSkipped,
        /// One scan of a table of blocks or mutes has answered for all users of a query.
        BlocksScanned,
    }
}
