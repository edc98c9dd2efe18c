//! The node that is set up, and the requests to it.

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use axum::http::Method;
use boot::secret::{OperatorToken, Secret};
use reqwest::Url;
use serde_json::{Value, json};
use tokio::time::{sleep, timeout};

use super::SetupError;
use super::answers::SetupAnswers;
use crate::access::ClusterAccess;
use crate::operate::asking::OperatorConnection;
use crate::operate::table::escaped;

const POLL_PERIOD: Duration = Duration::from_millis(200);

/// Longest wait for a node to serve.
const START_MAX: Duration = Duration::from_mins(2);

/// Longest wait for a certificate: above the timeouts of the node's own attempts.
const ORDER_MAX: Duration = Duration::from_mins(10);

/// Orders of a certificate. After a failure the node tries its other kind of challenge.
const ORDERS_MAX: usize = 2;

/// A node in the staging folder. It ends when this is dropped, or this process ends.
pub(super) struct StagingNode {
    child: Child,
    log: PathBuf,
}

/// The operator's routes of the node on this machine.
pub(super) struct LocalOperatorClient(OperatorConnection);

impl StagingNode {
    pub(super) fn start(command: &mut Command, log: &Path) -> Result<Self, SetupError> {
        command.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(File::create(log)?);
        Ok(Self { child: command.spawn()?, log: log.to_owned() })
    }

    /// Waits until it serves.
    pub(super) async fn ready(&mut self, operator: &LocalOperatorClient) -> Result<(), SetupError> {
        let is_ready = tokio::select! {
            is_ready = operator.is_ready() => is_ready,
            _ = self.ended() => false,
        };
        if is_ready { Ok(()) } else { Err(self.failure()) }
    }

    /// Has it end in order.
    pub(super) async fn stop(mut self) -> Result<(), SetupError> {
        drop(self.child.stdin.take());
        if self.ended().await { Ok(()) } else { Err(self.failure()) }
    }

    /// Waits for its end, and returns whether that was a success.
    async fn ended(&mut self) -> bool {
        loop {
            if let Some(status) = self.child.try_wait().transpose() {
                return status.is_ok_and(|it| it.success());
            }
            sleep(POLL_PERIOD).await;
        }
    }

    fn failure(&self) -> SetupError {
        let log = fs::read_to_string(&self.log).unwrap_or_default();
        let said = log.lines().last().unwrap_or("it gives no reason").trim_start_matches("roost: ");
        format!("setup_node_failed: the node does not serve: {said}").into()
    }
}

impl Drop for StagingNode {
    fn drop(&mut self) {
        // It may have ended already.
        self.child.kill().and_then(|()| self.child.wait()).ok();
    }
}

impl LocalOperatorClient {
    pub(super) fn new(url: String, secret: &Secret) -> Result<Self, SetupError> {
        let token = OperatorToken::of(secret).text().to_owned();
        Ok(Self(OperatorConnection::new(ClusterAccess {
            to: vec![url],
            authorities: String::new(),
            token,
        })?))
    }

    /// Waits for a node that has this secret: another program may have the port.
    pub(super) async fn is_ready(&self) -> bool {
        let serves = async {
            while self.send(Method::GET, "certificates", None).await.is_err() {
                sleep(POLL_PERIOD).await;
            }
        };
        timeout(START_MAX, serves).await.is_ok()
    }

    /// Stores the answers that are no settings. The certificate comes last: authorities limit how many they issue.
    pub(super) async fn fill(&self, answers: &SetupAnswers) -> Result<(), SetupError> {
        let SetupAnswers { moderator, password, .. } = answers;
        let account = json!({ "handle": moderator, "password": password, "label": "roost setup" });
        self.send(Method::POST, "accounts", Some(account)).await?;
        self.send(Method::PUT, &format!("moderators/{moderator}"), None).await?;
        if let Some(webhook) = &answers.alerts {
            eprintln!("Sending a test alert.");
            self.add_receiver(webhook).await?;
        }
        if let Some(host) = answers.address.domain().filter(|_| answers.orders_certificate) {
            eprintln!("Ordering a certificate for {host}.");
            let ordered = timeout(ORDER_MAX, self.order(host)).await;
            ordered.unwrap_or(Err("the order does not end".into())).map_err(|why| {
                format!("setup_certificate_failed: {host}: {why}\nCheck that this machine reaches the authority, that the host leads to this machine, and that its ports 80 and 443 are open.")
            })?;
        }
        Ok(())
    }

    /// Makes a backup to the target of the schedule.
    pub(super) async fn back_up(&self) -> Result<(), SetupError> {
        let target = self.send(Method::GET, "backups", None).await?["schedule"]["target"].take();
        let mut view =
            self.send(Method::POST, "backups", Some(json!({ "target": target }))).await?;
        while view["running"] == true {
            sleep(POLL_PERIOD).await;
            view = self.send(Method::GET, "backups", None).await?;
        }
        view["failure"]["detail"].as_str().map_or(Ok(()), |why| Err(escaped(why).into()))
    }

    async fn add_receiver(&self, webhook: &Url) -> Result<(), SetupError> {
        let mut receiver = json!({ "webhook": webhook.as_str() });
        if webhook.domain() == Some("hooks.slack.com") {
            receiver["format"] = "slack".into();
        }
        self.send(Method::PUT, "alert-receivers/operator", Some(receiver)).await?;
        self.send(Method::POST, "alert-receivers/operator/test", None).await.map(drop)
    }

    async fn order(&self, host: &str) -> Result<(), SetupError> {
        let mut errors = Vec::new();
        for _ in 0..ORDERS_MAX {
            self.send(Method::PUT, &format!("certificates/{host}"), None).await?;
            let mut order = Value::Null;
            while order["renews_at"].is_null() {
                sleep(POLL_PERIOD).await;
                let all = self.send(Method::GET, "certificates", None).await?;
                let mut all = all["items"].as_array().into_iter().flatten();
                order = all.find(|it| it["host"] == host).cloned().unwrap_or_default();
            }
            if order["expires_at"].is_string() {
                return Ok(());
            }
            errors.extend(order["error"].as_str().map(escaped));
        }
        errors.dedup();
        Err(errors.join("; then ").into())
    }

    async fn send(
        &self,
        method: Method,
        path: &str,
        body: Option<Value>,
    ) -> Result<Value, SetupError> {
        Ok(self.0.request(method, format!("/v2/operator/{path}"), body).await?)
    }
}
