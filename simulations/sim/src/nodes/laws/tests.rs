//! Tests of the invariants of votes and of quorums.

use std::sync::Arc;

use tasks::{ClockDrift, NodeContext};
use wal::folder::Folder;
use wal::memory::MemoryFolder;
use wal::{WalOptions, WalWrite};

use super::*;

const NODE: NodeId = NodeId(1);
const MEMBER: RaftMember = RaftMember { node: 1, life: 1 };

/// A log of group 0 that holds a vote for member 1 in a term, if any.
fn log(term: Option<u64>) -> Appender {
    let folder: Arc<dyn Folder> = Arc::new(MemoryFolder::default());
    let (log, _, _) = wal::open(&folder, &WalOptions::new(0), || {}).unwrap();
    if let Some(term) = term {
        let vote = [&term.to_le_bytes()[..], &MEMBER.id().to_le_bytes(), &[1]].concat();
        log.submit(vec![(0, WalWrite::Vote(vote.into()))], Box::new(drop)).unwrap();
    }
    log
}

/// A member's status; empty in term 0.
fn status(term: u64) -> RaftGroupStatus {
    let voters = BTreeSet::from_iter((term > 0).then_some(MEMBER));
    RaftGroupStatus {
        group: 0,
        member: MEMBER,
        leads: false,
        leader: None,
        term,
        vote: (term, MEMBER.id(), term > 0),
        last: term,
        committed: term,
        applied: term,
        snapshot: 0,
        purged: 0,
        goal: voters.clone(),
        voters,
        learners: BTreeSet::new(),
        is_changing: false,
        matched: Vec::new(),
        failure: None,
    }
}

#[tokio::test]
async fn a_member_that_begins_again_has_the_vote_that_it_gave() {
    let now = NodeContext::new(0, ClockDrift::default()).now();
    // The term of the vote in its log, the term that it reports, and whether that is valid after a vote in term 2.
    let cases = [
        (Some(2), 0, true),
        (Some(3), 0, true),
        (Some(1), 0, false),
        (None, 0, false),
        (Some(2), 2, true),
        (Some(2), 1, false),
    ];
    for (stored, said, is_right) in cases {
        let mut laws = RaftInvariants::default();
        laws.logs.insert(NODE, (log(Some(2)), 1));
        laws.see(NODE, now, &status(2)).unwrap();
        laws.logs.insert(NODE, (log(stored), 1));
        let judged = laws.see(NODE, now, &status(said));
        assert_eq!(judged.is_ok(), is_right, "{stored:?} {said}: {judged:?}");
        // An empty report excuses no later regression.
        assert!(laws.see(NODE, now, &status(1)).is_err(), "{stored:?} {said}");
    }
}

#[test]
fn voters_change_without_a_joint_entry_only_if_all_majorities_meet() {
    let voters = |nodes: &[u32]| nodes.iter().map(|it| RaftMember { node: *it, life: 1 }).collect();
    let cases: [(&[u32], bool); 6] = [
        (&[1, 2, 3], true),
        (&[1, 2], true),
        (&[1, 2, 3, 4], true),
        (&[1], false),
        (&[1, 2, 4], false),
        (&[1, 2, 3, 4, 5], false),
    ];
    for (next, is_safe) in cases {
        let mut laws = RaftInvariants::default();
        laws.change(0, 0, &[voters(&[1, 2, 3])]).unwrap();
        assert_eq!(laws.change(0, 1, &[voters(next)]).is_ok(), is_safe, "{next:?}");
    }
}

const FOLLOWER: RaftMember = RaftMember { node: 2, life: 1 };
const THIRD: RaftMember = RaftMember { node: 3, life: 1 };

/// The proposer of the entry whose quorum is checked.
fn leadership() -> TermAndLeader {
    (2, MEMBER.id())
}

/// Starts a member whose log has an entry of this leadership at index 1, or none.
fn start(laws: &mut RaftInvariants, member: RaftMember, entry: Option<TermAndLeader>) {
    let append = entry.map(|(term, leader)| {
        let entry = [term.to_le_bytes(), leader.to_le_bytes()].concat();
        (0, WalWrite::Append { first: 1, entries: vec![entry.into()] })
    });
    let (log, label) = (log(None), (0, WalWrite::Label(member.id().to_bytes().into())));
    log.submit([label].into_iter().chain(append).collect(), Box::new(drop)).unwrap();
    laws.began(NodeId(member.node), log, |_| 0).unwrap();
}

