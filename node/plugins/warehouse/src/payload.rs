//! The body of a capture request: its encodings, its key, and its events as rows.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::io::Read;
use std::sync::LazyLock;
use std::time::Duration;

use axum::http::{HeaderMap, header};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use entity::{Id, Problem, ProblemClass, Time};
use flate2::read::{MultiGzDecoder, ZlibDecoder};
use gateway::problem::{BODY_TOO_LARGE, MALFORMED_JSON, UNSUPPORTED_MEDIA_TYPE};
use regex::bytes::{Captures, Regex};
use serde::Deserialize;
use serde_json::value::RawValue;
use warehouse::warehouse::api::Day;

use crate::event::{EventRow, OWN_IDS};
use crate::parquet_io::ParquetRow;

/// Longest body, also after inflating, in bytes. The clients of `PostHog` fill 5 MiB with events.
pub(crate) const BODY_BYTES_MAX: usize = 6 << 20;

/// Most events of one request.
const EVENTS_MAX: usize = 10_000;

/// Longest event, in bytes of JSON: twice what Segment takes.
const EVENT_BYTES_MAX: usize = 64 << 10;

/// Longest name or id, in bytes.
pub(crate) const NAME_BYTES_MAX: usize = 200;

/// Tolerated skew of a client's clock. An event from further in the future gets its time of arrival.
const AHEAD_MAX: Duration = Duration::from_mins(5);

/// A smaller difference between `sent_at` and the arrival is taken for time in transit. So a repeat keeps the time of its events.
const SKEW_MIN: Duration = Duration::from_secs(10);

const EVENT_INVALID: ProblemClass = ProblemClass { status: 400, code: "event_invalid" };

/// Why a body is refused.
pub(crate) const PROBLEMS: &[ProblemClass] =
    &[EVENT_INVALID, MALFORMED_JSON, BODY_TOO_LARGE, UNSUPPORTED_MEDIA_TYPE];

/// The protocol of a route.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum CaptureFormat {
    /// Its clients read from the answer which events are refused.
    PosthogV1,
    Posthog,
    /// With the type of the events that name none.
    Segment(&'static str),
}

pub(crate) struct CaptureRequest {
    pub(crate) format: CaptureFormat,
    pub(crate) headers: HeaderMap,
    /// The query of its address.
    pub(crate) query: String,
    pub(crate) body: Bytes,
    /// Encodes the time of arrival, and names the events that have no id.
    pub(crate) request_id: Id,
    /// The first day that is retained. Earlier events have expired.
    pub(crate) first_day: Day,
}

/// The parsed content of a request.
pub(crate) struct ParsedCapture {
    pub(crate) key: Option<String>,
    pub(crate) rows: Vec<ParquetRow>,
    /// The events that are refused, each by its id or else by its place, and why.
    pub(crate) dropped: Vec<(String, Problem)>,
}

/// The fields of a batch that apply to all its events.
struct CaptureEnvelope<'a> {
    sent_at: Option<Time>,
    context: Option<&'a RawValue>,
}

/// A JSON object whose values are not parsed yet.
#[derive(Default, Deserialize)]
struct RawFields<'a>(#[serde(borrow)] BTreeMap<Cow<'a, str>, &'a RawValue>);

impl<'a> RawFields<'a> {
    fn take(&mut self, name: &str) -> Option<&'a RawValue> {
        self.0.remove(name).filter(|it| it.get() != "null")
    }

    /// Takes a field that is a short text or a number.
    fn name(&mut self, name: &str) -> Result<Option<String>, String> {
        let Some(value) = self.take(name).map(RawValue::get) else { return Ok(None) };
        let is_number = value.starts_with(|it: char| it.is_ascii_digit() || it == '-');
        let text =
            if is_number { Some(value.to_owned()) } else { serde_json::from_str(value).ok() };
        match text {
            Some(text) if text.len() <= NAME_BYTES_MAX => {
                Ok(Some(text).filter(|it| !it.is_empty()))
            }
            _ => Err(format!("{name} is no text of at most {NAME_BYTES_MAX} bytes")),
        }
    }

    /// Whether a field has this JSON.
    fn has(&self, name: &str, json: &str) -> bool {
        self.0.get(name).is_some_and(|it| it.get() == json)
    }

    /// The time of sending, on the sender's clock.
    fn sent_at(&self) -> Option<Time> {
        let value = self.0.get("sent_at").or_else(|| self.0.get("sentAt"))?;
        timestamp(value.get().trim_matches('"')).ok()
    }
}

impl CaptureFormat {
    /// The column `source` of its events.
    pub(crate) fn source(self) -> &'static str {
        if matches!(self, Self::Segment(_)) { "segment" } else { "posthog" }
    }
}

