//! Outline: the description of one method at one path, whoever serves it.
//!
//! Those of services' routes, actions and pages are derived. That of an adapter is written by hand, since no contract
//! declares its requests and responses.

use std::collections::{BTreeMap, BTreeSet};

use cluster::limits::{IDEMPOTENCY_KEY_TTL, OUTSIDE_KEYS_MAX};
use cluster::request::ShardFailure;
use entity::route::Access;
use entity::{Method, Permission, ProblemClass};
use serde_json::{Map, Value, json};

use crate::consistency::{CONSISTENCY_INVALID, SESSION_TOKEN_INVALID};
use crate::idempotency::KEY_CHARS_MAX;
use crate::openapi::OpenApiBuilder;
use crate::problem::{
    BODY_INCOMPLETE, BODY_TIMEOUT, BODY_TOO_LARGE, DUPLICATE_PARAMETER, HEADER_TOO_LARGE,
    IDEMPOTENCY_KEY_INVALID, INTERNAL, INVALID_INPUT, MALFORMED_QUERY, NOT_FOUND, NOT_READY,
    OUTCOME_UNKNOWN, OVERLOADED, PROBLEM_JSON, ProblemEffect, SCOPE_MISSING, TIMEOUT,
    TOKEN_EXPIRED, TOKEN_INVALID, TOO_MANY_REQUESTS, UNKNOWN_FIELD,
};

/// An operation of the `OpenAPI` document.
#[derive(Clone, Debug)]
#[must_use]
pub struct Outline {
    pub(crate) name: String,
    pub(crate) tag: String,
    pub(crate) text: String,
    pub(crate) security: Value,
    pub(crate) permission: Option<Permission>,
    /// Whether it takes the header `Roost-Act-As`.
    pub(crate) is_delegable: bool,
    pub(crate) parameters: Vec<Value>,
    pub(crate) body: Option<Value>,
    /// The responses by status, besides problems.
    pub(crate) replies: BTreeMap<u16, Value>,
    pub(crate) problems: Vec<ProblemClass>,
    /// The problems of work that it has begun. Their effect is unknown.
    pub(crate) later_problems: Vec<ProblemClass>,
}

impl Outline {
    /// An operation without authentication. `name` is its `operationId`, `tag` the service under which it is listed,
    /// and `text` its description.
    pub fn new(name: &str, tag: &str, text: &str) -> Self {
        Self {
            name: name.to_owned(),
            tag: tag.to_owned(),
            text: text.to_owned(),
            security: security(Access::Anyone),
            permission: None,
            is_delegable: false,
            parameters: Vec::new(),
            body: None,
            replies: BTreeMap::new(),
            problems: with_common_problems(Method::Get, &[]),
            later_problems: Vec::new(),
        }
    }

    /// Requires a security scheme of the document.
    pub fn secured(mut self, scheme: &str) -> Self {
        self.security = json!([{ (scheme): [] }]);
        self
    }

    /// Adds a required parameter. `place` is `path`, `query` or `header`.
    pub fn required(self, place: &str, name: &str, about: &str) -> Self {
        self.parameter(place, name, true, &json!({ "type": "string", "description": about }))
    }

    pub fn optional(self, place: &str, name: &str, about: &str) -> Self {
        self.parameter(place, name, false, &json!({ "type": "string", "description": about }))
    }

    /// Adds a parameter with a schema.
    pub fn parameter(mut self, place: &str, name: &str, is_required: bool, schema: &Value) -> Self {
        self.parameters.push(parameter(place, name, is_required, schema));
        self
    }

    /// Adds the header `Idempotency-Key`.
    pub fn idempotent(mut self) -> Self {
        self.parameters.push(idempotency_key());
        self
    }

    /// Adds a request body of one of these content types.
    pub fn body(mut self, types: &[&str]) -> Self {
        self.body = Some(json!({ "content": content(types) }));
        self
    }

