//! The runs of handlers as text, for the message of a failed test.

use base::jobs::api::{
    CancelActivity, EnqueueActivity, QueueOwner, QueuePartition, QueuePartitionId,
};
use base::sagas::api::{SagaCoordinator, SagaReceipt};
use entity::call::CallOutcome;
use entity::registry::{EncodedOutcome, KindDescriptor, Registry, RequestDescriptor, ToJsonFn};
use entity::system::SystemCommand;
use entity::transaction::{EntityMessage, EntityRowType, ScheduledWakeUp};
use entity::{Caller, Command, Data, EntityAddress, Key, Kind, Table};
use workflows::journal::{RunState, RunStatus, StepRecord, Steps};
use workflows::{CompleteStep, WakeRun};
use workload::Call;

use super::history::value;
use super::journal::{HandlerOutput, RecordedHandlerRun};
use crate::describe;

/// Most characters that are shown of one value.
const VALUE_CHARS_MAX: usize = 300;

/// Most effects that are shown of one run.
const EFFECTS_MAX: usize = 12;

/// Whether the entities of a kind are the runs of a workflow.
pub(super) fn is_workflow(kind: &KindDescriptor) -> bool {
    kind.name.starts_with("workflow.")
}

/// The name of the activity whose jobs a partition has, if they are those of one.
pub(super) fn activity_of(partition: &QueuePartitionId) -> Option<&str> {
    let queue = partition.queue();
    queue.name().strip_prefix("activity.").filter(|_| queue.account().is_none())
}

/// The partition at an address, if it has the jobs of an activity.
pub(super) fn activity_partition(address: &EntityAddress) -> Option<QueuePartitionId> {
    let key = (address.kind == QueuePartition::TAG).then_some(&address.key)?;
    QueuePartitionId::from_bytes(key).filter(|it| activity_of(it).is_some())
}

pub(super) fn system_command(tag: u16, body: &[u8]) -> Option<SystemCommand> {
    (tag == SystemCommand::TAG).then(|| SystemCommand::decode(body).ok())?
}

/// The name of a handler: `kind.Command`.
pub(super) fn handler(registry: &Registry, call: &Call) -> String {
    match system_command(call.tag, &call.body).and_then(SystemCommand::into_request) {
        Some((request, is_query)) => registry.operation(call.to.kind, request.tag, is_query),
        None => registry.operation(call.to.kind, call.tag, !call.is_command),
    }
}

/// Whether it is bookkeeping: of a saga or an activity, whose steps show elsewhere, or a timer that was cancelled.
pub(super) fn is_internal(RecordedHandlerRun { call, output, .. }: &RecordedHandlerRun) -> bool {
    let is_named_timer = call.tag == SystemCommand::TAG && call.caller == Caller::Itself;
    let is_accepted = matches!(output.result, Ok(EncodedOutcome::Reply(_)));
    [SagaCoordinator::TAG, SagaReceipt::TAG, QueueOwner::TAG].contains(&call.to.kind)
        || activity_partition(&call.to).is_some()
        || is_named_timer && is_accepted && output.rows.is_empty()
}

pub(super) fn step(registry: &Registry, run: &RecordedHandlerRun) -> String {
    let (input, output) = (input(registry, &run.call), output(registry, &run.call, &run.output));
    format!("{} {input} => {output}", run.now)
}

pub(super) fn impurity(
    registry: &Registry,
    run: &RecordedHandlerRun,
    other: &HandlerOutput,
) -> String {
    let (name, input) = (handler(registry, &run.call), input(registry, &run.call));
    let [first, second] = [&run.output, other].map(|it| output(registry, &run.call, it));
    format!(
        "the handler {name} is not deterministic: two runs on the same state differ\n  \
         input:  {input}\n  first:  {first}\n  second: {second}\n\
         Use `cx.now()`, `cx.entropy()` and `cx.id()`, and no clock, `HashMap` order, global state or I/O."
    )
}

pub(super) fn input(registry: &Registry, call: &Call) -> String {
    let from = match &call.caller {
        Caller::Anyone => "anonymous client".to_owned(),
        Caller::Account(id) => format!("account {id}"),
        Caller::Operator => "client".to_owned(),
        Caller::Entity(sender) => address(registry, sender),
        Caller::Itself => "timer".to_owned(),
    };
    let request = if call.is_command {
        command(registry, call.to.kind, call.tag, &call.body)
    } else {
        let (_, entry) = contract(registry, call);
        format!("{} {}", entry.name, entry.show(&call.body))
    };
    printable(&format!("{from} -> {}: {request}", address(registry, &call.to)))
}

