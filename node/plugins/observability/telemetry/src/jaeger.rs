//! Jaeger's query API, as its UI and Grafana's data source use it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use axum::body::Body;
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use axum::routing::MethodFilter;
use entity::{Method, Permission, Problem, Time};
use gateway::adapter::{Adapter, AdapterRequest};
use gateway::outline::Outline;
use gateway::part::Mount;
use gateway::problem::{DUPLICATE_PARAMETER, INVALID_INPUT, MALFORMED_QUERY, NOT_FOUND};
use serde_json::{Value, json};

use crate::otlp::{LogLevel, TelemetryAttributes, TelemetryRecord, TelemetrySignal};
use crate::query::{RecordSelection, TelemetryFilter};
use crate::routes::{TelemetryQueryParams, json, trace_id};
use crate::search::{ResultGaps, Telemetry};
use crate::{jaeger_v3, service_map};

const PATH: &str = "/v2/operator/jaeger/api/{*path}";

/// Traces that a search returns, unless `limit` says otherwise, and at most.
const TRACES: usize = 20;
const TRACES_MAX: usize = 1_500;

/// Matching spans are read in pages until they are of enough traces: spans of a page, and most pages.
const PAGE_SPANS: usize = 1_000;
const PAGES_MAX: usize = 30;

/// JavaScript rounds larger integers, so Jaeger sends them as text.
const EXACT_INTEGER_MAX: u64 = (1 << 53) - 1;

/// The spans of each trace, the oldest first, and what may be missing.
type SpansByTrace = (Vec<Vec<TelemetryRecord>>, ResultGaps);

pub(crate) fn add(node: &mut Mount<'_>, telemetry: &Telemetry) {
    let at = Adapter { name: "QueryAsJaeger", method: MethodFilter::GET, path: PATH };
    node.permit(Permission::of("telemetry"), &[at.name]);
    node.adapter(at, &Arc::new(telemetry.clone()), serve);
    let paths = "`services`, `services/S/operations`, `operations`, `traces`, `traces/ID`, `dependencies`, \
                 `v3/services`, `v3/operations`, `v3/trace-summaries`, `v3/traces` or `v3/traces/ID`.";
    Outline::new(at.name, "operator", "Answers as Jaeger's query API does.")
        .secured("operator")
        .required("path", "path", paths)
        .problems(Method::Get, &[DUPLICATE_PARAMETER, INVALID_INPUT, MALFORMED_QUERY, NOT_FOUND])
        .reply(200, "The answer, as Jaeger gives it.", &["application/json"])
        .add(&mut node.description, "get", PATH);
}

async fn serve(
    telemetry: Arc<Telemetry>,
    request: AdapterRequest,
    _: Body,
) -> Result<Response, Problem> {
    let parameters = TelemetryQueryParams::of(&request, &["tag", "traceID"]).await?;
    let path: Vec<_> = request.head.uri.path().trim_end_matches('/').split('/').skip(5).collect();
    let named = |it: String| json!({ "name": it, "spanKind": "" });
    let (data, gaps): (Vec<Value>, _) = match path[..] {
        ["services"] => names(&telemetry, None, Value::from).await,
        ["services", service, "operations"] => {
            let service =
                gateway::query::parameters(&format!("it={}", service.replace('+', "%2B")))?;
            names(&telemetry, service.into_values().next(), Value::from).await
        }
        ["v3", "services"] => {
            return Ok(json(&json!({ "services": names(&telemetry, None, Value::from).await.0 })));
        }
        ["operations"] | ["v3", "operations"] => {
            parameters
                .read("spanKind", "nothing: operations are not listed by kind", |_| None::<()>)?;
            let service = Some(parameters.text("service").unwrap_or_default());
            let found = names(&telemetry, service, named).await;
            if path[0] == "v3" {
                return Ok(json(&json!({ "operations": found.0 })));
            }
            found
        }
        ["v3", "traces", id] => {
            return Ok(jaeger_v3::traces(traces(&telemetry, Vec::from_iter(trace_id(id))).await.0));
        }
        ["v3", what @ ("trace-summaries" | "traces")] => {
            let parameters = parameters.renamed(jaeger_v3::parameter)?;
            let time = |name| parameters.read(name, "a time by RFC 3339", |it| it.parse().ok());
            let times = [time("start")?, time("end")?];
            let (found, _) = search(&telemetry, &parameters, times).await?;
            return Ok(if what == "traces" {
                jaeger_v3::traces(found)
            } else {
                jaeger_v3::summaries(&found)
            });
        }
        ["traces"] => {
            let time = |name| {
                parameters.read(name, "microseconds since 1970", |it| it.parse().ok().map(Time))
            };
            let times = [time("start")?, time("end")?];
            shown(search(&telemetry, &parameters, times).await?)
        }
        ["traces", id] => {
            let found = shown(traces(&telemetry, Vec::from_iter(trace_id(id))).await);
            if found.0.is_empty() {
                let body =
                    json!({ "data": null, "errors": [{ "code": 404, "msg": "trace not found" }] });
                return Ok((StatusCode::NOT_FOUND, json(&body)).into_response());
            }
            found
        }
        ["dependencies"] => dependencies(&telemetry, &parameters).await?,
        _ => return Err(NOT_FOUND.because("roost does not serve this part of Jaeger's API.")),
    };
    let partial = format!("partial result; nodes without an answer: {:?}", gaps.missing_nodes);
    let errors = gaps.is_partial.then(|| json!([{ "code": 206, "msg": partial }]));
    Ok(json(
        &json!({ "total": data.len(), "data": data, "limit": 0, "offset": 0, "errors": errors }),
    ))
}