    /// Adds a request body that must not be missing.
    pub fn required_body(mut self, content_type: &str, schema: &Value) -> Self {
        self.body =
            Some(json!({ "required": true, "content": { (content_type): { "schema": schema } } }));
        self
    }

    /// Adds a response, with a body if `types` is not empty.
    pub fn reply(mut self, status: u16, about: &str, types: &[&str]) -> Self {
        let reply = self.replies.entry(status).or_default();
        reply["description"] = about.into();
        if !types.is_empty() {
            reply["content"] = content(types);
        }
        self
    }

    /// Adds a JSON response with a schema.
    pub fn reply_json(self, status: u16, about: &str, schema: &Value) -> Self {
        self.reply_as(status, about, "application/json", schema)
    }

    pub(crate) fn reply_as(
        mut self,
        status: u16,
        about: &str,
        content_type: &str,
        schema: &Value,
    ) -> Self {
        let content = json!({ (content_type): { "schema": schema } });
        self.replies.insert(status, json!({ "description": about, "content": content }));
        self
    }

    /// Adds headers to a response, each with its description.
    pub fn reply_headers(mut self, status: u16, headers: &[(&str, &str)]) -> Self {
        for (name, about) in headers {
            let header = json!({ "description": about, "schema": { "type": "string" } });
            self.replies.entry(status).or_default()["headers"][*name] = header;
        }
        self
    }

    /// Adds its own problems, and those of all routes that read (`GET`) or write.
    pub fn problems(mut self, like: Method, own: &[ProblemClass]) -> Self {
        self.problems.extend(with_common_problems(like, own));
        self
    }

    /// Adds it to the document, in place of an earlier one with that method and path.
    pub fn add(self, description: &mut OpenApiBuilder, method: &str, path: &str) {
        description.path(path).insert(method.to_uppercase(), self);
    }

    /// The operation, with what its permission and delegation imply. `method` is in capitals.
    pub(crate) fn into_json(mut self, method: &str) -> Value {
        if self.is_delegable {
            crate::delegation::describe(&mut self);
        }
        let mut operation = json!({
            "operationId": self.name,
            "description": self.text,
            "tags": [self.tag],
            "security": self.security,
            "parameters": self.parameters,
        });
        if let Some(body) = self.body {
            operation["requestBody"] = body;
        }
        if let Some(permission) = &self.permission {
            operation["x-scopes"] = json!(scopes_of(permission, method));
            operation["x-audited"] = permission.is_audited(method).into();
            self.problems.extend([SCOPE_MISSING, TOKEN_EXPIRED, TOKEN_INVALID]);
        }
        operation["responses"] = of_problems(self.problems).into();
        for ProblemClass { status, code } in self.later_problems {
            operation["responses"][status.to_string()]["x-effects"][code] =
                json!(ProblemEffect::Unknown);
        }
        // A protocol may have a reply of its own under the status of a problem.
        for (status, reply) in &self.replies {
            for (field, value) in reply.as_object().into_iter().flatten() {
                operation["responses"][status.to_string()][field] = value.clone();
            }
        }
        operation
    }
}

/// The scopes of which a key needs one.
pub(crate) fn scopes_of(permission: &Permission, method: &str) -> BTreeSet<&'static str> {
    let readers = permission.readers.iter().copied().filter(|_| method == "GET");
    readers.chain(permission.scope).collect()
}

pub(crate) fn security(access: Access) -> Value {
    match access {
        Access::Anyone => json!([]),
        Access::Account => json!([{ "account": [] }]),
        Access::Operator => json!([{ "operator": [] }]),
    }
}

pub(crate) fn parameter(place: &str, name: &str, is_required: bool, schema: &Value) -> Value {
    json!({ "name": name, "in": place, "required": is_required, "schema": schema })
}

