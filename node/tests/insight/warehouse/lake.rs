//! A node whose warehouse is on, and the requests of its operator.

use std::process::Command;
use std::time::Duration;

use rig::{Rig, TestResponse, User, ask, quick};
use serde_json::{Value, json};
use testkit::{PYTHON_ENV, TIMEOUT, matching, tool, until_within};

/// Loads within which the effects of a request reach the files.
const LOADS_MAX: usize = 30;

pub(super) struct Lake {
    pub(super) rig: Rig,
    pub(super) owner: User,
    /// The secret of a key with the scope `capture`.
    pub(super) key: String,
}

impl Lake {
    /// A node with `DuckDB` and these settings of it.
    pub(super) async fn start(settings: &[(&str, u32)]) -> Option<Self> {
        let config = quick().with("warehouse", "duckdb", tool("ROOST_TEST_DUCKDB")?);
        Some(
            Self::of(
                &settings
                    .iter()
                    .fold(config, |it, (name, value)| it.with("warehouse", name, *value)),
            )
            .await,
        )
    }

    pub(super) async fn of(config: &config::Config) -> Self {
        let rig = Rig::start(config).await;
        let mut lake = Self { owner: rig.register("lake").await, rig, key: String::new() };
        let key = json!({ "name": "pages", "scopes": ["capture"] });
        lake.key = lake.operate("POST keys", key).await.field("secret");
        assert_eq!(lake.set(json!({})).await.status, 204);
        testkit::until("events are accepted", async || lake.capture(&[]).await.status == 200).await;
        lake
    }

    /// Sets the warehouse, with these fields in the place of the usual ones.
    pub(super) async fn set(&self, fields: Value) -> TestResponse {
        let mut settings = json!({ "owner": self.owner.id, "bucket": "lake", "load_seconds": 1 });
        for (name, value) in fields.as_object().expect("it is an object") {
            settings[name] = value.clone();
        }
        self.operate("PUT warehouse", settings).await
    }

    pub(super) async fn operate(&self, line: &str, body: Value) -> TestResponse {
        let request = ask(&line.replacen(' ', " /v2/operator/", 1)).token(&self.rig.operator);
        self.rig.send(if body.is_null() { request } else { request.json(body.to_string()) }).await
    }

    pub(super) async fn capture(&self, events: &[Value]) -> TestResponse {
        self.rig
            .send(
                ask("POST /batch/")
                    .json(json!({ "api_key": self.key, "batch": events }).to_string()),
            )
            .await
    }

    /// The time this many days ago.
    pub(super) fn ago(&self, days: u64) -> String {
        (self.rig.client.now() - Duration::from_hours(24 * days)).to_string()
    }

    pub(super) async fn sql(&self, sql: &str) -> TestResponse {
        self.operate("POST sql", json!({ "sql": sql })).await
    }

    pub(super) async fn rows(&self, sql: &str) -> Value {
        let answer = self.sql(sql).await;
        assert_eq!(answer.status, 200, "{sql}: {answer:?}");
        answer.json()["rows"].take()
    }

    /// Waits until a query has these rows.
    pub(super) async fn until_rows(&self, sql: &str, expected: Value) {
        for _ in 0..LOADS_MAX {
            self.loaded().await;
            if self.rows(sql).await == expected {
                return;
            }
        }
        assert_eq!(self.rows(sql).await, expected, "{sql}");
    }

    /// Waits until the answer of a path fits.
    pub(super) async fn until(&self, path: &str, fits: impl Fn(&Value) -> bool) -> Value {
        until_within(2 * TIMEOUT, path, async || {
            matching(self.operate(&format!("GET {path}"), Value::Null).await.json(), &fits)
        })
        .await
    }

    /// Waits until the files have all that was acknowledged.
    pub(super) async fn loaded(&self) {
        let now = self.ago(0);
        self.until("warehouse", |it| it["loaded_until"].as_str() > Some(&now)).await;
    }

    /// Has an upkeep run, with its snapshots.
    pub(super) async fn upkeep(&self) {
        assert_eq!(self.operate("POST warehouse/upkeeps", Value::Null).await.status, 204);
        let is_done = |it: &Value| {
            it["upkeeps"]["done"] == it["upkeeps"]["wanted"]
                && it["upkeep"]["shards_left"] == json!([])
        };
        self.until("warehouse", is_done).await;
    }

    /// Has a report run, and returns the rows of its last 500 days.
    pub(super) async fn report(&self, name: &str) -> Value {
        let path = format!("reports/{name}");
        // The first run that ends may have begun before this call.
        for _ in 0..2 {
            let now = self.ago(0);
            assert_eq!(self.operate(&format!("POST {path}/runs"), Value::Null).await.status, 204);
            let ran = self.until(&path, |it| it["ran_at"].as_str() > Some(&now)).await;
            assert_eq!(ran["error"], Value::Null, "{name}");
        }
        self.operate(&format!("GET {path}/results?from={:.10}", self.ago(500)), Value::Null)
            .await
            .json()["rows"]
            .take()
    }

    /// Runs a script of this folder with the address, the capture key, the owner's token and the operator's, and
    /// returns its JSON.
    pub(super) async fn script(&self, program: &str, script: &str, more: &[&str]) -> Value {
        let mut command = Command::new(program);
        command.envs(PYTHON_ENV);
        command.arg(format!("{}/warehouse/{script}", env!("CARGO_MANIFEST_DIR")));
        command
            .args([&self.rig.url(), &self.key, &self.owner.token, &self.rig.operator])
            .args(more);
        command.envs([("AWS_EC2_METADATA_DISABLED", "true"), ("NO_PROXY", "*"), ("no_proxy", "*")]);
        let output = tokio::task::spawn_blocking(move || command.output())
            .await
            .expect("no panic")
            .expect("it starts");
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        serde_json::from_slice(&output.stdout).expect("it prints JSON")
    }
}

/// An event of `PostHog`.
pub(super) fn event(id: &str, name: &str, user: &str, at: &str) -> Value {
    json!({ "uuid": id, "event": name, "distinct_id": user, "timestamp": at })
}