/// The names of the services, or of the spans of one.
async fn names(
    telemetry: &Telemetry,
    service: Option<String>,
    show: fn(String) -> Value,
) -> (Vec<Value>, ResultGaps) {
    let (found, gaps) = telemetry
        .gather(TelemetrySignal::Traces, &TelemetryFilter::default(), |_| {
            RecordSelection::Operations
        })
        .await;
    let names =
        found.into_values().flat_map(|it| it.operations).filter_map(|(of, name)| match &service {
            Some(service) => (of == *service).then_some(name),
            None => Some(of),
        });
    (names.collect::<BTreeSet<_>>().into_iter().map(show).collect(), gaps)
}

async fn search(
    telemetry: &Telemetry,
    parameters: &TelemetryQueryParams,
    [since, until]: [Option<Time>; 2],
) -> Result<SpansByTrace, Problem> {
    let named = parameters.read_all("traceID", "a trace id", trace_id)?;
    if !named.is_empty() {
        return Ok(traces(telemetry, named).await);
    }
    let duration = |name| parameters.read(name, "a duration such as 1.5s, 100ms or 500us", micros);
    let tags = |it: &str| serde_json::from_str::<BTreeMap<String, String>>(it).ok();
    let mut tags = parameters.read("tags", "a JSON object of strings", tags)?.unwrap_or_default();
    let tag = |it: &str| it.split_once(':').map(|(name, it)| (name.to_owned(), it.to_owned()));
    tags.extend(parameters.read_all("tag", "name:value", tag)?);
    let count = tags.len();
    tags.retain(|name, it| {
        !matches!((&**name, &**it), ("error", "true") | ("otel.status_code", "ERROR"))
    });
    let filter = TelemetryFilter {
        service: parameters.text("service"),
        name: parameters.text("operation"),
        level: (tags.len() < count).then_some(LogLevel::Error),
        fields: tags.into_iter().collect(),
        duration_us_min: duration("minDuration")?,
        duration_us_max: duration("maxDuration")?,
        since,
        until,
        ..TelemetryFilter::default()
    };
    let within = |it: &str| it.parse().ok().filter(|it| *it <= TRACES_MAX);
    let limit =
        parameters.read("limit", "at most 1,500", within)?.filter(|it| *it > 0).unwrap_or(TRACES);
    let (mut ids, mut cursor, mut is_partial) = (Vec::new(), None, false);
    for page in 1..=PAGES_MAX {
        let found = telemetry.newest(TelemetrySignal::Traces, &filter, cursor, PAGE_SPANS).await;
        for id in found.records.into_iter().filter_map(|it| it.trace) {
            if ids.len() < limit && !ids.contains(&id) {
                ids.push(id);
            }
        }
        cursor = found.next.filter(|_| ids.len() < limit);
        is_partial |= found.gaps.is_partial || cursor.is_some() && page == PAGES_MAX;
        if cursor.is_none() {
            break;
        }
    }
    let (data, gaps) = traces(telemetry, ids).await;
    Ok((data, ResultGaps { is_partial: is_partial || gaps.is_partial, ..gaps }))
}

/// A duration as Go writes it, with one unit.
fn micros(text: &str) -> Option<u64> {
    let (number, unit) = text.split_at(text.find(|it: char| !it.is_ascii_digit() && it != '.')?);
    let units = [("us", 1e-6), ("µs", 1e-6), ("ms", 1e-3), ("s", 1.0), ("m", 60.0), ("h", 3_600.0)];
    let seconds = number.parse::<f64>().ok()? * units.iter().find(|it| it.0 == unit)?.1;
    std::time::Duration::try_from_secs_f64(seconds).ok()?.as_micros().try_into().ok()
}

