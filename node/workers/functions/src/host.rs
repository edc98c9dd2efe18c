//! Host calls of a function: requests to allowed hosts, and the stores and queues that are bound to it.

use std::sync::Arc;
use std::time::Duration;

use base::jobs::api::{Enqueue, JobId, NewJob, Start};
use base::page::PageLimit;
use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use entity::{Operation, Refusal};
use futures::FutureExt;
use isolate::{BODY_BYTES_MAX, Host, HostCall, HostReply};
use keys::stores::api::{KeyEntry, KeyError, StoreName};
use keys::stores::http::reads::{GetKey, ListEntries};
use keys::stores::http::writes::{DeleteEntry, PutKey};
use upstreams::functions::api::{BindingTarget, FunctionJob, FunctionSettings, calls_queue};
use upstreams::json::AnyJson;

use crate::messages::{from_web, to_web};
use crate::runner::Runner;

/// The node, as one version sees it.
struct Bound {
    runner: Arc<Runner>,
    function: String,
    settings: FunctionSettings,
}

type Answer = Result<HostReply, String>;

pub(crate) fn host(runner: &Arc<Runner>, function: &str, settings: &FunctionSettings) -> Host {
    let (runner, function) = (Arc::clone(runner), function.to_owned());
    let bound = Arc::new(Bound { runner, function, settings: settings.clone() });
    Arc::new(move |call| Arc::clone(&bound).answer(call).boxed())
}

impl Bound {
    async fn answer(self: Arc<Self>, call: HostCall) -> Answer {
        let (api_key, if_version) = (None, None);
        match call {
            HostCall::Fetch(request) => return self.fetch(request).await,
            HostCall::Get { binding, key } => return self.get(self.store(&binding)?, key).await,
            HostCall::List { binding, prefix, cursor, limit } => {
                let (store, limit) =
                    (self.store(&binding)?, limit.try_into().unwrap_or(PageLimit::MAX));
                let cursor =
                    cursor.map(TryInto::try_into).transpose().or(Err("the cursor is invalid"))?;
                let page = self.run(ListEntries { store, prefix, limit, cursor, api_key }).await?;
                let names = page.entries.into_iter().map(|it| it.key).collect();
                return Ok(HostReply::Keys { names, cursor: page.next.map(Into::into) });
            }
            HostCall::Put { binding, key, value, ttl_seconds } => {
                let (store, value_base64) =
                    (self.store(&binding)?, Some(BASE64_STANDARD.encode(value)));
                let ttl_ms = ttl_seconds.map(|it| it.saturating_mul(1_000));
                self.run(PutKey {
                    store,
                    key,
                    value: None,
                    value_base64,
                    ttl_ms,
                    if_version,
                    api_key,
                })
                .await?;
            }
            HostCall::Delete { binding, key } => {
                self.run(DeleteEntry { store: self.store(&binding)?, key, if_version, api_key })
                    .await?;
            }
            HostCall::Send { binding, json, delay_seconds } => {
                self.send(&binding, json, delay_seconds).await?;
            }
        }
        Ok(HostReply::Done)
    }

    async fn fetch(&self, request: isolate::Request) -> Answer {
        let request = to_web(request)?;
        let host = request.uri().host().unwrap_or_default().trim_end_matches('.').to_lowercase();
        if !self.settings.allows(&host) {
            return Err(format!("{host} is not among the allowed_hosts of this function"));
        }
        let time_max = Duration::from_secs(self.settings.timeout_seconds.into());
        let response = self.runner.web.fetch(request, BODY_BYTES_MAX, time_max).await;
        Ok(HostReply::Response(from_web(response.map_err(|it| format!("{host}: {it}"))?)?))
    }

    async fn get(&self, store: StoreName, key: String) -> Answer {
        let get = GetKey { store, key, api_key: None };
        let value = match self.runner.operate(|cx| get.run(cx)).await {
            Ok(KeyEntry { value: Some(text), .. }) => Some(text.into_bytes()),
            Ok(entry) => entry.value_base64.and_then(|it| BASE64_STANDARD.decode(it).ok()),
            Err(problem) if problem.class == KeyError::Unknown.problem().class => None,
            Err(problem) => return Err(problem.detail),
        };
        Ok(HostReply::Value(value))
    }

    async fn send(&self, binding: &str, json: String, delay_seconds: u64) -> Result<(), String> {
        let id = JobId(self.runner.gateway.driver.ports.id());
        let (queue, mut job) = match self.target(binding) {
            Some(BindingTarget::Queue(queue)) => (queue.clone(), NewJob::of_text(id, json)),
            Some(BindingTarget::Function(function)) => {
                let body: Option<AnyJson> =
                    serde_json::from_str(&json).map_err(|it| it.to_string())?;
                if body.is_none() {
                    return Err("a message to a function cannot be null".to_owned());
                }
                let (function, cause) = (function.clone(), self.function.clone());
                (calls_queue(), NewJob::new(id, &FunctionJob { function, cause, body }))
            }
            _ => return Err(format!("{binding} is no queue")),
        };
        if delay_seconds > 0 {
            job.start = Start::After(delay_seconds.try_into().or(Err("the delay is too long"))?);
        }
        job.check().map_err(|it| it.problem().detail)?;
        let (partition, enqueue) = (job.partition(&queue), Enqueue { jobs: vec![job] });
        let sent = self.runner.operate(|cx| Ok(cx.call(&partition, &enqueue)??)).await;
        sent.map(drop).map_err(|it| it.detail)
    }

    async fn run<O: Operation + Sync>(&self, operation: O) -> Result<O::Reply, String> {
        self.runner.operate(|cx| operation.run(cx)).await.map_err(|it| it.detail)
    }

    fn store(&self, binding: &str) -> Result<StoreName, String> {
        match self.target(binding) {
            Some(BindingTarget::Store(name)) => {
                name.parse().or(Err(format!("there is no store {name}")))
            }
            _ => Err(format!("{binding} is no store")),
        }
    }

    fn target(&self, binding: &str) -> Option<&BindingTarget> {
        self.settings.bindings.iter().find(|it| it.name == binding).map(|it| &it.to)
    }
}
