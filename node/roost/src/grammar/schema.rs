//! Flags from the JSON schemas of fields. The node validates the values; a flag only gives them their JSON type.

use clap::builder::{PossibleValuesParser, StringValueParser, TypedValueParser};
use clap::{Arg, ArgAction};
use serde_json::Value;

/// Flags of every verb. A field with such a name gets the prefix `field-`.
const RESERVED: &str = "ca-file config help input json to token-file yes";

/// The field whose flag names a file, since other users of a machine can see its command lines.
pub(super) const PASSWORD: &str = "password";

/// The flag for a field, whose values are [`Value`]s.
pub(super) fn flag(id: &'static str, field: &str, schema: &Value) -> Arg {
    let flag = Arg::new(id).help(summary(schema));
    let text = StringValueParser::new().map(Value::String);
    if field == PASSWORD {
        return flag.long("password-file").value_name("FILE").value_parser(text);
    }
    let name = field.replace('_', "-");
    let prefix = if RESERVED.split(' ').any(|it| it == name) { "field-" } else { "" };
    let mut flag = flag.long(&*format!("{prefix}{name}").leak());
    if items(schema).is_some() {
        flag = flag.action(ArgAction::Append).help(summary(schema) + " [may be repeated]");
    }
    let schema = items(schema).unwrap_or(schema);
    let json = |it: &str| serde_json::from_str::<Value>(it);
    if let Some(choices) = choices(schema) {
        flag.value_name("CHOICE")
            .value_parser(PossibleValuesParser::new(choices).map(Value::String))
    } else if admits(schema, "string") {
        flag.value_name("TEXT").value_parser(text)
    } else if admits(schema, "boolean") {
        let flag = flag.num_args(0..=1).require_equals(true).default_missing_value("true");
        flag.value_name("BOOL").value_parser(|it: &str| it.parse().map(Value::Bool))
    } else if admits(schema, "integer") || admits(schema, "number") {
        let number = |it: &str| it.parse().map(Value::Number).or(Err("expected a number"));
        flag.value_name("NUMBER").allow_negative_numbers(true).value_parser(number)
    } else {
        flag.value_name("JSON").value_parser(json)
    }
}

/// The first paragraph of the description, as clap shows doc comments.
pub(super) fn summary(schema: &Value) -> String {
    let text = schema["description"].as_str().and_then(|it| it.split("\n\n").next());
    let text = text.unwrap_or_default().trim_end_matches('.').replace('\n', " ");
    let text = text.replace("[`", "`").replace("`]", "`");
    text.replace("Asks for ", "Shows ").replace("Asks ", "Shows ")
}

/// The schema of the items, if this is a list.
pub(super) fn items(schema: &Value) -> Option<&Value> {
    branches(schema).into_iter().find_map(|it| it.get("items"))
}

/// The alternatives of a schema, without the one that `Option` adds.
fn branches(schema: &Value) -> Vec<&Value> {
    match ["allOf", "anyOf", "oneOf"].iter().find_map(|it| schema[it].as_array()) {
        Some(all) => all.iter().filter(|it| it["type"] != "null").flat_map(branches).collect(),
        None => vec![schema],
    }
}

fn admits(schema: &Value, name: &str) -> bool {
    branches(schema).iter().all(|it| listed(&it["type"]).iter().any(|it| it == name))
}

/// All values, if they are a closed set of texts.
fn choices(schema: &Value) -> Option<Vec<&'static str>> {
    let mut choices = Vec::new();
    for branch in branches(schema) {
        let values = listed(branch.get("enum").or(branch.get("const"))?);
        for value in values.iter().filter(|it| !it.is_null()) {
            choices.push(&*value.as_str()?.to_owned().leak());
        }
    }
    Some(choices)
}

fn listed(value: &Value) -> &[Value] {
    value.as_array().map_or(std::slice::from_ref(value), Vec::as_slice)
}
