//! Each mutant with the world it is hunted in, how many seeds that may take, and the oracles that
//! must detect it.

use probe::Mutant;

use crate::case::Realm;
use crate::nodes::plan::PRIVACY;

/// What is expected of the hunt for a mutant.
#[derive(Clone, Copy, Debug)]
pub struct Game {
    /// Which.
    pub mutant: Mutant,
    /// In which world it is hunted.
    pub realm: Realm,
    /// Number of seeds within which nine hunts of ten detect it, or more.
    pub budget: u64,
    /// Oracles of which one must detect it.
    pub oracles: &'static [&'static str],
    /// The faults that lead to it, if others would only be in the way: they go on for a minute.
    pub faults: Option<&'static [&'static str]>,
    /// The workload that notices it, if others would only take its time.
    pub workload: Option<&'static str>,
    /// Whether the ledger is a model of `FoundationDB`.
    pub foundationdb: bool,
    /// Whether clients let replicas answer.
    pub replica_reads: bool,
}

const fn nodes(mutant: Mutant, budget: u64, oracles: &'static [&'static str]) -> Game {
    Game {
        mutant,
        realm: Realm::Nodes,
        budget,
        oracles,
        faults: None,
        workload: None,
        foundationdb: false,
        replica_reads: false,
    }
}

const fn executors(mutant: Mutant, budget: u64, oracles: &'static [&'static str]) -> Game {
    Game {
        mutant,
        realm: Realm::Executors,
        budget,
        oracles,
        faults: None,
        workload: None,
        foundationdb: false,
        replica_reads: false,
    }
}

/// A way out that does not ask the access rule. It takes no fault to see that.
const fn privacy(mutant: Mutant) -> Game {
    nodes(mutant, 30, &[PRIVACY]).of(PRIVACY).under(&[])
}

/// A defect in the moves that operators ask for.
const fn moves(mutant: Mutant, oracles: &'static [&'static str]) -> Game {
    nodes(mutant, 100, oracles).of("register").under(&["drain"])
}

/// A defect of the ledger in `FoundationDB`.
const fn foundationdb(mutant: Mutant, oracles: &'static [&'static str]) -> Game {
    Game { foundationdb: true, ..nodes(mutant, 200, oracles).under(&["cut", "hand-over", "pause"]) }
}

/// A defect of splits.
const fn splits(mutant: Mutant, oracles: &'static [&'static str]) -> Game {
    nodes(mutant, 200, oracles).under(&["split", "delay", "loss"])
}

/// A defect of reads from replicas.
const fn replica_reads(mutant: Mutant) -> Game {
    Game {
        replica_reads: true,
        ..nodes(mutant, 200, &["consistency"]).of("register").under(&["delay"])
    }
}

impl Game {
    const fn under(self, faults: &'static [&'static str]) -> Self {
        Self { faults: Some(faults), ..self }
    }

    const fn of(self, workload: &'static str) -> Self {
        Self { workload: Some(workload), ..self }
    }
}

/// Oracles that detect lost or changed committed entries.
const HISTORY: &[&str] =
    &["agreement", "raft", "order", "durability", "replicas", "counter", "register"];

/// Oracles that detect a command that took effect twice, or never.
const ONCE: &[&str] = &["once", "counter", "bank", "answers", "register", "posts", "feeds"];

