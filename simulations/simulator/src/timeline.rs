//! Timeline of a run, rendered as HTML: lanes with spans, marks and client operations.

use std::fmt::Write;
use std::time::Duration;

use entity::EntityAddress;

use crate::finding::Finding;

/// The recorded events of a run.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct Timeline {
    /// Names of the lanes, from top to bottom.
    pub lanes: Vec<String>,
    pub spans: Vec<TimelineSpan>,
    pub marks: Vec<TimelineMark>,
    pub operations: Vec<TimelineOperation>,
}

/// Category of an event, shown as its colour.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum TimelineCategory {
    /// A node or an executor is running.
    Alive,
    /// It is the leader.
    Leads,
    Fault,
    /// A new activation of a shard.
    Activation,
}

/// An interval in a lane.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct TimelineSpan {
    pub lane: usize,
    pub from: Duration,
    /// `None` if it lasts to the end of the run.
    pub to: Option<Duration>,
    pub colour: TimelineCategory,
    pub text: String,
}

/// An instantaneous event in a lane.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct TimelineMark {
    pub lane: usize,
    pub at: Duration,
    pub colour: TimelineCategory,
    pub text: String,
}

/// A client's operation.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct TimelineOperation {
    pub workload: &'static str,
    pub client: usize,
    pub entity: EntityAddress,
    pub from: Duration,
    /// When it was answered, if ever.
    pub to: Option<Duration>,
    /// The request and its answer.
    pub text: String,
}

/// Most operations that are drawn, so that a browser can still open the page.
const OPERATIONS_MAX: usize = 2_000;

/// Width of a second, height of a lane and of a line of it, in pixels.
const SECOND: f64 = 120.0;
const LANE: usize = 56;
const LINE: usize = 16;
const LEFT: usize = 90;

