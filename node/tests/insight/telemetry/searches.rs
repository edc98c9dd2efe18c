//! Searches by the operator's routes, and by Jaeger's.

use rig::{Rig, ask, quick, rig};
use serde_json::{Value, json};
use testkit::browse;

use super::operator::{attribute, each, export, get, line, span};

#[tokio::test]
async fn logs_are_searched_in_pages_and_followed() {
    let rig = rig().await;
    let mut lines: Vec<_> =
        (0..5).map(|it| line(&format!("Order {it} 새주문이 shipped"))).collect();
    lines[3]["severityNumber"] = 17.into();
    lines[1]["attributes"] = json!([attribute("shelf", "a b")]);
    assert_eq!(export(&rig, "logs", &lines.into()).await.text(), "{}");
    let orders = |page: &Value| -> String {
        each(&page["items"], "text").iter().map(|it| &it.as_str().unwrap()[6..7]).collect()
    };
    let cases = [
        ("text=SHIPPED+%EC%A3%BC%EB%AC%B8", "43210"),
        ("text=order+2", "2"),
        ("text=ship*+*rde*&fields=shelf!%3Da+b", "4320"),
        ("text=order+-b", "4320"),
        ("level=warn", "3"),
        ("fields=shelf%3Da+b&service=shop", "1"),
        ("service=other", ""),
        ("until=2020-01-01T00:00:00Z", ""),
    ];
    for (query, expected) in cases {
        assert_eq!(orders(&get(&rig, &format!("logs?{query}")).await.json()), expected, "{query}");
    }
    let first = get(&rig, "logs?limit=3").await;
    let rest = get(&rig, &format!("logs?limit=3&cursor={}", first.field("next"))).await.json();
    assert_eq!(
        (&*orders(&first.json()), &*orders(&rest), &rest["next"]),
        ("432", "10", &Value::Null)
    );

    export(&rig, "logs", &json!([line("Order 5"), line("Order 6")])).await;
    let mut end = first.field("end");
    for expected in ["5", "6", ""] {
        let page = get(&rig, &format!("logs?limit=1&after={end}")).await;
        assert_eq!(orders(&page.json()), expected);
        end = page.field("end");
    }
}

#[tokio::test]
async fn a_failed_request_is_kept_without_sampling_and_found_by_its_id() {
    let rig = Rig::start(&quick().with("telemetry", "traces_per_second", 0)).await;
    let ann = rig.register("ann").await;
    let fine = rig.send(ask("GET /v2/me").token(&ann.token)).await;
    let failed = rig.send(ask("POST /v2/test/break").token(&ann.token)).await;
    assert_eq!((fine.status, failed.status), (200, 500), "{failed:?}");
    let path =
        |answer: &rig::TestResponse| format!("traces/{}", answer.header("x-request-id").unwrap());
    assert_eq!(get(&rig, &path(&fine)).await.code(), "not_found");
    let spans = get(&rig, &path(&failed)).await.json()["spans"].take();
    assert_eq!(each(&spans, "level"), ["error", "error"], "{spans}");
    assert_eq!(each(&spans, "text"), ["POST /v2/test/break", "test.probe.Break"]);
    assert_eq!(spans[1]["parent"], spans[0]["span"]);
}

#[tokio::test]
async fn a_trace_is_found_at_once_while_others_search() {
    let rig = Rig::start(&quick().with("telemetry", "traces_per_second", 100_000)).await;
    let ann = rig.register("ann").await;
    let search = async || {
        for _ in 0..100 {
            let answer = rig.send(ask("GET /v2/me").token(&ann.token)).await;
            let path = format!("traces/{}", answer.header("x-request-id").unwrap());
            let trace = get(&rig, &path).await;
            assert_eq!(trace.status, 200, "{trace:?}");
            assert!(each(&trace.json()["spans"], "text").contains(&json!("GET /v2/me")));
        }
    };
    tokio::join!(search(), search(), search());
}

#[tokio::test]
async fn jaegers_api_lists_searches_and_shows_traces() {
    let rig = rig().await;
    let (mut pay, twice) = (span(&rig, 7, 2, "pay"), span(&rig, 7, 1, "check out"));
    pay["parentSpanId"] = twice["spanId"].clone();
    pay["status"] = json!({ "code": 2, "message": "declined" });
    pay["attributes"] = json!([attribute("card", "blue")]);
    export(&rig, "traces", &json!([twice, pay, twice, span(&rig, 8, 3, "browse")])).await;
    let data =
        async |path: &str| get(&rig, &format!("jaeger/api/{path}")).await.json()["data"].take();
    assert!(data("services").await.as_array().unwrap().contains(&"shop".into()));
    assert_eq!(data("services/shop/operations").await, json!(["browse", "check out", "pay"]));
    let operations = get(&rig, "jaeger/api/v3/operations?service=shop").await.json();
    assert_eq!(each(&operations["operations"], "name").len(), 3);
    let cases = [
        ("", 2),
        ("&operation=browse", 1),
        ("&tags=%7B%22error%22:%22true%22,%22card%22:%22blue%22%7D", 1),
        ("&minDuration=4.5ms&limit=1", 1),
        ("&maxDuration=4ms", 0),
        ("&end=1000", 0),
        ("&tag=span.kind:internal&tag=otel.status_description:declined", 1),
        ("&tag=span.kind:server", 0),
        ("&tag=service.instance.id:till", 2),
        ("&tag=service.instance.id:other", 0),
        ("&traceID=7&traceID=8", 2),
    ];
    for (query, traces) in cases {
        assert_eq!(
            each(&data(&format!("traces?service=shop{query}")).await, "traceID").len(),
            traces,
            "{query}"
        );
    }
    let trace = data("traces/7").await[0].take();
    assert_eq!(trace["processes"]["p0"]["serviceName"], "shop");
    let spans = trace["spans"].as_array().unwrap();
    let pay = spans.iter().find(|it| it["operationName"] == "pay").unwrap();
    assert_eq!((spans.len(), &pay["duration"]), (2, &json!(5_000)));
    assert_eq!(pay["references"][0]["spanID"], twice["spanId"]);
    assert!(
        pay["tags"]
            .as_array()
            .unwrap()
            .contains(&json!({ "key": "error", "type": "bool", "value": true }))
    );
    let otlp = get(&rig, "jaeger/api/v3/traces/8").await.json();
    let spans = &otlp["result"]["resourceSpans"][0]["scopeSpans"][0]["spans"];
    assert_eq!(each(spans, "name"), ["browse"]);
    assert_eq!(get(&rig, "jaeger/api/traces/9").await.status, 404);
}