/// Every mutant but [those of blobs](Mutant::OF_BLOBS), and one that the tests of the crate `fdb` hunt: whole nodes hide
/// [`Mutant::DoubtCountedAsLost`], because they repeat a lost command under its name.
pub const GAMES: &[Game] = &[
    nodes(Mutant::SilenceCounted, 100, HISTORY),
    nodes(Mutant::SyncUnwaited, 100, HISTORY),
    nodes(Mutant::MarkBeforeRows, 300, HISTORY).under(&[
        "kill",
        "black-out",
        "weigh",
        "wipe",
        "cut",
    ]),
    nodes(Mutant::FormerRowsStay, 300, HISTORY),
    nodes(Mutant::CommittedTakenForApplied, 100, HISTORY),
    nodes(Mutant::PurgeAhead, 300, &["agreement", "raft", "replicas", "counter", "settling"]),
    nodes(Mutant::FenceUnchecked, 150, HISTORY),
    nodes(Mutant::ChecksumUnchecked, 500, HISTORY).under(&["kill", "rot"]),
    nodes(Mutant::DamageCut, 500, HISTORY).under(&["kill", "rot", "black-out"]),
    nodes(Mutant::LifeKept, 300, HISTORY),
    nodes(Mutant::LossForgiven, 100, HISTORY).under(&["lost-tail"]),
    executors(Mutant::RefusalKept, 100, &["counter", "bank"]),
    nodes(Mutant::RefusalEarly, 100, &["durability"]),
    nodes(Mutant::BarrierSkipped, 100, &["register", "readers"]).under(&["cut"]),
    nodes(Mutant::OldAnswerConfirms, 100, &["raft", "register", "readers"]).under(&["pause"]),
    executors(Mutant::OldRecordConfirms, 3000, &["register"]).under(&["takeover"]).of("register"),
    executors(Mutant::ClockBelieved, 500, &["links", "order"]),
    executors(Mutant::RepliesForgotten, 200, ONCE),
    executors(Mutant::RepliesShortlived, 200, ONCE),
    executors(Mutant::HighestCounts, 200, ONCE),
    executors(Mutant::KeysShortlived, 200, ONCE),
    executors(Mutant::EnvelopesUnstored, 150, &["links", "bank", "settling"]),
    executors(Mutant::GapAccepted, 200, &["links", "bank"]),
    executors(Mutant::AckEarly, 200, &["bank", "links", "settling"]),
    executors(Mutant::ResendForgotten, 100, &["settling"]),
    nodes(Mutant::ResendHasty, 100, &["bounds"]),
    executors(Mutant::FullForEver, 500, &["settling"]),
    nodes(Mutant::ClockTrusted, 100, &["settling"]),
    executors(Mutant::LetterDropped, 100, &["letters"]),
    executors(Mutant::VotesRepeated, 100, &["polls"]).of("polls"),
    executors(Mutant::ReferenceUncounted, 100, &["answers", "objects"]).of("objects"),
    executors(Mutant::LastWriterWins, 100, &["drive"]).of("drive"),
    executors(Mutant::UsedBlockSwept, 100, &["answers", "drive"]).of("drive"),
    executors(Mutant::UploadUnfenced, 100, &["objects"]).of("objects"),
    executors(Mutant::FileForgotten, 100, &["media"]).of("media"),
    executors(Mutant::DeletedStaysUnread, 100, &["chat"]).of("chat"),
    executors(Mutant::PresenceStuck, 100, &["presence"]).of("presence"),
    executors(Mutant::WakeUpLost, 500, &["bounds"]),
    nodes(Mutant::ChangesMissed, 100, &["readers"]),
    nodes(Mutant::FrameSkipped, 300, &["readers"]),
    nodes(Mutant::ReaderSkips, 100, &["readers"]),
    nodes(Mutant::TrustedLong, 500, &["readers"]),
    nodes(Mutant::RevocationLate, 500, &["sockets"]),
    nodes(Mutant::RecoverySkipped, 300, &["sockets"]),
    nodes(Mutant::RecoveryDoubled, 300, &["sockets"]),
    nodes(Mutant::MembersUnconfirmed, 500, HISTORY)
        .under(&["weigh", "wipe", "cut", "pause", "decay"]),
    nodes(Mutant::RosterBelieved, 500, HISTORY),
    nodes(Mutant::CopyLeftBehind, 100, &["settling"]),
    moves(Mutant::DrainKeepsCopies, &["settling"]),
    moves(Mutant::DrainsOverlap, &["moves"]),
    moves(Mutant::PinOutlastsDrain, &["settling"]),
    moves(Mutant::RemovalUnchecked, &["moves"]),
    executors(Mutant::CutTrustsAcknowledgements, 100, &["links"]),
    executors(Mutant::CutBeforeSnapshots, 100, &["links"]),
    executors(Mutant::LeaseUnchecked, 500, &["jobs"]),
    executors(Mutant::CrashUncounted, 500, &["jobs"]),
    executors(Mutant::GapForgotten, 100, &["feeds"]),
    executors(Mutant::GapOverread, 100, &["feeds"]).of("feeds"),
    executors(Mutant::HiddenFollowLost, 300, &["feeds"]).of("feeds"),
    executors(Mutant::BlockForgotten, 100, &["blocks"]),
    executors(Mutant::FollowersPostShown, 100, &["posts"]).of("posts"),
    privacy(Mutant::BlockedReadsPost),
    privacy(Mutant::TakenDownPostShown),
    privacy(Mutant::RevisionsUnchecked),
    privacy(Mutant::ThreadUnchecked),
    privacy(Mutant::PollUnchecked),
    privacy(Mutant::FeedUnchecked),
    privacy(Mutant::LiveItemsUnchecked),
    privacy(Mutant::HistoryUnchecked),
    privacy(Mutant::SubscriberUnchecked),
    executors(Mutant::ChatHistoryUnchecked, 100, &["chat"]).of("chat"),
    executors(Mutant::ChatChannelUnchecked, 100, &["chat"]).of("chat"),
    executors(Mutant::ChatPreviewUnchecked, 100, &["chat"]).of("chat"),
    executors(Mutant::ChatSubscriberUnchecked, 100, &["chat"]).of("chat"),
    executors(Mutant::NotificationListUnchecked, 100, &["notifications"]).of("notifications"),
    executors(Mutant::NotificationChannelUnchecked, 100, &["notifications"]).of("notifications"),
    executors(Mutant::DeliveryUnchecked, 100, &["notifications"]).of("notifications"),
    privacy(Mutant::FileUnchecked),
    privacy(Mutant::SearchUnscoped),
    executors(Mutant::SearcherCountedTwice, 100, &["search"]).of("search"),
    executors(Mutant::LoadUnconditional, 100, &["warehouse"]).of("warehouse"),
    privacy(Mutant::RemovalUnindexed),
    privacy(Mutant::ShareUnchecked),
    privacy(Mutant::PublicChannelUnchecked),
    privacy(Mutant::PrivateCommentCounted),
    executors(Mutant::ChatRosterUnchecked, 100, &["chat"]).of("chat"),
    executors(Mutant::ChatBlockUnchecked, 100, &["chat"]).of("chat"),
    executors(Mutant::PresenceUnchecked, 100, &["presence"]).of("presence"),
    executors(Mutant::KeyReadStale, 100, &["stores"]).of("stores"),
    executors(Mutant::LockOutlivesExpiry, 100, &["stores"]).of("stores"),
    executors(Mutant::PreparedKeyUnlocked, 100, &["stores"]).of("stores"),
    foundationdb(Mutant::FenceReadAsSnapshot, &["order"]).of("register"),
    foundationdb(Mutant::ShortPageEndsRange, &["links", "once", "bank", "settling"]).of("bank"),
    foundationdb(Mutant::BarrierVersionOld, &["register"]).of("register"),
    foundationdb(Mutant::LateFetchCached, ONCE).of("bank"),
    splits(Mutant::SplitMissesWrites, &["letters", "order"]).of("order"),
    splits(Mutant::SplitLeavesReplies, ONCE).of("counter"),
    splits(Mutant::ForwardedOvertaken, &["letters"]).of("order"),
    splits(Mutant::MovedSenderOvertakes, &["letters"]).of("order"),
    replica_reads(Mutant::SessionIgnored),
    replica_reads(Mutant::SessionNotAdvanced),
    replica_reads(Mutant::AgeUnderstated),
];

/// The game of a mutant.
pub fn game(mutant: Mutant) -> Option<&'static Game> {
    GAMES.iter().find(|it| it.mutant == mutant)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_mutant_is_hunted() {
        let hunted: Vec<_> = GAMES.iter().map(|it| it.mutant).chain(Mutant::OF_BLOBS).collect();
        let mut all = Mutant::ALL.to_vec();
        all.retain(|it| *it != Mutant::DoubtCountedAsLost);
        assert_eq!(hunted, all);
    }
}
