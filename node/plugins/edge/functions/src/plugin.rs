//! The functions plugin: the section `[functions]`, the worker of calls, and the deploy route.

use std::sync::Arc;
use std::time::Duration;

use client::operate::functions::FunctionsArgs;
use config::{Config, Section, SettingError};
use edge::functions::api::{
    AddFunctionVersion, FunctionError, FunctionSettings, FunctionView, LoadFunction, REFUSED,
    SOURCE_BYTES_MAX, calls_queue, deploy,
};
use edge::upstreams::api::UpstreamCatalogId;
use entity::{Method, Permission, Problem, Refusal};
use futures::FutureExt;
use gateway::Plugin;
use gateway::action::ActionSpec;
use gateway::job_runner::Worker;
use gateway::part::{Mount, OpenError, Part};
use isolate::ScriptFailure;
use outbound::{Egress, FunctionInvoker, Guard};
use schemars::JsonSchema;
use serde::Deserialize;
use tokio::time::timeout;

use crate::events;
use crate::runner::{FunctionRunner, pool, show_calls};

/// Adds functions in JavaScript, and the command `functions`.
pub fn plugin() -> Plugin {
    let about = "Shows and deploys functions, with their versions, secrets and calls.";
    Plugin::new("functions")
        .with(proxy::plugin())
        .with(key_migration::plugin())
        .services(stores::services())
        .process(isolate::WORKER_ARGUMENT, isolate::serve)
        .part::<FunctionsPart>()
        .command("functions", about, FunctionsArgs::run)
}

const SECTION: Section = Section::table("functions");

/// Longest job: the longest wait for a process, and the longest call.
const JOB_MAX: Duration = Duration::from_mins(31);

/// Runs functions. It fills the [`FunctionInvoker`] of the reverse proxy.
#[derive(Debug)]
pub struct FunctionsPart(Guard);

/// The section; `config/roost.toml` explains it.
#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct FunctionsSection {
    allowed_networks: String,
}

impl Part for FunctionsPart {
    const SECTIONS: &[Section] = &[SECTION];

    fn read(config: &Config) -> Result<Self, SettingError> {
        let guard = Guard::new(&SECTION.read::<FunctionsSection>(config)?.allowed_networks);
        guard.map(Self).map_err(|why| SECTION.refuse(format_args!("allowed_networks: {why}")))
    }

    fn open(self, node: &mut Mount<'_>) -> Result<(), OpenError> {
        let runner = FunctionRunner::new(
            &node.gateway,
            node.need::<Egress>().streaming_client(Some(self.0)),
        );
        add_route(node, &runner);
        show_calls(node, &runner);

        let (for_requests, for_jobs) = (Arc::clone(&runner), Arc::clone(&runner));
        node.need::<FunctionInvoker>().0.get_or_init(|| {
            Box::new(move |name, it| Arc::clone(&for_requests).fetch(name.to_owned(), it).boxed())
        });
        let mut worker =
            Worker::new(calls_queue(), move |job, _| Arc::clone(&for_jobs).run_job(job));
        worker.timeout = JOB_MAX;
        node.workers.push(worker);

        let client = node.gateway.client.clone();
        let supervisor = node.gateway.client.supervisor();
        supervisor.keep("functions.processes", move || Arc::clone(&runner).trim());
        supervisor.keep("functions.events", move || events::consume(client.clone()));
        Ok(())
    }
}

// The route that adds a version. Code that does not load is refused, and changes nothing.

/// The share of the request timeout that loading may take, so that an endless loop is refused whatever `cpu_ms` allows.
const LOAD_PERCENT_MAX: u32 = 80;

/// A new version.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct DeployFunction {
    /// One ES module with a default export, as a bundler makes it; at most 3,000,000 bytes.
    source: String,
    /// Those of the active version when not given.
    settings: Option<FunctionSettings>,
    /// Whether the active version stays the active one, as for a canary.
    #[serde(default)]
    is_staged: bool,
}

fn add_route(node: &mut Mount<'_>, runner: &Arc<FunctionRunner>) {
    let action = ActionSpec {
        name: "DeployFunction",
        method: Method::Post,
        path: "/v2/operator/functions/{name}/versions",
        summary: "Adds a version of a function, and creates that if need be. It is called on all nodes within a second.",
        problems: &[FunctionError::PROBLEMS, &[REFUSED]].concat(),
    };
    // JSON escapes quotes and line ends.
    // Code can be bound to every event, store and queue.
    node.permit(Permission::ALL.naming(&["last_version", "is_staged"]), &[action.name]);
    node.large_action(&action, 2 * SOURCE_BYTES_MAX, runner, add_version);
}

async fn add_version(
    runner: Arc<FunctionRunner>,
    name: String,
    DeployFunction { source, settings, is_staged }: DeployFunction,
) -> Result<FunctionView, Problem> {
    let (gateway, load) = (&runner.gateway, LoadFunction { name: name.clone(), version: None });
    let before = gateway.client.context().try_ask(&UpstreamCatalogId::ONLY, &load).await?;
    let settings = settings.or(before.ok().map(|it| it.version.settings)).unwrap_or_default();
    settings.check(&name).map_err(|it| it.problem())?;
    let known = &gateway.client.node().registry().events;
    if let Some(event) =
        settings.events.iter().find(|name| !known.types().any(|it| it.name == *name))
    {
        return Err(REFUSED.because(format!("There is no event {event}.")));
    }
    let refused = |why: ScriptFailure| {
        REFUSED.because(format!("The code does not load: {}.", why.to_string().trim_end()))
    };
    let load_max = gateway.request_timeout / 100 * LOAD_PERCENT_MAX;
    let loaded = timeout(load_max, pool(source.clone(), &settings, &[]).check()).await;
    let handlers = loaded.unwrap_or(Err(ScriptFailure::Timeout)).map_err(refused)?;
    if !(handlers.fetch || handlers.queue || handlers.scheduled) {
        return Err(REFUSED.because("The default export has none of fetch, queue and scheduled."));
    }
    if !settings.events.is_empty() && !handlers.queue {
        return Err(REFUSED.because("Events need the handler queue."));
    }

    let upload = gateway.driver.ports.id();
    let add = AddFunctionVersion { name, upload, chunks: 0, settings, is_staged };
    runner.operate(async |cx| deploy(add.clone(), &source, &cx).await).await
}