#[tokio::test]
async fn version_3_of_jaegers_api_searches_and_summarises() {
    let rig = rig().await;
    let (root, mut orphan) = (span(&rig, 7, 1, "check out"), span(&rig, 7, 2, "pay"));
    orphan["parentSpanId"] = json!("f".repeat(16));
    orphan["status"] = json!({ "code": 2 });
    export(&rig, "traces", &json!([root, orphan, span(&rig, 8, 3, "browse")])).await;
    let find = async |path: &str| get(&rig, &format!("jaeger/api/v3/{path}")).await;
    let query = "query.serviceName=shop&query.startTimeMin=2020-01-01T00%3A00%3A00.000Z&query.searchDepth=20\
                 &query.durationMin=1ms&query.attributes=%7B%22error%22%3A%22true%22%7D";
    let expected = json!([{
        "traceId": root["traceId"], "rootServiceName": "shop", "rootOperationName": "check out",
        "minStartTimeUnixNano": root["startTimeUnixNano"], "maxEndTimeUnixNano": orphan["endTimeUnixNano"],
        "spanCount": 2, "errorSpanCount": 1, "orphanSpanCount": 1,
        "services": [{ "name": "shop", "spanCount": 2, "errorSpanCount": 1 }],
    }]);
    assert_eq!(find(&format!("trace-summaries?{query}")).await.json()["summaries"], expected);
    let found = find("traces?query.operation_name=browse").await.json();
    assert_eq!(
        each(&found["result"]["resourceSpans"][0]["scopeSpans"][0]["spans"], "name"),
        ["browse"]
    );
    assert_eq!(find("traces?query.startTimeMax=2020-01-01T00:00:00Z").await.status, 404);
    assert_eq!(find("traces?query.filter=a").await.json()["code"], "invalid_input");
}

#[tokio::test]
async fn the_console_leads_from_a_request_id_to_its_cause() {
    let rig = rig().await;
    let (ann, markup) = (rig.register("ann").await, "markup <img src=x onerror=undefined()>");
    let failed = rig.send(ask("POST /v2/test/break").token(&ann.token)).await;
    export(&rig, "logs", &json!([line(markup)])).await;
    let arguments = [&rig.url(), &rig.operator, failed.header("x-request-id").unwrap()];
    let Some(found) = browse("traces.mjs", &arguments).await else { return };
    assert_eq!((&found["errors"], &found["tooWide"]), (&json!([]), &json!(0)), "{found}");
    assert_eq!(
        (&found["failed"][1], &found["lines"]),
        (&json!("test.probe.Break"), &json!([markup]))
    );
    assert!(found["callers"].as_array().unwrap().contains(&"roost/gateway".into()), "{found}");
}

#[tokio::test]
async fn jaeger_gets_large_traces_whole() {
    let rig = rig().await;
    let spans = (0..10_200).map(|it| span(&rig, it / 600 + 1, it + 1, "step"));
    export(&rig, "traces", &spans.collect::<Value>()).await;
    let found = get(&rig, "jaeger/api/traces?service=shop").await.json();
    let sizes =
        found["data"].as_array().unwrap().iter().map(|it| it["spans"].as_array().unwrap().len());
    assert_eq!(sizes.collect::<Vec<_>>(), [600; 17]);
}

#[tokio::test]
async fn words_are_found_after_colours_and_line_breaks() {
    let rig = rig().await;
    let map = json!({ "body": { "kvlistValue": { "values": [attribute("a", "one\nteapot")] } } });
    export(&rig, "logs", &json!([map, line("\u{1b}[33mteapot\u{1b}[0m")])).await;
    let found = get(&rig, "logs?text=teapot").await.json();
    assert_eq!(each(&found["items"], "text"), ["teapot", r#"{"a":"one\nteapot"}"#]);
}

#[tokio::test]
async fn polling_by_operators_has_no_span_and_a_long_poll_spans_its_wait() {
    let rig = Rig::start(&quick().with("telemetry", "traces_per_second", 100_000).with(
        "telemetry",
        "slow_ms",
        300_000,
    ))
    .await;
    let path =
        |answer: &rig::TestResponse| format!("traces/{}", answer.header("x-request-id").unwrap());
    let (ann, polled) = (rig.register("ann").await, get(&rig, "flags").await);
    assert_eq!((polled.status, get(&rig, &path(&polled)).await.status), (200, 404));

    let cursor = rig.send(ask("GET /v2/drive/entries").token(&ann.token)).await.field("changes");
    let poll = ask(&format!("GET /v2/drive/changes?cursor={cursor}&wait_seconds=1"));
    let trace = get(&rig, &path(&rig.send(poll.token(&ann.token)).await)).await.json();
    assert_eq!(trace["spans"][0]["text"], "GET /v2/drive/changes", "{trace}");
    assert!(trace["spans"][0]["duration_us"].as_u64() >= Some(1_000_000), "{trace}");
}
