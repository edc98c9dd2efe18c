//! Entities, commands, dead letters and panics as text.

use std::any::Any;

use cluster::envelope::DeadLetter;
use entity::EntityAddress;
use entity::registry::Registry;

/// A dead letter: its sender, receiver, command and error code.
pub fn dead_letter(registry: &Registry, letter: &DeadLetter) -> String {
    let command = command(registry, letter.to.kind, letter.command, &letter.body);
    let (from, to) = (address(registry, &letter.from), address(registry, &letter.to));
    format!("{from} told {to}: {command}: {}", letter.code)
}

/// An entity: its kind and key.
pub fn address(registry: &Registry, of: &EntityAddress) -> String {
    registry.kind(of.kind).map_or_else(
        || format!("kind {}", of.kind),
        |descriptor| format!("{} {}", descriptor.name, (descriptor.show_key)(&of.key)),
    )
}

/// A command: its name and JSON.
pub fn command(registry: &Registry, kind: u16, tag: u16, body: &[u8]) -> String {
    let command = registry.kind(kind).and_then(|descriptor| descriptor.command(tag));
    command.map_or_else(
        || format!("command {tag}"),
        |entry| format!("{} {}", entry.name, entry.show(body)),
    )
}

/// The message of a panic.
pub fn panic(panic: &(dyn Any + Send)) -> &str {
    let text = panic.downcast_ref::<String>().map(String::as_str);
    text.or(panic.downcast_ref::<&str>().copied()).unwrap_or("without a text")
}