impl CaptureRequest {
    pub(crate) fn parse(&self) -> Result<ParsedCapture, Problem> {
        let malformed = |why| MALFORMED_JSON.because(format!("The body is refused: {why}."));
        let body = self.decoded()?;
        let body = repaired(&body);
        let whole: &RawValue = serde_json::from_slice(&body).map_err(malformed)?;
        let is_list = whole.get().starts_with('[');
        let mut outer: RawFields<'_> =
            serde_json::from_str(if is_list { "{}" } else { whole.get() }).map_err(malformed)?;
        let events: Vec<&RawValue> = match outer.take("batch").or(is_list.then_some(whole)) {
            Some(batch) => serde_json::from_str(batch.get()).map_err(malformed)?,
            None => vec![whole],
        };
        if events.len() > EVENTS_MAX {
            return Err(
                BODY_TOO_LARGE.because(format!("Send at most {EVENTS_MAX} events at once."))
            );
        }

        let key = self.key(&mut outer, events.first().copied());
        let context = outer.take("context");
        if context.map_or(0, |it| it.get().len()) * events.len() > BODY_BYTES_MAX {
            return Err(BODY_TOO_LARGE.because("The context is too long for so many events."));
        }
        let envelope =
            CaptureEnvelope { sent_at: outer.sent_at().or_else(|| self.sent_at()), context };
        let (mut rows, mut dropped) = (Vec::new(), Vec::new());
        for (number, event) in events.into_iter().enumerate() {
            let mut id = None;
            match self.event(event, number, &envelope, &mut id) {
                Ok(event) => rows.push(event.into()),
                Err(why) => {
                    let problem =
                        EVENT_INVALID.because(format!("Event {number} is refused: {why}."));
                    dropped.push((id.unwrap_or_else(|| format!("#{number}")), problem));
                }
            }
        }
        Ok(ParsedCapture { key, rows, dropped })
    }

