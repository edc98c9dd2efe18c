//! Requests that fill the systems besides posts and chats. They are read from `systems.toml`.
//!
//! In a request, `<NAME>` is a variable: the id of the account with that handle, a kept field of an earlier reply, or
//! one of those that [`DemoCluster`] provides.

use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::Path;
use std::time::Duration;

use axum::http::Method;
use boot::world;
use client::api::{Api, ApiError};
use serde::Deserialize;
use serde_json::{Value, json};
use tokio::task::spawn_blocking;
use tokio::time::{Instant, sleep};

use crate::account::{DemoError, POLL_INTERVAL, call};
use crate::drawing::Landscape;
use crate::play::DemoAccounts;

/// Longest wait until a new route or key has reached the node.
const PROPAGATION_TIMEOUT: Duration = Duration::from_secs(30);

/// The only rule of the firewall, unless the operator has a rule set.
pub const FIREWALL_RULE: &str = include_str!("firewall.conf");

const DAY_MICROS: u64 = 24 * 60 * 60 * 1_000_000;

type RequestVariables = BTreeMap<String, Value>;

/// The cluster that gets the demo.
#[derive(Clone, Copy)]
pub struct DemoCluster<'a> {
    /// The URL of a node.
    pub address: &'a str,
    /// The operator token.
    pub token: &'a str,
    /// The absolute path of a folder for a backup.
    pub backups: &'a Path,
}

/// The requests for one system.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct SystemRequests {
    pub(crate) name: String,
    steps: Vec<ScriptedRequest>,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct ScriptedRequest {
    /// A handle, or `visitor`. The default is the operator.
    by: Option<String>,
    /// Method and path.
    send: String,
    json: Option<Value>,
    text: Option<String>,
    picture: Option<Landscape>,
    /// The status that means that an earlier step has not taken effect yet.
    retry_on: Option<u16>,
    /// A field of the reply that becomes a variable.
    keep: Option<String>,
}

impl SystemRequests {
    pub(crate) async fn fill(
        &self,
        api: &Api,
        target: DemoCluster<'_>,
        cast: &DemoAccounts<'_>,
    ) -> Result<(), DemoError> {
        let mut variables = target.variables();
        variables.extend(cast.0.iter().map(|(handle, it)| ((*handle).to_owned(), json!(it.user))));
        for step in &self.steps {
            let token = match step.by.as_deref() {
                None => Some(target.token),
                Some("visitor") => None,
                Some(handle) => Some(cast.account(handle).token.as_str()),
            };
            let reply = step.run(api, token, &variables).await?;
            variables.extend(step.keep.iter().map(|it| (it.clone(), reply[it].clone())));
        }
        Ok(())
    }
}

impl ScriptedRequest {
    async fn run(
        &self,
        api: &Api,
        token: Option<&str>,
        variables: &RequestVariables,
    ) -> Result<Value, DemoError> {
        let line = substitute(&self.send, variables);
        let (method, path) = line.split_once(' ').expect("a step has a method and a path");
        let body = self.json.as_ref().map(|it| {
            serde_json::from_str(&substitute(&it.to_string(), variables)).expect("it is still JSON")
        });
        let request = call(method.parse().expect("it is a method"), path, token, body);
        let file = match self.picture {
            Some(of) => Some(spawn_blocking(move || of.picture()).await?),
            None => self.text.clone().map(String::into_bytes),
        };
        if let Some(bytes) = file {
            return Ok(api.upload(&request, bytes.into()).await?);
        }
        let deadline = Instant::now() + PROPAGATION_TIMEOUT;
        loop {
            match api.send(&request).await {
                Err(ApiError::Refused { status, .. })
                    if Some(status) == self.retry_on && Instant::now() < deadline =>
                {
                    sleep(POLL_INTERVAL).await;
                }
                reply => return Ok(reply?),
            }
        }
    }
}

impl DemoCluster<'_> {
    /// Points the webhook of an earlier start at this node, whose port may be another.
    pub(crate) async fn move_webhook(self, api: &Api) -> Result<(), ApiError> {
        let request =
            |method, body| call(method, "/v2/operator/webhooks/shop", Some(self.token), body);
        let webhook = match api.send(&request(Method::GET, None)).await {
            Err(ApiError::Refused { status: 404, .. }) => return Ok(()),
            webhook => webhook?,
        };
        let mut settings = webhook["settings"].clone();
        let url = format!("http://{}/shop/events", self.socket());
        if settings["url"].as_str().is_some_and(|it| it != url && it.ends_with("/shop/events")) {
            settings["url"] = url.into();
            api.send(&request(Method::PUT, Some(settings))).await?;
        }
        Ok(())
    }

    /// Where programs on this machine reach the node.
    ///
    /// # Panics
    ///
    /// If the URL does not end with an IP address and a port.
    pub fn socket(self) -> SocketAddr {
        let socket = self.address.rsplit('/').next().and_then(|it| it.parse().ok());
        let mut socket: SocketAddr = socket.expect("a node names the address that it listens on");
        if socket.ip().is_unspecified() {
            socket.set_ip(Ipv4Addr::LOCALHOST.into());
        }
        socket
    }

    fn variables(self) -> RequestVariables {
        let socket = self.socket().to_string();
        let (host, _port) = socket.rsplit_once(':').expect("it has a port");
        let mut yesterday = world::now();
        yesterday.0 -= DAY_MICROS;
        let variables = [
            ("backups", json!(self.backups.to_string_lossy())),
            ("host", json!(host)),
            ("node", json!(format!("http://{socket}"))),
            ("source", json!(include_str!("shop.js"))),
            ("yesterday", json!(yesterday)),
        ];
        variables.into_iter().map(|(name, it)| (name.to_owned(), it)).collect()
    }
}

/// Replaces variables. One that is a whole JSON string keeps its type.
fn substitute(text: &str, variables: &RequestVariables) -> String {
    variables.iter().fold(text.to_owned(), |text, (name, value)| {
        let json = value.to_string();
        text.replace(&format!("\"<{name}>\""), &json)
            .replace(&format!("<{name}>"), json.trim_matches('"'))
    })
}
