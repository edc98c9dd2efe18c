//! Alerting rules: a threshold on a metric, or on the number of log lines.

use std::collections::BTreeMap;
use std::sync::LazyLock;
use std::time::Duration;

use regex::{Regex, RegexBuilder};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::received::{BUCKETS, bucket_quantile};
use crate::samples::{Samples, is_counter};

/// Names of labels with their values.
pub(crate) type Labels = BTreeMap<String, String>;

/// Groups of series, each with a value.
pub(crate) type Rows = Vec<(Labels, f64)>;

/// The label that has the name of a node.
pub(crate) const INSTANCE: &str = "instance";

/// The metric that says whether a node answers. No node has it of itself.
pub(crate) const UP: &str = "up";

/// Longest window of a rule, in seconds. Bounds the memory for counters, and the search of logs.
pub(crate) const WINDOW_SECONDS_MAX: u32 = 3_600;

/// Longest summary, comment, pattern or text to search for, in characters.
const TEXT_CHARS_MAX: usize = 200;

/// Most matchers, and most labels to group by.
pub(crate) const LABELS_MAX: usize = 8;

/// The labels that roost sets on alerts.
const RESERVED: [&str; 4] = ["alertname", "cluster", INSTANCE, "severity"];

/// Largest compiled pattern, in bytes.
const PATTERN_BYTES_MAX: usize = 256 << 10;

/// The rules that count unless an operator has set one of their name.
pub(crate) static BUILT_IN: LazyLock<BTreeMap<String, AlertRule>> =
    LazyLock::new(|| toml::from_str(include_str!("built_in.toml")).expect("a test reads them"));

/// An alerting rule. It has either `metric` or `logs`, and `above` or `below` unless it has `absent`.
#[derive(Clone, Debug, Deserialize, JsonSchema, PartialEq, Serialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct AlertRule {
    /// What is wrong and what to do, 1 to 200 characters.
    pub(crate) summary: String,
    /// `warning` when not given.
    #[serde(default)]
    pub(crate) severity: AlertSeverity,
    /// The series that it watches.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) metric: Option<MetricQuery>,
    /// The log lines that it counts.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) logs: Option<LogCount>,
    /// Greater values make an alert.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    above: Option<f64>,
    /// Smaller values make an alert.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    below: Option<f64>,
    /// Whether a metric without series makes an alert. When not given, a counter without series is 0.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    absent: Option<bool>,
    /// At most 8 further labels of its alerts, for receivers and silences to match. Values have 1 to 200 characters.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) labels: Labels,
    /// How long an alert is pending before it fires.
    #[serde(default)]
    pub(crate) for_seconds: u32,
    /// How long an alert keeps firing after its cause has gone.
    #[serde(default)]
    pub(crate) keep_firing_seconds: u32,
    /// Whether it is not evaluated.
    #[serde(default)]
    pub(crate) is_disabled: bool,
}

/// How urgent an alert is.
#[derive(
    Clone, Copy, Debug, Default, Deserialize, Eq, JsonSchema, Ord, PartialEq, PartialOrd, Serialize,
)]
#[serde(rename_all = "snake_case")]
pub(crate) enum AlertSeverity {
    Info,
    #[default]
    Warning,
    Critical,
}

/// Series of a metric on all nodes, in groups. Each group can have an alert.
#[derive(Clone, Debug, Deserialize, JsonSchema, PartialEq, Serialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct MetricQuery {
    /// A metric of `/metrics`, `up`, or a received one, which begins with `otel_`. Histograms have `_count` and `_sum`.
    pub(crate) name: String,
    /// At most 8 labels, each with a regular expression that its whole value has to match, or with `!` after the name
    /// must not. `instance` is the name of the node.
    #[serde(default)]
    pub(crate) matchers: Labels,
    /// For a counter: its increase within 1 to 3,600 seconds counts instead of its value.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    increase_seconds: Option<u32>,
    /// For a received histogram: this quantile of a group's observations within `increase_seconds`, above 0 and at most 1.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    quantile: Option<f64>,
    /// At most 8 labels that make a group; without any, all series are one.
    #[serde(default)]
    by: Vec<String>,
    /// The value of a group; `max` when not given.
    #[serde(default)]
    aggregate: MetricAggregate,
}

/// How the values of series make that of their group.
#[derive(Clone, Copy, Debug, Default, Deserialize, JsonSchema, PartialEq, Serialize)]
#[serde(rename_all = "snake_case")]
enum MetricAggregate {
    #[default]
    Max,
    Min,
    Sum,
}

