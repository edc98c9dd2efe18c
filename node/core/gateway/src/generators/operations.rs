//! The operations of the document, as generators and their users need them.

use std::collections::BTreeSet;

use serde_json::{Map, Value, json};

use super::names::{renames, summary};
use super::samples::BodyExamples;
use super::schemas::{fields, fields_mut, reference};

const JSON: &str = "application/json";
const BYTES: &str = "application/octet-stream";

/// The types of request bodies that generated clients can send.
const SENDABLE: [&str; 4] =
    [JSON, BYTES, "application/x-www-form-urlencoded", "multipart/form-data"];

/// Rewrites the operations of a document.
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

/// Gives operations their second names, except a name that an application uses.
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
