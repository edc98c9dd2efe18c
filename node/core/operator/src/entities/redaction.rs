//! Keeps credentials out of views and replies, beyond those that [`entity::inspection`] knows by type or name.

use entity::inspection::HIDDEN;
use entity::registry::KindDescriptor;
use serde_json::{Map, Value};

/// Whether the commands, replies and refusals of a kind are shown. They carry the credentials of its tables unmarked.
pub(super) fn shows_messages(family: &KindDescriptor) -> bool {
    family.inspection.shows_values() && !family.has_credentials()
}

/// Applies [`scrub_text`] to all texts of a value, and to the keys of its maps.
pub(super) fn scrub(value: Value) -> Value {
    match value {
        Value::Array(items) => items.into_iter().map(scrub).collect(),
        Value::Object(fields) => {
            let mut scrubbed = Map::new();
            for (at, (name, value)) in fields.into_iter().enumerate() {
                let name = scrub_text(&name);
                // Hidden keys look alike, and would replace each other.
                let name = if scrubbed.contains_key(&name) { format!("{name} {at}") } else { name };
                scrubbed.insert(name, scrub(value));
            }
            Value::Object(scrubbed)
        }
        Value::String(text) => scrub_text(&text).into(),
        Value::Bool(_) | Value::Null | Value::Number(_) => value,
    }
}

/// Hides keys and tokens of roost, JWTs, private keys, sealed values, and the user and query of URLs.
pub(super) fn scrub_text(text: &str) -> String {
    if text.contains("PRIVATE KEY-----") || entity::sealing::is_sealed(text) {
        return HIDDEN.to_owned();
    }
    let mut scrubbed = String::new();
    for piece in text.split_inclusive(char::is_whitespace) {
        let word = piece.trim_end();
        let mut kept = Value::from(if word.contains(".eyJ") { HIDDEN } else { word });
        gateway::redact(&mut kept);
        let kept = kept.as_str().unwrap_or(HIDDEN);
        let mark = if kept == word || kept.contains(HIDDEN) { "" } else { HIDDEN };
        scrubbed.extend([kept, mark, &piece[word.len()..]]);
    }
    scrubbed
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_map_keeps_each_entry_whose_key_is_hidden() {
        let map = json!({ "eyJa.eyJb.one": 1, "eyJa.eyJb.two": 2 });
        assert_eq!(scrub(map), json!({ "(hidden)": 1, "(hidden) 1": 2 }));
    }
}
