//! Sums over seeds of executors.

use std::fmt;

use crate::executors::ExecutorSeedReport;

/// What came of many seeds.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub struct SweepSummary {
    /// Seeds run.
    pub seeds: u64,
    /// Commands and queries of clients.
    pub calls: u64,
    /// Those whose outcome is unknown.
    pub unknown: u64,
    /// Faults.
    pub faults: u64,
    /// Executors that took a shard.
    pub lives: u64,
    /// Seeds that found something.
    pub violations: u64,
}

impl SweepSummary {
    /// Counts a seed.
    pub fn add(&mut self, report: &ExecutorSeedReport) {
        self.seeds += 1;
        self.calls += report.counts.calls;
        self.unknown += report.counts.unknown;
        self.faults += report.counts.faults;
        self.lives += report.counts.lives;
        self.violations += u64::from(report.violation.is_some());
    }
}

impl fmt::Display for SweepSummary {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { seeds, calls, unknown, faults, lives, violations } = self;
        write!(f, "seeds {seeds} commands {calls} unknown {unknown} faults {faults} ")?;
        write!(f, "lives {lives} violations {violations}")
    }
}
