//! Routes that list, show, signal, cancel and resume the runs of workflows.
//!
//! The kinds of all workflows have the same tags and layouts, so these routes need only the registry.

use axum::response::Response;
use base::jobs::api::ReadJob;
use entity::Method::Post;
use entity::inspection::redacted;
use entity::operation::{NOT_FINALIZED, StepRequest};
use entity::registry::{EncodedOutcome, KindDescriptor, Registry, RequestDescriptor};
use entity::route::Access;
use entity::{
    Data, DataError, Permission, Problem, ProblemClass, Refusal, Release, RequestContext, Time,
};
use gateway::action::{ActionInvocation, ActionSpec};
use gateway::adapter::AdapterRequest;
use gateway::page::PageSpec;
use gateway::part::Mount;
use gateway::problem::{INTERNAL, NOT_FOUND};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use workflows::journal::{RunState, RunStatus};
use workflows::view::{RunView, ShowRun, StepState, TimelineEntry};
use workflows::{CancelRun, ResumeRun, RunError, signal_tag};

use super::listing::{EntityScan, LIST, ListedEntity};
use super::routes::{
    CALL, INSPECT, KIND_HIDDEN, KIND_UNKNOWN, check, hidden, locate, scrub, scrub_text, send,
    unknown,
};

const SIGNAL_UNKNOWN: ProblemClass = ProblemClass { status: 404, code: "signal_unknown" };

/// A workflow of the program.
#[derive(JsonSchema, Serialize)]
struct WorkflowDescription {
    name: &'static str,
    signals: Vec<&'static str>,
}

pub(crate) fn add(node: &mut Mount<'_>) {
    let items = node.description.schema::<Vec<WorkflowDescription>>();
    let page = PageSpec {
        access: Access::Operator,
        schema: json!({ "type": "object", "required": ["items"], "properties": { "items": items } }),
        problems: &[NOT_FOUND],
        list: Some("items"),
        ..PageSpec::json("ListWorkflows", "/v2/operator/workflows", "Lists the workflows.")
    };
    node.page(&page, async |request: AdapterRequest| {
        let mut items: Vec<_> = workflow_kinds(request.gateway.client.node().registry())
            .map(|(name, it)| WorkflowDescription {
                name,
                signals: signals(it).map(|it| it.name).collect(),
            })
            .collect();
        items.sort_by_key(|it| it.name);
        Ok(Response::new(json!({ "items": items }).to_string().into()))
    });

    let bytes_max = node.gateway.body_bytes_max;
    let of_list = [KIND_HIDDEN, KIND_UNKNOWN, NOT_FINALIZED];
    let of_run = [&of_list[..], RunError::PROBLEMS].concat();
    let of_signal = [&of_run[..], &[SIGNAL_UNKNOWN]].concat();
    let action =
        |name, path, summary| ActionSpec { name, method: Post, path, summary, problems: &of_run };

    let summary = "Lists the runs of a workflow. It changes nothing, but is audited.";
    let spec = action("ListWorkflowRuns", "/v2/operator/workflows/{workflow}/list", summary);
    node.add_action(&ActionSpec { problems: &of_list, ..spec }, bytes_max, list);
    let summary = "Shows a run with its timeline. It changes nothing, but is audited.";
    let spec = action("ShowWorkflowRun", "/v2/operator/workflows/{workflow}/show", summary);
    node.add_action(&spec, bytes_max, show);
    let summary = "Sends a signal to a run. One that has not been started keeps it for its start.";
    let spec = action("SignalWorkflowRun", "/v2/operator/workflows/{workflow}/signal", summary);
    node.add_action(&ActionSpec { problems: &of_signal, ..spec }, bytes_max, signal);
    let summary = "Cancels a run: its open steps are cancelled, and its compensations run.";
    let spec = action("CancelWorkflowRun", "/v2/operator/workflows/{workflow}/cancel", summary);
    node.add_action(&spec, bytes_max, cancel);
    let summary = "Makes a parked run try again at once.";
    let spec = action("ResumeWorkflowRun", "/v2/operator/workflows/{workflow}/resume", summary);
    node.add_action(&spec, bytes_max, resume);

    node.permit(Permission { readers: &["call"], ..INSPECT }, &["ListWorkflows"]);
    node.permit(LIST.naming(&["status"]), &["ListWorkflowRuns"]);
    node.permit(INSPECT, &["ShowWorkflowRun"]);
    node.permit(
        CALL.naming(&["key", "signal", "is_forced"]),
        &["SignalWorkflowRun", "CancelWorkflowRun", "ResumeWorkflowRun"],
    );
}

fn workflow_kinds(registry: &Registry) -> impl Iterator<Item = (&'static str, &KindDescriptor)> {
    registry.kinds().filter_map(|it| Some((it.name.strip_prefix("workflow.")?, it)))
}

