//! Routes that start a run, and that wait for its outcome.

use std::time::Duration;

use entity::activity::ActivityError;
use entity::builtin::prelude::*;
use entity::reply::Reply;
use entity::route::{RouteFuture, RouteInput, RouteOutcome};
use schemars::{JsonSchema, SchemaGenerator};

use crate::flow::Timeout;
use crate::journal::Outcomes;
use crate::run::{CANCELLED, Cancel, ReadResult, Run, RunError, Show};
use crate::workflow::Workflow;

/// Declares the routes of a workflow. The last parameter of a path is the key of the run.
///
/// They answer with the result of the run, with its problem, or with 202 and `{"status": "running"}`.
pub trait WorkflowRoutes {
    /// A `POST` that starts a run. Its body is the input. A repeat by the same caller starts nothing, and gets the outcome.
    ///
    /// # Panics
    ///
    /// If the input has a field with the name of the key in the path. This programming error shows at every start.
    fn start<W: Workflow>(path: &'static str) -> Self;

    /// A `GET` of the outcome of a run, for its starter and for operators.
    fn outcome<W: Workflow>(path: &'static str) -> Self;

    /// Waits this long for the end of the run, or as long as the request timeout allows.
    ///
    /// # Panics
    ///
    /// On another route than those two. This programming error shows at every start.
    #[must_use]
    fn wait(self, limit: Duration) -> Self;
}

impl WorkflowRoutes for Route {
    fn start<W: Workflow>(path: &'static str) -> Self {
        let key = key_parameter(path);
        let mut route = Self::command::<W>(Method::Post, path, Of::Path(key));
        let input = (route.fields)(&mut SchemaGenerator::default());
        assert!(
            input.get("properties").is_none_or(|it| it.get(key).is_none()),
            "`{key}` in {path} is the key of the run: remove it from the input, and call `wf.key()`"
        );
        keep_refusals(&mut route, &[RunError::Exists]);
        with_outcome::<W>(route)
    }

    fn outcome<W: Workflow>(path: &'static str) -> Self {
        let mut route = Self::query::<ReadResult<W>>(path, Of::Path(key_parameter(path)));
        keep_refusals(&mut route, &[]);
        with_outcome::<W>(route)
    }

    fn wait(mut self, limit: Duration) -> Self {
        let outcome = self.outcome.as_mut();
        outcome.expect("only `Route::start` and `Route::outcome` can wait").wait = limit;
        self
    }
}

/// How long the usual start waits for the end of its run.
const WAIT_USUAL: Duration = Duration::from_secs(5);

/// The routes of [`workflow_at`](crate::RegisterWorkflows::workflow_at).
pub(crate) fn usual_routes<W: Workflow>(path: &'static str) -> [Route; 4] {
    // A program declares its routes once.
    let (below, key) = (|end| &*format!("{path}/{end}").leak(), Of::Path(key_parameter(path)));
    [
        Route::start::<W>(path).wait(WAIT_USUAL),
        Route::outcome::<W>(path),
        Route::query::<Show<W>>(below("status"), key),
        Route::command::<Cancel<W>>(Method::Post, below("cancel"), key),
    ]
}

/// A run that has not ended.
#[derive(JsonSchema, serde::Serialize)]
struct PendingRun {
    /// Always `running`, also while the run compensates or is parked.
    status: &'static str,
}

/// A path without a parameter is refused when the application starts.
fn key_parameter(path: &'static str) -> &'static str {
    let mut parts = path.split('/').filter_map(|it| it.strip_prefix('{')?.strip_suffix('}'));
    parts.next_back().unwrap_or("key")
}

/// All requests to a run have one type of refusal, and each gets only some of its cases.
fn keep_refusals(route: &mut Route, possible: &[RunError]) {
    let is_possible = |class: &ProblemClass| possible.iter().any(|it| it.problem().class == *class);
    route.problems.retain(|it| !RunError::PROBLEMS.contains(it) || is_possible(it));
}

fn with_outcome<W: Workflow>(mut route: Route) -> Route {
    let mut problems = W::problems();
    problems.extend([CANCELLED, Timeout::PROBLEM, RunError::Unknown.problem().class]);
    problems.extend(ActivityError::PROBLEMS);
    let (wait, accepted) = (Duration::ZERO, PendingRun::json_schema);
    route.outcome = Some(RouteOutcome { read: read_outcome::<W>, wait, accepted, problems });
    route.reply = W::Output::json_schema;
    route
}

/// The stream tells only when to read. The outcome comes from [`ReadResult`], which checks the caller.
fn read_outcome<'a, W: Workflow>(
    route: &Route,
    input: &RouteInput,
    cx: &'a RequestContext,
) -> Result<RouteFuture<'a>, Problem> {
    let key: W::Key = route.key(input, cx)?;
    let wait = route.outcome.as_ref().map_or(Duration::ZERO, |it| it.wait);
    // A start has just admitted the caller. Any other request is checked first, so that a stranger cannot wait for a run.
    let reads_first = wait.is_zero() || route.method == Method::Get;
    Ok(Box::pin(async move {
        let mut result = Err(RunError::Running);
        if reads_first {
            result = cx.try_ask(&key, &W::result()).await?;
        }
        if matches!(result, Err(RunError::Running)) && !wait.is_zero() {
            // The end may have been missed if the wait has timed out, so the run is asked in any case.
            cx.wait_for_item::<Run<W>, Outcomes>(&key, Offset(0), wait).await?;
            result = cx.try_ask(&key, &W::result()).await?;
        }
        if matches!(result, Err(RunError::Running)) {
            let status = serde_json::to_string(&PendingRun { status: "running" });
            return Ok(Reply::Accepted(status.expect("it is plain data")));
        }
        Ok(Reply::json(&result?))
    }))
}
