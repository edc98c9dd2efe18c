//! The `OpenAPI` document in the form that code generators understand. Nothing here changes a request or a reply.

use std::collections::BTreeSet;

use serde_json::{Map, Value, json};

const JSON: &str = "application/json";
const BYTES: &str = "application/octet-stream";

/// The types of request bodies that generated clients can send.
const SENDABLE: [&str; 4] =
    [JSON, BYTES, "application/x-www-form-urlencoded", "multipart/form-data"];

pub(crate) fn simplify_operations(document: &mut Value) {
    let mut paths = document["paths"].take();
    rename(&mut paths);
    let schemas = &document["components"]["schemas"];
    let samples = BodyExamples::new(schemas);
    for (_, operation) in fields_mut(&mut paths).flat_map(|it| fields_mut(it.1)) {
        let name = operation["operationId"].as_str().unwrap_or_default().to_owned();
        summarize(operation, &name);
        share_problems(operation);
        set_protocol_bodies_apart(operation);
        if let Some(body) = operation.pointer_mut("/requestBody/content/application~1json") {
            body["example"] = samples.of(&name, &body["schema"], 0);
        }
        for (_, response) in fields_mut(&mut operation["responses"]) {
            if let Some(content) = response.get_mut("content") {
                type_reply(content, schemas);
            }
        }
    }
    document["paths"] = paths;
    document["components"]["responses"]["Problem"] = json!({
        "description": "The request was refused, or has failed. The operation's `x-problems` has its codes \
            by status, each with its effect.",
        "content": { "application/problem+json": { "schema": reference("Problem") } },
    });
}

/// Gives operations their aliases, except one that an application uses as a name.
fn rename(paths: &mut Value) {
    let operations = fields(paths).flat_map(|it| fields(it.1));
    let taken: BTreeSet<_> =
        operations.filter_map(|it| it.1["operationId"].as_str().map(str::to_owned)).collect();
    for (name, method, path) in renames().filter(|it| !taken.contains(it.0)) {
        let methods = paths.get_mut(path);
        if let Some(operation) = methods.and_then(|it| it.get_mut(method.to_lowercase())) {
            operation["operationId"] = name.into();
        }
    }
}

/// Makes the summary a title for menus. The description has the sentences, in which a query "asks" and a route "returns".
fn summarize(operation: &mut Value, name: &str) {
    let about = operation["description"].as_str().or(operation["summary"].as_str());
    let about = about.unwrap_or_default();
    let is_question = about.starts_with("Asks wh") || about.starts_with("Asks how");
    let asked = about.strip_prefix(if is_question { "Asks " } else { "Asks for " });
    let about = asked.map_or_else(|| about.to_owned(), |it| format!("Returns {it}"));
    operation["description"] = about.into();
    operation["summary"] = summary(name).into();
}

/// Replaces the responses that are problems by the shared one, and keeps their codes in `x-problems`.
fn share_problems(operation: &mut Value) {
    let Value::Object(responses) = &mut operation["responses"] else { return };
    let mut problems = Map::new();
    responses.retain(|status, response| {
        let Some(effects) = response.get("x-effects") else { return true };
        problems.insert(status.clone(), effects.clone());
        !response["content"][JSON].is_null()
    });
    responses.insert("default".into(), json!({ "$ref": "#/components/responses/Problem" }));
    operation["x-problems"] = problems.into();
}

/// Moves the bodies that only the clients of a protocol send, such as tus or OTLP, to `x-protocol-content`.
fn set_protocol_bodies_apart(operation: &mut Value) {
    let types = fields(&operation["requestBody"]["content"]).map(|it| (it.0.clone(), it.1.clone()));
    let (sendable, others): (Map<_, _>, Map<_, _>) =
        types.partition(|it| SENDABLE.contains(&it.0.as_str()));
    if others.is_empty() {
        return;
    }
    operation["x-protocol-content"] = others.into();
    if !sendable.is_empty() {
        operation["requestBody"]["content"] = sendable.into();
    } else if let Value::Object(operation) = operation {
        operation.remove("requestBody");
    }
}