fn signals(descriptor: &KindDescriptor) -> impl Iterator<Item = &RequestDescriptor> {
    descriptor.commands.iter().filter(|it| it.tag >= signal_tag(0))
}

/// The kind of the workflow that the path names, if the caller has the permission for it.
fn find_workflow(
    invocation: &ActionInvocation,
    permission: Permission,
) -> Result<&KindDescriptor, Problem> {
    let registry = invocation.request.gateway.client.node().registry();
    let name = &*percent_encoding::percent_decode_str(&invocation.parameter).decode_utf8_lossy();
    let Some((_, descriptor)) = workflow_kinds(registry).find(|it| it.0 == name) else {
        let known = workflow_kinds(registry).map(|it| it.0);
        return Err(KIND_UNKNOWN.because(unknown("workflow", name, known)));
    };
    check(&invocation.pass, permission, descriptor)?;
    if descriptor.inspection.shows_values() { Ok(descriptor) } else { Err(hidden(descriptor)) }
}

fn unreadable(error: DataError) -> Problem {
    INTERNAL.because(format!("A run cannot be read: {error}."))
}

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct ListWorkflowRuns {
    /// Lists only the runs with this status.
    status: Option<RunStatus>,
    /// The `next` of the page before.
    cursor: Option<String>,
    /// Most items wanted: 1 to 100, and 100 when not given.
    limit: Option<u16>,
}

/// Some runs of a workflow. A page may be short or empty although more follow.
#[derive(JsonSchema, Serialize)]
struct WorkflowRunPage {
    items: Vec<ListedWorkflowRun>,
    /// Where to go on (`cursor`), when there may be more.
    #[schemars(required, extend("type" = ["string", "null"]))]
    next: Option<String>,
}

#[derive(JsonSchema, Serialize)]
struct ListedWorkflowRun {
    key: String,
    status: RunStatus,
    started_at: Option<Time>,
    ended_at: Option<Time>,
    /// Why it is parked.
    parked_reason: Option<String>,
}

async fn list(
    invocation: ActionInvocation,
    ListWorkflowRuns { status, cursor, limit }: ListWorkflowRuns,
) -> Result<WorkflowRunPage, Problem> {
    let descriptor = find_workflow(&invocation, INSPECT)?;
    // An unreadable head passes, so that it is reported below.
    let filter = |head: &[u8]| {
        status.zip(RunState::decode(head).ok()).is_none_or(|(status, run)| run.status == status)
    };
    let scan = EntityScan { descriptor, filter: Some(&filter) };
    let (entities, next) = scan.page(&invocation, cursor.as_deref(), limit).await?;
    let listed = |ListedEntity { key, head, .. }| {
        let run = RunState::decode(&head.expect("it has passed the filter")).map_err(unreadable)?;
        Ok(ListedWorkflowRun {
            key,
            status: run.status,
            started_at: run.caller.is_some().then_some(run.started_at),
            ended_at: run.ended_at,
            parked_reason: run.parked.map(|it| scrub_text(&it.reason)),
        })
    };
    let items = entities.into_iter().map(listed).collect::<Result<_, Problem>>()?;
    Ok(WorkflowRunPage { items, next })
}

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct ShowWorkflowRun {
    /// The key of the run.
    key: String,
    /// The `next` of the timeline's page before.
    cursor: Option<u32>,
}

/// A run, without its credentials.
#[derive(JsonSchema, Serialize)]
struct WorkflowRunView {
    status: RunStatus,
    started_at: Option<Time>,
    ended_at: Option<Time>,
    /// Null above 64,000 bytes, as is the result.
    input: Value,
    progress: Value,
    result: Value,
    /// The code and detail of the problem with which it has ended.
    error: Option<String>,
    /// Since when it is parked.
    parked_at: Option<Time>,
    parked_reason: Option<String>,
    timeline: WorkflowTimeline,
}

/// The steps and signals of a run, oldest first; 200 at most.
#[derive(JsonSchema, Serialize)]
struct WorkflowTimeline {
    items: Vec<WorkflowStep>,
    /// The `cursor` of the next page, if there is one.
    next: Option<u32>,
}

/// A step of a run, a signal, or its cancellation.
#[derive(JsonSchema, Serialize)]
struct WorkflowStep {
    /// Its number, if it is a step.
    step: Option<u32>,
    label: String,
    state: StepState,
    started_at: Time,
    ended_at: Option<Time>,
    /// The attempts of an open activity, if its queue has the job and answers.
    attempts: Option<u32>,
    /// Why it has failed. For an open activity, why its last attempt has.
    error: Option<String>,
}

async fn show(
    invocation: ActionInvocation,
    ShowWorkflowRun { key, cursor }: ShowWorkflowRun,
) -> Result<WorkflowRunView, Problem> {
    let to = locate(find_workflow(&invocation, INSPECT)?, &key)?;
    let body = ShowRun { cursor }.encoded(Release::NEWEST);
    let request = StepRequest { to, tag: ShowRun::TAG, body };
    invocation.pass.run(async |cx| read_run(&cx, request.clone()).await).await
}

