//! Hand-written descriptions of adapters in the `OpenAPI` document, since no contract declares their requests and
//! responses.

use entity::route::Access;
use entity::{Method, ProblemClass};
use serde_json::{Value, json};

use crate::openapi::{Description, of_adapter, security};

#[derive(Clone, Debug)]
#[must_use]
pub struct Outline(Value);

impl Outline {
    /// An operation without authentication. `name` is its `operationId`, `tag` the service under which it is listed,
    /// and the first paragraph of `text` its summary.
    pub fn new(name: &str, tag: &str, text: &str) -> Self {
        Self(json!({
            "operationId": name,
            "summary": text.split("\n\n").next(),
            "description": text,
            "tags": [tag],
            "security": security(Access::Anyone),
            "parameters": [],
            "responses": of_adapter(Method::Get, &[]),
        }))
    }

    /// Requires a security scheme of the document.
    pub fn secured(mut self, scheme: &str) -> Self {
        self.0["security"] = json!([{ (scheme): [] }]);
        self
    }

    /// Adds a required parameter. `place` is `path`, `query` or `header`.
    pub fn required(self, place: &str, name: &str, about: &str) -> Self {
        self.parameter(place, name, about, true)
    }

    pub fn optional(self, place: &str, name: &str, about: &str) -> Self {
        self.parameter(place, name, about, false)
    }

    fn parameter(mut self, place: &str, name: &str, about: &str, is_required: bool) -> Self {
        let schema = json!({ "type": "string", "description": about });
        let parameter =
            json!({ "name": name, "in": place, "required": is_required, "schema": schema });
        self.0["parameters"].as_array_mut().expect("it is made as one").push(parameter);
        self
    }

    /// Adds a request body of one of these content types.
    pub fn body(mut self, types: &[&str]) -> Self {
        self.0["requestBody"] = json!({ "content": content(types) });
        self
    }

    /// Adds a response, with a body if `types` is not empty.
    pub fn reply(mut self, status: u16, about: &str, types: &[&str]) -> Self {
        let reply = &mut self.0["responses"][status.to_string()];
        reply["description"] = about.into();
        if !types.is_empty() {
            reply["content"] = content(types);
        }
        self
    }

    /// Adds a JSON response with a schema.
    pub fn reply_json(mut self, status: u16, about: &str, schema: &Value) -> Self {
        let content = json!({ "application/json": { "schema": schema } });
        self.0["responses"][status.to_string()] =
            json!({ "description": about, "content": content });
        self
    }

    /// Adds headers to a response, each with its description.
    pub fn reply_headers(mut self, status: u16, headers: &[(&str, &str)]) -> Self {
        for (name, about) in headers {
            let header = json!({ "description": about, "schema": { "type": "string" } });
            self.0["responses"][status.to_string()]["headers"][*name] = header;
        }
        self
    }

    /// Adds its own problems, and those of all routes that read (`GET`) or write.
    pub fn problems(mut self, like: Method, own: &[ProblemClass]) -> Self {
        for (status, problems) in of_adapter(like, own).as_object().into_iter().flatten() {
            self.0["responses"][status] = problems.clone();
        }
        self
    }

    /// Adds it to the document. `method` is lowercase.
    pub fn add(self, description: &mut Description, method: &str, path: &str) {
        description.add(path, method, self.0);
    }
}

fn content(types: &[&str]) -> Value {
    let schema = |of: &str| match of {
        "application/json" => json!({ "type": "object" }),
        _ if of.starts_with("text/") => json!({ "type": "string" }),
        _ => json!({ "type": "string", "format": "binary" }),
    };
    types.iter().map(|of| ((*of).to_owned(), json!({ "schema": schema(of) }))).collect()
}
