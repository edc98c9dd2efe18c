//! Log and metrics of calls. Each node keeps the latest calls of each function in memory.
//!
//! Nothing can be erased from the log of a node, so it gets no output of a call that had the data of a user.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::future::ready;
use std::sync::Arc;
use std::time::Duration;

use base::accounts::api::UserId;
use base::erasure::{TextSource, sources_of, user_of};
use bytes::Bytes;
use edge::functions::api::{CHECK_URL, FORGET_CALLS, FUNCTIONS_MAX};
use entity::{Method, Permission, Problem, Time};
use futures::future::join;
use gateway::action::{Action, Nothing};
use gateway::metrics::Metrics;
use gateway::part::Mount;
use isolate::{Call, LogLine, ScriptFailure};
use prometheus::{HistogramOpts, HistogramVec};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use tasks::Shared;

use crate::runner::FunctionRunner;

/// Calls of a function that a node keeps, and that a list has.
const CALLS_MAX: usize = 50;

/// Output of a call that is kept, in bytes.
const KEPT_BYTES_MAX: usize = 4_096;

/// Longest trigger, in bytes.
const TRIGGER_BYTES_MAX: usize = 200;

/// The service through which nodes read each other's calls.
const SERVICE: &str = "functions.calls";

/// How long a node is asked. Operators look above all when one does not answer.
const ANSWER_MAX: Duration = Duration::from_secs(1);

/// The calls of a node.
pub(crate) struct CallJournal {
    latest: Shared<BTreeMap<String, VecDeque<FunctionCall>>>,
    seconds: HistogramVec,
}

/// A call that has ended.
#[derive(Clone, Deserialize, JsonSchema, Serialize)]
pub(crate) struct FunctionCall {
    /// When it began.
    #[serde(alias = "at")]
    created_at: Time,
    version: u32,
    /// Method and URL without the query, the name of the event or sender, or the rule of the schedule.
    trigger: String,
    /// That of its response.
    pub(crate) status: Option<u16>,
    /// How long it took, with `waitUntil`.
    micros: u64,
    /// Why it has failed.
    error: Option<String>,
    /// The start of its output, each line with its level.
    log: Vec<String>,
    #[serde(skip)]
    input: CallInputKind,
}

/// The kind of user data that a call received.
#[derive(Clone, Default)]
enum CallInputKind {
    /// It ran on a schedule, or for a request without an account.
    #[default]
    Impersonal,
    /// An event, or the request of an account.
    Of(Vec<TextSource>),
    /// A draft, or a message of a function. It may have any text, so every deletion counts.
    Unknown,
}

impl CallInputKind {
    fn of(call: &Call) -> Self {
        match call {
            Call::Scheduled { .. } => Self::Impersonal,
            Call::Fetch(request) if request.url == CHECK_URL => Self::Unknown,
            Call::Fetch(request) => {
                let header = request.headers.iter().find(|it| it.0 == "roost-user");
                let user = header.and_then(|it| it.1.parse::<UserId>().ok());
                user.map_or(Self::Impersonal, |it| Self::Of(vec![TextSource::Account(it)]))
            }
            // Events have a dot in their names, and functions have none.
            Call::Queue { queue, json, .. } if queue.contains('.') => {
                let account = user_of(json).map(TextSource::Account);
                Self::Of(sources_of(json).into_iter().chain(account).collect())
            }
            Call::Queue { .. } => Self::Unknown,
        }
    }

    fn may_have(&self, deleted: &BTreeSet<TextSource>) -> bool {
        match self {
            Self::Impersonal => false,
            Self::Of(sources) => sources.iter().any(|it| deleted.contains(it)),
            Self::Unknown => true,
        }
    }
}

/// The latest calls of a function.
#[derive(JsonSchema, Serialize)]
struct FunctionCalls {
    /// Newest first.
    calls: Vec<FunctionCall>,
    /// Nodes that have not answered.
    silent_nodes: u32,
}

impl CallJournal {
    pub(crate) fn new(metrics: &Metrics) -> Self {
        let opts = HistogramOpts::new("roost_function_seconds", "Calls of functions by outcome.");
        let seconds = HistogramVec::new(opts, &["function", "outcome"]).expect("sound names");
        metrics.add(seconds.clone());
        Self { latest: Shared::default(), seconds }
    }

    pub(crate) fn begin(version: u32, call: &Call, created_at: Time) -> FunctionCall {
        let mut trigger = match call {
            Call::Fetch(it) => {
                format!("{} {}", it.method, it.url.split('?').next().unwrap_or_default())
            }
            Call::Scheduled { cron, .. } => format!("scheduled {cron}"),
            Call::Queue { queue, .. } => format!("queue {queue}"),
        };
        trigger.truncate(trigger.floor_char_boundary(TRIGGER_BYTES_MAX));
        let (log, input) = (Vec::new(), CallInputKind::of(call));
        FunctionCall {
            created_at,
            version,
            trigger,
            status: None,
            micros: 0,
            error: None,
            log,
            input,
        }
    }

