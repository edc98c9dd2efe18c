//! Queries: the request that a search sends to a node, and the words by which records are found.

use entity::Time;
use serde::{Deserialize, Serialize};
use serde_json::json;

use crate::otlp::{LogLevel, TelemetryAttributes, TelemetryRecord, text_of};

/// Fields whose values are not among the words of a record.
const UNINDEXED: [&str; 3] = ["error", "otel.status_code", "span.kind"];

/// Conditions that a record has to meet, all of them.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[serde(default)]
pub(crate) struct TelemetryFilter {
    /// Words in lower case.
    pub(crate) words: Vec<String>,
    /// Parts of words, with `*` where more may stand.
    pub(crate) parts: Vec<String>,
    /// Terms that a record must lack, each as its words or parts.
    pub(crate) without: Vec<Vec<String>>,
    /// Trace ids, of which a record must have one.
    pub(crate) traces: Vec<String>,
    pub(crate) service: Option<String>,
    pub(crate) node: Option<String>,
    /// The whole name of a span.
    pub(crate) name: Option<String>,
    /// Minimum severity.
    pub(crate) level: Option<LogLevel>,
    /// Attributes with their values.
    pub(crate) fields: Vec<(String, String)>,
    /// Attribute values that a record must not have.
    pub(crate) without_fields: Vec<(String, String)>,
    /// Whether a count is that of [`crate::Telemetry::count_logs`].
    pub(crate) is_for_rule: bool,
    pub(crate) is_root: bool,
    pub(crate) duration_us_min: Option<u64>,
    pub(crate) duration_us_max: Option<u64>,
    pub(crate) since: Option<Time>,
    pub(crate) until: Option<Time>,
}

/// Selects among the matching records.
#[derive(Clone, Copy, Debug, Deserialize, Serialize)]
pub(crate) enum RecordSelection {
    /// The newest, by their time; only those before a time and an ordinal.
    Newest { before: Option<(Time, u64)>, limit: usize },
    /// Records from an ordinal on, in the order of their arrival.
    Arrived { from: u64, limit: usize },
    /// No records, only their number.
    Count,
    /// Only the services and the names of their spans, whatever the filter.
    Operations,
}

impl TelemetryFilter {
    /// Reads the text of a search: `word`, `part*`, `*part`, `*part*`, and `-` before what must not occur.
    pub(crate) fn of_text(text: &str) -> Self {
        let mut filter = Self::default();
        for term in text.split_whitespace() {
            // `-1` and `--force` are searched for.
            let negated = term
                .strip_prefix('-')
                .filter(|it| it.starts_with(|it: char| it.is_alphabetic() || it == '*'));
            let (term, mut words) = (negated.unwrap_or(term), words(term));
            let Some(last) = words.last_mut() else { continue };
            if term.ends_with('*') {
                last.push('*');
            }
            if term.starts_with('*') {
                words[0].insert(0, '*');
            }
            if negated.is_some() {
                filter.without.push(words);
            } else {
                filter.parts.extend(words.extract_if(.., |it| it.contains('*')));
                filter.words.extend(words);
            }
        }
        filter
    }

    /// Number of words and parts in the filter.
    pub(crate) fn word_count(&self) -> usize {
        self.words.len() + self.parts.len() + self.without.iter().map(Vec::len).sum::<usize>()
    }

    /// Whether it may match something between two times.
    pub(crate) fn overlaps(&self, earliest: Time, latest: Time) -> bool {
        self.since.is_none_or(|it| latest >= it) && self.until.is_none_or(|it| earliest <= it)
    }

    pub(crate) fn matches(&self, record: &TelemetryRecord, resource: &TelemetryAttributes) -> bool {
        let is =
            |wanted: &Option<String>, it: &str| wanted.as_ref().is_none_or(|wanted| wanted == it);
        let has_field = |(name, value): &(String, String)| {
            let of_events = record.events.iter().map(|it| &it.attributes);
            let mut all = [&record.attributes, resource].into_iter().chain(of_events);
            all.any(|it| it.get(name).is_some_and(|it| text_of(it) == **value))
                || has_tag(record, name, value)
        };
        let has_words = |wanted: &[String]| {
            let mut missing: Vec<_> = wanted.iter().collect();
            let mut strike = |word: &str| missing.retain(|it| !fits(it, word));
            record_words(record, &mut strike);
            attribute_words(resource, &mut strike);
            missing.is_empty()
        };
        let duration = record.duration_us.unwrap_or(0);
        self.overlaps(record.time, record.time)
            && (self.traces.is_empty() || record.trace.iter().any(|it| self.traces.contains(it)))
            && is(&self.service, &record.service)
            && is(&self.node, &record.node)
            && is(&self.name, &record.text)
            && self.level.is_none_or(|it| record.level >= it)
            && (record.is_root || !self.is_root)
            && self.duration_us_min.is_none_or(|it| duration >= it)
            && self.duration_us_max.is_none_or(|it| duration <= it)
            && self.fields.iter().all(has_field)
            && (self.words.is_empty() || has_words(&self.words))
            && (self.parts.is_empty() || has_words(&self.parts))
            && !self.without_fields.iter().any(has_field)
            && !self.without.iter().map(Vec::as_slice).any(has_words)
    }

