//! Results of a run, as a table.

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use crate::oracles::verdict::OracleVerdict;

#[derive(Clone, Debug, Default)]
pub struct ChaosReport {
    /// The seed that repeats the run's random choices.
    pub seed: u64,
    /// In the order in which they happened.
    pub rows: Vec<FaultReportRow>,
}

#[derive(Clone, Debug)]
pub struct FaultReportRow {
    pub fault: &'static str,
    pub came: FaultResult,
}

#[derive(Clone, Debug)]
pub enum FaultResult {
    /// This machine does not support it, for this reason.
    Skipped(String),
    Happened(FaultOccurrence),
}

/// The results of a fault, merged over all its occurrences.
#[derive(Clone, Debug)]
pub struct FaultOccurrence {
    pub(crate) times: u32,
    pub(crate) verdict: OracleVerdict,
    /// The longest time within which no write to some shard was acknowledged.
    pub(crate) away: Duration,
    /// The p99 latency before and during the fault.
    pub(crate) p99: (Option<Duration>, Option<Duration>),
    /// Failed attempts that were retried, by cause.
    pub(crate) missed: BTreeMap<String, u64>,
    /// Other observations.
    pub(crate) notes: Vec<String>,
}

impl ChaosReport {
    /// Adds the result of a fault. Repetitions of a fault share one row.
    pub(crate) fn add(&mut self, row: FaultReportRow) {
        match (self.rows.iter_mut().find(|it| it.fault == row.fault), row.came) {
            (None, came) => self.rows.push(FaultReportRow { came, ..row }),
            (
                Some(FaultReportRow { came: FaultResult::Happened(before), .. }),
                FaultResult::Happened(happened),
            ) => {
                before.join(happened);
            }
            // A skipped fault is reported once.
            (Some(_), FaultResult::Skipped(_)) => {}
            (Some(before), came @ FaultResult::Happened(_)) => before.came = came,
        }
    }

    /// The violated invariants.
    pub fn violations(&self) -> impl Iterator<Item = (&'static str, &String)> {
        self.rows.iter().flat_map(|row| {
            let sentences = match &row.came {
                FaultResult::Skipped(_) => &[][..],
                FaultResult::Happened(happened) => &happened.verdict.sentences,
            };
            sentences.iter().map(|it| (row.fault, it))
        })
    }

    /// Whether any fault has happened: without one nothing is proven.
    pub fn has_happened(&self) -> bool {
        self.rows.iter().any(|row| matches!(row.came, FaultResult::Happened(_)))
    }

    /// The faults that this machine does not support.
    pub fn skipped(&self) -> impl Iterator<Item = (&'static str, &str)> {
        self.rows.iter().filter_map(|row| match &row.came {
            FaultResult::Skipped(why) => Some((row.fault, why.as_str())),
            FaultResult::Happened(_) => None,
        })
    }
}

impl FaultOccurrence {
    /// Whether all invariants held.
    pub(crate) fn is_sound(&self) -> bool {
        self.verdict.sentences.is_empty()
    }

    fn join(&mut self, other: Self) {
        self.times += other.times;
        self.verdict += other.verdict;
        self.away = self.away.max(other.away);
        self.p99 = (self.p99.0.max(other.p99.0), self.p99.1.max(other.p99.1));
        for (why, times) in other.missed {
            *self.missed.entry(why).or_default() += times;
        }
        self.notes.extend(other.notes);
    }
}

impl Default for FaultOccurrence {
    fn default() -> Self {
        Self {
            times: 1,
            verdict: OracleVerdict::default(),
            away: Duration::ZERO,
            p99: (None, None),
            missed: BTreeMap::new(),
            notes: Vec::new(),
        }
    }
}

impl fmt::Display for ChaosReport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(
            f,
            "| fault | result | acknowledged | away at most | lost | twice | p99 before, during | seen |"
        )?;
        writeln!(f, "|---|---|---|---|---|---|---|---|")?;
        for row in &self.rows {
            writeln!(f, "{row}")?;
        }
        writeln!(f, "\nseed {}", self.seed)?;
        for (fault, sentence) in self.violations() {
            writeln!(f, "- {fault}: {sentence}")?;
        }
        Ok(())
    }
}

impl fmt::Display for FaultReportRow {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let happened = match &self.came {
            FaultResult::Skipped(why) => {
                return write!(f, "| {} | SKIP: {why} | | | | | | |", self.fault);
            }
            FaultResult::Happened(happened) => happened,
        };
        let OracleVerdict { acknowledged, lost, twice, sentences } = &happened.verdict;
        let result = if sentences.is_empty() { "ok" } else { "**violation**" };
        let ms = |it: Option<Duration>| {
            it.map_or("none".to_owned(), |it| format!("{} ms", it.as_millis()))
        };
        let (before, during) = happened.p99;
        let missed = happened.missed.iter().map(|(why, times)| format!("{times} {why}"));
        let missed = missed.collect::<Vec<_>>().join(", ");
        let mut notes = happened.notes.clone();
        if !missed.is_empty() {
            notes.push(format!("repeated: {missed}"));
        }
        write!(
            f,
            "| {} | {result} | {acknowledged} | {:.2} s | {lost} | {twice} | {}, {} | {} |",
            self.fault,
            happened.away.as_secs_f64(),
            ms(before),
            ms(during),
            notes.join("; ")
        )
    }
}
