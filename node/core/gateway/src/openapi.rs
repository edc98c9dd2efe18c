//! `OpenAPI` 3.1 document, generated from the routes, with the descriptions and schemas of their responses.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use entity::kind::APPLICATION_TAGS;
use entity::operation::NO_ACCOUNT;
use entity::reply::ReplyForm;
use entity::route::Access;
use entity::transaction::TransactionLimit;
use entity::{Method, ProblemClass, Route};
use schemars::generate::SchemaSettings;
use schemars::{JsonSchema, SchemaGenerator};
use serde_json::{Map, Value, json};

use crate::endpoint::Endpoint;
use crate::generators::{simplify_operations, simplify_schemas};
use crate::outline::{Outline, idempotency_key, parameter, security, with_common_problems};
use crate::paging::{CURSOR, ITEMS, NEXT};
use crate::prefix::stable;
use crate::problem::{
    BODY_UNEXPECTED, CLAIM_MISSING, JSON_TOO_DEEP, MALFORMED_JSON, RANGE_NOT_SATISFIABLE,
    UNAUTHENTICATED, UNSUPPORTED_MEDIA_TYPE,
};

const DEFINITIONS: &str = "/components/schemas";

/// The additions of parts to the document.
#[derive(Debug)]
pub struct OpenApiBuilder {
    /// Collects the definitions that schemas refer to.
    pub generator: SchemaGenerator,
    /// Fields at the top of the document, whose names begin with `x-`.
    pub extensions: Map<String, Value>,
    /// The outlines by path, and by method in capitals.
    paths: BTreeMap<String, BTreeMap<String, Outline>>,
    /// The paths that the router has, as they are declared.
    pub(crate) mounted: BTreeSet<String>,
}

impl OpenApiBuilder {
    pub(crate) fn new() -> Self {
        let settings =
            SchemaSettings::draft2020_12().with(|it| it.definitions_path = DEFINITIONS.into());
        Self {
            generator: settings.into_generator(),
            extensions: Map::new(),
            paths: BTreeMap::new(),
            mounted: BTreeSet::new(),
        }
    }

    /// Whether a service or an earlier part serves this path.
    pub fn has(&self, path: &str) -> bool {
        self.paths.contains_key(path)
    }

    /// Moves the operations at a path to another one.
    pub(crate) fn move_path(&mut self, from: &str, to: &str) {
        if let Some(operations) = self.paths.remove(from) {
            self.paths.insert(to.to_owned(), operations);
        }
    }

    pub(crate) fn mount(&mut self, path: &str) {
        self.mounted.insert(path.to_owned());
        self.path(path);
    }

    /// The operations at a path, which is added to the document if missing. `OpenAPI` has no syntax for a catch-all
    /// parameter.
    pub(crate) fn path(&mut self, path: &str) -> &mut BTreeMap<String, Outline> {
        // A trailing slash is ignored.
        let path = path.strip_suffix('/').filter(|it| !it.is_empty()).unwrap_or(path);
        self.paths.entry(path.replace("{*", "{")).or_default()
    }

    /// All operations, each with its path and its method in capitals.
    pub(crate) fn operations(&mut self) -> impl Iterator<Item = (&str, &str, &mut Outline)> {
        self.paths.iter_mut().flat_map(|(path, methods)| {
            methods.iter_mut().map(move |(method, it)| (path.as_str(), method.as_str(), it))
        })
    }

    /// The schema of a type, as a reference to its definition in the document.
    pub fn schema<T: JsonSchema>(&mut self) -> Value {
        self.generator.subschema_for::<T>().to_value()
    }
}

