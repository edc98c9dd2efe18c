//! Finds the entity of a request, if its key may use that kind.

use entity::limits::ENTITY_KEY_BYTES_MAX;
use entity::registry::{KindDescriptor, Registry};
use entity::{Address, Inspection, Permission, Problem, ProblemClass};
use gateway::action::Invocation;
use gateway::admission::Pass;
use gateway::keys::scope_missing;
use gateway::problem::INVALID_INPUT;

pub(super) const CALL: Permission = Permission::of("call").per("kind").naming(&["key", "command"]);
pub(super) const INSPECT: Permission =
    Permission::of("inspect").per("kind").naming(&["key", "table"]);

pub(super) const KIND_HIDDEN: ProblemClass = ProblemClass { status: 403, code: "kind_hidden" };
pub(super) const KIND_UNKNOWN: ProblemClass = ProblemClass { status: 404, code: "kind_unknown" };

/// The kind that the path names, and the address of its entity with this key.
pub(super) fn locate<'a>(
    registry: &'a Registry,
    invocation: &Invocation,
    permission: Permission,
    key: &str,
) -> Result<(&'a KindDescriptor, Address), Problem> {
    let name = &*percent_encoding::percent_decode_str(&invocation.parameter).decode_utf8_lossy();
    let Some(family) = registry.kinds().find(|it| it.name == name) else {
        let known = registry.kinds().filter(|it| it.inspection.shows_values());
        return Err(KIND_UNKNOWN.because(unknown("kind", name, known.map(|it| it.name))));
    };
    check(&invocation.pass, permission, family)?;
    let encoded = (family.key_of)(key).filter(|it| it.len() <= ENTITY_KEY_BYTES_MAX);
    let key = encoded.ok_or_else(|| {
        INVALID_INPUT.because(format!(
            "The field \"key\" is not a key of {name}, or has over {ENTITY_KEY_BYTES_MAX} bytes."
        ))
    })?;
    Ok((family, Address { kind: family.tag, key }))
}

/// Checks that the key of a request has a permission for a kind.
pub(super) fn check(
    pass: &Pass,
    permission: Permission,
    family: &KindDescriptor,
) -> Result<(), Problem> {
    let needed = match family.inspection {
        Inspection::Scoped => permission,
        Inspection::Restricted | Inspection::Hidden => Permission::ALL,
    };
    let is_admitted =
        pass.key().is_none_or(|it| needed.admits(&it.scopes, "POST", Some(family.name)));
    if is_admitted { Ok(()) } else { Err(scope_missing(&needed)) }
}

pub(super) fn hidden(family: &KindDescriptor) -> Problem {
    KIND_HIDDEN.because(format!(
        "The kind {} is hidden from operators. Use the routes of its service.",
        family.name
    ))
}

/// Says that a name is unknown, and which ones there are.
pub(super) fn unknown<'a>(what: &str, name: &str, known: impl Iterator<Item = &'a str>) -> String {
    let known = known.collect::<Vec<_>>().join(", ");
    format!(
        "There is no {what} {name:?}. Known: {}.",
        if known.is_empty() { "none" } else { &known }
    )
}