    pub(crate) fn end(
        &self,
        function: &str,
        mut call: FunctionCall,
        took: Duration,
        result: &Result<(), ScriptFailure>,
        lines: Vec<LogLine>,
    ) {
        let (trigger, mut room) = (&call.trigger, KEPT_BYTES_MAX);
        let is_logged = matches!(call.input, CallInputKind::Impersonal);
        for LogLine { level, text } in lines {
            if is_logged {
                tracing::info!(function, trigger, level, text, "function output");
            }
            if room > 0 {
                let line = format!("{level}: {}", &text[..text.floor_char_boundary(room)]);
                room = room.saturating_sub(line.len());
                call.log.push(line);
            }
        }
        let outcome = match result {
            Ok(()) => "ok",
            Err(ScriptFailure::Exception(_)) => "exception",
            Err(
                ScriptFailure::Cpu
                | ScriptFailure::Memory
                | ScriptFailure::Streams
                | ScriptFailure::Timeout,
            ) => "limit",
            Err(ScriptFailure::Busy) => "busy",
            Err(ScriptFailure::Crashed(_)) => "crash",
        };
        call.error = result.as_ref().err().map(ToString::to_string);
        match &call.error {
            Some(error) if is_logged => tracing::warn!(function, trigger, error, "function failed"),
            Some(_) => {
                tracing::warn!(function, outcome, "function failed; its calls have the error");
            }
            None => {}
        }
        self.seconds.with_label_values(&[function, outcome]).observe(took.as_secs_f64());
        call.micros = took.as_micros().try_into().unwrap_or(u64::MAX);
        self.latest.with(|all| {
            // Those of deleted functions go in the end.
            if all.len() > FUNCTIONS_MAX {
                let oldest = all.iter().min_by_key(|it| it.1.front().map(|it| it.created_at));
                all.remove(&oldest.map_or_default(|it| it.0.clone()));
            }
            let calls = all.entry(function.to_owned()).or_default();
            calls.truncate(CALLS_MAX - 1);
            calls.push_front(call);
        });
    }

    /// Forgets the calls that may have printed what was deleted.
    fn forget(&self, json: &[u8]) {
        let deleted = serde_json::from_slice(json).expect("another node has encoded it");
        self.latest.with(|all| {
            for calls in all.values_mut() {
                calls.retain(|it| !it.input.may_have(&deleted));
            }
        });
    }

    /// The calls for another node. Between nodes the time is `at`, the only name that the previous release reads.
    fn encoded(&self, function: &[u8]) -> Vec<u8> {
        let calls = self.latest.with(|it| it.get(&*String::from_utf8_lossy(function)).cloned());
        let json = serde_json::to_string(&calls.unwrap_or_default()).expect("it is plain data");
        // Within a text, quotes are escaped.
        json.replace(r#"{"created_at":"#, r#"{"at":"#).into_bytes()
    }
}

/// Adds the route with the calls of all nodes.
pub(crate) fn show_calls(node: &mut Mount<'_>, runner: &Arc<FunctionRunner>) {
    let action = Action {
        name: "ListFunctionCalls",
        method: Method::Get,
        path: "/v2/operator/functions/{name}/calls",
        summary: "Asks all nodes for the latest 50 calls of a function, with their output.",
        problems: &[],
    };
    node.permit(Permission::of("functions"), &[action.name]);
    node.action(&action, runner, |runner, name, Nothing {}| gather(runner, name));
    let runner = Arc::clone(runner);
    node.gateway.client.supervisor().keep(SERVICE, move || {
        let runner = Arc::clone(&runner);
        async move {
            let answer = |name: Bytes| ready(runner.journal.encoded(&name));
            let forget = |json: Bytes| {
                runner.journal.forget(&json);
                ready(Vec::new())
            };
            let rpc = runner.gateway.client.node().rpc();
            join(rpc.serve(SERVICE, answer), rpc.serve(FORGET_CALLS, forget)).await;
        }
    });
}

async fn gather(runner: Arc<FunctionRunner>, name: String) -> Result<FunctionCalls, Problem> {
    let (client, name) = (&runner.gateway.client, Bytes::from(name));
    let mut all = FunctionCalls { calls: Vec::new(), silent_nodes: 0 };
    for answer in
        client.node().rpc().ask_all(SERVICE, |_| name.clone(), ANSWER_MAX).await.into_values()
    {
        match answer.and_then(|it| serde_json::from_slice::<Vec<_>>(&it).ok()) {
            Some(calls) => all.calls.extend(calls),
            None => all.silent_nodes += 1,
        }
    }
    all.calls.sort_by_key(|it| std::cmp::Reverse(it.created_at));
    all.calls.truncate(CALLS_MAX);
    Ok(all)
}
