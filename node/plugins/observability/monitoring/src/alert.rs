//! Alerting rules, the state machine of an alert, and the alerting state that nodes replicate.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io::{self, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::sync::LazyLock;
use std::time::Duration;

use entity::Time;
use regex::{Regex, RegexBuilder};
use runtime::client::Client;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Deserializer;

use crate::notifier::AlertReceiver;
use crate::samples::{BUCKETS, Labels, Samples, WINDOW_SECONDS_MAX, bucket_quantile, is_counter};

/// How long a resolved alert is listed, and its notification is tried.
const RESOLVED_KEPT: Duration = Duration::from_hours(24);

/// A group of series, or a count of log lines, that is or was beyond the threshold of a rule.
#[derive(Clone, Debug, Deserialize, JsonSchema, PartialEq, Serialize)]
pub(crate) struct Alert {
    /// The name of its rule.
    pub(crate) rule: String,
    /// The labels of its group of series, and those of its rule.
    pub(crate) labels: Labels,
    /// That of its rule.
    pub(crate) severity: AlertSeverity,
    /// That of its rule.
    pub(crate) summary: String,
    /// Its phase.
    pub(crate) state: AlertState,
    /// The last value beyond the threshold.
    pub(crate) value: f64,
    /// When it became pending.
    pub(crate) active_at: Time,
    /// Since when its cause is gone.
    pub(crate) cleared_at: Option<Time>,
    /// The receivers whose last notification says that it fires.
    pub(crate) notified: BTreeSet<String>,
    /// When receivers were last told of it, at its present severity.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) notified_at: BTreeMap<String, Time>,
    /// For receivers that group by severity: the earlier severities whose groups are not yet told that it has left.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) former_severities: BTreeMap<String, BTreeSet<AlertSeverity>>,
    /// The receivers that could not be told that it fires. They are told when they are back, also after its end.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub(crate) undelivered: BTreeSet<String>,
    /// When its rule was set, if a series was beyond the threshold at last sight.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) rule_set_at: Option<Time>,
    /// When it has entered its phase, or its severity has risen.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) changed_at: Option<Time>,
}

/// The phase of an alert.
#[derive(
    Clone, Copy, Debug, Deserialize, Eq, JsonSchema, Ord, PartialEq, PartialOrd, Serialize,
)]
#[serde(rename_all = "snake_case")]
pub(crate) enum AlertState {
    Firing,
    Pending,
    Resolved,
}

/// The result of an evaluation for one group. A group whose node does not answer has none, and its alert stays.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Observation<'a> {
    /// The value is beyond the threshold of the rule.
    Breached(&'a AlertRule, f64),
    /// It is not, or the series or the rule has gone. With the `keep_firing_seconds` of the rule.
    Clear(u32),
}

impl Alert {
    /// An alert before its first observation.
    pub(crate) fn new(rule: &str, labels: Labels) -> Self {
        let (severity, summary, value, active_at, cleared_at, notified) = Default::default();
        let (rule, state) = (rule.to_owned(), AlertState::Resolved);
        let (notified_at, former_severities, undelivered, rule_set_at, changed_at) =
            Default::default();
        Self {
            rule,
            labels,
            severity,
            summary,
            state,
            value,
            active_at,
            cleared_at,
            notified,
            notified_at,
            former_severities,
            undelivered,
            rule_set_at,
            changed_at,
        }
    }

    /// An alert that fires without a rule.
    pub(crate) fn firing(name: &str, summary: &str, active_at: Time) -> Self {
        let (summary, state) = (summary.to_owned(), AlertState::Firing);
        Self { summary, state, active_at, ..Self::new(name, Labels::new()) }
    }

    /// Names it among all alerts.
    pub(crate) fn key(&self) -> String {
        serde_json::to_string(&(&self.rule, &self.labels)).expect("it is plain data")
    }