    /// The JSON. Browsers send gzip and base64 without saying so in a header.
    fn decoded(&self) -> Result<Cow<'_, [u8]>, Problem> {
        let body = &self.body[..];
        match self.headers.get(header::CONTENT_ENCODING).map(|it| it.to_str().unwrap_or_default()) {
            _ if body.starts_with(&[0x1f, 0x8b]) => inflated(MultiGzDecoder::new(body)),
            Some("deflate") => inflated(ZlibDecoder::new(body)),
            None | Some("identity") => {
                let form = body.starts_with(b"data=").then(|| form_urlencoded::parse(body).next());
                let text = form.flatten().map(|it| it.1.replace(' ', "+"));
                let decoded = STANDARD.decode(text.as_ref().map_or(body, String::as_bytes));
                Ok(decoded.map_or(body.into(), Cow::Owned))
            }
            Some(_) => {
                Err(UNSUPPORTED_MEDIA_TYPE.because("Compress with gzip or deflate, or not at all."))
            }
        }
    }

    /// The key: in the body, in a header, or in the first event.
    fn key(&self, outer: &mut RawFields<'_>, first: Option<&RawValue>) -> Option<String> {
        let named = |fields: &mut RawFields<'_>| {
            ["api_key", "token", "writeKey"].into_iter().find_map(|it| fields.name(it).ok()?)
        };
        let in_header =
            || match self.headers.get(header::AUTHORIZATION)?.to_str().ok()?.split_once(' ')? {
                ("Basic", pair) => {
                    let pair = String::from_utf8(STANDARD.decode(pair).ok()?).ok()?;
                    Some(pair.split_once(':')?.0.to_owned())
                }
                (_, token) => Some(token.to_owned()),
            };
        named(outer).or_else(in_header).or_else(|| {
            let mut first = serde_json::from_str::<RawFields<'_>>(first?.get()).ok()?;
            if let Some(key) = named(&mut first) {
                return Some(key);
            }
            let properties = first.take("properties")?;
            serde_json::from_str::<RawFields<'_>>(properties.get()).ok()?.name("token").ok()?
        })
    }

    /// The clock of the sender, from a header or as milliseconds in the address.
    fn sent_at(&self) -> Option<Time> {
        if let Some(value) = self.headers.get("posthog-request-timestamp") {
            return timestamp(value.to_str().ok()?).ok();
        }
        let (_, ms) = form_urlencoded::parse(self.query.as_bytes())
            .find(|it| it.0 == "sent_at" || it.0 == "_")?;
        ms.parse::<u64>().ok()?.checked_mul(1_000).map(Time)
    }

    /// Reads an event. `given` becomes its id, if it has one.
    fn event(
        &self,
        json: &RawValue,
        number: usize,
        envelope: &CaptureEnvelope<'_>,
        given: &mut Option<String>,
    ) -> Result<EventRow, String> {
        let is_segment = matches!(self.format, CaptureFormat::Segment(_));
        let both;
        let mut fields: RawFields<'_> =
            serde_json::from_str(json.get()).or(Err("it is no object"))?;
        *given = fields.name(if is_segment { "messageId" } else { "uuid" })?;
        let id = given.clone().unwrap_or_else(|| format!("{}-{number}", self.request_id));
        if json.get().len() > EVENT_BYTES_MAX {
            return Err(format!("it is longer than {EVENT_BYTES_MAX} bytes"));
        }
        if id.starts_with(OWN_IDS) {
            return Err(format!("its id begins with {OWN_IDS}"));
        }
        let properties = fields.take("properties").or_else(|| fields.take("traits"));
        let properties = properties.map_or("{}", RawValue::get);
        if !properties.starts_with('{') {
            return Err("its properties are no object".to_owned());
        }

        let kind = if let CaptureFormat::Segment(usual) = self.format {
            fields.name("type")?.or_else(|| Some(usual.to_owned()))
        } else {
            None
        };
        let name =
            kind.filter(|it| it != "track").or(fields.name("event")?).ok_or("it has no name")?;
        let mut inner: RawFields<'_> =
            serde_json::from_str(properties).map_err(|it| it.to_string())?;
        let (user_id, anonymous_id) = if is_segment {
            (fields.name("userId")?, fields.name("anonymousId")?)
        } else {
            posthog_ids(&mut fields, &mut inner)?
        };
        if user_id.is_none() && anonymous_id.is_none() {
            return Err("it names no user".to_owned());
        }
        let sent_at = envelope
            .sent_at
            .or_else(|| fields.sent_at())
            .filter(|_| !inner.has("$ignore_sent_at", "true"));
        let (at, received_at) = (self.time(&mut fields, sent_at)?, self.request_id.time());
        if let Some(shared) = envelope.context {
            both = merged(shared, fields.0.get("context").copied());
            fields.0.extend(both.as_deref().map(|it| (Cow::Borrowed("context"), it)));
        }
        let context =
            (!fields.0.is_empty()).then(|| serde_json::to_string(&fields.0).expect("it was JSON"));
        let (source, properties) = (self.format.source(), properties.to_owned());
        Ok(EventRow {
            id,
            at,
            received_at,
            source,
            name,
            user_id,
            anonymous_id,
            properties,
            context,
        })
    }

    fn time(&self, fields: &mut RawFields<'_>, sent_at: Option<Time>) -> Result<Time, String> {
        let now = self.request_id.time();
        let wrong_clock = sent_at.filter(|it| it.since(now).max(now.since(*it)) >= SKEW_MIN);
        let given = match fields.name("timestamp")? {
            None => fields.name("originalTimestamp")?,
            given @ Some(_) => given,
        };
        let at = match (given, fields.name("offset")?) {
            (Some(text), _) => {
                let at = timestamp(&text)?;
                wrong_clock.map_or(at, |sent_at| now - sent_at.since(at))
            }
            (None, Some(ms)) => {
                now - Duration::from_millis(ms.parse().or(Err("offset is no count"))?)
            }
            (None, None) => now,
        };
        if Day::of(at) < self.first_day {
            return Err(format!("events before {} are not kept", self.first_day));
        }
        Ok(if at > now + AHEAD_MAX { now } else { at })
    }
}

/// The context of a batch, with the fields that an event has itself. None if either is no object.
fn merged(shared: &RawValue, own: Option<&RawValue>) -> Option<Box<RawValue>> {
    let mut all: RawFields<'_> = serde_json::from_str(shared.get()).ok()?;
    all.0.extend(serde_json::from_str::<RawFields<'_>>(own.map_or("{}", RawValue::get)).ok()?.0);
    serde_json::value::to_raw_value(&all.0).ok()
}

/// RFC 3339, or what clients write in its place: a zone without a colon, and for UTC no zone or a day alone.
fn timestamp(text: &str) -> Result<Time, String> {
    let (head, minutes) = text.split_at_checked(text.len().saturating_sub(2)).unwrap_or_default();
    let others = || [format!("{head}:{minutes}"), format!("{text}Z"), format!("{text}T00:00:00Z")];
    let other = |why| others().iter().find_map(|it| it.parse().ok()).ok_or(why);
    text.parse().or_else(other).map_err(|why| format!("timestamp: {why}"))
}

/// The ids of user and device. Until a browser is identified, its `distinct_id` is an anonymous one: that of the device, or
/// a new one after `reset`. That of an event without a person is made up.
fn posthog_ids(
    fields: &mut RawFields<'_>,
    inner: &mut RawFields<'_>,
) -> Result<(Option<String>, Option<String>), String> {
    let distinct = fields.name("distinct_id")?.or(inner.name("distinct_id")?);
    let device = inner.name("$anon_distinct_id")?.or(inner.name("$device_id")?);
    if inner.has("$process_person_profile", "false") || inner.has("$is_identified", "false") {
        return Ok((None, distinct.or(device)));
    }
    Ok((distinct.filter(|it| Some(it) != device.as_ref()), device))
}

fn inflated(decoder: impl Read) -> Result<Cow<'static, [u8]>, Problem> {
    let mut json = Vec::new();
    let read = decoder.take(BODY_BYTES_MAX as u64 + 1).read_to_end(&mut json);
    read.map_err(|why| MALFORMED_JSON.because(format!("The body does not inflate: {why}.")))?;
    if json.len() > BODY_BYTES_MAX {
        return Err(BODY_TOO_LARGE
            .because(format!("The body inflates to more than {BODY_BYTES_MAX} bytes.")));
    }
    Ok(json.into())
}