async fn read_run(cx: &RequestContext, request: StepRequest) -> Result<WorkflowRunView, Problem> {
    let run = match cx.ask_encoded(request).await? {
        EncodedOutcome::Reply(bytes) => RunView::decode(&bytes).map_err(unreadable)?,
        EncodedOutcome::Refusal(bytes) => {
            return Err(RunError::decode(&bytes).map_err(unreadable)?.problem());
        }
    };
    let mut items: Vec<_> = run.timeline.iter().map(step).collect();
    let (mut indices, mut reads) = (Vec::new(), Vec::new());
    for (index, entry) in run.timeline.into_iter().enumerate() {
        if let (StepState::Open, Some(job)) = (entry.state, entry.job) {
            indices.push(index);
            reads.push((job.partition, ReadJob { job: job.job }));
        }
    }
    // A job is missing while it, or its outcome, is on its way.
    for (index, answer) in indices.into_iter().zip(cx.ask_reachable(reads).await?) {
        if let Some(Ok(job)) = answer {
            items[index].attempts = Some(job.attempts);
            items[index].error = job.error.as_deref().map(scrub_text);
        }
    }
    Ok(WorkflowRunView {
        status: run.status,
        started_at: run.started_at,
        ended_at: run.ended_at,
        input: shown(run.input.as_deref()),
        progress: shown(run.progress.as_deref()),
        result: shown(run.result.as_deref()),
        error: run.problem.map(|it| scrub_text(&format!("{}: {}", it.code, it.detail))),
        parked_at: run.parked.as_ref().map(|it| it.since),
        parked_reason: run.parked.map(|it| scrub_text(&it.reason)),
        timeline: WorkflowTimeline { items, next: run.next },
    })
}

fn step(entry: &TimelineEntry) -> WorkflowStep {
    let signal = entry.signal.as_deref().map_or_default(|it| format!(" {}", shown(Some(it))));
    WorkflowStep {
        step: entry.step,
        label: scrub_text(&entry.label) + &signal,
        state: entry.state,
        started_at: entry.begun_at,
        ended_at: entry.ended_at,
        attempts: None,
        error: entry.error.as_deref().map(scrub_text),
    }
}

/// Parses JSON, and hides the credentials that names and texts reveal.
fn shown(json: Option<&str>) -> Value {
    json.map_or(Value::Null, |json| {
        scrub(redacted(|it| Ok(String::from_utf8_lossy(it).into_owned()), json.as_bytes()))
    })
}

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct SignalWorkflowRun {
    /// The key of the run.
    key: String,
    /// The name of the signal.
    signal: String,
    /// The signal. One without fields needs none.
    input: Option<Value>,
}

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct CancelWorkflowRun {
    /// The key of the run.
    key: String,
    /// Ends it at once, without its compensations. That also ends a parked run.
    #[serde(default)]
    is_forced: bool,
}

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct ResumeWorkflowRun {
    /// The key of the run.
    key: String,
}

/// The run has stored the command. Its timeline shows what follows.
#[derive(JsonSchema, Serialize)]
struct WorkflowRunChanged {}

async fn signal(
    invocation: ActionInvocation,
    SignalWorkflowRun { key, signal, input }: SignalWorkflowRun,
) -> Result<WorkflowRunChanged, Problem> {
    let descriptor = find_workflow(&invocation, CALL)?;
    let Some(tag) = signals(descriptor).find(|it| it.name == signal).map(|it| it.tag) else {
        let known = signals(descriptor).map(|it| it.name);
        return Err(SIGNAL_UNKNOWN.because(unknown("signal", &signal, known)));
    };
    command(&invocation, &key, tag, input).await
}

async fn cancel(
    invocation: ActionInvocation,
    CancelWorkflowRun { key, is_forced }: CancelWorkflowRun,
) -> Result<WorkflowRunChanged, Problem> {
    command(&invocation, &key, CancelRun::TAG, Some(json!(CancelRun { is_forced }))).await
}

async fn resume(
    invocation: ActionInvocation,
    ResumeWorkflowRun { key }: ResumeWorkflowRun,
) -> Result<WorkflowRunChanged, Problem> {
    command(&invocation, &key, ResumeRun::TAG, None).await
}

async fn command(
    invocation: &ActionInvocation,
    key: &str,
    tag: u16,
    input: Option<Value>,
) -> Result<WorkflowRunChanged, Problem> {
    let descriptor = find_workflow(invocation, CALL)?;
    let entry = descriptor.command(tag).ok_or_else(|| {
        KIND_UNKNOWN.because(format!("The kind {} is no workflow.", descriptor.name))
    })?;
    send(invocation, descriptor, locate(descriptor, key)?, entry, true, input.as_ref()).await?;
    Ok(WorkflowRunChanged {})
}
