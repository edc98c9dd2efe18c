//! The manual's chart shows the table of headline figures. `UPDATE_GOLDEN=1` draws it again.

use std::path::Path;
use std::{env, fs};

/// Horizontal position of the ratio 1, in pixels.
const PARITY_X: f64 = 570.0;

/// Length of the longest bar, in pixels.
const BAR_LENGTH_MAX: f64 = 155.0;

/// Baseline of the first row, in pixels.
const FIRST_ROW_Y: usize = 104;

/// Distance between rows, in pixels.
const ROW_HEIGHT: usize = 28;

/// The chart has a background of its own, because a page's theme may differ from the browser's.
const STYLE: &str = "
  svg { font: 14px system-ui, sans-serif; fill: #1f2328 }
  .paper { fill: #fff } .note { fill: #59636e } .faster { fill: #0969da } .slower { fill: #bc4c00 }
  @media (prefers-color-scheme: dark) {
    svg { fill: #e6edf3 }
    .paper { fill: #0d1117 } .note { fill: #9ea7b3 } .faster { fill: #58a6ff } .slower { fill: #f0883e }
  }
";

/// A row of the table.
struct Figure<'a> {
    workload: &'a str,
    peer: &'a str,
    /// The ratio as it is written.
    label: &'a str,
    /// Logarithm of the ratio, so that twice and half the rate have bars of equal length.
    log_ratio: f64,
}

#[test]
fn chart_shows_the_headline_figures() {
    let docs = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../docs");
    let page = fs::read_to_string(docs.join("benchmarks.md")).unwrap();
    let (_, section) = page.split_once("\n## Headline figures\n").unwrap();
    let section = section.replace('&', "&amp;").replace('<', "&lt;");
    let lines = section.lines().take_while(|it| !it.starts_with('#'));
    let figures: Vec<_> = lines.filter(|it| it.starts_with('|')).skip(2).map(figure).collect();
    assert!(!figures.is_empty(), "the section has no table");

    let (path, drawn) = (docs.join("benchmarks.svg"), chart(&figures));
    if env::var_os("UPDATE_GOLDEN").is_some() {
        fs::write(&path, &drawn).unwrap();
    }
    let stored = fs::read_to_string(&path).unwrap();
    assert_eq!(stored, drawn, "Run this test with UPDATE_GOLDEN=1 to draw the chart.");
}

fn figure(line: &str) -> Figure<'_> {
    let cells: Vec<_> = line.split('|').map(str::trim).collect();
    let ["", workload, peer, label, ..] = cells[..] else { panic!("too few cells: {line}") };
    let log_ratio = label.parse().map_or(f64::NAN, f64::ln);
    assert!(log_ratio.is_finite(), "the ratio is not a positive number: {line}");
    Figure { workload, peer, label, log_ratio }
}

fn chart(figures: &[Figure<'_>]) -> String {
    let scale = BAR_LENGTH_MAX / figures.iter().map(|it| it.log_ratio.abs()).fold(1.0, f64::max);
    let baselines = (FIRST_ROW_Y..).step_by(ROW_HEIGHT);
    let rows: String = figures.iter().zip(baselines).map(|(it, y)| row(it, y, scale)).collect();
    let height = FIRST_ROW_Y + figures.len() * ROW_HEIGHT;
    let axis_end = height - ROW_HEIGHT / 2;
    format!(
        r#"<svg xmlns="http://www.w3.org/2000/svg" width="800" height="{height}" viewBox="0 0 800 {height}" role="img">
<title>Throughput of roost as a multiple of each peer's</title>
<style>{STYLE}</style>
<rect class="paper" width="800" height="{height}" rx="8"/>
<text x="20" y="30" font-size="17" font-weight="600">Throughput of roost as a multiple of each peer's</text>
<text class="note" x="20" y="52">Two shared cores, logarithmic scale</text>
<text class="slower" x="{PARITY_X}" dx="-10" y="76" text-anchor="end">roost is slower</text>
<text class="faster" x="{PARITY_X}" dx="10" y="76">roost is faster</text>
{rows}<path d="M{PARITY_X} 62V{axis_end}" stroke="gray"/>
</svg>
"#
    )
}

fn row(figure: &Figure<'_>, y: usize, scale: f64) -> String {
    let Figure { workload, peer, label, log_ratio } = *figure;
    let end = PARITY_X + log_ratio * scale;
    let (class, anchor, gap) =
        if log_ratio < 0.0 { ("slower", "end", -6) } else { ("faster", "start", 6) };
    format!(
        r#"<g transform="translate(0 {y})">
  <text x="20">{workload}</text><text class="note" x="240">{peer}</text>
  <path class="{class}" d="M{PARITY_X} -14H{end:.0}V4H{PARITY_X}Z"/>
  <text x="{end:.0}" dx="{gap}" text-anchor="{anchor}">{label}×</text>
</g>
"#
    )
}
