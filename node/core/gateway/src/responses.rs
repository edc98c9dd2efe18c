//! Response descriptions of each route for the `OpenAPI` document.

use std::collections::{BTreeMap, BTreeSet};

use cluster::request::Failure;
use entity::reply::ReplyForm;
use entity::route::Access;
use entity::transaction::Limit;
use entity::{Method, ProblemClass};
use serde_json::{Map, Value, json};

use crate::consistency::{CONSISTENCY_INVALID, SESSION_TOKEN_INVALID};
use crate::endpoint::Endpoint;
use crate::problem::{
    BODY_INCOMPLETE, BODY_TIMEOUT, BODY_TOO_LARGE, BODY_UNEXPECTED, DUPLICATE_PARAMETER, Effect,
    HEADER_TOO_LARGE, IDEMPOTENCY_KEY_INVALID, INTERNAL, INVALID_INPUT, JSON_TOO_DEEP,
    MALFORMED_JSON, MALFORMED_QUERY, NOT_FOUND, NOT_READY, OUTCOME_UNKNOWN, OVERLOADED,
    PROBLEM_JSON, RANGE_NOT_SATISFIABLE, TIMEOUT, TOKEN_EXPIRED, TOKEN_INVALID, TOO_MANY_REQUESTS,
    UNAUTHENTICATED, UNKNOWN_FIELD, UNSUPPORTED_MEDIA_TYPE,
};

/// Problems that any request to an entity may meet.
const ALWAYS: [ProblemClass; 19] = [
    CONSISTENCY_INVALID,
    SESSION_TOKEN_INVALID,
    BODY_INCOMPLETE,
    BODY_TIMEOUT,
    BODY_TOO_LARGE,
    DUPLICATE_PARAMETER,
    HEADER_TOO_LARGE,
    INTERNAL,
    INVALID_INPUT,
    MALFORMED_QUERY,
    NOT_FOUND,
    NOT_READY,
    OUTCOME_UNKNOWN,
    OVERLOADED,
    TIMEOUT,
    TOKEN_EXPIRED,
    TOKEN_INVALID,
    TOO_MANY_REQUESTS,
    UNKNOWN_FIELD,
];

/// Failures of shards that any request may meet.
const FAILURES: [Failure; 6] = [
    Failure::Moved,
    Failure::Overloaded,
    Failure::Unknown,
    Failure::Malformed,
    Failure::Panicked,
    Failure::Quarantined,
];

/// Failures of shards that only a change may meet.
const FAILURES_OF_CHANGES: [Failure; 5] = [
    Failure::StorageFull,
    Failure::Expired,
    Failure::KeyReused,
    Failure::TooManyKeys,
    Failure::TooLong { what: "body", bytes_max: entity::limits::BODY_BYTES_MAX },
];

/// Limits that a change may reach.
const LIMITS: [Limit; 10] = [
    Limit::HeadBytes,
    Limit::RowBytes,
    Limit::RowKeyBytes,
    Limit::RowsWritten,
    Limit::Messages,
    Limit::WakeUps,
    Limit::EffectsBytes,
    Limit::BodyBytes,
    Limit::ReplyBytes,
    Limit::Ephemeral,
];

/// All answers of a route: the success, and for each status its problems.
pub(crate) fn of_route(endpoint: &Endpoint) -> Value {
    let mut responses = of_problems(problems(endpoint));
    responses.extend(successes(endpoint));
    Value::Object(responses)
}

/// The problems of an adapter that asks entities: its own, and those of all routes with this method.
pub fn of_adapter(method: Method, own: &[ProblemClass]) -> Value {
    let mut classes = [&ALWAYS[..], own].concat();
    classes.extend(FAILURES.iter().map(Failure::class));
    if method != Method::Get {
        classes.push(IDEMPOTENCY_KEY_INVALID);
        classes.extend(FAILURES_OF_CHANGES.iter().map(Failure::class));
    }
    Value::Object(of_problems(classes))
}

