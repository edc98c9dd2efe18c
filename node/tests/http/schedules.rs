//! Schedules: set over HTTP, they enqueue jobs that a worker of the node runs.

use std::time::Duration;

use entity::Time;
use rig::{Rig, TestResponse, ask, rig};
use serde_json::{Value, json};
use testkit::TIMEOUT;

use crate::jobs::counts;

const PATH: &str = "/v2/operator/schedules/probe";

async fn send(rig: &Rig, token: &str, line: &str, body: &Value) -> TestResponse {
    let request = ask(line).token(token);
    rig.send(if body.is_null() { request } else { request.json(body.to_string()) }).await
}

#[tokio::test]
async fn a_schedule_runs_a_job() {
    let rig = rig().await;
    let token = &rig.operator;
    let set = |start: &str| json!({ "queue": "jobs.probe", "payload": "{}", "start": start });
    let put = format!("PUT {PATH}");
    let answer = send(&rig, token, &put, &set("2060-12-31T08:00")).await;
    assert_eq!(answer.status, 200, "{answer:?}");
    assert_eq!(answer.json()["upcoming"][0]["at"], "2060-12-31T08:00:00.000000Z");

    let now: Time = answer.field("created_at").parse().expect("a time");
    // On a slow machine a start may be past when it arrives, and is refused.
    for lead in (1..).map(Duration::from_secs) {
        let answer = send(&rig, token, &put, &set(&(now + lead).to_string())).await;
        if answer.status == 200 {
            break;
        }
        assert!(answer.code() == "schedule_past" && lead < TIMEOUT, "{answer:?}");
    }
    counts(&rig, "jobs.probe", "done", 1).await;
    let read = send(&rig, token, &format!("GET {PATH}"), &Value::Null).await.json();
    assert_eq!((&read["upcoming"], &read["last_error"]), (&json!([]), &Value::Null), "{read}");
    assert_eq!(send(&rig, token, &format!("DELETE {PATH}"), &Value::Null).await.status, 204);
    let gone = send(&rig, token, &format!("GET {PATH}"), &Value::Null).await;
    assert_eq!((gone.status, &*gone.code()), (404, "schedule_unknown"));
}

#[tokio::test]
async fn accounts_have_schedules_for_their_own_queues() {
    let rig = rig().await;
    let token = &rig.register("ann").await.token;
    let set = |queue: &str, rule: &str| json!({ "queue": queue, "start": "2026-01-31T08:00", "rule": rule });
    let cases = [
        (set("reports", "FREQ=DAILY"), 404, "queue_unknown"),
        (set("mail.send", "FREQ=DAILY"), 422, "queue_name"),
        (set("reports", "FREQ=SECONDLY"), 422, "schedule_too_often"),
        (json!({ "queue": "reports", "start": "tomorrow" }), 422, "invalid_input"),
    ];
    for (body, status, code) in cases {
        let answer = send(&rig, token, "PUT /v2/me/schedules/report", &body).await;
        assert_eq!((answer.status, &*answer.code()), (status, code), "{body}");
    }
    let preview = "GET /v2/me/schedule-preview?start=2060-01-31T08:00&zone=Europe/Berlin";
    let answer = send(&rig, token, &format!("{preview}&rule=FREQ%3DMONTHLY"), &Value::Null).await;
    let next = answer.json()["upcoming"].clone();
    assert_eq!(
        next[0],
        json!({ "at": "2060-01-31T07:00:00.000000Z", "local": "2060-01-31T08:00:00" })
    );
    assert_eq!(next[1]["local"], "2060-03-31T08:00:00", "{next}");
    let list = send(&rig, token, "GET /v2/me/schedules", &Value::Null).await;
    assert_eq!(list.json(), json!({ "items": [], "next": null }));
    let hidden = send(&rig, token, &format!("GET {PATH}"), &Value::Null).await;
    assert_eq!(hidden.status, 404, "operators only");
}

#[tokio::test]
async fn a_schedule_takes_a_cron_expression_and_a_holiday() {
    let rig = rig().await;
    let (start, rule, except) = ("2060-12-24T00:00", "30 8 * * *", ["2060-12-25"]);
    let set = json!({ "queue": "jobs.probe", "start": start, "rule": rule, "except": except });
    let view = send(&rig, &rig.operator, &format!("PUT {PATH}"), &set).await.json();
    let next = [0, 1].map(|it| view["upcoming"][it]["local"].clone());
    assert_eq!(next, ["2060-12-24T08:30:00", "2060-12-26T08:30:00"], "{view}");
    assert_eq!(view["schedule"]["except"], json!(except));
}
