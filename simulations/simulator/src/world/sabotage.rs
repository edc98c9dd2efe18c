//! Sabotage: faults that a correct system cannot survive, each of which the oracles have to detect.

use cluster::storage::RowClass;
use serde::{Deserialize, Serialize};
use workload::chance::Probability;

/// A deliberate bug in the environment of executors.
#[derive(Clone, Copy, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
pub enum Sabotage {
    #[default]
    None,
    /// Ledgers accept records of deposed activations.
    FenceIgnored,
    /// Ledgers lose some of the stored replies to gateways.
    ReplyRowLost,
    /// Ledgers lose some of the stored replies under idempotency keys.
    KeyRowLost,
    /// Ledgers lose some of the acknowledgements of gateways.
    AcknowledgedRowLost,
    /// Ledgers lose some positions of incoming links.
    LinkInRowLost,
    /// Ledgers lose some positions of outgoing links.
    LinkOutRowLost,
    /// Ledgers lose some envelopes.
    OutboxRowLost,
    /// Ledgers lose some wake-ups.
    WakeUpRowLost,
    /// Ledgers drop a record now and then, and report that it has committed.
    CommitInvented,
    /// Clients retry commands under another id.
    NameChanged,
    /// A restored cluster starts while its clocks may be behind the times and ids that it had
    /// issued.
    RestoredEarly,
}

impl Sabotage {
    pub const ALL: [Self; 11] = [
        Self::FenceIgnored,
        Self::ReplyRowLost,
        Self::KeyRowLost,
        Self::AcknowledgedRowLost,
        Self::LinkInRowLost,
        Self::LinkOutRowLost,
        Self::OutboxRowLost,
        Self::WakeUpRowLost,
        Self::CommitInvented,
        Self::NameChanged,
        Self::RestoredEarly,
    ];

    /// Probability that a single record is sabotaged.
    pub const ODDS: Probability = Probability(300_000);

    /// The class of the rows that ledgers lose, if they lose any.
    pub fn lost_class(self) -> Option<RowClass> {
        match self {
            Self::ReplyRowLost => Some(RowClass::RepliesInside),
            Self::KeyRowLost => Some(RowClass::ReplyOutside),
            Self::AcknowledgedRowLost => Some(RowClass::Acknowledged),
            Self::LinkInRowLost => Some(RowClass::LinkIn),
            Self::LinkOutRowLost => Some(RowClass::LinkOut),
            Self::OutboxRowLost => Some(RowClass::Outbox),
            Self::WakeUpRowLost => Some(RowClass::WakeUp),
            Self::None
            | Self::FenceIgnored
            | Self::CommitInvented
            | Self::NameChanged
            | Self::RestoredEarly => None,
        }
    }
}
