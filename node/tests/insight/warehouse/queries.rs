//! Queries and reports of operators: limits, formats, schedules, and late days.

use rig::ask;
use serde_json::{Value, json};
use testkit::curl_signed;

use super::lake::{Lake, event};

#[tokio::test]
async fn sql_reaches_no_other_file_and_ends_at_its_limits() {
    let Some(lake) = Lake::start(&[
        ("memory_mib", 64),
        ("spill_mib", 16),
        ("timeout_seconds", 10),
        ("threads", 1),
    ])
    .await
    else {
        return;
    };
    let (other, written) = (lake.rig.data.join("other.txt"), lake.rig.data.join("written.csv"));
    std::fs::write(&other, "secret").unwrap();
    let cases = [
        (format!("FROM read_text('{}')", other.display()), "sql_failed", "Permission"),
        ("FROM read_text('tables/../../../other.txt')".to_owned(), "sql_failed", "Permission"),
        (format!("COPY (SELECT 1) TO '{}'", written.display()), "sql_failed", "single SELECT"),
        ("SELECT 1; SET memory_limit = '9GB'".to_owned(), "sql_failed", "single SELECT"),
        (format!("SELECT 1')));\n.output {}", written.display()), "sql_failed", "Parser"),
        ("SELECT len(list(range)) FROM range(1000000000)".to_owned(), "sql_failed", "Memory"),
        ("SELECT length(repeat('x', 4000000000))".to_owned(), "sql_failed", "Memory"),
        ("SELECT 2::HUGEINT << 70 AS n".to_owned(), "sql_failed", "64 bits"),
        ("SELECT 1\0 WHERE false".to_owned(), "sql_failed", "NUL"),
        ("FROM range(100001)".to_owned(), "result_too_large", "rows"),
        ("SELECT repeat('x', 1000) FROM range(20000)".to_owned(), "result_too_large", "bytes"),
        (
            "SELECT COUNT(*) FROM range(1000000000000000) WHERE range % 7 = 8".to_owned(),
            "sql_timeout",
            "10 seconds",
        ),
    ];
    for (sql, code, why) in cases {
        let answer = lake.sql(&sql).await;
        assert!(answer.code() == code && answer.field("detail").contains(why), "{sql}: {answer:?}");
    }
    assert!(!written.exists());

    let sql = json!({ "sql": "SELECT '=1+1' AS \"@a\", -2 AS n, 0.5 AS r, NULL::TEXT AS t, day FROM report -- end" });
    let csv = lake.operate("POST sql?format=csv&to=2026-01-31", sql.clone()).await;
    assert_eq!(csv.text(), "'@a,n,r,t,day\r\n'=1+1,-2,0.5,,2026-01-31\r\n");
    let marked = lake.operate("POST sql?format=csv-bom&to=2026-01-31", sql.clone()).await;
    assert_eq!(marked.text(), format!("\u{FEFF}{}", csv.text()));
    for query in ["format=xml", "to=today", "from=2026-02-01&to=2026-01-31", "limit=1"] {
        assert_eq!(
            lake.operate(&format!("POST sql?{query}"), sql.clone()).await.code(),
            "invalid_input",
            "{query}"
        );
    }
    for request in [
        ask("POST /v2/operator/sql").json(sql.to_string()),
        ask("GET /v2/operator/reports/funnel/results"),
    ] {
        assert_eq!(lake.rig.send(request.token(&lake.owner.token)).await.code(), "not_found");
    }
}