fn successes(endpoint: &Endpoint) -> Vec<(String, Value)> {
    let (route, empty) = (&endpoint.route, |it: &str| json!({ "description": it }));
    match (route.form, &endpoint.reply) {
        (ReplyForm::Json, None) => vec![("204".into(), empty("Done."))],
        (ReplyForm::Json, Some(schema)) => {
            let content = json!({ "application/json": { "schema": schema } });
            let success = json!({ "description": "Done.", "content": content });
            vec![(route.success.to_string(), success)]
        }
        (ReplyForm::Redirect, _) => {
            let location =
                json!({ "Location": { "schema": { "type": "string", "format": "uri" } } });
            let response = json!({ "description": "Look there.", "headers": location });
            [301, 302, 307, 308].map(|it| (it.to_string(), response.clone())).to_vec()
        }
        (ReplyForm::Content(of), _) => {
            let content = json!({ (of): { "schema": { "type": "string", "format": "binary" } } });
            vec![
                ("200".into(), json!({ "description": "All of it.", "content": content })),
                ("206".into(), json!({ "description": "A range of it.", "content": content })),
                ("304".into(), empty("It is as the client has it.")),
            ]
        }
    }
}

/// All answers of a page.
pub(crate) fn of_page(content_type: &str, schema: &Value, own: &[ProblemClass]) -> Value {
    let always = [HEADER_TOO_LARGE, INTERNAL, NOT_READY, TOO_MANY_REQUESTS];
    let mut responses = of_problems([&always, own].concat());
    let content = json!({ (content_type): { "schema": schema } });
    responses.insert("200".into(), json!({ "description": "Done.", "content": content }));
    Value::Object(responses)
}

fn problems(endpoint: &Endpoint) -> Vec<ProblemClass> {
    let route = &endpoint.route;
    let mut classes = [&ALWAYS[..], &route.problems].concat();
    classes.extend(FAILURES.iter().map(Failure::class));
    classes.push(Limit::ReplyBytes.class());
    if matches!(route.form, ReplyForm::Content(_)) {
        classes.push(RANGE_NOT_SATISFIABLE);
    }
    if route.access == Access::Account {
        classes.push(UNAUTHENTICATED);
    }
    if route.method.has_body() {
        classes.extend([JSON_TOO_DEEP, MALFORMED_JSON, UNSUPPORTED_MEDIA_TYPE]);
    } else {
        classes.push(BODY_UNEXPECTED);
    }
    if route.method != Method::Get {
        classes.push(IDEMPOTENCY_KEY_INVALID);
        classes.extend(FAILURES_OF_CHANGES.iter().map(Failure::class));
        classes.extend(LIMITS.map(Limit::class));
    }
    classes
}

/// Adds problems to the answers of an operation, unless they have them.
pub(crate) fn add_problems(responses: &mut Value, classes: &[ProblemClass]) {
    for class in classes {
        let status = class.status.to_string();
        let response = &mut responses[&status];
        match response["description"].as_str() {
            None => *response = of_problems(vec![*class])[&status].take(),
            Some(codes) if response["x-effects"][class.code].is_null() => {
                response["description"] = format!("{codes}, `{}`", class.code).into();
                response["x-effects"][class.code] = json!(Effect::of(*class));
            }
            Some(_) => {}
        }
    }
}

/// One answer for each status, whose description lists the codes.
fn of_problems(classes: Vec<ProblemClass>) -> Map<String, Value> {
    let mut by_status: BTreeMap<u16, BTreeSet<ProblemClass>> = BTreeMap::new();
    for class in classes {
        by_status.entry(class.status).or_default().insert(class);
    }
    let response = |classes: BTreeSet<ProblemClass>| {
        let codes: Vec<String> = classes.iter().map(|it| format!("`{}`", it.code)).collect();
        let content = json!({ (PROBLEM_JSON): { "schema": { "$ref": PROBLEM_SCHEMA } } });
        let effect = |it: &ProblemClass| (it.code.to_owned(), json!(Effect::of(*it)));
        let effects: Map<_, _> = classes.iter().map(effect).collect();
        json!({ "description": codes.join(", "), "content": content, "x-effects": effects })
    };
    by_status.into_iter().map(|(status, it)| (status.to_string(), response(it))).collect()
}

const PROBLEM_SCHEMA: &str = "#/components/schemas/Problem";

/// The schema of a problem.
pub(crate) fn problem_schema() -> Value {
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