    /// Words that each matching record has among its [`record_words`], or those of its resource.
    pub(crate) fn required_words(&self) -> Vec<String> {
        let indexed = self.fields.iter().filter(|it| !UNINDEXED.contains(&it.0.as_str()));
        // Lists and maps are shown with the escapes of JSON, and stored without them.
        let values = indexed.map(|(_, value)| value).filter(|it| !it.contains('\\'));
        let texts = [&self.service, &self.node, &self.name].into_iter().flatten().chain(values);
        let level = self.level.and_then(level_word).map(str::to_owned);
        texts.flat_map(|it| words(it)).chain(self.words.clone()).chain(level).collect()
    }
}

/// Whether a record has a tag that Jaeger shows and that is no attribute.
fn has_tag(record: &TelemetryRecord, name: &str, value: &str) -> bool {
    match name {
        "error" => record.kind.is_some() && value.parse() == Ok(record.error.is_some()),
        "event" => record.events.iter().any(|it| it.name == value),
        "otel.status_code" => record.error.is_some() && value == "ERROR",
        "otel.status_description" => record.error.as_deref() == Some(value),
        "service.instance.id" => record.node == value,
        "service.name" => record.service == value,
        "span.kind" => json!(record.kind).as_str() == Some(value),
        _ => false,
    }
}

/// Whether a word is the wanted one, or has the wanted part. A [`level_word`] has no parts.
fn fits(wanted: &str, word: &str) -> bool {
    let part = wanted.trim_matches('*');
    match (wanted.starts_with('*'), wanted.ends_with('*')) {
        (false, false) => word == part,
        _ if word.starts_with(':') => false,
        (false, true) => word.starts_with(part),
        (true, false) => word.ends_with(part),
        (true, true) => word.contains(part),
    }
}

/// The words of a text: its runs of letters and digits, in lower case.
pub(crate) fn words(text: &str) -> Vec<String> {
    let mut words = Vec::new();
    plain_words(text, &mut |it| words.push(it.to_owned()));
    words
}

/// Visits the words of a record.
pub(crate) fn record_words(record: &TelemetryRecord, visit: &mut impl FnMut(&str)) {
    let optional = record.trace.iter().chain(&record.error);
    for text in [&record.text, &record.service, &record.node].into_iter().chain(optional) {
        text_words(text, visit);
    }
    attribute_words(&record.attributes, visit);
    for event in &record.events {
        text_words(&event.name, visit);
        attribute_words(&event.attributes, visit);
    }
    let reached = [LogLevel::Warn, LogLevel::Error].into_iter().filter(|it| record.level >= *it);
    reached.filter_map(level_word).for_each(visit);
}

/// Visits the words of the values.
pub(crate) fn attribute_words(attributes: &TelemetryAttributes, visit: &mut impl FnMut(&str)) {
    for value in attributes.values() {
        text_words(&text_of(value), visit);
    }
}

/// A word that no text has, for the levels that are rare enough to index.
fn level_word(level: LogLevel) -> Option<&'static str> {
    match level {
        LogLevel::Trace | LogLevel::Debug | LogLevel::Info => None,
        LogLevel::Warn => Some(":warn"),
        LogLevel::Error => Some(":error"),
    }
}

/// Also visits the words that follow an escaped line break or tab, as in JSON.
fn text_words(text: &str, visit: &mut impl FnMut(&str)) {
    plain_words(text, visit);
    for rest in text.split('\\').skip(1).filter_map(|it| it.strip_prefix(['n', 'r', 't'])) {
        plain_words(rest, visit);
    }
}

fn plain_words(text: &str, visit: &mut impl FnMut(&str)) {
    for run in text.split(|it: char| !it.is_alphanumeric()).filter(|it| !it.is_empty()) {
        if run.bytes().all(|it| it.is_ascii() && !it.is_ascii_uppercase()) {
            visit(run);
            continue;
        }
        run.split(is_cjk).filter(|it| !it.is_empty()).for_each(|it| visit(&it.to_lowercase()));
        // Chinese and Japanese have no spaces, and Korean joins its particles: each character and each pair is a word.
        let mut before = None;
        for (at, letter) in run.char_indices() {
            let (start, end) = (is_cjk(letter).then_some(at), at + letter.len_utf8());
            for start in start.into_iter().chain(start.and(before)) {
                visit(&run[start..end]);
            }
            before = start;
        }
    }
}

fn is_cjk(letter: char) -> bool {
    matches!(letter, '\u{3040}'..='\u{9fff}' | '\u{ac00}'..='\u{d7af}')
}
