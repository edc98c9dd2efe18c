//! Trials: seeds of a scenario with a mutant, and a control run without it.

use std::fmt;
use std::ops::Range;

use super::spec::Simulation;
use crate::case::SeedCase;
use crate::finding::Finding;

/// The fixed seeds, of which most must detect a mutant. When a change reshuffles them, a mutant with a kill rate of 90 %
/// loses its majority once in 1,100 times, and one with 95 % once in 30,000.
const SEEDS: u64 = 9;

/// Characters of a finding that are shown.
const SHOWN_CHARS: usize = 100;

/// The result of some seeds of a [`Simulation`].
#[derive(Clone, Debug, Default)]
pub struct MutantTrial {
    /// Seeds that have run.
    pub seeds: u64,
    /// Seeds in which an expected oracle detected the mutant.
    pub kills: u64,
    kills_min: u64,
    first_kill: Option<(u64, Finding)>,
    /// A seed without a kill, and the finding of another oracle in it.
    miss: Option<(SeedCase, Option<Finding>)>,
    /// The first killing seed, if it also fails without the mutant.
    failed_control: Option<(SeedCase, Finding)>,
}

impl MutantTrial {
    /// Runs the fixed seeds until it is certain whether most of them detect the mutant.
    pub fn vote(simulation: &Simulation) -> Self {
        let mut trial = Self { kills_min: SEEDS / 2 + 1, ..Self::default() };
        while trial.kills.max(trial.seeds - trial.kills) < trial.kills_min {
            trial.run(simulation, trial.seeds);
        }
        trial
    }

    /// Runs all of `seeds`, of which 70 % must detect the mutant. With [`Simulation::seeds_max`] one kill is enough, and
    /// further seeds run until there is one.
    pub fn measure(simulation: &Simulation, seeds: Range<u64>) -> Self {
        let mut trial = Self::default();
        for seed in seeds.clone() {
            trial.run(simulation, seed);
        }
        trial.kills_min = simulation.seeds_max.map_or((trial.seeds * 7).div_ceil(10), |_| 1);
        while trial.kills == 0 && trial.seeds < simulation.seeds_max.unwrap_or(0) {
            trial.run(simulation, seeds.start.wrapping_add(trial.seeds));
        }
        trial
    }

    /// Whether enough seeds detected the mutant, and the control run was clean.
    pub fn is_killed(&self) -> bool {
        self.kills >= self.kills_min && self.failed_control.is_none()
    }

    /// The case to look at if the mutant was not killed.
    pub fn counterexample(&self) -> Option<&SeedCase> {
        let miss = self.miss.as_ref().filter(|_| !self.is_killed());
        self.failed_control.as_ref().map(|it| &it.0).or(miss.map(|it| &it.0))
    }

    fn run(&mut self, simulation: &Simulation, seed: u64) {
        let mut case = SeedCase { seed, ..simulation.case.clone() };
        self.seeds += 1;
        match case.run().finding {
            Some(finding) if simulation.oracles.contains(finding.oracle.name()) => {
                self.kills += 1;
                if self.first_kill.is_none() {
                    self.first_kill = Some((seed, finding));
                    (case.mutant, case.scenario.sabotage) = (None, None);
                    self.failed_control = case.run().finding.map(|it| (case, it));
                }
            }
            None if self.miss.is_some() => {}
            other => self.miss = Some((case, other)),
        }
    }
}

impl fmt::Display for MutantTrial {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let short = |it: &Finding| {
            it.to_string().replace('\n', " ").chars().take(SHOWN_CHARS).collect::<String>()
        };
        if let Some((case, finding)) = &self.failed_control {
            return write!(f, "seed {} FAILS WITHOUT THE MUTANT: {}", case.seed, short(finding));
        }
        let verdict = if self.is_killed() { "killed" } else { "SURVIVED, detected" };
        write!(f, "{verdict} by {} of {} seeds", self.kills, self.seeds)?;
        if let Some((seed, finding)) = &self.first_kill {
            write!(f, "; seed {seed}: {}", short(finding))?;
        }
        if let Some((case, Some(finding))) = &self.miss {
            write!(f, "\n  unexpected oracle in seed {}: {}", case.seed, short(finding))?;
        }
        Ok(())
    }
}
