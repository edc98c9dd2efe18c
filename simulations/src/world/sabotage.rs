//! Sabotage: faults that a correct system cannot survive, each of which the oracles have to detect.

use cluster::storage::Class;

use super::plan::RESTORE;
use crate::chance::Odds;
use crate::scenario::Scenario;

/// What is broken on purpose.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub enum Sabotage {
    /// Nothing.
    #[default]
    None,
    /// Ledgers accept records of activations that are over.
    FenceIgnored,
    /// Ledgers lose a row of a class now and then.
    RowLost(Class),
    /// Ledgers drop a record now and then, and report that it has committed.
    CommitInvented,
    /// Clients repeat commands under another name.
    NameChanged,
    /// A restored cluster starts while its clocks may be behind what it had given out.
    RestoredEarly,
}

impl Sabotage {
    /// Every sabotage.
    pub const ALL: [Self; 11] = [
        Self::FenceIgnored,
        Self::RowLost(Class::RepliesInside),
        Self::RowLost(Class::ReplyOutside),
        Self::RowLost(Class::Acknowledged),
        Self::RowLost(Class::LinkIn),
        Self::RowLost(Class::LinkOut),
        Self::RowLost(Class::Outbox),
        Self::RowLost(Class::WakeUp),
        Self::CommitInvented,
        Self::NameChanged,
        Self::RestoredEarly,
    ];

    /// Probability that a single record is sabotaged.
    pub const ODDS: Odds = Odds(300_000);

    /// The scenario in which it does damage: most do in any.
    pub fn scenario(self) -> Scenario {
        let of = |names: &[&str]| Some(names.iter().map(|it| (*it).to_owned()).collect());
        match self {
            Self::RestoredEarly => Scenario {
                workloads: of(&["ids"]),
                faults: of(&["clock", RESTORE]),
                ..Scenario::default()
            },
            Self::None
            | Self::FenceIgnored
            | Self::RowLost(_)
            | Self::CommitInvented
            | Self::NameChanged => Scenario::default(),
        }
    }
}
