//! Routes for operators: searches of spans and logs, one trace, and the service map.

use std::collections::BTreeMap;
use std::sync::Arc;

use axum::Extension;
use axum::body::Body;
use axum::http::header::CONTENT_TYPE;
use axum::response::{IntoResponse, Response};
use axum::routing::MethodFilter;
use entity::route::Access;
use entity::{Method, Permission, Problem, Time};
use gateway::adapter::{Adapter, AdapterRequest};
use gateway::admission::Credentials;
use gateway::middleware::UntracedMarker;
use gateway::outline::Outline;
use gateway::part::Mount;
use gateway::problem::{
    DUPLICATE_PARAMETER, INVALID_INPUT, MALFORMED_QUERY, NOT_FOUND, UNKNOWN_FIELD,
};
use schemars::JsonSchema;
use serde::Serialize;

use crate::otlp::{TelemetryRecord, TelemetrySignal};
use crate::query::TelemetryFilter;
use crate::search::{NodeEndOrdinals, ResultGaps, Telemetry, TelemetryPosition, drop_repeats};
use crate::service_map::{self, ServiceMap};

/// Records of a page, unless `limit` says otherwise, and at most.
const LIMIT: usize = 100;
const LIMIT_MAX: usize = 1_000;

/// Most words and fields of a search.
const TERMS_MAX: usize = 256;

const TIMES: [(&str, &str); 2] = [("since", "The earliest time."), ("until", "The latest time.")];

const SEARCH: [(&str, &str); 9] = [
    (
        "text",
        "Words that all occur in the text or in a value, whatever their case. A word is a run of letters and digits. \
         `*` at an end of a word stands for more of it, and `-word` must not occur.",
    ),
    ("trace", "The id of a trace, which is the `x-request-id` of its request."),
    ("service", "The program; `roost` is the cluster itself."),
    ("node", "The node, or the instance of another program."),
    ("level", "`trace`, `debug`, `info`, `warn` or `error`: this level or a worse one."),
    ("fields", "Attributes with their values: `name=value` or `name!=value`, separated by commas."),
    ("limit", "Most records, 1 to 1,000; 100 by default. With `after`, of each node."),
    ("cursor", "The `next` of the page before."),
    ("after", "The `end` of an earlier answer: yields what has arrived since, the oldest first."),
];

const SPAN_SEARCH: [(&str, &str); 3] = [
    ("name", "The name of the span."),
    ("duration_ms_min", "Its least duration, in milliseconds."),
    ("is_root", "`true`: only the first span of a trace in each service."),
];

/// A page of spans or log lines.
#[derive(JsonSchema, Serialize)]
struct RecordPage {
    /// The newest first.
    items: Vec<TelemetryRecord>,
    /// The `cursor` of the next page, if there is one.
    next: Option<String>,
    /// The `after` that yields later arrivals.
    end: String,
    #[serde(flatten)]
    gaps: ResultGaps,
}

/// All that is known of a trace.
#[derive(JsonSchema, Serialize)]
struct WholeTrace {
    /// The earliest first, at most 10,000.
    spans: Vec<TelemetryRecord>,
    /// The earliest first, at most 10,000.
    logs: Vec<TelemetryRecord>,
    #[serde(flatten)]
    gaps: ResultGaps,
}

pub(crate) fn add(node: &mut Mount<'_>, telemetry: &Telemetry) {
    let (page, whole) =
        (node.description.schema::<RecordPage>(), node.description.schema::<WholeTrace>());
    let map = node.description.schema::<ServiceMap>();
    let spans = [&TIMES[..], &SEARCH, &SPAN_SEARCH].concat();
    let routes = [
        (
            "SearchLogs",
            "/v2/operator/logs",
            "Searches the logs of all nodes.",
            &spans[..TIMES.len() + SEARCH.len()],
            &page,
        ),
        (
            "SearchSpans",
            "/v2/operator/traces",
            "Searches the spans of all nodes.",
            &spans[..],
            &page,
        ),
        (
            "ReadTrace",
            "/v2/operator/traces/{trace}",
            "Reads the spans and log lines of a trace.",
            &[][..],
            &whole,
        ),
        ("ReadServiceMap", "/v2/operator/service-map", "Shows who calls whom.", &TIMES[..], &map),
    ];
    for (name, path, text, parameters, schema) in routes {
        let mut outline = Outline::new(name, "operator", text).secured("operator");
        if path.ends_with('}') {
            outline = outline.required("path", "trace", SEARCH[1].1);
        }
        let outline =
            parameters.iter().fold(outline, |it, (name, about)| it.optional("query", name, about));
        let problems =
            [DUPLICATE_PARAMETER, INVALID_INPUT, MALFORMED_QUERY, NOT_FOUND, UNKNOWN_FIELD];
        let outline = outline.problems(Method::Get, &problems).reply_json(200, "Found.", schema);
        outline.add(&mut node.description, "get", path);
        let route =
            Arc::new((telemetry.clone(), parameters.iter().map(|it| it.0).collect::<Vec<_>>()));
        node.permit(Permission::of("telemetry"), &[name]);
        node.adapter(Adapter { name, method: MethodFilter::GET, path }, &route, serve);
    }
}