async fn dependencies(
    telemetry: &Telemetry,
    parameters: &TelemetryQueryParams,
) -> Result<(Vec<Value>, ResultGaps), Problem> {
    let micros = |name| {
        parameters.read(name, "milliseconds", |it| it.parse::<u64>().ok()?.checked_mul(1_000))
    };
    let until = micros("endTs")?.map_or_else(|| telemetry.0.client.now(), Time);
    let since = micros("lookback")?.map(|it| Time(until.0.saturating_sub(it)));
    let map = service_map::read(
        telemetry,
        &TelemetryFilter { since, until: Some(until), ..TelemetryFilter::default() },
    )
    .await;
    let edges = map
        .edges
        .iter()
        .map(|it| json!({ "parent": it.from, "child": it.to, "callCount": it.calls }));
    Ok((edges.collect(), map.gaps))
}

async fn traces(telemetry: &Telemetry, ids: Vec<String>) -> SpansByTrace {
    if ids.is_empty() {
        return Default::default();
    }
    let (spans, gaps) = telemetry.whole(TelemetrySignal::Traces, ids.clone()).await;
    let mut by_trace: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for span in spans {
        by_trace.entry(span.trace.clone().unwrap_or_default()).or_default().push(span);
    }
    (ids.iter().filter_map(|id| by_trace.remove(id)).collect(), gaps)
}

fn shown((traces, gaps): SpansByTrace) -> (Vec<Value>, ResultGaps) {
    (traces.into_iter().map(trace).collect(), gaps)
}

fn trace(spans: Vec<TelemetryRecord>) -> Value {
    let id = spans[0].trace.clone();
    let mut processes: Vec<Value> = Vec::new();
    let span = |mut it: TelemetryRecord| {
        it.resource.insert("service.instance.id".to_owned(), it.node.into());
        let process = json!({ "serviceName": it.service, "tags": tags(it.resource) });
        let number = processes.iter().position(|it| *it == process).unwrap_or_else(|| {
            processes.push(process);
            processes.len() - 1
        });
        it.attributes.insert("span.kind".to_owned(), json!(it.kind));
        if let Some(error) = it.error {
            it.attributes.insert("error".to_owned(), true.into());
            it.attributes.insert("otel.status_description".to_owned(), error.into());
        }
        let parent =
            it.parent.map(|it| json!({ "refType": "CHILD_OF", "traceID": id, "spanID": it }));
        let link = |[trace, span]: [String; 2]| json!({ "refType": "FOLLOWS_FROM", "traceID": trace, "spanID": span });
        let references: Vec<_> = parent.into_iter().chain(it.links.into_iter().map(link)).collect();
        let logs = it.events.into_iter().map(|mut it| {
            it.attributes.insert("event".to_owned(), it.name.into());
            json!({ "timestamp": it.time.0, "fields": tags(it.attributes) })
        });
        json!({
            "traceID": id, "spanID": it.span, "operationName": it.text, "references": references,
            "startTime": it.time.0, "duration": it.duration_us, "tags": tags(it.attributes),
            "logs": logs.collect::<Vec<_>>(), "processID": format!("p{number}"), "warnings": null,
        })
    };
    let spans: Vec<_> = spans.into_iter().map(span).collect();
    let processes: Value =
        processes.into_iter().enumerate().map(|(n, it)| (format!("p{n}"), it)).collect();
    json!({ "traceID": id, "spans": spans, "processes": processes, "warnings": null })
}

fn tags(attributes: TelemetryAttributes) -> Vec<Value> {
    let tag = |(key, value): (String, Value)| {
        let kind = match &value {
            Value::Bool(_) => "bool",
            Value::Number(it) if it.is_f64() => "float64",
            Value::Number(_) => "int64",
            Value::Null | Value::String(_) | Value::Array(_) | Value::Object(_) => "string",
        };
        let is_exact = value.as_i64().is_some_and(|it| it.unsigned_abs() <= EXACT_INTEGER_MAX);
        let value =
            if kind == "int64" && !is_exact { Value::from(value.to_string()) } else { value };
        json!({ "key": key, "type": kind, "value": if value.is_null() { "".into() } else { value } })
    };
    attributes.into_iter().map(tag).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_integer_that_javascript_would_round_is_text() {
        for (value, shown) in [
            (json!(EXACT_INTEGER_MAX), json!(9_007_199_254_740_991_i64)),
            (json!(EXACT_INTEGER_MAX + 1), json!("9007199254740992")),
            (json!(i64::MIN), json!("-9223372036854775808")),
        ] {
            let found = tags(TelemetryAttributes::from_iter([("id".to_owned(), value)]));
            assert_eq!(found, [json!({ "key": "id", "type": "int64", "value": shown })]);
        }
    }
}
