//! Versions of the things that `PATCH` changes, for `ETag` and `If-Match`.
//!
//! A version is a digest of the fields that the route changes, so it needs no storage. The gateway takes them from a reply,
//! and the entity from its state, in the turn in which it makes the change.

use entity::digest::{hex, sha256};
use entity::export::serde::Serialize;
use entity::operation::NOT_FINALIZED;
use entity::{ProblemClass, Route};

/// The header that names the versions to which a change applies.
pub const IF_MATCH: &str = "If-Match";

/// `If-Match` names no version that the thing has.
pub const VERSION_OUTDATED: ProblemClass = ProblemClass { status: 412, code: "version_outdated" };

/// Gives a route of `PATCH` versions. Its operation takes the header as the field `if_match`.
pub fn versioned(mut route: Route) -> Route {
    route.problems.push(NOT_FINALIZED);
    route.header(IF_MATCH, "if_match")
}

/// A field of a thing, with its value as JSON.
pub fn field<'a>(name: &'a str, value: &impl Serialize) -> (&'a str, String) {
    (name, serde_json::to_string(value).expect("it is plain data"))
}

/// The entity tag of such fields. One that is `null` counts as missing.
pub fn tag(mut fields: Vec<(&str, String)>) -> String {
    fields.retain(|it| it.1 != "null");
    fields.sort();
    format!("\"{}\"", hex(&sha256(field("", &fields).1.as_bytes())[..16]))
}

/// Whether the header is there and names other versions than that of the current fields. A proxy that compresses a reply
/// marks its tag as weak, which still names the version.
pub fn is_outdated<'a>(
    if_match: Option<&str>,
    current: impl FnOnce() -> Vec<(&'a str, String)>,
) -> bool {
    let Some(tags) = if_match else { return false };
    let current = tag(current());
    !tags.split(',').map(str::trim).any(|it| it == "*" || it.trim_start_matches("W/") == current)
}
