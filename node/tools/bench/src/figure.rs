//! Results of a benchmark, as a table or JSON.

use std::fmt;

use serde::Serialize;

#[derive(Clone, Debug, Serialize)]
pub struct BenchFigure {
    /// Name of the benchmark.
    pub bench: &'static str,
    /// Name of the metric: `rate`, `p50_ms`, `p99_ms`, `p999_ms`, `errors`, `lost`, `duplicates`,
    /// `bytes_per_socket` and `cpu_us_per_op` mean the same in every bench that has them, and so does
    /// `stolen`: the time of this machine's cores that its host gave to others. Other metrics have names
    /// of their own.
    pub metric: &'static str,
    pub value: f64,
    pub unit: &'static str,
    /// Name of the case; empty if there is only one.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub case: String,
}

impl BenchFigure {
    /// A figure of the only case.
    pub fn new(bench: &'static str, metric: &'static str, value: f64, unit: &'static str) -> Self {
        Self { bench, metric, value, unit, case: String::new() }
    }
}

/// The header line of the table.
pub fn heading() -> String {
    row(["bench", "metric", "value", "unit", "case"])
}

fn row([bench, metric, value, unit, case]: [&str; 5]) -> String {
    let line = format!("{bench:<12} {metric:<20} {value:>14} {unit:<14} {case}");
    line.trim_end().to_owned()
}

impl fmt::Display for BenchFigure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { bench, metric, value, unit, case } = self;
        f.write_str(&row([bench, metric, &format!("{value:.2}"), unit, case]))
    }
}

/// Converts a count to the value of a figure.
#[expect(clippy::cast_precision_loss, reason = "a figure needs no more than 15 digits")]
pub(super) fn as_float(number: u64) -> f64 {
    number as f64
}

/// Truncates a figure to a count.
#[expect(
    clippy::cast_possible_truncation,
    clippy::cast_sign_loss,
    reason = "it is bounded on both sides"
)]
pub(super) fn as_count(figure: f64) -> u64 {
    figure as u64
}