pub(crate) fn idempotency_key() -> Value {
    json!({
        "name": "Idempotency-Key",
        "in": "header",
        "required": false,
        "description": format!("Makes a repeat harmless: it gets the first answer. Kept for {} hours; \
            an account has at most {OUTSIDE_KEYS_MAX} keys in that time. Quotes around it are no part of it.", IDEMPOTENCY_KEY_TTL.as_secs() / 3_600),
        "schema": {
            "type": "string",
            "minLength": 1,
            "maxLength": KEY_CHARS_MAX,
            "pattern": "^[!-~]+$",
        },
    })
}

fn content(types: &[&str]) -> Value {
    let schema = |of: &str| match of {
        "application/json" => json!({ "type": "object" }),
        _ if of.starts_with("text/") => json!({ "type": "string" }),
        _ => json!({ "type": "string", "format": "binary" }),
    };
    types.iter().map(|of| ((*of).to_owned(), json!({ "schema": schema(of) }))).collect()
}

/// Problems that any request to an entity may get.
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

/// Shard failures that any request may get.
const FAILURES: [ShardFailure; 6] = [
    ShardFailure::Moved,
    ShardFailure::Overloaded,
    ShardFailure::Unknown,
    ShardFailure::Malformed,
    ShardFailure::Panicked,
    ShardFailure::Quarantined,
];

/// Shard failures that only a write may get.
const FAILURES_OF_CHANGES: [ShardFailure; 5] = [
    ShardFailure::StorageFull,
    ShardFailure::Expired,
    ShardFailure::KeyReused,
    ShardFailure::TooManyKeys,
    ShardFailure::TooLong { what: "body", bytes_max: entity::limits::BODY_BYTES_MAX },
];

/// Adds the problems of all routes with this method that ask entities.
pub(crate) fn with_common_problems(method: Method, own: &[ProblemClass]) -> Vec<ProblemClass> {
    let mut classes = [&ALWAYS[..], own].concat();
    classes.extend(FAILURES.iter().map(ShardFailure::class));
    if method != Method::Get {
        classes.push(IDEMPOTENCY_KEY_INVALID);
        classes.extend(FAILURES_OF_CHANGES.iter().map(ShardFailure::class));
    }
    classes
}

/// One response for each status, whose description lists the codes.
fn of_problems(classes: Vec<ProblemClass>) -> Map<String, Value> {
    let mut by_status: BTreeMap<u16, BTreeSet<ProblemClass>> = BTreeMap::new();
    for class in classes {
        by_status.entry(class.status).or_default().insert(class);
    }
    let response = |classes: BTreeSet<ProblemClass>| {
        let codes: Vec<String> = classes.iter().map(|it| format!("`{}`", it.code)).collect();
        let content = json!({ (PROBLEM_JSON): { "schema": { "$ref": PROBLEM_SCHEMA } } });
        let effect = |it: &ProblemClass| (it.code.to_owned(), json!(ProblemEffect::of(*it)));
        let effects: Map<_, _> = classes.iter().map(effect).collect();
        json!({ "description": codes.join(", "), "content": content, "x-effects": effects })
    };
    by_status.into_iter().map(|(status, it)| (status.to_string(), response(it))).collect()
}

const PROBLEM_SCHEMA: &str = "#/components/schemas/Problem";

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_permission_and_delegation_add_to_what_is_written() {
        let outline = Outline::new("Evaluate", "flags", "Evaluates.")
            .reply(404, "There is no such flag.", &["application/json"])
            .problems(Method::Post, &[]);
        let permission = Some(Permission::of("flags"));
        let operation = Outline { permission, is_delegable: true, ..outline }.into_json("POST");
        assert_eq!(operation["x-scopes"], json!(["flags"]));
        assert_eq!(operation["parameters"][0]["name"], "Roost-Act-As");
        let responses = &operation["responses"];
        assert!(responses["403"]["x-effects"][SCOPE_MISSING.code].is_string());
        assert!(responses["404"]["x-effects"][NOT_FOUND.code].is_string());
        assert_eq!(responses["404"]["description"], "There is no such flag.");
    }
}