    /// Its labels as silences and receivers see them.
    pub(crate) fn all_labels(&self) -> Labels {
        let own = [("alertname", self.rule.clone()), ("severity", self.severity.label())];
        self.labels.clone().into_iter().chain(own.map(|(name, it)| (name.to_owned(), it))).collect()
    }

    /// The alert after an observation; none if it is forgotten.
    pub(crate) fn step(mut self, seen: Observation<'_>, now: Time) -> Option<Self> {
        let has_lasted = |since, seconds: u32| now.since(since).as_secs() >= seconds.into();
        let before = self.state;
        let is_unsent = self.notified.is_empty() && self.former_severities.is_empty();
        match (seen, before) {
            (Observation::Breached(rule, value), state) => {
                if state == AlertState::Resolved {
                    (self.state, self.active_at) = (AlertState::Pending, now);
                }
                if has_lasted(self.active_at, rule.for_seconds) {
                    self.state = AlertState::Firing;
                }
                // Receivers hear of a rise. They get the end with the severity that they know.
                if rule.severity > self.severity || is_unsent {
                    for name in &self.notified {
                        self.former_severities
                            .entry(name.clone())
                            .or_default()
                            .insert(self.severity);
                        self.changed_at = Some(now);
                    }
                    (self.severity, self.notified_at) = (rule.severity, BTreeMap::new());
                }
                self.summary.clone_from(&rule.summary);
                (self.value, self.cleared_at) = (value, None);
            }
            (Observation::Clear(_), AlertState::Pending)
                if is_unsent && self.undelivered.is_empty() =>
            {
                return None;
            }
            (Observation::Clear(keep_firing_seconds), AlertState::Pending | AlertState::Firing) => {
                let cleared_at = *self.cleared_at.get_or_insert(now);
                if self.state == AlertState::Pending || has_lasted(cleared_at, keep_firing_seconds)
                {
                    self.state = AlertState::Resolved;
                }
            }
            (Observation::Clear(_), AlertState::Resolved) => {
                self.cleared_at.filter(|it| now.since(*it) < RESOLVED_KEPT)?;
            }
        }
        if self.state != before {
            self.changed_at = Some(now);
        }
        Some(self)
    }

    /// Its end in each group of a receiver that it has left by a rise of its severity.
    pub(crate) fn former(&self, receiver: &str) -> Vec<Self> {
        let ended = |severity: &AlertSeverity| Self {
            severity: *severity,
            state: AlertState::Resolved,
            cleared_at: self.changed_at,
            notified: [receiver.to_owned()].into(),
            notified_at: BTreeMap::new(),
            ..self.clone()
        };
        self.former_severities.get(receiver).into_iter().flatten().map(ended).collect()
    }

    /// Its phase in a notification. A pending one is listed only for a receiver that has missed its last end.
    pub(crate) fn status(&self) -> AlertState {
        if self.state == AlertState::Pending { AlertState::Firing } else { self.state }
    }
}

// Alerting rules: a threshold on a metric, or on the number of log lines.

/// Groups of series, each with a value.
pub(crate) type Rows = Vec<(Labels, f64)>;

/// The label that has the name of a node.
pub(crate) const INSTANCE: &str = "instance";

/// The metric that says whether a node answers. No node has it of itself.
pub(crate) const UP: &str = "up";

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
fn check_text(field: &str, text: &str) -> Result<(), String> {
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

// Rules, silences, receivers and alerts. Each node has all of them; in a merge the last write to a name wins.

/// Most deletions that a table remembers. A node that has missed more brings the earlier ones back.
const TOMBSTONES_MAX: usize = 256;

/// All that nodes share.
#[derive(Clone, Debug, Default, Deserialize, PartialEq, Serialize)]
pub(crate) struct State {
    pub(crate) rules: Table<AlertRule>,
    pub(crate) silences: Table<AlertSilence>,
    pub(crate) receivers: Table<AlertReceiver>,
    pub(crate) alerts: Table<Alert>,
}

/// Values by name, each with the time of its last write. A deleted one is none.
#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
pub(crate) struct Table<T>(BTreeMap<String, (Time, Option<T>)>);

/// A time in which matching alerts send no notification that they fire.
#[derive(Clone, Debug, Deserialize, JsonSchema, PartialEq, Serialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct AlertSilence {
    /// 1 to 8 labels, each with a regular expression that its whole value has to match, or with `!` after the name
    /// must not. `alertname` is the name of the rule.
    pub(crate) matchers: Labels,
    /// When it begins; at once when not given.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    starts_at: Option<Time>,
    /// When it ends, and is deleted.
    pub(crate) ends_at: Time,
    /// Its reason, 1 to 200 characters.
    comment: String,
}