/// Describes a reply as a named type if it equals one, as text, or as bytes.
fn type_reply(content: &mut Value, schemas: &Value) {
    let mut is_download = true;
    for (media_type, it) in fields_mut(content) {
        let schema = &mut it["schema"];
        if media_type.starts_with("text/") {
            *schema = json!({ "type": "string" });
        } else if !media_type.ends_with("json") {
            continue;
        } else if let Some((name, _)) = fields(schemas).find(|it| *it.1 == *schema) {
            *schema = reference(name);
        }
        is_download = false;
    }
    // Generators drop a response unless they know one of its types.
    if is_download {
        content[BYTES] = json!({ "schema": { "type": "string", "format": "binary" } });
    }
}

// Names of operations in the document: a verb and a noun.
//
// A released route keeps its own name, since sockets, metrics and the audit log have it. `names.txt` gives those that
// are unclear an alias. A new route needs no line there.

/// Words that a summary does not spell in lowercase.
const SPELLINGS: [&str; 9] =
    ["API", "HTTP", "ID", "IDs", "Jaeger", "PostHog", "QR", "Segment", "SQL"];

/// Each alias, with the method and the path of its route.
fn renames() -> impl Iterator<Item = (&'static str, &'static str, &'static str)> {
    include_str!("generators/names.txt").lines().filter_map(|line| {
        let mut words = line.split_whitespace();
        Some((words.next()?, words.next()?, words.next()?))
    })
}

/// The method and the path of the route with this alias.
pub(crate) fn renamed_route(name: &str) -> Option<(&'static str, &'static str)> {
    renames().find(|it| it.0 == name).map(|it| (it.1, it.2))
}

/// Spells `ListApiKeys` as "List API keys".
fn summary(name: &str) -> String {
    let mut text = String::new();
    for letter in name.chars().take_while(|it| *it != '_') {
        if letter.is_ascii_uppercase() && !text.is_empty() {
            text.extend([' ', letter.to_ascii_lowercase()]);
        } else {
            text.push(letter);
        }
    }
    let spelled = |word| SPELLINGS.into_iter().find(|it| it.eq_ignore_ascii_case(word));
    text.split(' ').map(|it| spelled(it).unwrap_or(it)).collect::<Vec<_>>().join(" ")
}

/// Spells `web_push` as `WebPush`.
fn pascal_case(name: &str) -> String {
    let words = name.split(|it: char| !it.is_ascii_alphanumeric()).filter(|it| !it.is_empty());
    words.map(|it| it[..1].to_uppercase() + &it[1..]).collect()
}

// Examples of request bodies: the required fields, each with a value that the route accepts.
//
// A value comes from the `examples` of its schema, or else from `samples.json`, or else from its type. That file has
// values by the name of their field, and whole bodies by operation where the schema cannot tell which fields go together.

/// Nesting at which an example ends: a schema may contain itself.
const DEPTH_MAX: usize = 12;

struct BodyExamples<'a> {
    schemas: &'a Value,
    by_name: Value,
}

impl<'a> BodyExamples<'a> {
    fn new(schemas: &'a Value) -> Self {
        let by_name =
            serde_json::from_str(include_str!("generators/samples.json")).expect("it is JSON");
        Self { schemas, by_name }
    }

