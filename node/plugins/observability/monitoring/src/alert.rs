//! Alerts: their rules and state, and the notifications of their receivers.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io::{self, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::sync::LazyLock;
use std::time::Duration;

use bytes::Bytes;
use data_encoding::BASE64;
use entity::sealing::{Sealer, is_sealed};
use entity::{Refusal, Time};
use futures::future::join_all;
use gateway::part::Mount;
use html_escape::{encode_double_quoted_attribute, encode_text};
use http::header::{AUTHORIZATION, CONTENT_TYPE, LOCATION};
use http::{Request, Uri};
use outbound::{Egress, WebClient};
use percent_encoding::percent_decode_str;
use regex::{Regex, RegexBuilder};
use runtime::client::Client;
use schemars::JsonSchema;
use senders::message::short_name;
use senders::{Address, SendFailure, Senders, Urgency, UserMessage};
use serde::{Deserialize, Serialize};
use serde_json::{Deserializer, Value, json};
use tasks::Shared;
use tokio::time::timeout;
use url::{Position, Url};

use crate::samples::{
    BUCKETS, Labels, SampleStore, WINDOW_SECONDS_MAX, bucket_quantile, is_counter,
};

/// Time for which a resolved alert is listed, and its notification is retried.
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
pub(crate) enum AlertEvaluation<'a> {
    /// The value is beyond the threshold of the rule.
    Breached(&'a AlertRule, f64),
    /// The condition does not hold, or the series or the rule is gone. Carries the rule's `keep_firing_seconds`.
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

    /// The labels as silences and receivers see them.
    fn all_labels(&self) -> Labels {
        let own = [("alertname", self.rule.clone()), ("severity", self.severity.label())];
        self.labels.clone().into_iter().chain(own.map(|(name, it)| (name.to_owned(), it))).collect()
    }

    /// The alert after an observation; none if it is forgotten.
    pub(crate) fn step(mut self, seen: AlertEvaluation<'_>, now: Time) -> Option<Self> {
        let has_lasted = |since, seconds: u32| now.since(since).as_secs() >= seconds.into();
        let before = self.state;
        let is_unsent = self.notified.is_empty() && self.former_severities.is_empty();
        match (seen, before) {
            (AlertEvaluation::Breached(rule, value), state) => {
                if state == AlertState::Resolved {
                    (self.state, self.active_at) = (AlertState::Pending, now);
                }
                if has_lasted(self.active_at, rule.for_seconds) {
                    self.state = AlertState::Firing;
                }
                // Receivers are notified of a higher severity. The resolution has the severity that each was last sent.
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
            (AlertEvaluation::Clear(_), AlertState::Pending)
                if is_unsent && self.undelivered.is_empty() =>
            {
                return None;
            }
            (
                AlertEvaluation::Clear(keep_firing_seconds),
                AlertState::Pending | AlertState::Firing,
            ) => {
                let cleared_at = *self.cleared_at.get_or_insert(now);
                if self.state == AlertState::Pending || has_lasted(cleared_at, keep_firing_seconds)
                {
                    self.state = AlertState::Resolved;
                }
            }
            (AlertEvaluation::Clear(_), AlertState::Resolved) => {
                self.cleared_at.filter(|it| now.since(*it) < RESOLVED_KEPT)?;
            }
        }
        if self.state != before {
            self.changed_at = Some(now);
        }
        Some(self)
    }

    /// Resolved copies of the alert, one for each group of a receiver that it has left because its severity rose.
    fn former(&self, receiver: &str) -> Vec<Self> {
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

    /// The state shown in a notification. A pending alert is listed only for a receiver that has missed its last
    /// resolution.
    pub(crate) fn status(&self) -> AlertState {
        if self.state == AlertState::Pending { AlertState::Firing } else { self.state }
    }
}

/// Groups of series, each with a value.
pub(crate) type GroupedValues = Vec<(Labels, f64)>;

/// The label that has the name of a node.
pub(crate) const INSTANCE: &str = "instance";

/// The metric that says whether a node answers. No node has it of itself.
pub(crate) const UP: &str = "up";

/// Longest summary, comment, pattern or text to search for, in characters.
const TEXT_CHARS_MAX: usize = 200;

/// Most matchers, and most labels to group by.
const LABELS_MAX: usize = 8;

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
    pub(crate) level: Option<telemetry::LogLevel>,
    /// How far back lines count: 1 to 3,600.
    pub(crate) within_seconds: u32,
}

/// Compiled matchers. `!` after the name of a label negates one. A missing label is an empty one.
#[derive(Debug)]
pub(crate) struct LabelMatchers(Vec<(String, Regex)>);

impl AlertRule {
    /// Validates the rule. The error is a sentence for the operator.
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

    /// Whether an alert continues when its series vanish. A gauge of another program ends when that is down, which is no
    /// recovery; one of roost ends with the queue, shard or certificate that it measures.
    pub(crate) fn outlasts_series(&self) -> bool {
        let is_gauge =
            |it: &MetricQuery| it.is_received() && !is_counter(&it.name) && it.quantile.is_none();
        self.fires_when_absent()
            || (self.absent.is_none() && self.metric.as_ref().is_some_and(is_gauge))
    }

    /// The rule as a Prometheus expression; none for a rule on logs.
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
        LabelMatchers::new(&self.matchers).map(drop)
    }

    /// Whether other programs send its metric.
    pub(crate) fn is_received(&self) -> bool {
        telemetry::otlp::is_received(&self.name)
    }

    /// The groups of a received metric.
    pub(crate) fn select_received(&self, samples: &SampleStore) -> GroupedValues {
        let Some(share) = self.quantile else {
            return self.select("", samples.read(&self.name, self.window()));
        };
        let matchers =
            LabelMatchers::new(&self.matchers).expect("they were checked when they were set");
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
        LabelMatchers::new(&patterns).is_ok_and(|it| it.matches(&labels))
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
    ) -> GroupedValues {
        let matchers =
            LabelMatchers::new(&self.matchers).expect("they were checked when they were set");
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

impl LabelMatchers {
    /// Compiles patterns by label, or returns a validation error.
    pub(crate) fn new(patterns: &Labels) -> Result<Self, String> {
        if patterns.len() > LABELS_MAX || !patterns.keys().all(|it| is_name(label_of(it))) {
            return Err(format!("`matchers` takes at most {LABELS_MAX} names of labels."));
        }
        let build = |it: &str| RegexBuilder::new(it).size_limit(PATTERN_BYTES_MAX).build().ok();
        let compile = |(name, pattern): (&String, &String)| {
            // Compiled alone first: `a)|(b` is valid only within the anchors.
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

    /// Whether all matchers match.
    pub(crate) fn matches(&self, labels: &Labels) -> bool {
        self.0.iter().all(|(name, it)| {
            it.is_match(labels.get(label_of(name)).map_or("", String::as_str))
                != name.ends_with('!')
        })
    }
}

/// Whether a label has a matcher, negated or not.
fn has_matcher(patterns: &Labels, label: &str) -> bool {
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
    Value::from(text).to_string()
}

// Rules, silences, receivers and alerts. Each node has all of them; in a merge the last write to a name wins.

/// Most deletions that a table remembers. A node that has missed more brings the earlier ones back.
const TOMBSTONES_MAX: usize = 256;

/// The alerting state that all nodes replicate.
#[derive(Clone, Debug, Default, Deserialize, PartialEq, Serialize)]
pub(crate) struct AlertingState {
    pub(crate) rules: LastWriteMap<AlertRule>,
    pub(crate) silences: LastWriteMap<AlertSilence>,
    pub(crate) receivers: LastWriteMap<AlertReceiver>,
    pub(crate) alerts: LastWriteMap<Alert>,
}

/// A last-writer-wins map: values by name, each with the time of its last write. `None` is a tombstone.
#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
pub(crate) struct LastWriteMap<T>(BTreeMap<String, (Time, Option<T>)>);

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

impl AlertingState {
    /// Merges the state of another node.
    pub(crate) fn merge(&mut self, other: Self) {
        self.rules.merge(other.rules);
        self.silences.merge(other.silences);
        self.receivers.merge(other.receivers);
        self.alerts.merge(other.alerts);
    }

    /// Forgets which of the alerts selected by `of` a receiver was notified of.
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
        let compile = |it| LabelMatchers::new(it).expect("they were checked when they were set");
        let active: Vec<_> =
            active.map(|(name, it)| (name.clone(), compile(&it.matchers))).collect();
        move |alert| {
            let labels = alert.all_labels();
            active.iter().filter(|it| it.1.matches(&labels)).map(|it| it.0.clone()).collect()
        }
    }
}

impl<T> Default for LastWriteMap<T> {
    fn default() -> Self {
        Self(BTreeMap::new())
    }
}

impl<T: PartialEq> LastWriteMap<T> {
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
    /// Validates the silence. The error is a sentence for the operator.
    pub(crate) fn check(&self, now: Time) -> Result<(), String> {
        check_text("comment", &self.comment)?;
        if self.ends_at <= now || Some(self.ends_at) <= self.starts_at {
            return Err("`ends_at` has to be in the future, and after `starts_at`.".to_owned());
        }
        // A missing label is an empty one: with a mistyped name, `.*` would silence everything.
        if LabelMatchers::new(&self.matchers)?.matches(&Labels::new()) {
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
    pub(crate) stored: AlertingState,
    /// The state as it is on the disk. A new sealing key changes only this copy.
    written: AlertingState,
}

impl StateFile {
    pub(crate) fn open(folder: &Path, client: Client) -> Self {
        let path = folder.join("alerts.json");
        let written = load(&path).unwrap_or_else(|error| {
            tracing::error!(%error, "alerts.json is unreadable; starting without it");
            AlertingState::default()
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

    /// Replaces the file, if a state is newer. Writes may come in any order.
    pub(crate) fn store(&mut self, mut state: AlertingState) -> io::Result<()> {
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
fn load(path: &Path) -> io::Result<AlertingState> {
    let mut state = AlertingState::default();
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

/// Timeout of a webhook, including all redirects.
const WEBHOOK_TIMEOUT: Duration = Duration::from_secs(10);

/// Most redirects of a webhook. Ends a loop.
const REDIRECTS_MAX: usize = 10;

/// Timeout of a push service or mail relay. The next evaluation waits for it.
const SEND_TIMEOUT: Duration = Duration::from_secs(30);

pub(crate) struct AlertNotifier {
    web: WebClient,
    pub(crate) senders: Senders,
    cluster: String,
    /// When each receiver has last got a heartbeat from this node.
    heartbeats: Shared<BTreeMap<String, Time>>,
}

impl AlertNotifier {
    pub(crate) fn open(node: &Mount<'_>) -> Self {
        // Without a guard: operators choose the URLs, and their tools are in private networks.
        let (web, cluster) = (node.need::<Egress>().client(None), node.config.cluster.clone());
        Self { web, senders: node.need(), cluster, heartbeats: Shared::default() }
    }

    /// Sends all notifications that are due, and marks their alerts. Those that fail stay due.
    pub(crate) async fn notify(&self, state: &mut AlertingState, now: Time) {
        for (notification, is_done) in self.send_all(due(state, now), now).await {
            if is_done {
                notification.mark_sent(state, now);
            } else {
                notification.mark_failed(state, now);
            }
        }
    }

    /// Sends the heartbeats that are due.
    pub(crate) async fn send_heartbeats(&self, receivers: &LastWriteMap<AlertReceiver>, now: Time) {
        let (mut last, mut due) = (self.heartbeats.with(std::mem::take), Vec::new());
        last.retain(|name, at| {
            let seconds = receivers.get(name).and_then(|it| it.heartbeat_seconds);
            *at <= now && seconds.is_some_and(|it| now.since(*at).as_secs() < u64::from(it))
        });
        for (name, receiver) in receivers.iter() {
            if receiver.heartbeat_seconds.is_some() && !last.contains_key(name) {
                let alert = Alert::firing("Watchdog", "The cluster evaluates its rules.", now);
                due.push(AlertNotification::single(name, receiver, alert));
            }
        }
        for (sent, _) in self.send_all(due, now).await.into_iter().filter(|it| it.1) {
            last.insert(sent.name, now);
        }
        self.heartbeats.with(|it| *it = last);
    }

    /// Returns each notification with whether it needs no further attempt.
    async fn send_all(
        &self,
        due: Vec<AlertNotification>,
        now: Time,
    ) -> Vec<(AlertNotification, bool)> {
        let results = join_all(due.iter().map(|it| self.send(it, now))).await;
        let done = due.into_iter().zip(results).map(|(it, result)| {
            let Err(why) = result else { return (it, true) };
            tracing::warn!(receiver = it.name, rule = it.alerts[0].rule, %why, "alert not sent");
            (
                it,
                !matches!(
                    why,
                    SendFailure::Later { .. }
                        | SendFailure::Held(_)
                        | SendFailure::Misconfigured(_)
                ),
            )
        });
        done.collect()
    }

    /// Sends one notification. Each attempt has the same id, on whichever node.
    pub(crate) async fn send(
        &self,
        group: &AlertNotification,
        now: Time,
    ) -> Result<(), SendFailure> {
        let AlertNotification { name, receiver, alerts, previous_at, .. } = group;
        if receiver.is_locked() {
            return Err(later("the receiver is sealed under another key; set it again"));
        }
        let alerts: Vec<_> =
            alerts.iter().map(|it| (it.key(), it.active_at, it.status(), it.severity)).collect();
        let id = short_name(&json!([self.cluster, name, alerts, previous_at]).to_string());
        let payload =
            AlertPayload { group, cluster: &self.cluster, site: self.senders.public_url() };
        if let Some(address) = &receiver.address {
            let message = payload.message(address, now);
            let sent = timeout(SEND_TIMEOUT, self.senders.send(address, &message, &id)).await;
            return sent.map_err(later)?.map(drop);
        }
        let body = match receiver.format {
            None | Some(AlertFormat::Alertmanager) => payload.webhook(),
            Some(AlertFormat::Slack) => payload.slack(),
        };
        let url = receiver.url().ok_or_else(|| later("its URL is invalid; set it again"))?;
        timeout(WEBHOOK_TIMEOUT, self.post(&url, &id, body.to_string().into()))
            .await
            .map_err(later)?
    }

    /// Posts JSON, and follows the redirects that keep a body. Only the first origin gets user and password.
    async fn post(&self, first: &Url, id: &str, body: Bytes) -> Result<(), SendFailure> {
        let user = format!("{}:{}", first.username(), first.password().unwrap_or_default());
        let basic =
            format!("Basic {}", BASE64.encode(&percent_decode_str(&user).collect::<Vec<u8>>()));
        let mut url = first.clone();
        for _ in 0..=REDIRECTS_MAX {
            let target =
                format!("{}://{}", url.scheme(), &url[Position::BeforeHost..Position::AfterQuery]);
            let mut request = Request::post(target)
                .header(CONTENT_TYPE, "application/json")
                .header("webhook-id", id);
            if user != ":" && url.origin() == first.origin() {
                request = request.header(AUTHORIZATION, basic.as_str());
            }
            let request = request.body(body.clone()).map_err(later)?;
            let answer = self.web.fetch_start(request, 0, WEBHOOK_TIMEOUT).await.map_err(later)?.0;
            let status = answer.status();
            if status.is_success() {
                return Ok(());
            }
            let location =
                answer.headers().get(LOCATION).filter(|_| matches!(status.as_u16(), 307 | 308));
            let next = location.and_then(|it| url.join(it.to_str().ok()?).ok());
            let next = next.filter(|it| [url.scheme(), "https"].contains(&it.scheme()));
            url = next.ok_or_else(|| later(format!("status {status}")))?;
        }
        Err(later("too many redirects"))
    }
}

fn later(why: impl std::fmt::Display) -> SendFailure {
    SendFailure::Later { why: why.to_string(), after: None }
}

// Routing of alerts to receivers, their groups, and when a group is due. It has no clock and no I/O.

/// Time between reminders unless a receiver has its own, in seconds. Source: Alertmanager's `repeat_interval`.
const REPEAT_SECONDS: u32 = 4 * 3_600;

/// A group of alerts, for a receiver.
pub(crate) struct AlertNotification {
    pub(crate) name: String,
    pub(crate) receiver: AlertReceiver,
    /// The labels that make the group.
    pub(crate) labels: Labels,
    /// The alerts of the group; never empty.
    pub(crate) alerts: Vec<Alert>,
    /// The keys of the alerts that the receiver knows to fire, and that are left out under a silence.
    silenced: Vec<String>,
    /// When the group was last sent. Distinguishes a reminder from a retry.
    pub(crate) previous_at: Option<Time>,
}

/// An alert in a group.
struct GroupedAlert<'a> {
    alert: Cow<'a, Alert>,
    /// Whether it is routed to the receiver.
    is_routed: bool,
    is_silenced: bool,
}

impl AlertNotification {
    /// A notification of an alert that no rule has made.
    pub(crate) fn single(name: &str, receiver: &AlertReceiver, alert: Alert) -> Self {
        let (name, labels) = (name.to_owned(), receiver.group_of(&alert));
        Self {
            name,
            receiver: receiver.clone(),
            labels,
            alerts: vec![alert],
            silenced: Vec::new(),
            previous_at: None,
        }
    }

    /// A group fires while any of its alerts does.
    pub(crate) fn status(&self) -> AlertState {
        self.alerts.iter().map(Alert::status).min().expect("it has an alert")
    }

    /// Notes in its alerts that the receiver was away, where it does not know that they fire.
    fn mark_failed(&self, state: &mut AlertingState, now: Time) {
        let is_news =
            |it: &&Alert| it.state == AlertState::Firing && !it.notified.contains(&self.name);
        for sent in self.alerts.iter().filter(is_news) {
            let mut alert = state.alerts.get(&sent.key()).expect("it was just read").clone();
            alert.undelivered.insert(self.name.clone());
            state.alerts.set(&sent.key(), Some(alert), now);
        }
    }

    /// Notes in its alerts that the receiver has got it.
    fn mark_sent(&self, state: &mut AlertingState, now: Time) {
        for sent in &self.alerts {
            let mut alert = state.alerts.get(&sent.key()).expect("it was just read").clone();
            if sent.severity == alert.severity {
                alert.undelivered.remove(&self.name);
                if sent.state == AlertState::Resolved {
                    alert.notified.remove(&self.name);
                } else {
                    alert.notified.insert(self.name.clone());
                }
                alert.notified_at.insert(self.name.clone(), now);
            } else if let Some(former) = alert.former_severities.get_mut(&self.name) {
                former.remove(&sent.severity);
            }
            alert.former_severities.retain(|_, it| !it.is_empty());
            state.alerts.set(&sent.key(), Some(alert), now);
        }
        // Silenced alerts are sent again as soon as their silence ends.
        for key in &self.silenced {
            let mut alert = state.alerts.get(key).expect("it was just read").clone();
            alert.notified_at.remove(&self.name);
            state.alerts.set(key, Some(alert), now);
        }
    }
}

/// The notifications that are due. Receivers that want no resolved alerts are taken off them.
fn due(state: &mut AlertingState, now: Time) -> Vec<AlertNotification> {
    let (receivers, silences) = (state.receivers.clone(), state.silencer(now));
    for (name, _) in receivers.iter().filter(|it| it.1.send_resolved == Some(false)) {
        state.forget_notified(name, |it| it.state == AlertState::Resolved, now);
    }
    regroup(state, now);
    let compile = |it| LabelMatchers::new(it).expect("they were checked when they were set");
    let routes = receivers.iter().filter(|it| it.1.heartbeat_seconds.is_none());
    let routes: Vec<_> = routes.map(|(name, it)| (name, it, compile(&it.matchers))).collect();
    let mut groups: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for (_, alert) in state.alerts.iter() {
        let (labels, is_silenced) = (alert.all_labels(), !silences(alert).is_empty());
        let takes = |it: &AlertReceiver, matchers: &LabelMatchers| {
            alert.severity >= it.severity_min && matchers.matches(&labels)
        };
        let is_taken = routes.iter().any(|(_, it, matchers)| {
            let is_route = it.is_fallback != Some(true) && !it.matchers.is_empty();
            is_route && !it.is_locked() && takes(it, matchers)
        });
        for (name, receiver, matchers) in &routes {
            let is_held = is_taken && receiver.is_fallback == Some(true);
            let is_routed = !is_held && takes(receiver, matchers);
            // A receiver that was unreachable is notified first that the alert has fired, and then that it is resolved.
            let own = if alert.undelivered.contains(*name) {
                Cow::Owned(Alert { state: AlertState::Firing, ..alert.clone() })
            } else {
                Cow::Borrowed(alert)
            };
            for alert in alert.former(name).into_iter().map(Cow::Owned).chain([own]) {
                let group = groups.entry((*name, receiver.group_of(&alert))).or_default();
                group.push(GroupedAlert { alert, is_routed, is_silenced });
            }
        }
    }
    let due = groups.into_iter().filter_map(|((name, labels), members)| {
        let (at, notification) = next(name, receivers.get(name)?, labels, &members)?;
        (at <= now).then_some(notification)
    });
    due.collect()
}

/// Makes an alert whose severity has risen a new one for the receivers that group by severity.
fn regroup(state: &mut AlertingState, now: Time) {
    let risen = state.alerts.iter().map(|it| it.1).filter(|it| !it.former_severities.is_empty());
    for mut alert in risen.cloned().collect::<Vec<_>>() {
        for (name, former) in std::mem::take(&mut alert.former_severities) {
            let receiver = state.receivers.get(&name);
            let Some(receiver) = receiver.filter(|it| it.group_of(&alert).contains_key("severity"))
            else {
                continue;
            };
            if !alert.notified_at.contains_key(&name) {
                alert.notified.remove(&name);
            }
            if receiver.send_resolved != Some(false) {
                alert.former_severities.insert(name, former);
            }
        }
        state.alerts.set(&alert.key(), Some(alert), now);
    }
}

/// The next notification of a group, and its time.
///
/// A receiver that was notified of a firing alert is notified of its resolution, even under a silence.
fn next(
    name: &str,
    receiver: &AlertReceiver,
    labels: Labels,
    members: &[GroupedAlert<'_>],
) -> Option<(Time, AlertNotification)> {
    let seconds = |it: Option<u32>| Duration::from_secs(it.unwrap_or(0).into());
    let repeat = seconds(receiver.repeat_seconds.or(Some(REPEAT_SECONDS)));
    let is_open = members.iter().any(|it| it.alert.notified.contains(name));
    let sent = members.iter().filter_map(|it| it.alert.notified_at.get(name).copied());
    let previous_at = sent.max().filter(|_| is_open);
    let (mut alerts, mut silenced, mut causes) = (Vec::new(), Vec::new(), Vec::new());
    for GroupedAlert { alert, is_routed, is_silenced } in members {
        let (is_known, is_wanted) = (alert.notified.contains(name), *is_routed && !*is_silenced);
        let changed_at = alert.changed_at.unwrap_or(alert.active_at);
        let cause = match (alert.state, alert.notified_at.get(name).filter(|_| is_known)) {
            (AlertState::Firing, None) => is_wanted.then_some(changed_at),
            (AlertState::Firing, Some(at)) => {
                (is_wanted && !repeat.is_zero()).then(|| *at + repeat)
            }
            (AlertState::Pending, _) => None,
            (AlertState::Resolved, _) => {
                // The alert may have fired and resolved between two notifications of its group.
                let is_missed = is_wanted && previous_at.is_some_and(|it| it < changed_at);
                let is_news = is_known || is_missed;
                (is_news && receiver.send_resolved != Some(false)).then_some(changed_at)
            }
        };
        if is_known && *is_silenced && cause.is_none() {
            silenced.push(alert.key());
        } else if is_known || cause.is_some() {
            alerts.push(Alert::clone(alert));
        }
        causes.extend(cause);
    }
    let (cause, interval) = (causes.into_iter().min()?, seconds(receiver.group_interval_seconds));
    let at = match previous_at {
        None => cause + seconds(receiver.group_wait_seconds),
        Some(_) if interval.is_zero() => cause,
        Some(previous) => {
            let ticks = cause.since(previous).as_secs().div_ceil(interval.as_secs()).max(1);
            previous + Duration::from_secs(ticks * interval.as_secs())
        }
    };
    let (name, receiver) = (name.to_owned(), receiver.clone());
    Some((at, AlertNotification { name, receiver, labels, alerts, silenced, previous_at }))
}

/// Longest URL of a webhook, in bytes.
const URL_BYTES_MAX: usize = 2_048;

/// Longest wait and interval of a group, and longest time between heartbeats, in seconds. Resolved alerts outlast it.
const INTERVAL_SECONDS_MAX: u32 = 12 * 3_600;

/// Wildcard for all labels in `group_by`.
const ALL_LABELS: &str = "...";

/// The purpose under which receivers are sealed.
const PURPOSE: &[u8] = b"alert receiver";

/// A receiver of notifications. It has either `webhook` or `address`.
#[derive(Clone, Debug, Default, Deserialize, JsonSchema, PartialEq, Serialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct AlertReceiver {
    /// An `http` or `https` URL of at most 2,048 bytes, which gets a `POST`. It may have `user:password@`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    webhook: Option<String>,
    /// A mailbox, browser, app or phone.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) address: Option<Address>,
    /// The lowest severity that it gets; `warning` when not given.
    #[serde(default)]
    pub(crate) severity_min: AlertSeverity,
    /// The body that `webhook` gets; `alertmanager` when not given.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) format: Option<AlertFormat>,
    /// At most 8 labels of the alerts that it gets, each with a regular expression that its whole value has to match,
    /// or with `!` after the name must not.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) matchers: Labels,
    /// Whether it gets only alerts that no other receiver takes by its `matchers`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) is_fallback: Option<bool>,
    /// At most 8 labels whose values the alerts of a notification share, or `...` for all; `alertname` when not given.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    group_by: Option<Vec<String>>,
    /// How long a new group waits for further alerts: at most 43,200, and 0 when not given.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) group_wait_seconds: Option<u32>,
    /// The interval at which changes of a group are sent: at most 43,200, and 0 when not given.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) group_interval_seconds: Option<u32>,
    /// After how long a group that still fires is sent again: four hours when not given, and never with 0.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) repeat_seconds: Option<u32>,
    /// Whether it is told of resolved alerts; true when not given.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) send_resolved: Option<bool>,
    /// Makes it get only the alert `Watchdog`, every 1 to 43,200 seconds while the cluster evaluates its rules.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) heartbeat_seconds: Option<u32>,
}

/// The body that a webhook gets: that of Alertmanager's webhook, or a message for Slack.
#[derive(Clone, Copy, Debug, Deserialize, JsonSchema, PartialEq, Serialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum AlertFormat {
    Alertmanager,
    Slack,
}

impl AlertReceiver {
    /// Normalizes the receiver, or returns a validation error.
    pub(crate) fn normalized(mut self, senders: &Senders) -> Result<Self, String> {
        match (self.address.take(), &self.webhook) {
            (None, Some(url)) if url.len() <= URL_BYTES_MAX && self.url().is_some() => {}
            (None, Some(_)) => {
                return Err("`webhook` takes an http or https URL with a valid port.".into());
            }
            (Some(_), None) if self.format.is_some() => {
                return Err("Only a `webhook` has a `format`.".into());
            }
            (Some(address), None) if senders.is_on(address.channel()) => {
                self.address = Some(address.normalized().map_err(|it| it.problem().detail)?);
            }
            (Some(_), None) => {
                return Err("This channel has no settings in [notifications].".into());
            }
            _ => return Err("Give either `webhook` or `address`.".into()),
        }
        LabelMatchers::new(&self.matchers)?;
        let by = self.group_by.as_deref().unwrap_or_default();
        if by.len() > LABELS_MAX || !by.iter().all(|it| is_name(it) || it == ALL_LABELS) {
            return Err(format!("`group_by` takes at most {LABELS_MAX} names of labels."));
        }
        if by.iter().any(|it| it == "cluster") || has_matcher(&self.matchers, "cluster") {
            return Err("Leave out `cluster`: only notifications have that label.".into());
        }
        let (format, heartbeat_seconds) = (self.format, self.heartbeat_seconds);
        for (field, seconds, min) in [
            ("group_interval_seconds", self.group_interval_seconds, 0),
            ("group_wait_seconds", self.group_wait_seconds, 0),
            ("heartbeat_seconds", heartbeat_seconds, 1),
        ] {
            if seconds.is_some_and(|it| !(min..=INTERVAL_SECONDS_MAX).contains(&it)) {
                return Err(format!("`{field}` takes {min} to {INTERVAL_SECONDS_MAX}."));
            }
        }
        let heartbeat = Self { format, heartbeat_seconds, ..self.target() };
        if heartbeat_seconds.is_some() && self != heartbeat {
            return Err("With `heartbeat_seconds` it gets no alerts to route or group.".into());
        }
        Ok(self)
    }

    /// A receiver with the same target, and defaults otherwise.
    fn target(&self) -> Self {
        Self { webhook: self.webhook.clone(), address: self.address.clone(), ..Self::default() }
    }

    /// The URL of its webhook, if that is valid.
    fn url(&self) -> Option<Url> {
        // By itself, `Url` would repair a missing slash or a space.
        let is_web = |url: Uri| matches!(url.scheme_str(), Some("http" | "https"));
        Url::parse(self.webhook.as_ref().filter(|it| it.parse().is_ok_and(is_web))?).ok()
    }

    /// The labels of the group in which it gets an alert.
    fn group_of(&self, alert: &Alert) -> Labels {
        let mut labels = alert.all_labels();
        labels.retain(|name, _| match &self.group_by {
            Some(by) => by.iter().any(|it| it == name || it == ALL_LABELS),
            None => name == "alertname",
        });
        labels
    }

    /// Whether it is sealed. In memory that means that no key of this node opens it.
    pub(crate) fn is_locked(&self) -> bool {
        self.webhook.as_ref().is_some_and(is_sealed)
    }

    /// Seals the whole receiver into `webhook`: a URL may have a token, and a push address has keys.
    fn seal(&mut self, sealer: &Sealer) {
        let mut text = json!(self).to_string();
        sealer.seal_field(PURPOSE, &mut text);
        if is_sealed(&text) && !self.is_locked() {
            (self.webhook, self.address) = (Some(text), None);
        }
    }

    /// Unseals the receiver, if it is sealed and there is a key for it.
    pub(crate) fn open(&mut self, sealer: &Sealer) {
        let Some(mut text) = self.webhook.clone() else { return };
        sealer.open_field(PURPOSE, &mut text);
        if let Ok(opened) = serde_json::from_str(&text) {
            *self = opened;
        }
    }
}

/// Time for which a push service keeps a notification for an offline device.
const PUSH_TTL: Duration = Duration::from_hours(24);

/// The page of the console that notifications lead to.
const PAGE: &str = "/console/alerts";

/// A notification, with the name and the public URL of its cluster.
pub(crate) struct AlertPayload<'a> {
    pub(crate) group: &'a AlertNotification,
    pub(crate) cluster: &'a str,
    pub(crate) site: &'a str,
}

impl AlertPayload<'_> {
    /// Version 4 of the body of Alertmanager's webhook.
    fn webhook(&self) -> Value {
        let annotations = |it: &Alert| {
            Labels::from([
                ("summary".into(), it.summary.clone()),
                ("value".into(), it.value.to_string()),
            ])
        };
        let alerts = self.group.alerts.iter().map(|alert| {
            let ends_at = alert.cleared_at.filter(|_| alert.state == AlertState::Resolved);
            json!({
                "status": alert.status(),
                "labels": self.labels(alert),
                "annotations": annotations(alert),
                "startsAt": alert.active_at,
                "endsAt": ends_at.map_or("0001-01-01T00:00:00Z".to_owned(), |it| it.to_string()),
                "generatorURL": format!("{}{PAGE}", self.site),
                "fingerprint": short_name(&alert.key()),
            })
        });
        json!({
            "version": "4",
            "groupKey": self.key(),
            "truncatedAlerts": 0,
            "status": self.group.status(),
            "receiver": self.group.name,
            "groupLabels": self.group.labels,
            "commonLabels": self.common(|it| self.labels(it)),
            "commonAnnotations": self.common(annotations),
            "externalURL": self.site,
            "alerts": alerts.collect::<Vec<_>>(),
        })
    }

    /// The body for an incoming webhook of Slack, with the title and the colour that Alertmanager gives it.
    fn slack(&self) -> Value {
        let firing = self.group.alerts.iter().filter(|it| it.status() == AlertState::Firing);
        let (status, color) = match firing.count() {
            0 => ("RESOLVED".to_owned(), "good"),
            count => (format!("FIRING:{count}"), "danger"),
        };
        let mut others = self.common(|it| self.labels(it));
        others.retain(|name, _| !self.group.labels.contains_key(name));
        let title = format!("[{status}] {} ({})", values(&self.group.labels), values(&others));
        // Unescaped, a label with `<!channel>` would mention the whole channel.
        let [title, text] = [title, self.text()].map(|it| encode_text(&it).into_owned());
        let link = format!("{}{PAGE}", self.site);
        let attachment = json!({ "title": title, "title_link": link, "fallback": title, "text": text, "color": color });
        json!({ "username": "roost", "attachments": [attachment] })
    }

    /// The message for a person or a device.
    fn message(&self, address: &Address, now: Time) -> UserMessage {
        // Apps open paths; people need a URL.
        let site = address.of_person().map_or("", |_| self.site);
        let (body, link) = (self.text(), format!("{site}{PAGE}"));
        let [text, target] = [&body, &link].map(encode_double_quoted_attribute);
        let status = format!("{:?}", self.group.status()).to_uppercase();
        UserMessage {
            title: format!("[{status}] {} ({})", values(&self.group.labels), self.cluster),
            html: format!(
                "<p>{}</p><p><a href=\"{target}\">{target}</a></p>",
                text.replace('\n', "<br>")
            ),
            collapse: short_name(&self.key()),
            urgency: Urgency::Urgent,
            expires_at: now + PUSH_TTL,
            notification: None,
            unsubscribe: None,
            body,
            link,
        }
    }

    /// Names the group in all its notifications.
    fn key(&self) -> String {
        let labels = &self.group.labels;
        let rule = labels.get("alertname").filter(|_| labels.len() == 1).cloned();
        format!("{}:{}", self.cluster, rule.unwrap_or_else(|| json!(labels).to_string()))
    }

    /// The summary of each rule, and a line for each of its alerts.
    fn text(&self) -> String {
        let mut lines = Vec::new();
        for alerts in self.group.alerts.chunk_by(|one, other| one.rule == other.rule) {
            lines.push(alerts[0].summary.clone());
            lines.extend(alerts.iter().map(|alert| {
                let labels = alert.labels.iter().map(|(name, it)| format!("{name}={it}, "));
                let (labels, status) = (labels.collect::<Vec<_>>().concat(), alert.status());
                format!("{status:?}: {labels}value {}, since {}", alert.value, alert.active_at)
            }));
        }
        lines.join("\n")
    }

    fn labels(&self, alert: &Alert) -> Labels {
        let mut labels = alert.all_labels();
        labels.insert("cluster".to_owned(), self.cluster.to_owned());
        labels
    }

    /// The pairs that all alerts have.
    fn common(&self, pairs: impl Fn(&Alert) -> Labels) -> Labels {
        let mut common = pairs(&self.group.alerts[0]);
        for other in self.group.alerts.iter().map(pairs) {
            common.retain(|name, value| other.get(name) == Some(value));
        }
        common
    }
}

/// The values of labels on one line, the name of the rule first.
fn values(labels: &Labels) -> String {
    let mut pairs: Vec<_> = labels.iter().collect();
    pairs.sort_by_key(|it| it.0 != "alertname");
    pairs.iter().map(|it| it.1.replace(char::is_control, " ")).collect::<Vec<_>>().join(" ")
}

#[cfg(test)]
mod tests {
    use serde_json::from_value;

    use super::*;

    /// Evaluates once a minute. The cause is there (`#`) or not (`.`); `s` and `_` are the same under a silence, `x`
    /// and `,` while the receiver is away. Returns the states, and in capitals the notifications that are sent.
    fn run(for_seconds: u32, keep_firing_seconds: u32, script: &str) -> String {
        let rule = format!("summary = 'a'\nabove = 0\nfor_seconds = {for_seconds}");
        let (rule, mut all): (AlertRule, _) =
            (toml::from_str(&rule).unwrap(), AlertingState::default());
        all.receivers.set("ann", Some(AlertReceiver::default()), Time(0));
        let silence = "matchers.alertname = 'A'\nends_at = '3000-01-01T00:00:00Z'\ncomment = 'a'";
        let states = script.chars().zip(1..).map(|(event, minute)| {
            let seen = if "#sx".contains(event) {
                AlertEvaluation::Breached(&rule, 1.0)
            } else {
                AlertEvaluation::Clear(keep_firing_seconds)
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
        let mut one = LastWriteMap::default();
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
        let mut table = LastWriteMap::default();
        for number in 0..=TOMBSTONES_MAX as u64 {
            table.set(&number.to_string(), Some(()), Time(number));
            table.set(&number.to_string(), None, Time(number));
        }
        assert_eq!((table.0.len(), table.0.get("0")), (TOMBSTONES_MAX, None));
    }

    /// Evaluates once a minute. Each word has the alerts that fire, `s` if `a` is silenced, and `!` if the rule is
    /// critical. Returns what is sent in each minute, with firing alerts in capitals.
    fn run_receiver(receiver: &str, script: &str) -> String {
        let mut state = AlertingState::default();
        state.receivers.set("ann", Some(toml::from_str(receiver).unwrap()), Time(0));
        let minutes = script.split(' ').zip(1..).map(|(word, minute)| {
            let now = Time(0) + Duration::from_mins(minute);
            let severity = if word.contains('!') { "critical" } else { "warning" };
            let rule: AlertRule =
                from_value(json!({ "summary": "A.", "severity": severity })).unwrap();
            let silence =
                json!({ "matchers": { "disk": "a" }, "ends_at": Time::MAX, "comment": "A." });
            state.silences.set("s", word.contains('s').then(|| from_value(silence).unwrap()), now);
            for disk in ["a", "b"] {
                let new = Alert::new("Full", [("disk".to_owned(), disk.to_owned())].into());
                let alert = state.alerts.get(&new.key()).unwrap_or(&new).clone();
                let seen = if word.contains(disk) {
                    AlertEvaluation::Breached(&rule, 1.0)
                } else {
                    AlertEvaluation::Clear(0)
                };
                state.alerts.set(&new.key(), alert.step(seen, now), now);
            }
            let mut sent = Vec::new();
            for notification in due(&mut state, now) {
                notification.mark_sent(&mut state, now);
                let letters = notification.alerts.iter().map(|it| {
                    let disk = &it.labels["disk"];
                    if it.status() == AlertState::Firing {
                        disk.to_uppercase()
                    } else {
                        disk.clone()
                    }
                });
                let letters: String = letters.collect();
                assert_eq!(
                    notification.status() == AlertState::Firing,
                    letters.contains(['A', 'B'])
                );
                sent.push(letters);
            }
            if sent.is_empty() { "-".to_owned() } else { sent.join("+") }
        });
        minutes.collect::<Vec<_>>().join(" ")
    }

    #[test]
    fn groups_wait_fire_remind_and_resolve() {
        let cases = [
            ("", "a ab ab b b - -", "A AB - aB - b -"),
            ("", "ab sab sa s", "AB - b a"),
            ("", "a sab ab", "A B AB"),
            ("", "a sa a", "A - -"),
            ("group_by = ['severity']", "a a! a! -", "A A+a - a"),
            ("group_by = ['severity']\nsend_resolved = false", "a a! -", "A A -"),
            ("group_by = ['...']\nmatchers.severity = 'warning'", "a a! -", "A a -"),
            ("matchers.'disk!' = 'a'", "a ab a", "- B b"),
            ("", "a a! a! -", "A A - a"),
            ("group_by = ['disk']", "ab b -", "A+B a b"),
            ("group_by = ['...']", "ab", "A+B"),
            ("group_wait_seconds = 120", "a ab ab - a -", "- - AB ab - -"),
            ("group_interval_seconds = 180", "a a a a ab ab ab", "A - - - - - AB"),
            ("group_interval_seconds = 120", "a ab a a a", "A - Ab - -"),
            ("repeat_seconds = 120", "a a a ab ab ab -", "A - A AB - AB ab"),
            ("repeat_seconds = 60", "a sa sa a", "A - - A"),
            ("repeat_seconds = 0", "a a", "A -"),
            ("send_resolved = false", "ab b ab -", "AB - AB -"),
            ("matchers.disk = 'b'", "a ab a", "- B b"),
            ("matchers.severity = 'warning'", "a a! -", "A - a"),
            ("heartbeat_seconds = 60", "a", "-"),
        ];
        for (receiver, script, expected) in cases {
            assert_eq!(run_receiver(receiver, script), expected, "{receiver}: {script}");
        }
        assert_eq!(run_receiver("", &["a"; 241].join(" ")), format!("A {}A", "- ".repeat(239)));
    }
}