const STYLE: &str = "
body { font: 13px system-ui; margin: 16px; background: #fff; color: #222 }
svg { background: #fafafa; border: 1px solid #ccc }
.alive { fill: #dfe8df } .leads { fill: #7fb3e6 } .fault { fill: #e0655f } .activation { fill: #8a5fc0 }
.line { stroke: #ddd } text { font: 11px system-ui } .operation { fill: #e8c46a }
pre { white-space: pre-wrap } div { overflow-x: auto }
td { padding: 1px 8px; vertical-align: top }";

impl TimelineCategory {
    fn class(self) -> &'static str {
        match self {
            Self::Alive => "alive",
            Self::Leads => "leads",
            Self::Fault => "fault",
            Self::Activation => "activation",
        }
    }
}

impl TimelineOperation {
    /// Whether it may be involved: it belongs to the workload whose check failed, if any,
    /// and addressed one of the violation's keys, if any are known.
    fn is_involved_in(&self, finding: &Finding) -> bool {
        finding.oracle.workload().is_none_or(|name| name == self.workload)
            && finding.wrong.concerns(&self.entity)
    }
}

impl Timeline {
    /// The index of a lane, which is added if missing.
    pub fn lane(&mut self, name: &str) -> usize {
        let known = self.lanes.iter().position(|it| it == name);
        known.unwrap_or_else(|| {
            self.lanes.push(name.to_owned());
            self.lanes.len() - 1
        })
    }

    /// Opens a span.
    pub fn begin(&mut self, lane: &str, from: Duration, colour: TimelineCategory, text: String) {
        let lane = self.lane(lane);
        self.spans.push(TimelineSpan { lane, from, to: None, colour, text });
    }

    /// Closes the lane's latest open span that has this colour and whose text starts with `text`.
    pub fn end(&mut self, lane: &str, to: Duration, colour: TimelineCategory, text: &str) {
        let lane = self.lane(lane);
        let is_it = |it: &&mut TimelineSpan| {
            it.lane == lane && it.to.is_none() && it.colour == colour && it.text.starts_with(text)
        };
        if let Some(span) = self.spans.iter_mut().rev().find(is_it) {
            span.to = Some(to);
        }
    }

    /// Adds a mark.
    pub fn mark(&mut self, lane: &str, at: Duration, colour: TimelineCategory, text: String) {
        let lane = self.lane(lane);
        self.marks.push(TimelineMark { lane, at, colour, text });
    }

    /// Renders an HTML page. With a finding, it shows only the operations that the finding
    /// concerns.
    pub fn page(&self, title: &str, finding: Option<&Finding>) -> String {
        let shown =
            |it: &&TimelineOperation| finding.is_none_or(|finding| it.is_involved_in(finding));
        let operations: Vec<_> = self.operations.iter().filter(shown).collect();
        let (skipped, operations) =
            operations.split_at(operations.len().saturating_sub(OPERATIONS_MAX));
        let mut page = String::new();
        // Writing to a `String` cannot fail.
        self.write(&mut page, title, skipped.len(), operations).ok();
        page
    }

    fn write(
        &self,
        page: &mut String,
        title: &str,
        skipped: usize,
        operations: &[&TimelineOperation],
    ) -> std::fmt::Result {
        let title = escaped(title);
        writeln!(page, "<!doctype html><meta charset=utf-8><title>roost, simulated</title>")?;
        writeln!(page, "<style>{STYLE}</style><pre>{title}</pre>")?;
        let height = self.lanes.len() * LANE + operations.len().min(200) * LINE / 4 + 40;
        let width = x(self.last()) + 20.0;
        writeln!(page, "<div><svg width='{width:.0}' height='{height}'>")?;
        for second in 0..=self.last().as_secs() {
            let at = x(Duration::from_secs(second));
            writeln!(page, "<line class=line x1='{at}' x2='{at}' y1=0 y2='{height}'/>")?;
            writeln!(page, "<text x='{at}' y='{}'>{second} s</text>", height - 4)?;
        }
        for (lane, name) in self.lanes.iter().enumerate() {
            writeln!(page, "<text x=4 y='{}'>{}</text>", lane * LANE + 24, escaped(name))?;
        }
        self.write_lanes(page)?;
        let below = self.lanes.len() * LANE + 8;
        for (line, it) in operations.iter().enumerate() {
            let to = it.to.unwrap_or_else(|| self.last());
            let (left, y) = (x(it.from), below + (line % 50) * LINE / 4);
            let wide = (x(to) - left).max(3.0);
            let text = escaped(&it.text);
            writeln!(
                page,
                "<rect class=operation x='{left:.1}' y='{y}' width='{wide:.1}' height=3><title>{text}</title></rect>"
            )?;
        }
        writeln!(page, "</svg></div>")?;
        if skipped > 0 {
            writeln!(page, "<p>{skipped} earlier operations are left out.</p>")?;
        }
        writeln!(page, "<table>")?;
        for it in operations {
            let to =
                it.to.map_or_else(|| "never".to_owned(), |to| format!("{:.6}", to.as_secs_f64()));
            let (entity, text) = (named(&it.entity), escaped(&it.text));
            writeln!(
                page,
                "<tr><td>{:.6}<td>{to}<td>{} {}<td>{entity}<td>{text}",
                it.from.as_secs_f64(),
                it.workload,
                it.client
            )?;
        }
        writeln!(page, "</table>")
    }

    fn write_lanes(&self, page: &mut String) -> std::fmt::Result {
        for it in &self.spans {
            let to = it.to.unwrap_or_else(|| self.last());
            let (left, class, text) = (x(it.from), it.colour.class(), escaped(&it.text));
            let (top, tall) = match it.colour {
                TimelineCategory::Alive => (8, 40),
                TimelineCategory::Leads => (12, 14),
                TimelineCategory::Fault => (40, 6),
                TimelineCategory::Activation => (28, 8),
            };
            let (y, wide) = (it.lane * LANE + top, (x(to) - left).max(1.0));
            writeln!(
                page,
                "<rect class={class} x='{left:.1}' y='{y}' width='{wide:.1}' height={tall}><title>{text}</title></rect>"
            )?;
            if it.colour == TimelineCategory::Leads {
                writeln!(page, "<text x='{:.1}' y='{}'>{text}</text>", left + 2.0, y + 11)?;
            }
        }
        for it in &self.marks {
            let (at, y, text) = (x(it.at), it.lane * LANE + 32, escaped(&it.text));
            let class = it.colour.class();
            writeln!(
                page,
                "<circle class={class} cx='{at:.1}' cy='{y}' r=4><title>{text}</title></circle>"
            )?;
        }
        Ok(())
    }

    /// The time of the last event.
    fn last(&self) -> Duration {
        let spans = self.spans.iter().map(|it| it.to.unwrap_or(it.from));
        let marks = self.marks.iter().map(|it| it.at);
        let operations = self.operations.iter().map(|it| it.to.unwrap_or(it.from));
        spans.chain(marks).chain(operations).max().unwrap_or_default()
    }
}

fn x(at: Duration) -> f64 {
    #[expect(clippy::cast_precision_loss, reason = "a few pixels")]
    let left = LEFT as f64;
    left + at.as_secs_f64() * SECOND
}

/// A readable name of an entity: its kind, and its key without leading zeros.
fn named(entity: &EntityAddress) -> String {
    let key = entity::digest::hex(&entity.key);
    let key = key.trim_start_matches('0');
    format!("{}:{}", entity.kind, if key.is_empty() { "0" } else { key })
}

fn escaped(text: &str) -> String {
    text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;")
}
