//! JSON schemas of responses: open for fields that later releases add. Those of requests stay closed.

use std::collections::BTreeSet;

use serde_json::{Map, Value};

/// What a schema says that takes no other fields.
const CLOSED: &str = "additionalProperties";

/// Opens a schema, and all within it.
pub fn open(schema: &mut Value) {
    match schema {
        Value::Object(fields) => {
            if fields.get(CLOSED) == Some(&Value::Bool(false)) {
                fields.remove(CLOSED);
            }
            fields.values_mut().for_each(open);
        }
        Value::Array(items) => items.iter_mut().for_each(open),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
    }
}

/// Opens all definitions but those that requests refer to.
pub(crate) fn open_definitions<'a>(
    definitions: &mut Map<String, Value>,
    requests: impl Iterator<Item = &'a Value>,
) {
    let mut closed = BTreeSet::new();
    for schema in requests {
        refer(schema, definitions, &mut closed);
    }
    for (_, schema) in definitions.iter_mut().filter(|(name, _)| !closed.contains(*name)) {
        open(schema);
    }
}

/// Finds the definitions that a schema refers to, and those that these do.
fn refer(schema: &Value, definitions: &Map<String, Value>, found: &mut BTreeSet<String>) {
    if let Some(name) = schema.get("$ref").and_then(Value::as_str) {
        let name = name.rsplit('/').next().unwrap_or(name);
        if found.insert(name.to_owned())
            && let Some(definition) = definitions.get(name)
        {
            refer(definition, definitions, found);
        }
    }
    match schema {
        Value::Object(fields) => fields.values().for_each(|it| refer(it, definitions, found)),
        Value::Array(items) => items.iter().for_each(|it| refer(it, definitions, found)),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_answers_are_opened() {
        let closed = |within: Value| json!({ "type": "object", "additionalProperties": false, "items": within });
        let refers = |name: &str| json!({ "$ref": format!("#/components/schemas/{name}") });
        let definitions = json!({ "Asked": closed(refers("Within")), "Within": closed(json!(1)), "Told": closed(json!(2)) });
        let Value::Object(mut definitions) = definitions else { unreachable!("an object") };
        open_definitions(&mut definitions, [json!([refers("Asked")])].iter());
        let is_closed = |name: &str| definitions[name].get(CLOSED).is_some();
        assert!(is_closed("Asked") && is_closed("Within") && !is_closed("Told"));
    }
}