impl State {
    /// Takes in what another node has.
    pub(crate) fn merge(&mut self, other: Self) {
        self.rules.merge(other.rules);
        self.silences.merge(other.silences);
        self.receivers.merge(other.receivers);
        self.alerts.merge(other.alerts);
    }

    /// Forgets what a receiver has been told of some alerts.
    pub(crate) fn forget_notified(&mut self, receiver: &str, of: fn(&Alert) -> bool, now: Time) {
        for (key, alert) in self.alerts.clone().iter().filter(|it| of(it.1)) {
            let mut alert = alert.clone();
            alert.notified.remove(receiver);
            alert.notified_at.remove(receiver);
            alert.former_severities.remove(receiver);
            self.alerts.set(key, Some(alert), now);
        }
    }

    /// The rules of operators, and the built-in ones that they do not replace.
    pub(crate) fn all_rules(&self) -> BTreeMap<&String, &AlertRule> {
        let mut rules: BTreeMap<_, _> = BUILT_IN.iter().collect();
        rules.extend(self.rules.iter());
        rules
    }

    /// Finds the names of the silences that an alert is under at a moment.
    pub(crate) fn silencer(&self, now: Time) -> impl Fn(&Alert) -> Vec<String> + use<> {
        let active = self.silences.iter();
        let active = active.filter(|(_, it)| it.starts_at <= Some(now) && now < it.ends_at);
        let compile = |it| Matchers::new(it).expect("they were checked when they were set");
        let active: Vec<_> =
            active.map(|(name, it)| (name.clone(), compile(&it.matchers))).collect();
        move |alert| {
            let labels = alert.all_labels();
            active.iter().filter(|it| it.1.matches(&labels)).map(|it| it.0.clone()).collect()
        }
    }
}

impl<T> Default for Table<T> {
    fn default() -> Self {
        Self(BTreeMap::new())
    }
}

impl<T: PartialEq> Table<T> {
    pub(crate) fn iter(&self) -> impl Iterator<Item = (&String, &T)> {
        self.0.iter().filter_map(|(name, it)| Some((name, it.1.as_ref()?)))
    }

    /// The values, for a change of their form that is no write.
    fn values_mut(&mut self) -> impl Iterator<Item = &mut T> {
        self.0.values_mut().filter_map(|it| it.1.as_mut())
    }

    pub(crate) fn get(&self, name: &str) -> Option<&T> {
        self.0.get(name)?.1.as_ref()
    }

    /// When a name was last written.
    pub(crate) fn written_at(&self, name: &str) -> Option<Time> {
        Some(self.0.get(name)?.0)
    }

    /// Sets or deletes a value. The write wins over the known one, whatever the clocks say.
    pub(crate) fn set(&mut self, name: &str, value: Option<T>, now: Time) {
        if self.get(name) != value.as_ref() {
            let at = self.0.get(name).map_or(now, |it| now.max(Time(it.0.0 + 1)));
            self.merge(Self([(name.to_owned(), (at, value))].into()));
        }
    }

    fn merge(&mut self, other: Self) {
        for (name, write) in other.0 {
            if self.0.get(&name).is_none_or(|it| it.0 < write.0) {
                self.0.insert(name, write);
            }
        }
        let deleted = self.0.iter().filter(|(_, it)| it.1.is_none());
        let mut deleted: Vec<_> = deleted.map(|(name, it)| (it.0, name.clone())).collect();
        deleted.sort_unstable();
        for (_, name) in deleted.iter().rev().skip(TOMBSTONES_MAX) {
            self.0.remove(name);
        }
    }
}

