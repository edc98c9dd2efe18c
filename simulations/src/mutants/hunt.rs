//! The hunt for one mutant.

use std::fmt;

use super::list::Game;
use crate::case::Case;
use crate::finding::Finding;
use crate::scenario::Scenario;

/// How long things go wrong that lead to a mutant, in milliseconds.
const DURATION_MILLIS: u64 = 60_000;

/// Budgets of seeds that a hunt may use. A rare mutant survives one budget by bad luck in about one hunt of ten,
/// which must not fail an unrelated change, or most nights.
const BUDGETS: u64 = 3;

/// How a hunt ended.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum Hunted {
    /// A seed found it.
    Killed {
        /// Which.
        seed: u64,
        /// After how many seeds.
        seeds: u64,
        /// What was noticed.
        finding: Finding,
    },
    /// Another oracle noticed something, or the seed fails without the mutant too.
    Confused {
        /// In which seed.
        seed: u64,
        /// What.
        finding: Finding,
    },
    /// No oracle noticed anything.
    Survived {
        /// Number of seeds that were run.
        seeds: u64,
    },
}

impl Game {
    /// Runs one seed: what was noticed, if anything was.
    pub fn run(&self, seed: u64) -> Option<Finding> {
        self.case(seed).run().finding
    }

    /// One seed, broken.
    pub fn case(&self, seed: u64) -> Case {
        Case { mutant: Some(self.mutant), ..self.sound(seed) }
    }

    /// The case of a seed without the mutant.
    fn sound(&self, seed: u64) -> Case {
        let faults = self.faults.map(|it| it.iter().map(|it| (*it).to_owned()).collect());
        let lasting = self.faults.map(|_| DURATION_MILLIS);
        let workloads = self.workload.map(|it| [it.to_owned()].into());
        let scenario = Scenario {
            lasting,
            workloads,
            faults,
            foundationdb: self.foundationdb,
            replica_reads: self.replica_reads,
            ..Scenario::default()
        };
        Case { scenario, ..Case::new(self.realm, seed) }
    }

    fn is_due(&self, finding: &Finding) -> bool {
        self.oracles.contains(&finding.oracle.name())
    }

    /// Runs seeds from `first` on until one detects the mutant. Seeds in which another oracle notices something do
    /// not count.
    pub fn hunt(&self, first: u64) -> Hunted {
        let (mut count, mut other) = (0, None);
        for seed in first..first + BUDGETS * self.budget {
            count += 1;
            let Some(finding) = self.run(seed) else { continue };
            if !self.is_due(&finding) {
                other.get_or_insert(Hunted::Confused { seed, finding });
                continue;
            }
            // What is wrong anyway is no proof.
            return match self.sound(seed).run().finding {
                Some(finding) => Hunted::Confused { seed, finding },
                None => Hunted::Killed { seed, seeds: count, finding },
            };
        }
        other.unwrap_or(Hunted::Survived { seeds: count })
    }
}

impl Hunted {
    /// Whether it was found as it should be.
    pub fn is_killed(&self) -> bool {
        matches!(self, Self::Killed { .. })
    }
}

impl fmt::Display for Hunted {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        /// Characters of a finding that are shown.
        const SHOWN: usize = 100;
        let short = |it: &Finding| it.to_string().chars().take(SHOWN).collect::<String>();
        match self {
            Self::Killed { seed, seeds, finding } => {
                write!(f, "killed at seed {seed:<8} after {seeds:<4} {}", short(finding))
            }
            Self::Confused { seed, finding } => {
                write!(f, "CONFUSED at seed {seed}: {}", short(finding))
            }
            Self::Survived { seeds } => write!(f, "SURVIVED {seeds} seeds"),
        }
    }
}