/// The number of recent log lines on all nodes that answer.
#[derive(Clone, Debug, Deserialize, JsonSchema, PartialEq, Serialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct LogCount {
    /// Words that must all occur, at most 200 characters.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) text: Option<String>,
    /// The program that has logged them, at most 200 characters.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) service: Option<String>,
    /// The lowest level that counts.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) level: Option<telemetry::Level>,
    /// How far back lines count: 1 to 3,600.
    pub(crate) within_seconds: u32,
}

/// Compiled matchers. `!` after the name of a label negates one. A missing label is an empty one.
#[derive(Debug)]
pub(crate) struct Matchers(Vec<(String, Regex)>);

impl AlertRule {
    /// Says in a sentence what is wrong with it.
    pub(crate) fn check(&self) -> Result<(), String> {
        check_text("summary", &self.summary)?;
        let by = self.metric.as_ref().map_or_default(|it| it.by.as_slice());
        let is_free =
            |it: &String| is_name(it) && !by.contains(it) && !RESERVED.contains(&it.as_str());
        if self.labels.len() > LABELS_MAX || !self.labels.keys().all(is_free) {
            return Err(format!(
                "`labels` takes at most {LABELS_MAX} names, none of `by` or {RESERVED:?}."
            ));
        }
        self.labels.values().try_for_each(|it| check_text("labels", it))?;
        if self.absent.is_some() && self.logs.is_some() {
            return Err("`absent` is for metrics. For missing lines give `below`.".to_owned());
        }
        let bounds = self.above.iter().chain(&self.below).count();
        if bounds > 1 || (bounds == 0 && self.absent != Some(true)) {
            return Err("Give either `above` or `below`.".to_owned());
        }
        match (&self.metric, &self.logs) {
            (Some(metric), None) => metric.check(),
            (None, Some(LogCount { text, service, within_seconds, .. })) => {
                text.iter().try_for_each(|it| check_text("text", it))?;
                service.iter().try_for_each(|it| check_text("service", it))?;
                check_window("within_seconds", *within_seconds)
            }
            _ => Err("Give either `metric` or `logs`.".to_owned()),
        }
    }

    /// Whether a value makes an alert.
    pub(crate) fn is_breached(&self, value: f64) -> bool {
        self.above.is_some_and(|it| value > it) || self.below.is_some_and(|it| value < it)
    }

    /// Whether a metric without series makes an alert. A counter has none before its first event.
    pub(crate) fn fires_when_absent(&self) -> bool {
        let counts = |it: &MetricQuery| is_counter(&it.name) && it.quantile.is_none();
        self.absent.unwrap_or(self.metric.as_ref().is_some_and(counts) && self.is_breached(0.0))
    }

    /// Whether an alert goes on when its series vanish. A gauge of another program ends when that is down, which is no
    /// recovery; one of roost ends with the queue, shard or certificate that it measures.
    pub(crate) fn outlasts_series(&self) -> bool {
        let is_gauge =
            |it: &MetricQuery| it.is_received() && !is_counter(&it.name) && it.quantile.is_none();
        self.fires_when_absent()
            || (self.absent.is_none() && self.metric.as_ref().is_some_and(is_gauge))
    }

    /// Its condition for Prometheus; none for a rule on logs.
    pub(crate) fn expression(&self) -> Option<String> {
        let MetricQuery { name, matchers, increase_seconds, quantile, by, aggregate } =
            self.metric.as_ref()?;
        let matchers = matchers.iter().map(|(name, it)| {
            format!("{name}{}~{}", if name.ends_with('!') { "" } else { "=" }, json_text(it))
        });
        let job = (name == UP).then(|| "job=\"roost\"".to_owned());
        let matchers = job.into_iter().chain(matchers).collect::<Vec<_>>().join(", ");
        let series =
            if matchers.is_empty() { name.clone() } else { format!("{name}{{{matchers}}}") };
        let absent = self.fires_when_absent().then(|| format!("absent({series})"));
        let series =
            increase_seconds.map(|it| format!("increase({series}[{it}s])")).unwrap_or(series);
        let aggregate = format!("{aggregate:?}").to_lowercase();
        let by = if by.is_empty() { String::new() } else { format!(" by ({}) ", by.join(", ")) };
        let value = match quantile {
            Some(share) => format!("histogram_quantile({share}, sum{by}({series}))"),
            None => format!("{aggregate}{by}({series})"),
        };
        let bound = self.above.map(|it| ('>', it)).or(self.below.map(|it| ('<', it)));
        let bound = bound.map(|(sign, it)| format!("{value} {sign} {it}"));
        Some(bound.into_iter().chain(absent).collect::<Vec<_>>().join(" or "))
    }
}

impl AlertSeverity {
    /// The value of the label `severity`.
    pub(crate) fn label(self) -> String {
        format!("{self:?}").to_lowercase()
    }
}