impl AlertSilence {
    /// Says in a sentence what is wrong with it.
    pub(crate) fn check(&self, now: Time) -> Result<(), String> {
        check_text("comment", &self.comment)?;
        if self.ends_at <= now || Some(self.ends_at) <= self.starts_at {
            return Err("`ends_at` has to be in the future, and after `starts_at`.".to_owned());
        }
        // A missing label is an empty one: with a mistyped name, `.*` would silence everything.
        if Matchers::new(&self.matchers)?.matches(&Labels::new()) {
            return Err(
                "Give at least one of `matchers` that does not match the empty text.".into()
            );
        }
        if has_matcher(&self.matchers, "cluster") {
            return Err("Leave out `cluster`: only notifications have that label.".to_owned());
        }
        Ok(())
    }
}

// The file `alerts.json` with the state. Backups copy it, so its receivers are sealed.

/// The file of the state, and what it has.
pub(crate) struct StateFile {
    path: PathBuf,
    client: Client,
    pub(crate) stored: State,
    /// As it is on the disk. A new sealing key changes only this.
    written: State,
}

impl StateFile {
    pub(crate) fn open(folder: &Path, client: Client) -> Self {
        let path = folder.join("alerts.json");
        let written = load(&path).unwrap_or_else(|error| {
            tracing::error!(%error, "alerts.json is unreadable; starting without it");
            State::default()
        });
        let mut stored = written.clone();
        stored
            .receivers
            .values_mut()
            .for_each(|it| it.open(&client.node().registry().settings.sealer));
        for (receiver, _) in stored.receivers.iter().filter(|it| it.1.is_locked()) {
            tracing::warn!(
                receiver,
                "credential_locked: no key opens this receiver of alerts; set it again"
            );
        }
        Self { path, client, stored, written }
    }

    /// Replaces the file, if a state has news for it. Writes may come in any order.
    pub(crate) fn store(&mut self, mut state: State) -> io::Result<()> {
        state.merge(self.stored.clone());
        let mut written = state.clone();
        let sealer = &self.client.node().registry().settings.sealer;
        written.receivers.values_mut().for_each(|it| it.seal(sealer));
        if written != self.written {
            let (new, mut options) = (self.path.with_extension("new"), File::options());
            let mut file =
                options.write(true).create(true).truncate(true).mode(0o600).open(&new)?;
            file.write_all(&serde_json::to_vec(&written)?)?;
            file.sync_all()?;
            fs::rename(new, &self.path)?;
            File::open(self.path.parent().expect("it is in the data folder"))?.sync_all()?;
            (self.stored, self.written) = (state, written);
        }
        Ok(())
    }
}