fn address(registry: &Registry, of: &EntityAddress) -> String {
    let partition = activity_partition(of);
    let activity = partition.as_ref().and_then(activity_of);
    activity.map_or_else(|| describe::address(registry, of), |name| format!("activity {name}"))
}

/// A command, or what a system command does.
fn command(registry: &Registry, kind: u16, tag: u16, body: &[u8]) -> String {
    let Some(system) = system_command(tag, body) else {
        return describe::command(registry, kind, tag, body);
    };
    let descriptor = registry.kind(kind);
    let is_run = descriptor.is_some_and(is_workflow);
    let request = descriptor.and_then(|it| it.wrapped(tag, body));
    let request =
        request.map_or_default(|(entry, body)| format!("{} {}", entry.name, entry.show(&body)));
    match system {
        SystemCommand::Call { .. } | SystemCommand::Ask { .. } => format!("{request} (call)"),
        SystemCommand::Reply { then, outcome } if is_run && then.tag == CompleteStep::TAG => {
            let fields = serde_json::to_value(value::<CompleteStep>(&then.body));
            format!("step {} {}", fields.expect("plain data")["step"], ending(&outcome))
        }
        SystemCommand::Reply { outcome, .. } => format!("{request} (it {})", ending(&outcome)),
        SystemCommand::Timer { command, .. } if is_run && command.tag == WakeRun::TAG => {
            "wakes up".to_owned()
        }
        SystemCommand::Timer { name, .. } => format!("{request} (timer {name:?})"),
        SystemCommand::Expire { .. } => "expires".to_owned(),
        SystemCommand::Refresh => "is refreshed".to_owned(),
    }
}

fn ending(outcome: &CallOutcome) -> String {
    match outcome {
        CallOutcome::Reply { .. } => "has succeeded".to_owned(),
        CallOutcome::Failed { problem, .. } => format!("has failed with {}", problem.code),
    }
}

/// Shortens a text, and escapes what would act on a terminal.
pub(super) fn printable(text: &str) -> String {
    let escape = |it: char| if it.is_control() { it.escape_debug().to_string() } else { it.into() };
    let rest = text.chars().nth(VALUE_CHARS_MAX).map(|_| "…".to_owned());
    text.chars().take(VALUE_CHARS_MAX).map(escape).chain(rest).collect()
}

/// The outcome, and a line for each effect.
fn output(registry: &Registry, call: &Call, output: &HandlerOutput) -> String {
    let (descriptor, entry) = contract(registry, call);
    let (reply, messages) = split_reply(call, &output.messages);
    let mut lines = vec![match (&output.result, reply) {
        (Ok(_), Some(CallOutcome::Failed { problem, .. })) => format!("refused {}", problem.code),
        (Ok(EncodedOutcome::Reply(_)), _) if call.is_command && is_workflow(descriptor) => {
            "ok".to_owned()
        }
        (Ok(EncodedOutcome::Reply(_)), _) if output.is_deleted && entry.callable.is_none() => {
            "ok".to_owned()
        }
        (Ok(EncodedOutcome::Reply(it)), _) => {
            format!("ok {}", json(entry.callable.map(|it| it.reply), it))
        }
        (Ok(EncodedOutcome::Refusal(it)), _) => {
            format!("refused {}", (entry.problem)(it).expect("encoded by the entity").class.code)
        }
        (Err(failure), _) => failure.clone(),
    }];
    if is_workflow(descriptor) {
        lines.extend(decisions(output));
    } else {
        let head = descriptor.format.as_ref().map(|it| it.head);
        lines.extend(output.head.iter().map(|it| format!("state {}", json(head, it))));
        lines.extend(messages.iter().map(|it| message(registry, it)));
        lines.extend(output.wake_ups.iter().filter_map(|it| timer(registry, descriptor.tag, it)));
        lines.extend(output.events.iter().filter_map(|(tag, body)| {
            let event = registry.events.get(*tag)?;
            Some(format!("event {} {}", event.name, json(Some(event.show), body)))
        }));
        let rows = output.rows.iter().filter(|_| !output.is_deleted);
        lines.extend(rows.filter_map(|(key, value)| row(descriptor, key, value.as_deref())));
    }
    lines.extend(output.is_deleted.then(|| "is deleted".to_owned()));
    let rest = lines.get(EFFECTS_MAX).map(|_| "…".to_owned());
    let lines = lines.iter().take(EFFECTS_MAX).map(|it| printable(it)).chain(rest);
    lines.collect::<Vec<_>>().join("\n      ")
}

