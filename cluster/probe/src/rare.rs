//! Rare states: a check that never met them proves nothing about them.

use crate::named::named;

named! {
    /// A state that many seeds together have to reach.
    pub enum Rare {
        /// A leader has lost touch with its quorum, and kept what it was to propose.
        QuorumLost,
        /// A leader stepped down because no other member answered it.
        Forsaken,
        /// A record was refused by the fence.
        FenceRefused,
        /// A copy that began had to apply again what its log holds.
        AppliedAgain,
        /// A snapshot was installed.
        SnapshotInstalled,
        /// A snapshot was interrupted on its way.
        SnapshotInterrupted,
        /// A member found that its log lacked what it had acknowledged.
        TailLost,
        /// Entries that a former leader had left were cut.
        ConflictCut,
        /// A leader began in the middle of a change of members.
        JointInherited,
        /// Members changed while entries were on their way.
        MembersChangedUnderLoad,
        /// An election was called because a node had fallen silent.
        ElectionCalled,
        /// Leadership was handed to the member that comes first.
        HandedOver,
        /// A member led whose node was to begin another life of it.
        LeaderSuperseded,
        /// Most clocks contradicted the one of a node.
        ClockWrong,
        /// A node that ends gave a shard to another member than the first: that one lacked something.
        OtherHeir,
        /// A record that the disk had not finished was cut.
        TornTailCut,
        /// A rotten byte was found in the log.
        RottenByteFound,
        /// An old segment was removed.
        SegmentRemoved,
        /// An entry was read from its segment.
        EntryReadBack,
        /// A replica that had lost data rejoined under a new member id.
        LifeBegun,
        /// A copy had rows only up to before where its log begins.
        RowsLost,
        /// A copy left where its shard had gone elsewhere.
        CopyGone,
        /// A disk was hurt, or lost, after one had been and everything had mended.
        HurtAgain,
        /// A node whose disk was lost came back empty.
        WipedNodeReturned,
        /// No node was on.
        AllNodesOff,
        /// A leader lost power while entries were on their way.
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
        /// Two copies had applied the same, and were compared row by row.
        CopiesCompared,
        /// A leader stood still.
        LeaderPaused,
        /// A client was answered that the outcome of its command is unknown.
        UnknownReported,
        /// A life of a shard ended while commands were under way.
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
        /// An envelope came that had been handled.
        EnvelopeRepeated,
        /// Envelopes had gone where their receiver was not led, and were sent again.
        EnvelopeRedirected,
        /// An envelope came before the one it follows, or when too many waited.
        EnvelopeEarly,
        /// A message became a dead letter.
        LetterDied,
        /// A sender was notified that its message was refused.
        RefusalReturned,
        /// A shard had too much to do and refused a command.
        QueueFull,
        /// A shard had sent too much that was not acknowledged, and refused a command (back-pressure).
        OutboxFull,
        /// A message waited until the outbox was shorter.
        Postponed,
        /// A message was let through although what its handler sent had no room.
        LetThrough,
        /// An entity was put out of memory.
        PutOut,
        /// A handler was unwound, and ran again when its row had come.
        RanAgain,
        /// An entity panicked too often.
        Quarantined,
        /// A wake-up was handled.
        WokenUp,
        /// A command was refused because the disk was nearly full.
        StorageFullReported,
        /// A reader went on where it was after something had been missed.
        ReaderResumed,
        /// A reader did not keep up and was left behind.
        ReaderLeftBehind,
        /// A frame came before the one it follows.
        FrameEarly,
        /// A session of a follower was broken.
        SessionLost,
        /// Readers were notified that a shard has long been silent.
        SilenceReported,
        /// A shard on its way to a node that was lost was sent somewhere else.
        MoveLost,
        /// A change of members went on without one that was not ready.
        MembersChangedInPart,
        /// A client was sent away by a node that no other one answered.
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
        /// A connection was ended because its node did not hear of what it follows.
        SilentSocketEnded,
        /// A connection was ended because its token proves nothing any more.
        RevokedSocketEnded,
        /// A request was sent on to the present leader.
        Redirected,
        /// A request waited for a shard that was being opened.
        OpeningAwaited,
        /// A request without a leader heard of a new one before it was time to try again.
        WokenByNews,
        /// A node fell silent while a request waited for its answer.
        FellWhileAsked,
        /// An inbox was full.
        InboxFull,
        /// A request was not settled in time.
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
    }
}
