//! Fields of a route, parsed by their schema.

use std::collections::{BTreeMap, BTreeSet};

use entity::Route;
use schemars::SchemaGenerator;
use serde_json::{Map, Value};

#[derive(Clone, Debug)]
pub(crate) struct RouteFields {
    /// The schema of each field by name.
    pub(crate) properties: BTreeMap<String, Value>,
    pub(crate) required: BTreeSet<String>,
}

/// How the text of a parameter becomes JSON.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum ParameterType {
    Integer,
    Number,
    Boolean,
    Text,
}

impl RouteFields {
    /// Reads the schema of a route, and its description. Referenced definitions are added to `generator`.
    pub(crate) fn of(route: &Route, generator: &mut SchemaGenerator) -> (Self, String) {
        let mut schema = (route.fields)(generator);
        let schema = schema.ensure_object();
        let description = schema.get("description").and_then(Value::as_str).unwrap_or_default();
        let properties = schema.get("properties").and_then(Value::as_object);
        let properties = properties.map(|it| it.clone().into_iter().collect());
        let required = schema.get("required").and_then(Value::as_array);
        let required = required.into_iter().flatten().filter_map(Value::as_str);
        let fields = Self {
            properties: properties.unwrap_or_default(),
            required: required.map(ToOwned::to_owned).collect(),
        };
        (fields, description.to_owned())
    }
}

/// The parameter type of `schema`, whose references resolve in `definitions`.
pub(crate) fn shape(schema: &Value, definitions: &Map<String, Value>) -> ParameterType {
    let shape_of = |it: &Value| shape(it, definitions);
    if let Some(name) = schema.get("$ref").and_then(Value::as_str) {
        let name = name.rsplit('/').next().unwrap_or(name);
        return definitions.get(name).map_or(ParameterType::Text, shape_of);
    }
    // `Option` adds null to the types, or a branch for it.
    let branches = ["allOf", "anyOf", "oneOf"].iter().filter_map(|it| schema.get(it)?.as_array());
    if let Some(found) = branches.flatten().map(shape_of).find(|it| *it != ParameterType::Text) {
        return found;
    }
    let is = |name: &str| match schema.get("type") {
        Some(Value::String(it)) => it == name,
        Some(Value::Array(types)) => types.iter().any(|it| it == name),
        _ => false,
    };
    let shapes = [
        ("integer", ParameterType::Integer),
        ("number", ParameterType::Number),
        ("boolean", ParameterType::Boolean),
    ];
    shapes.into_iter().find(|it| is(it.0)).map_or(ParameterType::Text, |it| it.1)
}

impl ParameterType {
    /// Parses `text` as this type. The error describes the mismatch.
    pub(crate) fn value(self, text: &str) -> Result<Value, &'static str> {
        match self {
            Self::Text => Ok(Value::String(text.to_owned())),
            Self::Boolean => match text {
                "true" => Ok(Value::Bool(true)),
                "false" => Ok(Value::Bool(false)),
                _ => Err("true or false"),
            },
            Self::Integer => integer(text).ok_or("a whole number"),
            Self::Number => text.parse().ok().map(Value::Number).ok_or("a number"),
        }
    }
}

/// Parses an integer in canonical form: neither `+1` nor `01`.
fn integer(text: &str) -> Option<Value> {
    let positive = text.parse::<u64>().ok().filter(|it| it.to_string() == text).map(Value::from);
    let any = || text.parse::<i64>().ok().filter(|it| it.to_string() == text).map(Value::from);
    positive.or_else(any)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn schemas_have_shapes() {
        let definitions = json!({ "Offset": { "type": "integer" }, "Id": { "type": "string" } });
        let definitions = definitions.as_object().expect("an object");
        let cases = [
            (json!({ "type": "integer", "minimum": 0 }), ParameterType::Integer),
            (json!({ "type": ["integer", "null"] }), ParameterType::Integer),
            (json!({ "type": "boolean" }), ParameterType::Boolean),
            (json!({ "type": "string" }), ParameterType::Text),
            (json!({ "$ref": "#/$defs/Offset" }), ParameterType::Integer),
            (json!({ "$ref": "#/$defs/Id" }), ParameterType::Text),
            (json!({ "$ref": "#/$defs/Gone" }), ParameterType::Text),
            (
                json!({ "anyOf": [{ "$ref": "#/$defs/Offset" }, { "type": "null" }] }),
                ParameterType::Integer,
            ),
            (json!(true), ParameterType::Text),
        ];
        for (schema, expected) in cases {
            assert_eq!(shape(&schema, definitions), expected, "{schema}");
        }
    }

    #[test]
    fn texts_become_values() {
        let cases = [
            (ParameterType::Integer, "0", Some(json!(0))),
            (ParameterType::Integer, "-7", Some(json!(-7))),
            (ParameterType::Integer, "18446744073709551615", Some(json!(u64::MAX))),
            (ParameterType::Integer, "18446744073709551616", None),
            (ParameterType::Integer, "+1", None),
            (ParameterType::Integer, "01", None),
            (ParameterType::Integer, "-0", None),
            (ParameterType::Integer, "1.0", None),
            (ParameterType::Integer, "1e3", None),
            (ParameterType::Integer, "", None),
            (ParameterType::Number, "-1.5", Some(json!(-1.5))),
            (ParameterType::Number, "NaN", None),
            (ParameterType::Number, "1e999", None),
            (ParameterType::Boolean, "true", Some(json!(true))),
            (ParameterType::Boolean, "True", None),
            (ParameterType::Text, "1", Some(json!("1"))),
        ];
        for (shape, text, expected) in cases {
            assert_eq!(shape.value(text).ok(), expected, "{shape:?} {text}");
        }
    }
}
