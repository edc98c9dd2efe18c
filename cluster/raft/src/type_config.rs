//! Type configuration for openraft: proposals and their results.

use std::fmt;
use std::sync::Arc;

use bytes::Bytes;
pub use cluster::meta::RaftMember;
use entity::Release;
use openraft::impls::{BoxedErrorSource, EmptyNode, InlineBatch, leader_id_adv};
use openraft::raft::responder::Responder;
use openraft::type_config::alias;
use openraft::{ChangeMembers, EntryPayload, RaftTypeConfig};

use crate::scheduler::RaftAsyncRuntime;

#[derive(Clone, Copy, Debug, Default, Eq, Ord, PartialEq, PartialOrd)]
pub struct OpenraftTypes;

/// The payload of a log entry.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum Proposal {
    /// Begins a new activation.
    Claim,
    /// A sealed record of an activation.
    Record(Bytes),
}

/// Result of applying an entry, equal on every replica.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum ApplyVerdict {
    /// The entry was openraft's own.
    Nothing,
    /// An activation has begun.
    Claimed,
    /// The record has taken effect.
    Accepted,
    /// The fence refused the record: it has no effect.
    Refused,
}

/// The rows of a snapshot.
pub enum SnapshotRows {
    /// In our engine, at one moment.
    Here(Box<dyn engine::EngineSnapshot>),
    /// In a generation of our engine that readers do not see yet.
    Received {
        install: Box<dyn engine::SnapshotInstall>,
        /// The detail for its mark.
        detail: Bytes,
    },
}

/// Returns the release that all nodes of the cluster understand at this moment.
pub type ClusterRelease = Arc<dyn Fn() -> Release + Send + Sync>;

/// Calls back with the outcome of a proposal.
pub struct ProposalCallback<T>(pub(crate) Box<dyn FnOnce(T) + Send>);

impl RaftTypeConfig for OpenraftTypes {
    type D = Proposal;
    type R = ApplyVerdict;
    type NodeId = u64;
    type Node = EmptyNode;
    type Term = u64;
    type LeaderId = leader_id_adv::LeaderId<u64, u64>;
    type Vote = openraft::impls::Vote<Self::LeaderId>;
    type Membership = openraft::Membership<u64, EmptyNode>;
    type MembershipEdit = ChangeMembers<u64, EmptyNode>;
    type Payload = EntryPayload<Proposal, Self::Membership>;
    type Entry = openraft::Entry<Self::LeaderId, Self::Payload>;
    type AsyncRuntime = RaftAsyncRuntime;
    type Responder<T>
        = ProposalCallback<T>
    where
        T: Send + 'static;
    type Batch<T>
        = InlineBatch<T>
    where
        T: Send + 'static;
    type ErrorSource = BoxedErrorSource;
}

impl<T: Send + 'static> Responder<OpenraftTypes, T> for ProposalCallback<T> {
    fn on_complete(self, outcome: T) {
        (self.0)(outcome);
    }
}

impl fmt::Display for Proposal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Claim => f.write_str("claim"),
            Self::Record(bytes) => write!(f, "record of {} bytes", bytes.len()),
        }
    }
}

pub(crate) type LeaderId = leader_id_adv::LeaderId<u64, u64>;
pub(crate) type RaftVote = alias::VoteOf<OpenraftTypes>;
pub(crate) type LogId = alias::LogIdOf<OpenraftTypes>;
pub(crate) type RaftEntry = alias::EntryOf<OpenraftTypes>;
pub(crate) type RaftMembership = openraft::Membership<u64, EmptyNode>;
pub(crate) type StoredRaftMembership = alias::StoredMembershipOf<OpenraftTypes>;
pub(crate) type SnapshotMeta = alias::SnapshotMetaOf<OpenraftTypes>;
pub(crate) type RaftSnapshot = alias::SnapshotOf<OpenraftTypes, SnapshotRows>;