/// Describes the endpoints, and what parts have added. The version is the release of the application, if it has its own.
pub(crate) fn document(
    endpoints: &[Arc<Endpoint>],
    mut description: OpenApiBuilder,
    release: Option<u16>,
) -> Value {
    // A route of a service keeps its name, by which sockets call it.
    for (path, method, Outline { name, .. }) in description.operations() {
        if endpoints.iter().any(|it| it.route.name == *name && operation_id(it, endpoints) == *name)
        {
            *name = qualified(name, method, &stable(path));
        }
    }
    let version = release.map_or_else(|| env!("CARGO_PKG_VERSION").to_owned(), |it| it.to_string());
    for endpoint in endpoints {
        let route = &endpoint.route;
        outline(endpoint, endpoints).add(&mut description, route.method.name(), route.path);
    }
    let OpenApiBuilder { mut generator, extensions, paths, .. } = description;
    let operation =
        |(method, it): (String, Outline)| (method.to_lowercase(), it.into_json(&method));
    let paths: Map<String, Value> = paths
        .into_iter()
        .map(|(path, outlines)| (path, outlines.into_iter().map(operation).collect()))
        .collect();
    let mut definitions = generator.take_definitions(true);
    let fields = endpoints.iter().flat_map(|it| it.fields.properties.values());
    open_definitions(&mut definitions, fields);
    definitions.insert("Problem".into(), problem_schema());
    let mut document = json!({
        "openapi": "3.1.0",
        "info": {
            "title": config::program::name(),
            "version": version,
            "description": "Every answer carries \
                the trace of its request in `X-Request-Id`. A route with a JSON body also takes many of them at \
                once, as `application/x-ndjson`: a line each, answered by a line each, in order. \
                Where S3 or SQS is served, requests that are signed for it belong to that protocol, whatever their path.",
        },
        "x-consistency-headers": crate::consistency::description(),
        "paths": paths,
        "components": {
            "schemas": definitions,
            "securitySchemes": {
                "account": { "type": "http", "scheme": "bearer", "description":
                    "The token of an account's session: register or log in to get one." },
                "operator": { "type": "http", "scheme": "bearer", "description":
                    "The operator's token, which `roost token` prints, or a key with one of the operation's `x-scopes`." },
                "server_api": { "type": "apiKey", "in": "header", "name": "X-API-Key", "description":
                    "A key with the scope `realtime`." },
            },
        },
    });
    for (name, extension) in extensions {
        document[name] = extension;
    }
    simplify_schemas(&mut document);
    require_next(&mut document);
    simplify_operations(&mut document);
    document
}

/// Marks `next` as required in the reply of each list. As an `Option` it is not, although it is always sent.
fn require_next(document: &mut Value) {
    let mut replies = Vec::new();
    for (path, methods) in document["paths"].as_object().into_iter().flatten() {
        let mut parameters = methods["get"]["parameters"].as_array().into_iter().flatten();
        if parameters.any(|it| it["name"] == CURSOR) {
            let path = path.replace('~', "~0").replace('/', "~1");
            let inline =
                format!("/paths/{path}/get/responses/200/content/application~1json/schema");
            let reference = document.pointer(&inline).and_then(|it| it["$ref"].as_str());
            replies.push(reference.map_or(inline, |it| it.trim_start_matches('#').to_owned()));
        }
    }
    for pointer in replies {
        if let Some(reply) = document.pointer_mut(&pointer)
            && [ITEMS, NEXT]
                .iter()
                .all(|name| reply.get("properties").is_some_and(|it| it.get(name).is_some()))
        {
            let required = reply["required"].as_array().into_iter().flatten();
            let required: BTreeSet<_> = required.filter_map(Value::as_str).chain([NEXT]).collect();
            reply["required"] = json!(required);
        }
    }
}

/// The outline of a route of a service, which follows from its contract.
fn outline(endpoint: &Endpoint, all: &[Arc<Endpoint>]) -> Outline {
    let route = &endpoint.route;
    let is_personal = route.access == Access::Account
        || (route.access == Access::Anyone && route.problems.contains(&NO_ACCOUNT));
    Outline {
        name: operation_id(endpoint, all),
        tag: tag(route).to_owned(),
        text: endpoint.description.clone(),
        security: route_security(route),
        permission: route.permission,
        is_delegable: is_personal && all.iter().any(|it| it.route.service == "accounts"),
        parameters: parameters(endpoint),
        body: body(endpoint),
        replies: successes(endpoint).into_iter().chain(accepted(endpoint)).collect(),
        problems: problems(endpoint),
        later_problems: route.later_outcome().map_or_default(|it| it.problems.clone()),
    }
}

/// The route's name, or with its method and path where several have that name. A command or query of an application
/// does not lose its name to a built-in route.
pub(crate) fn operation_id(endpoint: &Endpoint, all: &[Arc<Endpoint>]) -> String {
    let route = &endpoint.route;
    let is_own = |route: &Route| route.kind().is_some_and(|it| APPLICATION_TAGS.contains(&it));
    let namesakes = all.iter().filter(|it| it.route.name == route.name);
    if namesakes.filter(|it| is_own(&it.route) || !is_own(route)).count() == 1 {
        return route.name.to_owned();
    }
    let path = if endpoint.has_own_prefix { route.path.into() } else { stable(route.path) };
    qualified(route.name, route.method.name(), &path)
}

