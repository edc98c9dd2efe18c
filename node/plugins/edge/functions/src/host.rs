//! Host calls of a function: requests to allowed hosts, and the stores and queues that are bound to it.

use std::sync::Arc;

use base::jobs::api::{Enqueue, JobId, NewJob, Start};
use edge::functions::api::{BindingTarget, FunctionJob, FunctionSettings, calls_queue};
use edge::json::AnyJson;
use entity::Refusal;
use futures::FutureExt;
use isolate::{Host, HostCall, HostReply};

use crate::messages::{from_web, to_web};
use crate::namespace::KvNamespace;
use crate::runner::FunctionRunner;

/// The node, as one version sees it.
struct FunctionHost {
    runner: Arc<FunctionRunner>,
    function: String,
    settings: FunctionSettings,
}

type Answer = Result<HostReply, String>;

pub(crate) fn host(
    runner: &Arc<FunctionRunner>,
    function: &str,
    settings: &FunctionSettings,
) -> Host {
    let (runner, function) = (Arc::clone(runner), function.to_owned());
    let bound = Arc::new(FunctionHost { runner, function, settings: settings.clone() });
    Arc::new(move |call| Arc::clone(&bound).answer(call).boxed())
}

impl FunctionHost {
    async fn answer(self: Arc<Self>, call: HostCall) -> Answer {
        match call {
            HostCall::Fetch(request) => return self.fetch(request).await,
            HostCall::Get { binding, key } => return self.store(&binding)?.get(key).await,
            HostCall::List { binding, prefix, cursor, limit } => {
                return self.store(&binding)?.list(prefix, cursor, limit).await;
            }
            HostCall::Put { binding, key, value, metadata, ttl_seconds } => {
                self.store(&binding)?.put(key, value, metadata, ttl_seconds).await?;
            }
            HostCall::Delete { binding, key } => self.store(&binding)?.delete(key).await?,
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
        let response = self.runner.web.send(request).await.map_err(|it| format!("{host}: {it}"))?;
        from_web(response).await.map(HostReply::Response)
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

    fn store(&self, binding: &str) -> Result<KvNamespace<'_>, String> {
        match self.target(binding) {
            Some(BindingTarget::Store(name)) => {
                let store = name.parse().or(Err(format!("there is no store {name}")))?;
                Ok(KvNamespace { runner: &self.runner, store })
            }
            _ => Err(format!("{binding} is no store")),
        }
    }

    fn target(&self, binding: &str) -> Option<&BindingTarget> {
        self.settings.bindings.iter().find(|it| it.name == binding).map(|it| &it.to)
    }
}