    /// An example for the operation or the field `name`.
    fn of(&self, name: &str, schema: &Value, depth: usize) -> Value {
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

// Equivalent forms of the schemas that `schemars` derives. Generators misread unions of constants and the schema
// `true`, number the variants that have no name, and ignore `x-channels`.

pub(crate) fn simplify_schemas(document: &mut Value) {
    simplify(document);
    let mut schemas = document["components"]["schemas"].take();
    for (name, channel) in
        document.pointer_mut("/x-channels/channels").into_iter().flat_map(fields_mut)
    {
        let name = format!("{}ChannelItem", pascal_case(name));
        define(&mut schemas, name, &mut channel["publication"]);
    }
    let names: Vec<_> = fields(&schemas).map(|it| it.0.clone()).collect();
    for name in names {
        let Some(mut variants) = schemas[&name].get_mut("oneOf").map(Value::take) else { continue };
        for variant in variants.as_array_mut().into_iter().flatten() {
            if let Some(tag) = tag(variant).map(pascal_case) {
                define(&mut schemas, format!("{name}{tag}"), variant);
            }
        }
        schemas[&name]["oneOf"] = variants;
    }
    document["components"]["schemas"] = schemas;
}

fn simplify(part: &mut Value) {
    match part {
        Value::Object(schema) => {
            merge_constants(schema);
            open_free_object(schema);
            for (keyword, value) in schema {
                match keyword.as_str() {
                    "default" | "examples" | "x-effects" => {}
                    "items" | "schema" => simplify_schema(value),
                    "properties" => fields_mut(value).for_each(|it| simplify_schema(it.1)),
                    _ => simplify(value),
                }
            }
        }
        Value::Array(items) => items.iter_mut().for_each(simplify),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
    }
}

fn simplify_schema(schema: &mut Value) {
    if schema.as_bool() == Some(true) {
        *schema = json!({});
    }
    simplify(schema);
}

/// States that an object without declared fields may have any. TypeScript's generator would allow none.
fn open_free_object(schema: &mut Map<String, Value>) {
    let is_object = schema.get("type").is_some_and(|it| it == "object" || it[0] == "object");
    let keywords = ["$ref", "allOf", "anyOf", "oneOf", "patternProperties", "properties"];
    if is_object && !keywords.iter().any(|it| schema.contains_key(*it)) {
        schema.entry("additionalProperties").or_insert(Value::Bool(true));
    }
}

/// Makes one `enum` of the constant strings of a union. It replaces a union that has nothing else.
fn merge_constants(schema: &mut Map<String, Value>) {
    let Some(Value::Array(variants)) = schema.get_mut("oneOf") else { return };
    let (mut values, mut descriptions) = (Vec::new(), Vec::new());
    variants.retain(|it| {
        let known = values.len();
        let constants = it["enum"].as_array().into_iter().flatten().chain(it.get("const"));
        values.extend(constants.filter(|_| it["type"] == "string").cloned());
        descriptions.resize(values.len(), json!(it["description"].as_str().unwrap_or_default()));
        values.len() == known
    });
    if values.is_empty() {
        return;
    }
    let merged = json!({ "type": "string", "enum": values, "x-enum-descriptions": descriptions });
    if variants.is_empty() {
        schema.remove("oneOf");
        schema.extend(fields(&merged).map(|(name, it)| (name.clone(), it.clone())));
    } else {
        variants.insert(0, merged);
    }
}

/// Discriminator of a variant: the value of its constant field, or else its first field.
fn tag(variant: &Value) -> Option<&str> {
    let constant = fields(&variant["properties"]).find_map(|it| it.1["const"].as_str());
    constant.or(variant["required"][0].as_str()).or(variant["enum"].is_array().then_some("name"))
}

/// Moves a schema into the named schemas, and leaves a reference.
fn define(schemas: &mut Value, mut name: String, schema: &mut Value) {
    while schemas.get(&name).is_some() {
        name.push_str("Variant");
    }
    schemas[&name] = std::mem::replace(schema, reference(&name));
}

fn reference(name: &str) -> Value {
    json!({ "$ref": format!("#/components/schemas/{name}") })
}

fn fields(object: &Value) -> impl Iterator<Item = (&String, &Value)> {
    object.as_object().into_iter().flatten()
}

fn fields_mut(object: &mut Value) -> impl Iterator<Item = (&String, &mut Value)> {
    object.as_object_mut().into_iter().flatten()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn constants_become_enums_and_variants_get_free_names() {
        let on = json!({ "type": "string", "const": "on", "description": "Lit." });
        let off = json!({ "type": "string", "enum": ["off"] });
        let dimmed =
            |any: Value| json!({ "required": ["dimmed"], "properties": { "dimmed": any } });
        let mut document = json!({ "components": { "schemas": {
            "Lamp": { "oneOf": [on, dimmed(json!(true)), off] },
            "LampDimmed": { "oneOf": [on, off] },
        } } });
        simplify_schemas(&mut document);
        let both =
            json!({ "type": "string", "enum": ["on", "off"], "x-enum-descriptions": ["Lit.", ""] });
        let expected = json!({ "components": { "schemas": {
            "Lamp": { "oneOf": [reference("LampName"), reference("LampDimmedVariant")] },
            "LampDimmed": both,
            "LampDimmedVariant": dimmed(json!({})),
            "LampName": both,
        } } });
        assert_eq!(document, expected);
    }
}
