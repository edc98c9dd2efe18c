//! The route that adds a version. Code that does not load is refused, and changes nothing.

use std::sync::Arc;

use edge::functions::api::{
    AddFunctionVersion, FunctionError, FunctionSettings, FunctionView, LoadFunction, REFUSED,
    SOURCE_BYTES_MAX, deploy,
};
use edge::upstreams::api::CatalogId;
use entity::{Method, Permission, Problem, Refusal};
use gateway::action::Action;
use gateway::part::Mount;
use isolate::ScriptFailure;
use runtime::calls::ask;
use schemars::JsonSchema;
use serde::Deserialize;
use tokio::time::timeout;

use crate::runner::{FunctionRunner, pool};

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

pub(crate) fn add_route(node: &mut Mount<'_>, runner: &Arc<FunctionRunner>) {
    let action = Action {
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
    let before = ask(&gateway.client, &CatalogId::ONLY, &load).await.map_err(|it| it.problem())?;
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
    runner.operate(|cx| deploy(add.clone(), &source, cx)).await
}