async fn serve(
    route: Arc<(Telemetry, Vec<&'static str>)>,
    request: AdapterRequest,
    _: Body,
) -> Result<Response, Problem> {
    let (telemetry, known) = &*route;
    let parameters = TelemetryQueryParams::of(&request, &[]).await?;
    if let Some(name) = parameters.0.keys().find(|it| !known.contains(&it.as_str())) {
        return Err(UNKNOWN_FIELD.because(format!("This route has no parameter {name:?}.")));
    }
    let filter = parameters.filter()?;
    let path = request.head.uri.path().trim_start_matches("/v2/operator/").trim_end_matches('/');
    Ok(match path.split_once('/') {
        Some((_, trace)) => json(&whole(telemetry, trace).await?),
        None if path == "logs" => {
            json(&search(telemetry, TelemetrySignal::Logs, &filter, &parameters).await?)
        }
        None if path == "traces" => {
            json(&search(telemetry, TelemetrySignal::Traces, &filter, &parameters).await?)
        }
        None => json(&service_map::read(telemetry, &filter).await),
    })
}

/// A response whose request leaves no span: a console that polls would fill the store.
pub(crate) fn json(body: &impl Serialize) -> Response {
    let body = serde_json::to_vec(body).expect("plain data");
    (Extension(UntracedMarker), [(CONTENT_TYPE, "application/json")], body).into_response()
}

async fn search(
    telemetry: &Telemetry,
    signal: TelemetrySignal,
    filter: &TelemetryFilter,
    parameters: &TelemetryQueryParams,
) -> Result<RecordPage, Problem> {
    let within = |it: &str| it.parse().ok().filter(|it| (1..=LIMIT_MAX).contains(it));
    let limit = parameters.read("limit", "1 to 1,000", within)?.unwrap_or(LIMIT);
    let cursor = parameters.read("cursor", "the `next` of a page", position)?;
    let mut found = match (parameters.read("after", "the `end` of a page", ends)?, cursor) {
        (None, cursor) => telemetry.newest(signal, filter, cursor, limit).await,
        (Some(ends), None) => telemetry.arrived(signal, filter, ends, limit).await,
        (Some(_), Some(_)) => {
            return Err(INVALID_INPUT.because("Send `cursor` or `after`, not both."));
        }
    };
    if signal == TelemetrySignal::Traces {
        drop_repeats(&mut found.records);
    }
    let next = found.next.map(|(time, node, ordinal)| format!("{}.{node}.{ordinal}", time.0));
    let end: Vec<_> = found.ends.iter().map(|(node, end)| format!("{node}.{end}")).collect();
    Ok(RecordPage { items: found.records, next, end: end.join("-"), gaps: found.gaps })
}

async fn whole(telemetry: &Telemetry, trace: &str) -> Result<WholeTrace, Problem> {
    let unknown = || {
        NOT_FOUND
            .because("No span or log line has this trace id: it was not sampled, or has expired.")
    };
    let trace = trace_id(trace).ok_or_else(unknown)?;
    let read = |signal| telemetry.whole(signal, vec![trace.clone()]);
    let ((spans, mut gaps), (logs, more)) =
        tokio::join!(read(TelemetrySignal::Traces), read(TelemetrySignal::Logs));
    gaps.is_partial |= more.is_partial;
    if spans.is_empty() && logs.is_empty() && !gaps.is_partial {
        return Err(unknown());
    }
    Ok(WholeTrace { spans, logs, gaps })
}

/// A trace id in its usual form. Some tools leave out leading zeros.
pub(crate) fn trace_id(text: &str) -> Option<String> {
    let is_id = (1..=32).contains(&text.len()) && text.bytes().all(|it| it.is_ascii_hexdigit());
    is_id.then(|| format!("{:0>32}", text.to_ascii_lowercase()))
}

fn position(text: &str) -> Option<TelemetryPosition> {
    let (time, rest) = text.split_once('.')?;
    let (node, ordinal) = rest.split_once('.')?;
    Some((Time(time.parse().ok()?), node.parse().ok()?, ordinal.parse().ok()?))
}

fn ends(text: &str) -> Option<NodeEndOrdinals> {
    let pair = |it: &str| {
        it.split_once('.').and_then(|(node, end)| node.parse().ok().zip(end.parse().ok()))
    };
    text.split('-').map(pair).collect()
}

/// The query string of an operator's request.
pub(crate) struct TelemetryQueryParams(BTreeMap<String, Vec<String>>);

impl TelemetryQueryParams {
    /// Admits a request, and parses its parameters. Only the names of `lists` may be repeated.
    pub(crate) async fn of(request: &AdapterRequest, lists: &[&str]) -> Result<Self, Problem> {
        request.enter(Access::Operator, Credentials::Headers(&request.head.headers)).await?;
        let pairs = request.head.uri.query().unwrap_or_default().split('&');
        let (listed, single): (Vec<_>, Vec<_>) =
            pairs.partition(|it| it.split_once('=').is_some_and(|it| lists.contains(&it.0)));
        let (single, mut all) = (single.join("&"), BTreeMap::<_, Vec<_>>::new());
        for query in listed.into_iter().chain([single.as_str()]) {
            for (name, value) in gateway::query::parameters(query)? {
                all.entry(name).or_default().push(value);
            }
        }
        Ok(Self(all))
    }

    /// Renames each parameter. One that `rename` does not know is refused.
    pub(crate) fn renamed(self, rename: fn(&str) -> Option<&'static str>) -> Result<Self, Problem> {
        let mut all = BTreeMap::<String, _>::new();
        for (name, values) in self.0 {
            let new = rename(&name).filter(|it| !all.contains_key(*it));
            let refused = || INVALID_INPUT.because(format!("{name:?} is unknown, or given twice."));
            all.insert(new.ok_or_else(refused)?.to_owned(), values);
        }
        Ok(Self(all))
    }

    /// The value of a parameter. An empty one counts as absent, because forms send those.
    pub(crate) fn text(&self, name: &str) -> Option<String> {
        self.0.get(name)?.first().filter(|it| !it.is_empty()).cloned()
    }

    pub(crate) fn read<T>(
        &self,
        name: &str,
        expected: &str,
        parse: impl Fn(&str) -> Option<T>,
    ) -> Result<Option<T>, Problem> {
        Ok(self.read_all(name, expected, parse)?.pop())
    }

    pub(crate) fn read_all<T>(
        &self,
        name: &str,
        expected: &str,
        parse: impl Fn(&str) -> Option<T>,
    ) -> Result<Vec<T>, Problem> {
        let refused = || INVALID_INPUT.because(format!("`{name}`: expected {expected}."));
        let given = self.0.get(name).into_iter().flatten().filter(|it| !it.is_empty());
        given.map(|it| parse(it).ok_or_else(refused)).collect()
    }

    fn filter(&self) -> Result<TelemetryFilter, Problem> {
        let time = |name| self.read(name, "a time by RFC 3339", |it| it.parse().ok());
        let words = |it: &str| {
            Some(TelemetryFilter::of_text(it))
                .filter(|it| (1..=TERMS_MAX).contains(&it.word_count()))
        };
        let field =
            |it: &str| it.split_once('=').map(|(name, it)| (name.to_owned(), it.to_owned()));
        let fields = |it: &str| {
            it.split(',').map(field).collect::<Option<Vec<_>>>().filter(|it| it.len() <= TERMS_MAX)
        };
        let level = |it: &str| serde_json::from_value(it.into()).ok();
        let micros = |it: &str| it.parse::<u64>().ok()?.checked_mul(1_000);
        let mut fields =
            self.read("fields", "name=value, up to 256 with commas", fields)?.unwrap_or_default();
        let without_fields = fields.extract_if(.., |it| it.0.ends_with('!'));
        let without_fields =
            without_fields.map(|it| (it.0.trim_end_matches('!').to_owned(), it.1)).collect();
        Ok(TelemetryFilter {
            traces: Vec::from_iter(self.read("trace", "32 hexadecimal digits", trace_id)?),
            service: self.text("service"),
            node: self.text("node"),
            name: self.text("name"),
            level: self.read("level", "trace, debug, info, warn or error", level)?,
            fields,
            without_fields,
            is_root: self.read("is_root", "true or false", |it| it.parse().ok())?.unwrap_or(false),
            duration_us_min: self.read("duration_ms_min", "a whole number", micros)?,
            since: time("since")?,
            until: time("until")?,
            ..self.read("text", "1 to 256 words of letters or digits", words)?.unwrap_or_default()
        })
    }
}
