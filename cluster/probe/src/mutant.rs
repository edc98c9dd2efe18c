//! Mutants: deliberate defects, each of which a simulation or a scripted test has to detect.

use crate::named::named;

named! {
    /// A deliberate defect. Those of replication come first, then those of one node, of shards, of subscriptions, and
    /// of placement.
    pub enum Mutant {
        /// An unanswered append counts as accepted: half of the voters are a quorum.
        SilenceCounted,
        /// An append counts as durable before its fsync has completed.
        SyncUnwaited,
        /// The mark of a snapshot is written before its rows.
        MarkBeforeRows,
        /// Installing a snapshot keeps the old rows that it does not overwrite.
        FormerRowsStay,
        /// Committed entries count as applied when a replica starts.
        CommittedTakenForApplied,
        /// The log is purged although the rows of its entries are not durable.
        PurgeAhead,
        /// Replicas take records of activations that are over.
        FenceUnchecked,
        /// The checksums of the log are not verified.
        ChecksumUnchecked,
        /// Corruption in the middle of the log truncates everything after it.
        DamageCut,
        /// A replica that has lost data keeps its member id.
        LifeKept,
        /// A replica that has lost the tail of its log votes at once, and is sent the tail again.
        LossForgiven,
        /// A log segment is deleted before the purge of its entries is durable.
        SegmentFreedEarly,
        /// A leader does not resend lost entries to a follower that it needs for its quorum.
        LostTailNotResent,
        /// A restarted replica forgets a longer log as soon as its owner misses one request.
        LongerLogForgotten,
        /// A replica that cannot be elected reports its whole log to a restarted one.
        LearnerReportsWholeLog,
        /// A replica that cannot be elected reports no log to a restarted one.
        LearnerReportsNoLog,
        /// The log check of a restarted replica goes on after the replica has been removed.
        LogCheckOutlivesReplica,
        /// A failed replica is replaced while its Raft instance is still running.
        ReplicaStopUnawaited,
        /// A replica that loses data twice gets the same new member id both times.
        MemberIdRepeated,
        /// A damaged replica of a shard that has moved away keeps asking for a member id.
        DamagedReplicaStays,
        /// A damaged replica gets no member id if its shard has moved away and back.
        ReassignedReplicaRefused,
        /// A replica of the meta group does not learn of a member id that it was given before a crash.
        MetaMemberIdUnlearned,
        /// A node publishes old cluster metadata while its replica of the meta group is rebuilt.
        RosterRewinds,
        /// An outgoing voter is not restarted if a crash has left its log but no rows.
        LogWithoutRowsIgnored,
        /// A learner that has never answered counts as caught up while the log is short.
        SilentLearnerPromoted,
        /// A membership change begins although no quorum of the new voters is up.
        NewVotersUnprobed,
        /// A node that answers probes but does not replicate counts for the quorum of new voters.
        StalledVoterCounted,
        /// A membership change begins before an interrupted one has been completed.
        JointConfigUnfinished,
        /// A membership change adds several voters at once.
        SeveralVotersReplaced,
        /// An append times out although its connection makes progress.
        AppendTimeoutFixed,
        /// A node follows a jump of its clock that no other node confirms.
        ClockJumpTrusted,
        /// A nearly full disk does not hasten the purge of the log.
        FullDiskKeepsLog,
        /// Recovery trusts cached log data whose sync has failed.
        FailedSyncTrusted,
        /// A leader keeps leading although its node has been assigned a newer member id.
        SupersededLeaderStays,
        /// The effects of a command that is refused stay.
        RefusalKept,
        /// A refusal is sent before the state that it saw has committed.
        RefusalEarly,
        /// Queries are answered from memory without confirming leadership.
        BarrierSkipped,
        /// An answer waits only for a record that was proposed before its request arrived.
        OldRecordConfirms,
        /// A query is answered before the commit of rows that it has read.
        QueryOvertakesRows,
        /// A record takes its time from the node's clock, even if that goes back.
        ClockBelieved,
        /// A new leader of a shard does not load the replies of its predecessor.
        RepliesForgotten,
        /// Replies are forgotten after a second.
        RepliesShortlived,
        /// Only the highest command number of a sender is remembered.
        HighestCounts,
        /// Replies under an `Idempotency-Key` are forgotten after a second.
        KeysShortlived,
        /// Envelopes are not stored with the effects that caused them.
        EnvelopesUnstored,
        /// An envelope is handled although one before it is missing.
        GapAccepted,
        /// An envelope is acknowledged before its handling has committed.
        AckEarly,
        /// An envelope that was lost is not sent again.
        ResendForgotten,
        /// An envelope is sent again with every turn, until it is acknowledged.
        ResendHasty,
        /// A full outbox lets no message through, however long it stays full.
        FullForEver,
        /// Commands are accepted at full speed, however far their messages lag behind.
        LagIgnored,
        /// An idle activation goes on after its term has ended.
        ActivationOutlastsTerm,
        /// An activation serves although another one has begun while it was loading.
        LoadUnconfirmed,
        /// A command waits for its id beyond its deadline.
        CommandIdWaitUnbounded,
        /// A request is sent again although the leader is still working on it.
        SlowRequestRepeated,
        /// A node that subscribes to a shard again trusts what it cached during its last subscription.
        CacheSessionReused,
        /// Subscribers are not told that their node has lost contact with a shard.
        SilenceUnreported,
        /// A node that is isolated from all others keeps its clients.
        IsolationUnnoticed,
        /// An author who has lost followers delivers posts directly again, past the fan-out.
        FanOutOvertaken,
        /// The scan for due revisits of a crawl ends at the current time.
        ScanBoundedByClock,
        /// The workload of objects counts an acknowledged part for whichever upload began last.
        PartCountedForOtherUpload,
        /// A node trusts its own clock, whatever the other nodes report.
        ClockTrusted,
        /// A message that is refused is dropped, and does not become a dead letter.
        LetterDropped,
        /// An account may vote again in a poll.
        VotesRepeated,
        /// A copy of an object does not count as a reference to its bytes.
        ReferenceUncounted,
        /// A file of a drive is overwritten by a device that has not seen its current revision.
        LastWriterWins,
        /// A block of a drive is collected although a commit has begun to use it.
        UsedBlockSwept,
        /// A request goes on with an upload that a later one has taken over.
        UploadUnfenced,
        /// An uploaded file is added without the job that processes it.
        FileForgotten,
        /// A deleted chat message still counts as unread.
        DeletedStaysUnread,
        /// Presence is not checked again after its first wake-up.
        PresenceStuck,
        /// One of twenty commands that wait for a row is not woken when the row arrives.
        WakeUpLost,
        /// A node keeps the cached answers of an entity although the entity has changed.
        ChangesMissed,
        /// A node keeps its answer to a sparse query although the entity has changed.
        SparseChangesMissed,
        /// A node trusts its answers to sparse queries after the session with their shard has ended.
        SparseSessionIgnored,
        /// A frame counts although one before it is missing.
        FrameSkipped,
        /// A reader whose session is broken resumes at the end, and not at its offset.
        ReaderSkips,
        /// Cached answers are trusted for a minute, even if their shard is silent.
        TrustedLong,
        /// Tokens of connections are checked only once a minute.
        RevocationLate,
        /// A client that resubscribes gets only the items since its node last sent one, not since it left.
        RecoverySkipped,
        /// A client that resubscribes gets the items that it has missed, some of them twice.
        RecoveryDoubled,
        /// A topic enters a batch while another batch still renders its earlier items.
        TopicInTwoBatches,
        /// Topics with as many items share a rendering, although the items differ.
        UnequalItemsGrouped,
        /// A topic keeps its sorted readers although another has joined, who then gets the common rendering.
        NewReaderMissed,
        /// An unconfirmed leader reports the members of its group.
        MembersUnconfirmed,
        /// A member that is newer than the cluster metadata leaves because that does not name it, and restarts under
        /// the member id that the metadata has.
        RosterBelieved,
        /// A replica is not removed from a node that its shard has left.
        CopyLeftBehind,
        /// A drain takes a replica away only if another node can have it.
        DrainKeepsCopies,
        /// A drain begins while another node is still being emptied.
        DrainsOverlap,
        /// A shard stays on a drained node if it is pinned to it.
        PinOutlastsDrain,
        /// A node is removed while shards are assigned to it.
        RemovalUnchecked,
        /// A restore drops envelopes that were acknowledged before the cut, though they were handled after it.
        CutTrustsAcknowledgements,
        /// A backup is cut at a time before its snapshots were taken.
        CutBeforeSnapshots,
        /// A recovered shard keeps the positions of its links, and takes new envelopes for repeats.
        RecoveryKeepsLinks,
        /// A recovery sends envelopes again that their receivers have handled.
        RecoveryRepeatsMessages,
        /// A recovery loses envelopes that only the log of their sender still has.
        RecoveryIgnoresLog,
        /// A recovery completes a split without the rows that were on their way to the child.
        RecoveryDropsCopy,
        /// A recovery lets messages overtake those that a parent has forwarded.
        RecoveryReorders,
        /// A recovered cluster goes on at the time of its last surviving record.
        RecoveryKeepsTime,
        /// A report about a job counts, whatever lease it comes under.
        LeaseUnchecked,
        /// An attempt at a job does not count if its worker vanishes.
        CrashUncounted,
        /// A feed takes a new follow for one whose author has published nothing before.
        GapForgotten,
        /// A page takes an author's posts beyond the gap, which may not have been delivered yet.
        GapOverread,
        /// A feed forgets accounts that its user begins to follow while they are hidden.
        HiddenFollowLost,
        /// A follow that comes at the same moment as a block outlives it.
        BlockForgotten,
        /// A scan of blocks that has reached its limit is taken for the whole table.
        PartialBlockScanTrusted,
        /// A post for followers is shown to everyone.
        FollowersPostShown,
        /// The public posts of a locked account stay public.
        LockIgnored,
        /// A post is shown across a block.
        BlockedReadsPost,
        /// A post that was taken down stays readable.
        TakenDownPostShown,
        /// A reader whom an edit has added reads the texts from before.
        RevisionsUnchecked,
        /// The comments on a post are listed for those who may not read the post.
        ThreadUnchecked,
        /// A poll is shown to those who may not read its post.
        PollUnchecked,
        /// Feeds show posts for followers without asking whether the reader still follows.
        FeedUnchecked,
        /// All subscribers of a channel get the live items that are shown to a caller without an account.
        LiveItemsUnchecked,
        /// History and recovery of a channel are shown without regard to their reader.
        HistoryUnchecked,
        /// Every account may follow the channel of a post or of an author.
        SubscriberUnchecked,
        /// The messages of a conversation are listed for a former member.
        ChatHistoryUnchecked,
        /// The channel of an inbox shows messages to a former member.
        ChatChannelUnchecked,
        /// An inbox previews the last message for a former member.
        ChatPreviewUnchecked,
        /// A former member may follow the channels of a conversation.
        ChatSubscriberUnchecked,
        /// The list of notifications shows a text that its reader may no longer read.
        NotificationListUnchecked,
        /// The channel of notifications shows a text that its reader may no longer read.
        NotificationChannelUnchecked,
        /// A mail or push has a text that its reader may no longer read.
        DeliveryUnchecked,
        /// A file is shown to those who may read none of the posts that show it.
        FileUnchecked,
        /// A search counts private texts that are not for its caller.
        SearchUnscoped,
        /// An account that searches for a text again counts as another one.
        SearcherCountedTwice,
        /// A loader of the warehouse replaces a file although another loader has changed it.
        LoadUnconditional,
        /// The search index keeps the document of a row that is removed.
        RemovalUnindexed,
        /// The indexer still takes a related table for empty after the log has written to it.
        WrittenTableCachedEmpty,
        /// The indexer goes to the end of a log after one batch, although its shard has more records.
        UnindexedRecordsSkipped,
        /// A share shows a post that its reader may not read.
        ShareUnchecked,
        /// The public channel shows posts across a block.
        PublicChannelUnchecked,
        /// The count of comments includes those that are not public.
        PrivateCommentCounted,
        /// The members of a conversation are listed for a former member.
        ChatRosterUnchecked,
        /// The channel of a conversation shows messages across a block.
        ChatBlockUnchecked,
        /// The presence of an account is shown to those from whom it is hidden.
        PresenceUnchecked,
        /// A key is read without its latest write.
        KeyReadStale,
        /// A key that has expired, such as a lock, counts as present until it is swept.
        LockOutlivesExpiry,
        /// A key that a transaction has prepared is read and written by others.
        PreparedKeyUnlocked,
        /// The secret of a deleted API key still works.
        DeletedApiKeyWorks,
        /// The deletion of a scoped key does not reach the copies of the nodes.
        RevocationUnannounced,
        /// The beginning of a change that arrives late replaces its result in the audit log.
        AuditResultReplaced,
        /// A report about the order of a certificate counts although the order has ended.
        LateOrderReportCounts,
        /// A change of an existing feature flag is acknowledged, but not stored.
        FlagChangeUnstored,
        /// The report of an attempt at a webhook counts although a later attempt is due.
        StaleAttemptCounts,
        /// A staged version of a function becomes the active one.
        StagedVersionActivated,
        /// The ticket of an identity stays valid after its use.
        TicketReusable,
        /// A commit to `FoundationDB` that may have landed is reported as lost.
        DoubtCountedAsLost,
        /// A commit reads the fence without a conflict range.
        FenceReadAsSnapshot,
        /// A short page is taken for the end of its range.
        ShortPageEndsRange,
        /// A barrier is answered from an earlier read version.
        BarrierVersionOld,
        /// A page enters the cache without the records that have committed since it was read.
        LateFetchCached,
        /// A split does not copy what is written while it runs.
        SplitMissesWrites,
        /// A split does not copy the stored replies.
        SplitLeavesReplies,
        /// A leader keeps the mark that all credentials are sealed under another key than its own.
        SealingMarkKept,
        /// Messages to a new shard do not wait for those that its parent forwards.
        ForwardedOvertaken,
        /// Messages of a new shard do not wait for those that its entities have sent from the parent.
        MovedSenderOvertakes,
        /// A replica answers a session although it may lack what the session has seen.
        SessionIgnored,
        /// Data that a replica has returned does not count as seen by the session.
        SessionNotAdvanced,
        /// The age of a replica is that of the leader's last answer, whether or not it has applied that much.
        AgeUnderstated,
        /// A blob is acknowledged before a majority of its nodes has synced it.
        BlobAckEarly,
        /// A copy of a blob is removed before its successors have confirmed theirs.
        BlobRemovedEarly,
        /// A block of a blob is served although its checksum is wrong.
        BlobUnverified,
        /// A shared log takes records of a shard's activation that is over.
        ShardFenceUnchecked,
        /// A shared log passes on the envelopes of a record that it has refused.
        LostRecordChained,
        /// A shard runs again in the group that it has left.
        SealIgnored,
        /// A migration does not copy what is written while it runs.
        MigrationMissesWrites,
        /// A group keeps the rows of a shard that has left it, also when that comes back.
        MigrationKeepsOldRows,
        /// A leader takes an entry of its successor for a confirmation.
        LaterLeaderOverlooked,
        /// A replica answers a strong read before it has caught up.
        LogEndUnawaited,
        /// A leader's commit index lacks a commit that only its followers have applied.
        AnnouncedCommitOverlooked,
        /// A strong read joins a batch whose catch-up has already begun.
        BegunCatchUpJoined,
        /// A shard serves all accounts in the order of their requests.
        CallersShareQueue,
        /// Callers share a shard by their number of requests.
        CostIgnored,
        /// A slow handler keeps running within the steps of its shard.
        SlowHandlerHoldsShard,
        /// A detached run does not see the uncommitted rows of its entity.
        DetachedMissesUncommitted,
        /// The next leader applies a journal whose command has not committed.
        OpenJournalApplied,
        /// An entity is served although its journal is applied only in part.
        JournalOvertaken,
        /// Rows stay in the row cache although something other than their handler has written them.
        OverwrittenRowsCached,
        /// A volatile entity is saved without the replies for repeats.
        VolatileRepliesUnsaved,
        /// A request is handled although its caller has stopped waiting.
        DeadlineIgnored,
        /// A run that has become slow goes on in its shard.
        YieldIgnored,
        /// Messages to a slow entity stay in their link.
        SlowEntityHoldsLink,
        /// A message passes those in the mailbox of its receiver.
        MailboxOvertaken,
        /// A quarantine turns the timers and messages of its entity into dead letters.
        QuarantineDropsWork,
        /// A repeated request uses fresh answers to its queries.
        RepeatQueriesAgain,
        /// A stored reply is returned for another command than the one that gave it.
        ReplyOfOtherCommand,
        /// The requests of a batch that crosses runtimes are delivered last to first.
        BatchReversed,
        /// A lone request passes those that wait in a batch.
        BatchOvertaken,
        /// Messages, and so the outcomes of calls, leave before their record has committed.
        ReplyBeforeCommit,
        /// A timer that is cancelled when it is due already fires.
        CancelledTimerFires,
        /// A replay delivers outcomes in the order of their steps, and not in that of the journal.
        CompletionsInStepOrder,
        /// A workflow drops the signals that have come before its start.
        EarlySignalLost,
    }
}
