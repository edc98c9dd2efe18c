//! Findings: invariant violations, each with the oracle that detected it.

use std::fmt;

pub use workload::{Violation, ViolationContext};

/// A checker of invariants.
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub enum Oracle {
    /// Replicas apply the same entries, one after the other.
    Agreement,
    /// Raft's safety invariants.
    Raft,
    /// Fences, times and sequence numbers of records increase.
    Order,
    /// No node or record adopts the time of a single faulty clock.
    Clocks,
    /// No command takes effect twice, or after its client was answered that it had none.
    Once,
    /// Links between shards have no gaps and never regress; a message is handled later than it was
    /// sent.
    Links,
    /// Messages that are not handled become dead letters, and no others do.
    Letters,
    /// Acknowledged commands are stored, and nothing is lost without a fault.
    Durability,
    /// All answers to one command agree.
    Answers,
    /// Replicas at the same applied index have the same rows.
    Replicas,
    /// Moves of operators take effect if they are acknowledged, and only then; none leaves a shard on a removed node.
    Moves,
    /// Liveness: all work completes once the faults stop.
    Settling,
    /// No task outlives its node.
    Tasks,
    /// No node stops on a fault that it could survive.
    Survival,
    /// Readers get each item once and in order, and no answer that is too old.
    Readers,
    /// Session and eventual reads miss no more than they may.
    Consistency,
    /// Devices get each item of a channel once and in order, or are notified of a gap.
    Sockets,
    /// Every bounded resource stays within its bound.
    Bounds,
    /// The check of a workload.
    Workload(&'static str),
    /// The load makes progress at all.
    Load,
    /// Equal inputs give equal results.
    Determinism,
    /// The program does not panic.
    Panic,
    /// A seed terminates.
    Patience,
}

/// An invariant violation.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Finding {
    pub oracle: Oracle,
    pub wrong: Violation,
}

impl Oracle {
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

    /// Makes a finding of this oracle.
    pub fn finds(self, wrong: impl Into<Violation>) -> Finding {
        Finding { oracle: self, wrong: wrong.into() }
    }

    /// Fails with a finding of this oracle unless the condition holds.
    pub fn checks(self, holds: bool, otherwise: impl FnOnce() -> String) -> Result<(), Finding> {
        if holds { Ok(()) } else { Err(self.finds(otherwise())) }
    }
}

impl fmt::Display for Finding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.oracle.name(), self.wrong)
    }
}