impl MetricQuery {
    fn check(&self) -> Result<(), String> {
        let Self { name, by, .. } = self;
        if !(name == UP || self.is_received() || name.starts_with("roost_") && is_name(name)) {
            return Err("The `name` of a metric is `up`, one of /metrics, or begins with `otel_`."
                .to_owned());
        }
        if self.is_received() && (self.is_by_instance() || has_matcher(&self.matchers, INSTANCE)) {
            return Err(
                "A received metric has no `instance`. Use `service_instance_id`.".to_owned()
            );
        }
        let has_buckets = self.is_received() && self.increase_seconds.is_some();
        if !self.quantile.is_none_or(|it| has_buckets && it > 0.0 && it <= 1.0) {
            return Err("`quantile` is above 0 and at most 1, for a received histogram with `increase_seconds`.".to_owned());
        }
        if let Some(seconds) = self.increase_seconds {
            check_window("increase_seconds", seconds)?;
            if !is_counter(name) && self.quantile.is_none() {
                return Err(format!("{name} is no counter; leave `increase_seconds` out."));
            }
        }
        if by.len() > LABELS_MAX || !by.iter().all(|it| is_name(it)) {
            return Err(format!("`by` takes at most {LABELS_MAX} names of labels."));
        }
        Matchers::new(&self.matchers).map(drop)
    }

    /// Whether other programs send its metric.
    pub(crate) fn is_received(&self) -> bool {
        telemetry::otlp::is_received(&self.name)
    }

    /// The groups of a received metric.
    pub(crate) fn select_received(&self, samples: &Samples) -> Rows {
        let Some(share) = self.quantile else {
            return self.select("", samples.read(&self.name, self.window()));
        };
        let matchers = Matchers::new(&self.matchers).expect("they were checked when they were set");
        let (name, mut groups) =
            (format!("{}{BUCKETS}", self.name), BTreeMap::<Labels, Vec<_>>::new());
        for bucket in samples.read(&name, self.window()).filter(|it| matchers.matches(it.0)) {
            let group =
                self.by.iter().filter_map(|it| Some((it.clone(), bucket.0.get(it)?.clone())));
            groups.entry(group.collect()).or_default().push(bucket);
        }
        groups
            .into_iter()
            .filter_map(|(labels, it)| Some((labels, bucket_quantile(share, &it)?)))
            .collect()
    }

    /// The window of a counter.
    pub(crate) fn window(&self) -> Option<Duration> {
        self.increase_seconds.map(|it| Duration::from_secs(it.into()))
    }

    /// Whether each group is of one node.
    pub(crate) fn is_by_instance(&self) -> bool {
        self.by.iter().any(|it| it == INSTANCE)
    }

    /// Whether a matcher of `instance` picks a node.
    pub(crate) fn names(&self, node: &str) -> bool {
        self.matchers.contains_key(INSTANCE) && self.admits(node)
    }

    /// Whether no matcher of `instance` excludes a node.
    fn admits(&self, node: &str) -> bool {
        let mut patterns = self.matchers.clone();
        patterns.retain(|name, _| label_of(name) == INSTANCE);
        let labels = Labels::from([(INSTANCE.to_owned(), node.to_owned())]);
        Matchers::new(&patterns).is_ok_and(|it| it.matches(&labels))
    }

    /// Whether a node should have groups of its own.
    pub(crate) fn expects(&self, node: &str) -> bool {
        self.is_by_instance() && self.admits(node)
    }

    /// The groups of the series of one node.
    pub(crate) fn select<'a>(
        &self,
        node: &str,
        series: impl Iterator<Item = (&'a Labels, f64)>,
    ) -> Rows {
        let matchers = Matchers::new(&self.matchers).expect("they were checked when they were set");
        let rows = series.filter_map(|(labels, value)| {
            let mut labels = labels.clone();
            labels.insert(INSTANCE.to_owned(), node.to_owned());
            let is_meant = matchers.matches(&labels);
            labels.retain(|name, _| self.by.contains(name));
            is_meant.then_some((labels, value))
        });
        self.combine(rows).into_iter().collect()
    }

    /// One value for each group.
    pub(crate) fn combine(
        &self,
        rows: impl Iterator<Item = (Labels, f64)>,
    ) -> BTreeMap<Labels, f64> {
        let mut groups = BTreeMap::new();
        for (labels, value) in rows {
            let join = |all: &mut f64| match self.aggregate {
                MetricAggregate::Max => *all = all.max(value),
                MetricAggregate::Min => *all = all.min(value),
                MetricAggregate::Sum => *all += value,
            };
            groups.entry(labels).and_modify(join).or_insert(value);
        }
        groups
    }
}