fn qualified(name: &str, method: &str, path: &str) -> String {
    let path = path.replace(['{', '}'], "").replace('/', "_");
    format!("{name}_{}{path}", method.to_lowercase())
}

/// The tag that groups a route: that of its service, or of operators.
fn tag(route: &Route) -> &'static str {
    match route.access {
        Access::Operator => "operator",
        Access::Anyone | Access::Account => route.service,
    }
}

/// The `security` of a route. An empty requirement makes the token optional: only some inputs need it.
fn route_security(route: &Route) -> Value {
    if route.needs_token {
        json!([{ "account": [] }, { "operator": [] }])
    } else if route.access == Access::Anyone && route.problems.contains(&NO_ACCOUNT) {
        json!([{}, { "account": [] }])
    } else {
        security(route.access)
    }
}

fn parameters(endpoint: &Endpoint) -> Vec<Value> {
    let route = &endpoint.route;
    let properties = &endpoint.fields.properties;
    let mut parameters: Vec<Value> = Vec::new();
    for name in route.parts() {
        let schema = properties.get(name).cloned().unwrap_or_else(|| json!({ "type": "string" }));
        parameters.push(parameter("path", name, true, &schema));
    }
    if !endpoint.has_json_body() {
        for (name, schema) in properties.iter().filter(|it| !endpoint.is_part(it.0)) {
            let required = endpoint.fields.required.contains(name);
            let schema = without_null(schema.clone());
            parameters.push(parameter("query", name, required, &schema));
        }
    }
    for (name, field) in &route.headers {
        let schema = without_null(properties.get(*field).cloned().unwrap_or_else(|| json!({})));
        parameters.push(parameter("header", name, false, &schema));
    }
    if route.method != Method::Get {
        parameters.push(idempotency_key());
    }
    parameters
}

/// Removes `null` from a schema: a query parameter is either present or absent.
fn without_null(mut schema: Value) -> Value {
    let Some(object) = schema.as_object_mut() else { return schema };
    if object.get("default").is_some_and(Value::is_null) {
        object.remove("default");
    }
    let mut rest = Vec::new();
    if let Some(Value::Array(types)) = object.get_mut("type") {
        types.retain(|it| it != "null");
        rest.clone_from(types);
    }
    if let [only] = &rest[..] {
        object.insert("type".into(), only.clone());
    }
    if let Some(Value::Array(branches)) = object.get_mut("anyOf") {
        branches.retain(|it| it.get("type").is_none_or(|it| it != "null"));
    }
    schema
}

fn body(endpoint: &Endpoint) -> Option<Value> {
    if endpoint.route.raw_body.is_some() {
        let schema = json!({ "type": "string", "format": "binary" });
        return Some(json!({ "content": { "application/octet-stream": { "schema": schema } } }));
    }
    let is_field = |name: &&String| !endpoint.is_part(name);
    if !endpoint.has_json_body() || !endpoint.fields.properties.keys().any(|it| is_field(&it)) {
        return None;
    }
    let properties = endpoint.fields.properties.iter().filter(|it| is_field(&it.0));
    let properties: Map<String, Value> =
        properties.map(|(name, schema)| (name.clone(), schema.clone())).collect();
    let required: Vec<&String> = endpoint.fields.required.iter().filter(is_field).collect();
    let schema = json!({
        "type": "object",
        "properties": properties,
        "required": required,
        "additionalProperties": false,
    });
    let required = !endpoint.may_be_empty();
    Some(json!({ "required": required, "content": { "application/json": { "schema": schema } } }))
}

/// Limits that a change may reach.
const LIMITS: [TransactionLimit; 10] = [
    TransactionLimit::HeadBytes,
    TransactionLimit::RowBytes,
    TransactionLimit::RowKeyBytes,
    TransactionLimit::RowsWritten,
    TransactionLimit::Messages,
    TransactionLimit::WakeUps,
    TransactionLimit::EffectsBytes,
    TransactionLimit::BodyBytes,
    TransactionLimit::ReplyBytes,
    TransactionLimit::Ephemeral,
];

