//! Examples of request bodies: the required fields, each with a value that the route accepts.
//!
//! A value comes from the `examples` of its schema, or else from `samples.json`, or else from its type. That file has
//! values by the name of their field, and whole bodies by operation where the schema cannot tell which fields go together.

use serde_json::{Value, json};

/// Nesting at which an example ends: a schema may contain itself.
const DEPTH_MAX: usize = 12;

pub(super) struct BodyExamples<'a> {
    schemas: &'a Value,
    by_name: Value,
}

impl<'a> BodyExamples<'a> {
    pub(super) fn new(schemas: &'a Value) -> Self {
        let by_name = serde_json::from_str(include_str!("samples.json")).expect("it is JSON");
        Self { schemas, by_name }
    }

    /// An example for the operation or the field `name`.
    pub(super) fn of(&self, name: &str, schema: &Value, depth: usize) -> Value {
        let stated = [&schema["examples"][0], &schema["const"], &schema["enum"][0]];
        let known = stated.into_iter().find(|it| !it.is_null());
        let known = known.or(self.by_name.get(name).filter(|it| fits(it, schema)));
        if known.is_some() || depth == DEPTH_MAX {
            return json!(known);
        }
        let of = |name: &str, schema: &Value| self.of(name, schema, depth + 1);
        let target =
            schema["$ref"].as_str().and_then(|it| self.schemas.get(it.rsplit('/').next()?));
        if let Some(inner) = target.or(schema["oneOf"].get(0)).or(schema["anyOf"].get(0)) {
            return of(name, inner);
        }
        let least = |keyword: &str| schema[keyword].as_u64().unwrap_or(1).max(1);
        match schema["type"].as_str().or(schema["type"][0].as_str()) {
            Some("array") => (0..least("minItems")).map(|_| of(name, &schema["items"])).collect(),
            Some("boolean") => true.into(),
            Some("integer" | "number") => least("minimum").into(),
            Some("string") => "example".into(),
            _ => {
                let required = schema["required"].as_array().into_iter().flatten();
                let required = required.filter_map(Value::as_str);
                required.map(|it| (it, of(it, &schema["properties"][it]))).collect()
            }
        }
    }
}

/// Whether a value has the type and the fields of a schema. An application may use the same name for another thing.
fn fits(value: &Value, schema: &Value) -> bool {
    match schema["type"].as_str() {
        Some("array") => value.is_array(),
        Some("integer") => value.is_number(),
        Some("string") => value.is_string(),
        Some("object") => value.as_object().is_some_and(|fields| {
            schema.get("properties").is_none_or(|all| fields.keys().all(|it| all.get(it).is_some()))
        }),
        _ => false,
    }
}