/// The outcome that the handler of a call sends back, which is its last message, and its other messages.
fn split_reply<'a>(
    call: &Call,
    messages: &'a [EntityMessage],
) -> (Option<CallOutcome>, &'a [EntityMessage]) {
    if let Some(SystemCommand::Call { .. } | SystemCommand::Ask { .. }) =
        system_command(call.tag, &call.body)
        && let Some((last, others)) = messages.split_last()
        && let Some(SystemCommand::Reply { outcome, .. }) = system_command(last.command, &last.body)
    {
        return (Some(outcome), others);
    }
    (None, messages)
}

fn message(registry: &Registry, message: &EntityMessage) -> String {
    let EntityMessage { kind, command: tag, body, targets, .. } = message;
    let address = |key: &Vec<u8>| EntityAddress { kind: *kind, key: key.clone() };
    let partition = targets.first().and_then(|it| activity_partition(&address(it)));
    match partition.as_ref().and_then(activity_of) {
        Some(name) if *tag == EnqueueActivity::TAG => format!("runs {name}"),
        Some(name) if *tag == CancelActivity::TAG => format!("cancels {name}"),
        _ if *kind == SagaCoordinator::TAG => "begins a saga".to_owned(),
        _ => format!("sends {}", command(registry, *kind, *tag, body)),
    }
}

/// A timer; none if it only postpones an expiry, as every command does.
fn timer(registry: &Registry, kind: u16, it: &ScheduledWakeUp) -> Option<String> {
    let is_expiry =
        matches!(system_command(it.command, &it.body), Some(SystemCommand::Expire { .. }));
    (!is_expiry)
        .then(|| format!("timer at {}: {}", it.at, command(registry, kind, it.command, &it.body)))
}

/// The steps that the run of a workflow has begun or cancelled, and its status.
fn decisions(output: &HandlerOutput) -> Vec<String> {
    let steps = output.rows.iter().filter_map(|(key, row)| {
        let number = u32::from_bytes(key.strip_prefix(&[EntityRowType::Row as u8, Steps::TAG])?)?;
        let StepRecord { label, is_cancelled, .. } = value(row.as_ref()?);
        Some(format!("{} step {number}: {label}", if is_cancelled { "cancels" } else { "begins" }))
    });
    let head = output.head.as_ref().map(|it| value::<RunState>(it));
    let status = head.filter(|it| it.status != RunStatus::Running).map(|head| {
        let outcome = output.items.last().map(|it| ending(&value(&it.1)));
        let parked = head.parked.map(|it| format!("is parked: {}", it.reason));
        outcome.or(parked).unwrap_or_else(|| format!("is {:?}", head.status).to_lowercase())
    });
    steps.chain(status).collect()
}

/// A write to a table or a stream; none if its kind hides its values.
fn row(descriptor: &KindDescriptor, key: &[u8], value: Option<&[u8]>) -> Option<String> {
    descriptor.format.as_ref()?.tables.iter().find_map(|table| {
        let key = (table.key)(key.strip_prefix(table.range(&[], 0).from.as_slice())?);
        let value = value.map_or_else(|| "removed".to_owned(), |it| json(Some(table.row), it));
        Some(format!("{}[{key}] {value}", table.name))
    })
}

fn contract<'a>(
    registry: &'a Registry,
    call: &Call,
) -> (&'a KindDescriptor, &'a RequestDescriptor) {
    let descriptor = registry.kind(call.to.kind).expect("its handler has run");
    let entry = if call.is_command {
        let wrapped = descriptor.wrapped(call.tag, &call.body).map(|it| it.0);
        wrapped.or_else(|| descriptor.command(call.tag))
    } else {
        descriptor.query(call.tag)
    };
    (descriptor, entry.expect("its handler has run"))
}

pub(super) fn json(show: Option<ToJsonFn>, bytes: &[u8]) -> String {
    let shown = show.map(|show| show(bytes).unwrap_or_else(|error| error.to_string()));
    shown.unwrap_or_else(|| format!("({} bytes)", bytes.len()))
}