fn successes(endpoint: &Endpoint) -> BTreeMap<u16, Value> {
    let (route, empty) = (&endpoint.route, |it: &str| json!({ "description": it }));
    match (route.form, &endpoint.reply) {
        (ReplyForm::Json, None) => [(204, empty("Done."))].into(),
        (ReplyForm::Json, Some(schema)) => {
            let content = json!({ "application/json": { "schema": schema } });
            let success = json!({ "description": "Done.", "content": content });
            [(route.success, success)].into()
        }
        (ReplyForm::Redirect, _) => {
            let location =
                json!({ "Location": { "schema": { "type": "string", "format": "uri" } } });
            let response = json!({ "description": "Look there.", "headers": location });
            [301, 302, 307, 308].map(|it| (it, response.clone())).into()
        }
        (ReplyForm::Content(of), _) => {
            let content = json!({ (of): { "schema": { "type": "string", "format": "binary" } } });
            BTreeMap::from([
                (200, json!({ "description": "All of it.", "content": content })),
                (206, json!({ "description": "A range of it.", "content": content })),
                (304, empty("It is as the client has it.")),
            ])
        }
    }
}

fn accepted(endpoint: &Endpoint) -> Option<(u16, Value)> {
    let schema = endpoint.accepted.as_ref()?;
    let content = json!({ "application/json": { "schema": schema } });
    Some((202, json!({ "description": "It has not ended yet.", "content": content })))
}

fn problems(endpoint: &Endpoint) -> Vec<ProblemClass> {
    let route = &endpoint.route;
    let mut classes = with_common_problems(route.method, &route.problems);
    classes.push(TransactionLimit::ReplyBytes.class());
    if matches!(route.form, ReplyForm::Content(_)) {
        classes.push(RANGE_NOT_SATISFIABLE);
    }
    if route.access == Access::Account {
        classes.push(UNAUTHENTICATED);
    }
    if route.claims.iter().any(|it| endpoint.fields.required.contains(it.1)) {
        classes.push(CLAIM_MISSING);
    }
    classes.extend(route.outcome.iter().flat_map(|it| &it.problems));
    if endpoint.has_json_body() {
        classes.extend([JSON_TOO_DEEP, MALFORMED_JSON, UNSUPPORTED_MEDIA_TYPE]);
    } else if !route.method.has_body() {
        classes.push(BODY_UNEXPECTED);
    }
    if route.method != Method::Get {
        classes.extend(LIMITS.map(TransactionLimit::class));
    }
    classes
}

fn problem_schema() -> Value {
    json!({
        "type": "object",
        "description": "Why a request was refused or failed, as RFC 9457 has it.",
        "required": ["type", "title", "status", "detail", "code", "effect", "request_id"],
        "properties": {
            "type": { "type": "string", "format": "uri", "description": "urn:roost:problem:<code>" },
            "title": { "type": "string", "description": "The code in words." },
            "status": { "type": "integer", "description": "The HTTP status." },
            "detail": { "type": "string", "description": "This occurrence, and what to do." },
            "code": { "type": "string", "description": "Stable: made for programs." },
            "effect": { "type": "string", "enum": ["none", "unknown"], "description": "Whether the request may \
                have changed something. If that is unknown, repeat it with the same Idempotency-Key." },
            "request_id": { "type": "string", "description": "As in the header X-Request-Id." },
        },
    })
}

// JSON schemas of responses: open for fields that later releases add. Those of requests stay closed.

/// The keyword by which a schema forbids other fields.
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
fn open_definitions<'a>(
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

/// Collects the definitions that a schema refers to, transitively.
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
    use super::*;

    #[test]
    fn a_token_is_optional_where_only_some_inputs_need_it() {
        let routes: Vec<_> = actors::services().into_iter().flat_map(|it| it.routes).collect();
        let at = |path: &str| routes.iter().find(|it| it.path == path).map(route_security);
        for path in ["/v2/search", "/v2/drive/entries"] {
            assert_eq!(at(path), Some(json!([{}, { "account": [] }])), "{path}");
        }
        let either = json!([{ "account": [] }, { "operator": [] }]);
        assert_eq!(at("/v2/moderation/cases"), Some(either));
    }

    #[test]
    fn parameters_are_not_null() {
        let reference = json!({ "$ref": "#/components/schemas/A" });
        let cases = [
            (json!({ "type": ["string", "null"], "default": null }), json!({ "type": "string" })),
            (
                json!({ "type": "integer", "default": 20 }),
                json!({ "type": "integer", "default": 20 }),
            ),
            (json!({ "anyOf": [reference, { "type": "null" }] }), json!({ "anyOf": [reference] })),
            (json!(true), json!(true)),
        ];
        for (schema, expected) in cases {
            assert_eq!(without_null(schema), expected);
        }
    }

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