// Repair of what clients send as JSON and engines do not read: half a surrogate pair, and Python's `NaN` and `Infinity`.

/// Most bodies have none of these, and are not taken apart.
static SUSPECT: LazyLock<Regex> =
    LazyLock::new(|| Regex::new(r"\\u[dD][89a-fA-F]|NaN|Infinity").expect("it is valid"));

/// A string, or a number that JSON does not have.
static TOKEN: LazyLock<Regex> = LazyLock::new(|| {
    Regex::new(r#"(?s-u)"(?:[^"\\]|\\.)*"?|NaN|-?Infinity"#).expect("it is valid")
});

/// A pair of surrogates, one alone, or another escape.
static ESCAPE: LazyLock<Regex> = LazyLock::new(|| {
    let pattern = r"(?s-u)\\u(?i:d[89ab][0-9a-f]{2})\\u(?i:d[c-f][0-9a-f]{2})|\\u(?i:d[89a-f][0-9a-f]{2})|\\.";
    Regex::new(pattern).expect("it is valid")
});

/// Puts U+FFFD for a surrogate alone, and `null` for the numbers.
fn repaired(json: &[u8]) -> Cow<'_, [u8]> {
    if !SUSPECT.is_match(json) {
        return json.into();
    }
    let escape =
        |it: &Captures<'_>| if it[0].len() == 6 { br"\ufffd".to_vec() } else { it[0].to_vec() };
    TOKEN.replace_all(json, |it: &Captures<'_>| {
        if it[0][0] == b'"' {
            ESCAPE.replace_all(&it[0], escape).into_owned()
        } else {
            b"null".to_vec()
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::event::{COLUMNS, day_of, id_of};

    #[test]
    fn arbitrary_bodies_are_refused_or_become_rows() {
        let event =
            r#"{"uuid":"1","event":"a","offset":5,"properties":{"distinct_id":7,"token":"k"}}"#;
        let segment = r#"{"writeKey":"k","sentAt":"1970-01-10","context":{"a":1},"batch":[{"type":"page","userId":"a","timestamp":"1970-01-09T00:00:00+01:00"}]}"#;
        let seeds =
            [event, &format!("[{event}]"), &format!("data={}", STANDARD.encode(event)), segment];
        let (request_id, first_day) = (Id::random(Time(0) + Duration::from_hours(240), 1), Day(3));
        let parse = move |format, body: &[u8]| {
            CaptureRequest {
                format,
                headers: HeaderMap::new(),
                query: String::new(),
                body: body.to_vec().into(),
                request_id,
                first_day,
            }
            .parse()
        };
        for seed in seeds {
            let format = if seed == segment {
                CaptureFormat::Segment("track")
            } else {
                CaptureFormat::Posthog
            };
            let ParsedCapture { key, rows, .. } = parse(format, seed.as_bytes()).unwrap();
            assert_eq!((key.as_deref(), rows.len()), (Some("k"), 1), "{seed}");
        }
        fuzz::target("capture").seeds(seeds).run(|body| {
            let parsed = [CaptureFormat::PosthogV1, CaptureFormat::Segment("track")]
                .map(|it| parse(it, body));
            for row in parsed.iter().flatten().flat_map(|it| &it.rows) {
                assert!(row.len() == COLUMNS.len() && !id_of(row).is_empty());
                assert!((first_day..=Day(10)).contains(&day_of(row)));
            }
        });
    }

    #[test]
    fn only_what_is_no_json_changes() {
        let cases = [
            (
                r#"["\ud83d", "\uDE00\ud83d\ud83d\ude00"]"#,
                r#"["\ufffd", "\ufffd\ufffd\ud83d\ude00"]"#,
            ),
            (r#"{"a": NaN, "b": [-Infinity]}"#, r#"{"a": null, "b": [null]}"#),
            (r#"["NaN \" NaN", "\\ud83d \u00e9 é"]"#, r#"["NaN \" NaN", "\\ud83d \u00e9 é"]"#),
        ];
        for (json, expected) in cases {
            assert_eq!(String::from_utf8_lossy(&repaired(json.as_bytes())), expected);
        }
    }
}
