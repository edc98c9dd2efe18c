//! Runs of handlers as text, for the message of a failure.

use base::sagas::api::{Coordinators, Receipts};
use entity::registry::{Entry, KindDescriptor, Outcome, Registry, Show};
use entity::{Caller, Kind};
use workload::Call;

use super::recorder::{HandlerOutput, RecordedHandlerRun};
use crate::describe;

/// Most characters that are shown of one value.
const VALUE_CHARS_MAX: usize = 300;

/// Most effects that are shown of one run.
const EFFECTS_MAX: usize = 12;

/// The name of a handler: `kind.Command`.
pub(super) fn handler(registry: &Registry, call: &Call) -> String {
    registry.operation(call.to.kind, call.tag, !call.is_command)
}

/// Whether it is the bookkeeping of a saga, whose steps show in the entities that take part.
pub(super) fn is_internal(run: &RecordedHandlerRun) -> bool {
    [Coordinators::TAG, Receipts::TAG].contains(&run.call.to.kind)
}

pub(super) fn step(registry: &Registry, run: &RecordedHandlerRun) -> String {
    format!(
        "{} {} => {}",
        run.now,
        input(registry, &run.call),
        output(registry, &run.call, &run.output)
    )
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
        Caller::Entity(sender) => describe::address(registry, sender),
        Caller::Itself => "timer".to_owned(),
    };
    let (to, (_, entry)) = (describe::address(registry, &call.to), contract(registry, call));
    printable(&format!("{from} -> {to}: {} {}", entry.name, entry.show(&call.body)))
}

/// Shortens a text, and escapes what would act on a terminal.
pub(super) fn printable(text: &str) -> String {
    let escape = |it: char| if it.is_control() { it.escape_debug().to_string() } else { it.into() };
    let rest = text.chars().nth(VALUE_CHARS_MAX).map(|_| "…".to_owned());
    text.chars().take(VALUE_CHARS_MAX).map(escape).chain(rest).collect()
}

/// The outcome, and a line for each effect.
fn output(registry: &Registry, call: &Call, output: &HandlerOutput) -> String {
    let (family, entry) = contract(registry, call);
    let mut lines = vec![match &output.result {
        Ok(Outcome::Reply(it)) => format!("ok {}", json(entry.callable.map(|it| it.reply), it)),
        Ok(Outcome::Refusal(it)) => {
            format!("refused {}", (entry.problem)(it).expect("encoded by the entity").class.code)
        }
        Err(failure) => failure.clone(),
    }];
    let head = family.format.as_ref().map(|it| it.head);
    lines.extend(output.head.iter().map(|it| format!("state {}", json(head, it))));
    lines.extend(output.messages.iter().map(|it| {
        if it.kind == Coordinators::TAG {
            return "begins a saga".to_owned();
        }
        format!("sends {}", describe::command(registry, it.kind, it.command, &it.body))
    }));
    lines.extend(output.wake_ups.iter().map(|it| {
        format!(
            "timer at {}: {}",
            it.at,
            describe::command(registry, family.tag, it.command, &it.body)
        )
    }));
    lines.extend(output.events.iter().filter_map(|(tag, body)| {
        let event = registry.events.get(*tag)?;
        Some(format!("event {} {}", event.name, json(Some(event.show), body)))
    }));
    lines.extend(output.rows.iter().filter_map(|(key, value)| row(family, key, value.as_deref())));
    let rest = lines.get(EFFECTS_MAX).map(|_| "…".to_owned());
    let lines = lines.iter().take(EFFECTS_MAX).map(|it| printable(it)).chain(rest);
    lines.collect::<Vec<_>>().join("\n      ")
}

/// A write to a table or a stream; none if its kind hides its values.
fn row(family: &KindDescriptor, key: &[u8], value: Option<&[u8]>) -> Option<String> {
    family.format.as_ref()?.tables.iter().find_map(|table| {
        let key = (table.key)(key.strip_prefix(table.range(&[], 0).from.as_slice())?);
        let value = value.map_or_else(|| "removed".to_owned(), |it| json(Some(table.row), it));
        Some(format!("{}[{key}] {value}", table.name))
    })
}

fn contract<'a>(registry: &'a Registry, call: &Call) -> (&'a KindDescriptor, &'a Entry) {
    let family = registry.kind(call.to.kind).expect("its handler has run");
    let entry = if call.is_command { family.command(call.tag) } else { family.query(call.tag) };
    (family, entry.expect("its handler has run"))
}

fn json(show: Option<Show>, bytes: &[u8]) -> String {
    let shown = show.map(|show| show(bytes).unwrap_or_else(|error| error.to_string()));
    shown.unwrap_or_else(|| format!("({} bytes)", bytes.len()))
}