/// Three voters: the leader has its entry, the third member lacks it, and the follower has this one.
fn three_voters(of_follower: Option<TermAndLeader>) -> RaftInvariants {
    let mut laws = RaftInvariants::default();
    laws.changed(0, 0, &[]).unwrap();
    laws.change(0, 0, &[BTreeSet::from([MEMBER, FOLLOWER, THIRD])]).unwrap();
    for (member, entry) in [(MEMBER, Some(leadership())), (FOLLOWER, of_follower), (THIRD, None)] {
        start(&mut laws, member, entry);
    }
    laws
}

/// The follower loses the end of its log, and has this entry afterwards.
fn lose_tail(laws: &mut RaftInvariants, then: Option<TermAndLeader>) {
    laws.forgets(NodeId(FOLLOWER.node));
    start(laws, FOLLOWER, then);
}

fn has_quorum(mut laws: RaftInvariants) -> bool {
    laws.applied(AppliedPosition { node: NODE, group: 0, index: 1, leadership: Some(leadership()) })
        .is_ok()
}

#[test]
fn the_voters_of_the_next_change_commit_only_if_all_majorities_meet() {
    let cases: [(&[RaftMember], &[RaftMember], bool); 4] = [
        (&[MEMBER, FOLLOWER], &[MEMBER], true),
        (&[MEMBER, FOLLOWER], &[MEMBER, FOLLOWER], false),
        (&[MEMBER, FOLLOWER], &[FOLLOWER], false),
        (&[MEMBER, FOLLOWER, THIRD], &[MEMBER], false),
    ];
    for (old, new, is_right) in cases {
        let mut laws = three_voters(None);
        laws.voters.insert(0, BTreeMap::from([(0, vec![old.iter().copied().collect()])]));
        // A stored change: the leadership, its kind, one set of voters, and the same as its nodes.
        let count = u32::try_from(new.len()).unwrap().to_le_bytes();
        let ids: Vec<_> =
            count.into_iter().chain(new.iter().flat_map(|it| it.id().to_le_bytes())).collect();
        let leadership = [leadership().0, leadership().1].map(u64::to_le_bytes).concat();
        let entries = vec![[&leadership[..], &[3, 1, 0, 0, 0], &ids, &ids].concat().into()];
        let append = vec![(0, WalWrite::Append { first: 2, entries })];
        laws.logs[&NODE].0.submit(append, Box::new(drop)).unwrap();
        assert_eq!(has_quorum(laws), is_right, "{old:?} {new:?}");
    }
}

#[test]
fn an_acknowledgement_counts_although_the_disk_loses_it_later() {
    // The follower's entry after each loss. An older one is back if its truncation was lost too.
    for losses in [vec![None], vec![None, None], vec![Some((1, THIRD.id()))]] {
        let mut laws = three_voters(Some(leadership()));
        for then in &losses {
            lose_tail(&mut laws, *then);
        }
        assert!(has_quorum(laws), "{losses:?}");
    }
}

#[test]
fn a_loss_excuses_no_other_commit_without_a_quorum() {
    let cases = [
        ("it never had the entry", None, None),
        ("it lost one of another term", Some((1, MEMBER.id())), None),
        ("it lost one of another leader", Some((2, THIRD.id())), None),
        ("a later leader has filled the place", Some(leadership()), Some((3, THIRD.id()))),
    ];
    for (case, before, after) in cases {
        let mut laws = three_voters(before);
        lose_tail(&mut laws, after);
        assert!(!has_quorum(laws), "{case}");
    }
}

#[test]
fn an_entry_that_was_truncated_before_the_loss_does_not_count() {
    let mut laws = three_voters(Some(leadership()));
    let (log, _) = &laws.logs[&NodeId(FOLLOWER.node)];
    log.submit(vec![(0, WalWrite::Truncate { after: None })], Box::new(drop)).unwrap();
    lose_tail(&mut laws, None);
    assert!(!has_quorum(laws));
}

#[tokio::test]
async fn a_withdrawn_acknowledgement_counts_only_for_what_had_committed() {
    let now = NodeContext::new(0, ClockDrift::default()).now();
    // The follower's match index at two moments, the commit index, and whether the entry may be applied.
    let cases = [([1, 1], 0, true), ([0, 0], 0, true), ([1, 0], 1, true), ([1, 0], 0, false)];
    for (indexes, committed, is_right) in cases {
        let mut laws = three_voters(Some(leadership()));
        lose_tail(&mut laws, None);
        for index in indexes {
            let matched = vec![(FOLLOWER, index)];
            let leader = RaftGroupStatus {
                leads: true,
                last: 1,
                committed,
                applied: 0,
                matched,
                ..status(2)
            };
            laws.see(NODE, now, &leader).unwrap();
        }
        assert_eq!(has_quorum(laws), is_right, "{indexes:?} {committed}");
    }
}