impl Matchers {
    /// Compiles patterns by label, or says in a sentence what is wrong with them.
    pub(crate) fn new(patterns: &Labels) -> Result<Self, String> {
        if patterns.len() > LABELS_MAX || !patterns.keys().all(|it| is_name(label_of(it))) {
            return Err(format!("`matchers` takes at most {LABELS_MAX} names of labels."));
        }
        let build = |it: &str| RegexBuilder::new(it).size_limit(PATTERN_BYTES_MAX).build().ok();
        let compile = |(name, pattern): (&String, &String)| {
            // By itself first: `a)|(b` is one only within the anchors.
            let is_sound = pattern.chars().count() <= TEXT_CHARS_MAX && build(pattern).is_some();
            let whole = is_sound.then(|| build(&format!("^(?:{pattern})$"))).flatten();
            whole.map(|it| (name.clone(), it)).ok_or_else(|| {
                format!(
                    "Give {name} a valid regular expression of at most {TEXT_CHARS_MAX} characters."
                )
            })
        };
        patterns.iter().map(compile).collect::<Result<_, _>>().map(Self)
    }

    /// Whether all of them match.
    pub(crate) fn matches(&self, labels: &Labels) -> bool {
        self.0.iter().all(|(name, it)| {
            it.is_match(labels.get(label_of(name)).map_or("", String::as_str))
                != name.ends_with('!')
        })
    }
}

/// Whether a label has a matcher, negated or not.
pub(crate) fn has_matcher(patterns: &Labels, label: &str) -> bool {
    patterns.keys().any(|it| label_of(it) == label)
}

fn label_of(matcher: &str) -> &str {
    matcher.strip_suffix('!').unwrap_or(matcher)
}

/// Whether a text can name a metric, label, rule, silence or receiver.
pub(crate) fn is_name(text: &str) -> bool {
    /// Longest name, in bytes.
    const BYTES_MAX: usize = 64;
    let is_word = text.bytes().all(|it| it.is_ascii_alphanumeric() || it == b'_');
    is_word && text.len() <= BYTES_MAX && text.starts_with(|it: char| !it.is_ascii_digit())
}

/// Refuses a field that is not one line of text.
pub(crate) fn check_text(field: &str, text: &str) -> Result<(), String> {
    let is_line = !text.trim().is_empty() && !text.contains(char::is_control);
    let is_sound = is_line && text.chars().count() <= TEXT_CHARS_MAX;
    let wrong = || format!("`{field}` takes one line of 1 to {TEXT_CHARS_MAX} characters.");
    is_sound.then_some(()).ok_or_else(wrong)
}

fn check_window(field: &str, seconds: u32) -> Result<(), String> {
    let wrong = || format!("`{field}` takes 1 to {WINDOW_SECONDS_MAX}.");
    (1..=WINDOW_SECONDS_MAX).contains(&seconds).then_some(()).ok_or_else(wrong)
}

/// A text in quotes, with the escapes that JSON and Prometheus share.
fn json_text(text: &str) -> String {
    serde_json::Value::from(text).to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn built_in_rules_are_valid() {
        for (name, rule) in &*BUILT_IN {
            assert_eq!((is_name(name), rule.check()), (true, Ok(())), "{name}");
        }
    }

    #[test]
    fn series_are_matched_and_grouped() {
        let status = |it: &str| Labels::from([("status".to_owned(), it.to_owned())]);
        let series = [("200", 9.0), ("500", 1.0), ("503", 2.0), ("1500", 4.0)];
        let series = series.map(|(it, value)| (status(it), value));
        let cases = [
            ("", "[[{},9.0]]"),
            ("aggregate = 'min'", "[[{},1.0]]"),
            ("aggregate = 'sum'\nmatchers.status = '5..'", "[[{},3.0]]"),
            ("by = ['instance', 'none']\nmatchers.none = ''", r#"[[{"instance":"a"},9.0]]"#),
            ("by = ['status']\nmatchers.status = '500|2'", r#"[[{"status":"500"},1.0]]"#),
            ("matchers.instance = 'b'", "[]"),
            ("matchers = { 'status!' = '2..', 'none!' = 'a' }", "[[{},4.0]]"),
            ("matchers = { status = '5..', 'status!' = '503' }", "[[{},1.0]]"),
        ];
        for (fields, expected) in cases {
            let query: MetricQuery = toml::from_str(&format!("name = 'a'\n{fields}")).unwrap();
            let rows = query.select("a", series.iter().map(|it| (&it.0, it.1)));
            assert_eq!(serde_json::to_string(&rows).unwrap(), expected, "{fields}");
        }
    }
}