#[tokio::test]
async fn a_report_is_computed_again_for_the_days_that_see_late_events() {
    let Some(lake) = Lake::start(&[]).await else { return };
    let days = [9, 7, 6, 5].map(|it| lake.ago(it));
    lake.capture(&days.each_ref().map(|at| event(at, "paid", "a", at))).await;
    lake.loaded().await;
    // The second column distinguishes runs.
    let sql =
        "SELECT COUNT(*) AS paid, random() AS run FROM events WHERE event = 'paid' HAVING paid > 0";
    let set = async |fields: Value| lake.operate("PUT reports/paid", fields).await;
    assert_eq!(set(json!({ "sql": sql, "schedule": "at times" })).await.status, 422);
    assert_eq!(set(json!({ "sql": sql, "days": 0 })).await.code(), "sql_report_invalid");
    assert_eq!(
        lake.operate("GET reports/paid/results", Value::Null).await.code(),
        "sql_report_unknown"
    );
    assert_eq!(set(json!({ "sql": sql, "days": 2, "schedule": "@yearly" })).await.status, 204);
    let before = lake
        .until("reports/paid/results", |it| it["rows"].as_array().is_some_and(|it| it.len() == 4))
        .await["rows"]
        .take();
    let column = |rows: &Value, at: usize| (0..4).map(|it| rows[it][at].clone()).collect::<Value>();
    assert_eq!(
        (column(&before, 0), column(&before, 1)),
        (json!(days.each_ref().map(|it| &it[..10])), json!([1, 1, 2, 2]))
    );

    lake.capture(&[event("late", "paid", "b", &days[1])]).await;
    lake.loaded().await;
    // The report's schedule, due at once.
    let mut schedule =
        lake.operate("GET schedules/report-paid", Value::Null).await.json()["schedule"].take();
    schedule.as_object_mut().unwrap().retain(|name, _| name == "queue" || name == "payload");
    schedule["start"] =
        (lake.rig.client.now() + std::time::Duration::from_secs(3)).to_string().into();
    assert_eq!(lake.operate("PUT schedules/soon", schedule).await.status, 200);
    let after = lake
        .until("reports/paid/results", |it| column(&it["rows"], 1) == json!([1, 2, 3, 2]))
        .await["rows"]
        .take();
    assert_eq!([0, 1, 2, 3].map(|it| before[it] == after[it]), [true, false, false, true]);

    assert_eq!(set(json!({ "sql": "SELECT nothing" })).await.status, 204);
    lake.until("reports/paid", |it| it["error"].as_str().is_some_and(|it| it.contains("nothing")))
        .await;
    let files = format!("{}/lake?list-type=2&prefix=reports%2Fpaid", lake.rig.url());
    let listed = curl_signed("s3", [&*lake.owner.token; 2], &[&files]).await;
    assert!(listed.contains("<KeyCount>0<"), "outdated results stay: {listed}");
    lake.until("schedules/report-paid", |it| it["status"] == 404).await;
    assert_eq!(lake.operate("DELETE reports/paid", Value::Null).await.status, 204);
    assert_eq!(
        lake.operate("POST reports/paid/runs", Value::Null).await.code(),
        "sql_report_unknown"
    );
}

#[tokio::test]
async fn a_failed_run_leaves_the_earlier_result() {
    let Some(lake) = Lake::start(&[]).await else { return };
    let at = lake.ago(2);
    lake.capture(&[event("1", "paid", "a", &at)]).await;
    lake.loaded().await;
    let sql = "SELECT id::INT AS number FROM events WHERE event = 'paid'";
    lake.operate("PUT reports/paid", json!({ "sql": sql })).await;
    let expected = json!([[at[..10], 1]]);
    assert_eq!(lake.report("paid").await, expected);
    lake.capture(&[event("no number", "paid", "a", &at)]).await;
    lake.loaded().await;
    lake.operate("POST reports/paid/runs", Value::Null).await;
    lake.until("reports/paid", |it| it["error"].is_string()).await;
    assert_eq!(
        lake.operate("GET reports/paid/results", Value::Null).await.json()["rows"],
        expected
    );
}

#[tokio::test]
async fn the_first_events_reach_the_reports_before_the_hour() {
    let Some(lake) = Lake::start(&[]).await else { return };
    lake.until("reports/active-users/results", |it| it["rows"][0][1] == 1).await;
}