/// Reads the file. After a recovery it has the states of several nodes.
fn load(path: &Path) -> io::Result<State> {
    let mut state = State::default();
    match fs::read(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => {}
        read => {
            for other in Deserializer::from_slice(&read?).into_iter() {
                state.merge(other?);
            }
        }
    }
    Ok(state)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::notifier::due;

    /// Evaluates once a minute. The cause is there (`#`) or not (`.`); `s` and `_` are the same under a silence, `x`
    /// and `,` while the receiver is away. Yields the states, and in capitals the notifications that are sent.
    fn run(for_seconds: u32, keep_firing_seconds: u32, script: &str) -> String {
        let rule = format!("summary = 'a'\nabove = 0\nfor_seconds = {for_seconds}");
        let (rule, mut all): (AlertRule, _) = (toml::from_str(&rule).unwrap(), State::default());
        all.receivers.set("ann", Some(AlertReceiver::default()), Time(0));
        let silence = "matchers.alertname = 'A'\nends_at = '3000-01-01T00:00:00Z'\ncomment = 'a'";
        let states = script.chars().zip(1..).map(|(event, minute)| {
            let seen = if "#sx".contains(event) {
                Observation::Breached(&rule, 1.0)
            } else {
                Observation::Clear(keep_firing_seconds)
            };
            let (new, now) =
                (Alert::new("A", Labels::new()), Time(0) + Duration::from_mins(minute));
            let before = all.alerts.get(&new.key()).unwrap_or(&new).clone();
            all.alerts.set(&new.key(), before.step(seen, now), now);
            all.silences.set(
                "s",
                "s_".contains(event).then(|| toml::from_str(silence).unwrap()),
                now,
            );
            let Some(alert) = all.alerts.get(&new.key()) else { return '-' };
            let state = format!("{:?}", alert.state).remove(0);
            match due(&mut all, now).pop() {
                Some(failed) if "x,".contains(event) => failed.mark_failed(&mut all, now),
                Some(sent) => {
                    sent.mark_sent(&mut all, now);
                    return if sent.status() == AlertState::Firing { 'F' } else { 'R' };
                }
                None => {}
            }
            state.to_ascii_lowercase()
        });
        states.collect()
    }

    #[test]
    fn alerts_pend_fire_and_resolve_with_one_notification_each() {
        let cases = [
            ("at once", 0, 0, ".##..", "-FfRr"),
            ("after a while", 120, 0, "####.", "ppFfR"),
            ("too short", 120, 0, "##.##.", "pp-pp-"),
            ("again", 60, 0, "##.##.", "pFRpFR"),
            ("flapping", 0, 120, "#.#..#....", "FfffffffRr"),
            ("no keeping of pending ones", 120, 120, "#.", "p-"),
            ("silenced throughout", 0, 0, "ss_.", "ffrr"),
            ("silence ends", 0, 0, "ss#.", "ffFR"),
            ("silenced later", 0, 0, "#s_", "FfR"),
            ("receiver is late", 0, 0, "xx#,,.", "ffFrrR"),
            ("receiver misses all", 0, 0, "xx,...", "ffrFRr"),
            ("receiver misses all, and it pends again", 60, 0, "xx,x,..", "pfrprFR"),
            ("receiver misses a pause", 60, 0, "##,##.", "pFrpfR"),
            ("receiver misses an end", 120, 0, "###,#.", "ppFrpR"),
        ];
        for (name, for_seconds, keep_firing_seconds, script, expected) in cases {
            assert_eq!(run(for_seconds, keep_firing_seconds, script), expected, "{name}");
        }
    }

    #[test]
    fn resolved_alerts_are_forgotten_after_a_day() {
        let states = run(0, 0, &format!("#{}", ".".repeat(24 * 60 + 1)));
        assert_eq!(states, format!("FR{}-", "r".repeat(24 * 60 - 1)));
    }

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

    #[test]
    fn the_last_write_wins_in_either_order() {
        let mut one = Table::default();
        for name in ["changed", "deleted", "kept"] {
            one.set(name, Some(1), Time(100));
        }
        // Its clock is behind.
        let mut other = one.clone();
        other.set("changed", Some(2), Time(5));
        other.set("deleted", None, Time(5));
        one.set("new", Some(3), Time(101));
        let before = one.clone();
        one.merge(other.clone());
        other.merge(before);
        assert_eq!(one, other);
        let found: Vec<_> = one.iter().map(|(name, it)| (&**name, *it)).collect();
        assert_eq!(found, [("changed", 2), ("kept", 1), ("new", 3)]);
    }

    #[test]
    fn only_the_latest_deletions_are_remembered() {
        let mut table = Table::default();
        for number in 0..=TOMBSTONES_MAX as u64 {
            table.set(&number.to_string(), Some(()), Time(number));
            table.set(&number.to_string(), None, Time(number));
        }
        assert_eq!((table.0.len(), table.0.get("0")), (TOMBSTONES_MAX, None));
    }
}
