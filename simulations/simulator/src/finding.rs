//! Findings: what was wrong, where, and which oracle noticed.

use std::fmt;

pub use workload::{Under, Wrong};

use crate::timeline::Operation;

/// A checker of invariants.
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub enum Oracle {
    /// Replicas apply the same entries, one after the other.
    Agreement,
    /// The laws of Raft.
    Raft,
    /// Fences, times and sequences of records rise.
    Order,
    /// No node and no record has the time of one wrong clock.
    Clocks,
    /// No command takes effect twice, or after its client was answered that it had none.
    Once,
    /// Links between shards have no gaps and never go back; what is handled is later than what sent it.
    Links,
    /// Messages that are not handled become dead letters, and no others do.
    Letters,
    /// Acknowledged commands are stored, and nothing is lost without a fault.
    Durability,
    /// All answers to one command agree.
    Answers,
    /// Replicas that have applied the same have the same rows.
    Replicas,
    /// Moves of operators take effect if they are acknowledged, and only then; none leaves a shard on a removed node.
    Moves,
    /// When nothing goes wrong any more, everything gets done.
    Settling,
    /// Nothing is left of a node that was switched off.
    Tasks,
    /// No node gives up that could go on.
    Survival,
    /// Readers get each item once and in order, and no answer that is too old.
    Readers,
    /// Session and eventual reads miss no more than they may.
    Consistency,
    /// Devices get each item of a channel once and in order, or are notified of a gap.
    Sockets,
    /// Whatever has a bound keeps within it.
    Bounds,
    /// The check of a workload.
    Workload(&'static str),
    /// Something runs at all.
    Load,
    /// Equal inputs give equal results.
    Determinism,
    /// The program does not panic.
    Panic,
    /// A seed ends.
    Patience,
}

/// Something that is wrong.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Finding {
    /// The oracle that noticed.
    pub oracle: Oracle,
    /// The violation.
    pub wrong: Wrong,
}

impl Oracle {
    /// Its name.
    pub fn name(self) -> &'static str {
        match self {
            Self::Agreement => "agreement",
            Self::Raft => "raft",
            Self::Order => "order",
            Self::Clocks => "clocks",
            Self::Once => "once",
            Self::Links => "links",
            Self::Letters => "letters",
            Self::Durability => "durability",
            Self::Answers => "answers",
            Self::Replicas => "replicas",
            Self::Moves => "moves",
            Self::Settling => "settling",
            Self::Tasks => "tasks",
            Self::Survival => "survival",
            Self::Readers => "readers",
            Self::Consistency => "consistency",
            Self::Sockets => "sockets",
            Self::Bounds => "bounds",
            Self::Workload(name) => name,
            Self::Load => "load",
            Self::Determinism => "determinism",
            Self::Panic => "panic",
            Self::Patience => "patience",
        }
    }

    /// The workload whose check it is, if it is one.
    pub fn workload(self) -> Option<&'static str> {
        if let Self::Workload(name) = self { Some(name) } else { None }
    }

    /// That something is wrong.
    pub fn finds(self, wrong: impl Into<Wrong>) -> Finding {
        Finding { oracle: self, wrong: wrong.into() }
    }

    /// Finds something unless a condition holds.
    ///
    /// # Errors
    ///
    /// What it finds.
    pub fn checks(self, holds: bool, otherwise: impl FnOnce() -> String) -> Result<(), Finding> {
        if holds { Ok(()) } else { Err(self.finds(otherwise())) }
    }
}

impl Finding {
    /// Whether an operation has to do with it, as far as is known: it is of the workload whose check found
    /// it, and was for an entity of a key that is wrong.
    pub fn concerns(&self, operation: &Operation) -> bool {
        self.oracle.workload().is_none_or(|name| name == operation.workload)
            && self.wrong.concerns(&operation.entity)
    }
}

impl fmt::Display for Finding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.oracle.name(), self.wrong)
    }
}
