//! Endpoint: a route with its schema, which turns HTTP requests into inputs.

use std::collections::BTreeMap;

use axum::http::request::Parts;
use axum::http::{HeaderMap, HeaderValue};
use base::custom::{Custom, VERBATIM_KEY};
use entity::digest::DIGEST_BYTES;
use entity::reply::Reply;
use entity::route::RouteInput;
use entity::{Problem, RequestContext, Route};
use schemars::SchemaGenerator;
use serde_json::{Map, Value, json};

use crate::admission::LimitTarget;
use crate::authentication::TokenClaims;
use crate::fields::{ParameterType, RouteFields, shape};
use crate::idempotency::{SentKey, fingerprint, fingerprint_at, sent_key};
use crate::keys::{API_KEY_HEADER, is_key};
use crate::limiter::RequestClient;
use crate::metrics::RouteSeries;
use crate::openapi::open;
use crate::paging::RoutePaging;
use crate::problem::{
    BODY_UNEXPECTED, CLAIM_MISSING, HTTP_ONLY, INVALID_INPUT, NOT_FOUND, UNKNOWN_FIELD,
};
use crate::versions::VersionFields;
use crate::{json, query};

/// The field that holds the application's custom fields.
pub const CUSTOM: &str = "custom";

/// Most characters of a header that is a field.
const HEADER_CHARS_MAX: usize = 512;

#[derive(Debug)]
pub struct Endpoint {
    pub route: Route,
    /// The fields of the route, those among them that are parts of the path included.
    pub(crate) fields: RouteFields,
    /// The schema's description of the whole input.
    pub(crate) description: String,
    /// The schema of the reply; none when there is nothing to reply.
    pub(crate) reply: Option<Value>,
    /// The schema of the reply with the status 202, if there is one.
    pub(crate) accepted: Option<Value>,
    /// The fields from which the reply's `ETag` is derived, if it has one.
    pub(crate) versioned: Option<VersionFields>,
    /// Whether an application has declared it under `/v2`. The same path under `/v1` may then be another route.
    pub(crate) has_own_prefix: bool,
    pub(crate) series: RouteSeries,
    shapes: BTreeMap<String, ParameterType>,
    paging: Option<RoutePaging>,
    /// Whether its field [`CUSTOM`] is a [`Custom`]. An application may give the name to another type.
    takes_custom: bool,
}

impl Endpoint {
    /// Reads the schemas of a route. Referenced definitions are added to `generator`.
    pub(crate) fn new(route: Route, is_built_in: bool, generator: &mut SchemaGenerator) -> Self {
        let (mut fields, description) = RouteFields::of(&route, generator);
        let mut reply = (route.reply)(generator).to_value();
        open(&mut reply);
        let paging = RoutePaging::of(&route, is_built_in, &fields, &reply);
        fields.properties.extend(paging.iter().flat_map(|it| it.describe(&mut reply)));
        let reply = Some(reply).filter(|it| it.get("type").is_none_or(|it| it != "null"));
        let mut accepted = route.outcome.as_ref().map(|it| (it.accepted)(generator).to_value());
        accepted.iter_mut().for_each(open);
        let takes_custom = fields.properties.get(CUSTOM).is_some_and(|field| {
            let custom = generator.subschema_for::<Custom>().to_value();
            field.to_string().contains(&custom["$ref"].to_string())
        });
        let definitions = generator.definitions();
        let shapes = fields.properties.iter();
        let shapes = shapes.map(|(name, it)| (name.clone(), shape(it, definitions))).collect();
        Self {
            route,
            fields,
            description,
            reply,
            accepted,
            versioned: None,
            has_own_prefix: false,
            series: RouteSeries::default(),
            shapes,
            paging,
            takes_custom,
        }
    }

    /// The first paragraph of its description, as one line.
    pub fn summary(&self) -> String {
        self.description.split("\n\n").next().unwrap_or_default().replace('\n', " ")
    }

    /// The [`fingerprint`] of a request to it.
    pub(crate) fn fingerprint(&self, head: &Parts, body: &[u8]) -> [u8; DIGEST_BYTES] {
        if self.has_own_prefix {
            fingerprint_at(head.uri.path(), &head.method, &head.uri, body)
        } else {
            fingerprint(&head.method, &head.uri, body)
        }
    }

    /// Runs the operation, as [`Route::run`] does, and paginates a list that does not paginate itself.
    pub async fn run(&self, input: &RouteInput, cx: &RequestContext) -> Result<Reply, Problem> {
        match &self.paging {
            Some(paging) => paging.run(&self.route, input, cx).await,
            None => self.route.run(input, cx).await,
        }
    }

    /// Whether the gateway fills a field, so that it cannot come from the JSON body or the query string.
    pub(crate) fn is_part(&self, name: &str) -> bool {
        self.filled_fields().any(|it| it == name)
    }

    /// The fields that come from the path, a header, a claim or the raw body.
    fn filled_fields(&self) -> impl Iterator<Item = &'static str> {
        let Route { headers, claims, raw_body, .. } = &self.route;
        self.route.parts().chain(headers.iter().chain(claims).map(|it| it.1)).chain(*raw_body)
    }

    /// Whether its fields come from a JSON body, rather than the query string.
    pub(crate) fn has_json_body(&self) -> bool {
        self.route.method.has_body() && self.route.raw_body.is_none()
    }

    /// Checks the fields of claims and of the raw body. One with a second source could be forged.
    pub(crate) fn check_sources(&self) -> Result<(), String> {
        let route = &self.route;
        for field in route.claims.iter().map(|it| it.1).chain(route.raw_body) {
            if !self.fields.properties.contains_key(field) {
                return Err(format!("{} has no field {field:?}", route.name));
            }
            if self.filled_fields().filter(|it| *it == field).count() > 1 {
                return Err(format!("the field {field:?} has two sources"));
            }
        }
        if route.raw_body.is_some() && (route.ignores_body || !route.method.has_body()) {
            return Err("it takes no body, so it has no raw one".to_owned());
        }
        Ok(())
    }

    /// Adds the fields that come from claims. A claim that is `null` counts as missing.
    pub(crate) fn with_claims(
        &self,
        mut input: RouteInput,
        claims: &TokenClaims,
    ) -> Result<RouteInput, Problem> {
        for &(name, field) in &self.route.claims {
            if let Some(claim) = claims.get(name).filter(|it| !it.is_null()) {
                input.fields.insert(field.to_owned(), claim.clone());
            } else if self.fields.required.contains(field) {
                let detail = format!("This request needs a token with the claim {name:?}.");
                return Err(CLAIM_MISSING.because(detail));
            }
        }
        Ok(input)
    }

    /// The fields that come from headers, omitting absent ones. Each is truncated to [`HEADER_CHARS_MAX`] characters.
    pub(crate) fn header_fields(&self, headers: &HeaderMap) -> Vec<(String, Value)> {
        let field = |(name, field): &(&str, &str)| {
            let text = String::from_utf8_lossy(headers.get(*name)?.as_bytes());
            let text: String = text.chars().take(HEADER_CHARS_MAX).collect();
            Some(((*field).to_owned(), Value::String(text)))
        };
        self.route.headers.iter().filter_map(field).collect()
    }

    /// The `Idempotency-Key` of a request. Clients with different API keys do not share theirs.
    pub(crate) fn sent_key(&self, headers: &HeaderMap) -> Result<Option<SentKey>, Problem> {
        let key = sent_key(headers)?;
        let Some(api_key) = self.api_key(headers) else { return Ok(key) };
        Ok(key.map(|it| it.under(api_key.as_bytes())))
    }

    /// Makes a key in `X-Api-Key` the token of the request. Any other value is left to the operation.
    pub(crate) fn take_key(&self, headers: &mut HeaderMap, visitor: &mut RequestClient) {
        let secret = self.api_key(headers).and_then(|it| it.to_str().ok());
        if let Some(secret) = secret.filter(|it| is_key(it)) {
            visitor.identify(secret);
            headers.remove(API_KEY_HEADER);
        }
    }

    /// The header `X-Api-Key`, if the route takes it.
    fn api_key<'a>(&self, headers: &'a HeaderMap) -> Option<&'a HeaderValue> {
        self.route.headers.iter().find(|it| it.0.eq_ignore_ascii_case(API_KEY_HEADER))?;
        headers.get(API_KEY_HEADER)
    }

    /// The rate-limit target of a request whose input has not been read.
    pub fn bare_target(&self) -> LimitTarget<'static> {
        LimitTarget { method: self.route.method.name(), path: self.route.path, handle: None }
    }

    pub fn target<'a>(&self, input: &'a RouteInput) -> LimitTarget<'a> {
        let handle = input.fields.get("handle").and_then(Value::as_str);
        LimitTarget { handle, ..self.bare_target() }
    }

    /// Whether the request may come without a body or without a query string.
    pub(crate) fn may_be_empty(&self) -> bool {
        self.fields.required.iter().all(|it| self.is_part(it))
    }

    /// Parses a request into the route's input.
    pub(crate) fn input(
        &self,
        parts: impl Iterator<Item = (String, String)>,
        query: &str,
        body: &[u8],
    ) -> Result<RouteInput, Problem> {
        let parameters = query::parameters(query)?;
        if self.has_json_body() {
            if let Some(name) = parameters.keys().next() {
                return Err(self.unknown(name, "query string"));
            }
            return self.checked(parts, self.body_fields(body)?);
        }
        if !body.is_empty() && self.route.raw_body.is_none() {
            let detail = format!("Send {} without a body.", self.route.method.name());
            return Err(BODY_UNEXPECTED.because(detail));
        }
        let mut fields = Map::new();
        for (name, text) in parameters {
            let wrong = |expected| {
                INVALID_INPUT.because(format!("The parameter {name:?} has to be {expected}."))
            };
            let value = self.shape(&name).value(&text).map_err(wrong)?;
            fields.insert(name, value);
        }
        let mut input = self.checked(parts, fields)?;
        if let Some(field) = self.route.raw_body {
            input.fields.insert(field.to_owned(), self.raw_value(field, body)?);
        }
        Ok(input)
    }

    /// A body as the value of a field, which is a list of bytes or else a text.
    fn raw_value(&self, field: &str, body: &[u8]) -> Result<Value, Problem> {
        if self.fields.properties.get(field).is_some_and(|it| it.get("items").is_some()) {
            return Ok(body.into());
        }
        let not_text = |_bytes| INVALID_INPUT.because("The body has to be text in UTF-8.");
        str::from_utf8(body).map(Value::from).map_err(not_text)
    }

    /// Builds the input from all fields, including path parameters. Fails if one is missing, unknown or invalid.
    pub fn input_of(&self, mut fields: Map<String, Value>) -> Result<RouteInput, Problem> {
        if self.route.raw_body.is_some() {
            return Err(HTTP_ONLY.because("This route takes the body of an HTTP request."));
        }
        let text = |it: Value| it.as_str().map_or_else(|| it.to_string(), str::to_owned);
        let part = |name: &str| Some((name.to_owned(), text(fields.remove(name)?)));
        let parts: Vec<_> = self.route.parts().filter_map(part).collect();
        if parts.len() < self.route.parts().count() {
            let names = self.route.parts().collect::<Vec<_>>().join(", ");
            return Err(INVALID_INPUT.because(format!("These fields are required: {names}.")));
        }
        self.checked(parts.into_iter(), fields)
    }

    fn body_fields(&self, body: &[u8]) -> Result<Map<String, Value>, Problem> {
        if body.is_empty() && self.may_be_empty() {
            return Ok(Map::new());
        }
        let mut fields = json::object(body)?;
        self.keep_custom(&mut fields, || json::text_at(body, &[CUSTOM]));
        Ok(fields)
    }

    /// Replaces the parsed custom fields of a request by their text, so that they come back as they were sent.
    pub fn keep_custom<'a>(
        &self,
        fields: &mut Map<String, Value>,
        text: impl FnOnce() -> Option<&'a str>,
    ) {
        if let Some(custom) =
            fields.get_mut(CUSTOM).filter(|it| self.takes_custom && it.is_object())
        {
            *custom = json!({ VERBATIM_KEY: text() });
        }
    }

    fn checked(
        &self,
        parts: impl Iterator<Item = (String, String)>,
        fields: Map<String, Value>,
    ) -> Result<RouteInput, Problem> {
        let is_known = |name: &str| self.shapes.contains_key(name) && !self.is_part(name);
        if let Some(name) = fields.keys().find(|it| !is_known(it)) {
            return Err(self.unknown(name, self.place()));
        }
        let mut input = RouteInput { path: BTreeMap::new(), fields };
        for (name, text) in parts {
            match self.shape(&name) {
                ParameterType::Text => {
                    input.path.insert(name, text);
                }
                shape @ (ParameterType::Integer
                | ParameterType::Number
                | ParameterType::Boolean) => {
                    let nothing = |_| NOT_FOUND.because(format!("There is no {name} {text:?}."));
                    let value = shape.value(&text).map_err(nothing)?;
                    input.fields.insert(name, value);
                }
            }
        }
        Ok(input)
    }

    fn shape(&self, name: &str) -> ParameterType {
        self.shapes.get(name).copied().unwrap_or(ParameterType::Text)
    }

    /// Where the fields of this route are.
    fn place(&self) -> &'static str {
        if self.has_json_body() { "body" } else { "query string" }
    }

    fn unknown(&self, name: &str, found_in: &str) -> Problem {
        let known = self.shapes.keys().map(String::as_str).filter(|it| !self.is_part(it));
        let known: Vec<&str> = known.collect();
        let known = if known.is_empty() { "none".to_owned() } else { known.join(", ") };
        let place = self.place();
        UNKNOWN_FIELD.because(format!(
            "{name:?} in the {found_in} is no field of this route. Fields of the {place}: {known}."
        ))
    }
}

#[cfg(test)]
mod tests {
    use entity::Caller;

    use super::*;

    fn endpoints() -> Vec<Endpoint> {
        let mut generator = SchemaGenerator::default();
        let routes = actors::services().into_iter().flat_map(|it| it.routes);
        let routes = routes.chain(cluster::operator::routes());
        routes.map(|it| Endpoint::new(it, true, &mut generator)).collect()
    }

    /// The first two bytes choose the route; the rest is its body, or its query string behind parts of
    /// the path, each behind a zero.
    #[test]
    fn arbitrary_requests_fit_their_route_or_are_refused() {
        let endpoints = endpoints();
        let id = entity::Id(1).to_string();
        let bodies = [
            r#"{"handle":"ann","password":"long enough"}"#.to_owned(),
            r#"{"body":"hello"}"#.to_owned(),
            format!("{id}\0limit=20&before={id}"),
            format!("{id}\0{id}"),
        ];
        let seeds = (0_u16..).zip(&endpoints).flat_map(|(route, _)| {
            bodies.iter().map(move |it| [&route.to_be_bytes(), it.as_bytes()].concat())
        });
        fuzz::target("route").seeds(seeds).run(|bytes| {
            let Some((route, rest)) = bytes.split_first_chunk() else { return };
            let endpoint = &endpoints[usize::from(u16::from_be_bytes(*route)) % endpoints.len()];
            let mut pieces = rest.split(|it| *it == 0);
            let text = |it: &[u8]| String::from_utf8_lossy(it).into_owned();
            let parts = endpoint.route.parts();
            let parts: Vec<_> = parts
                .map(|name| (name.to_owned(), text(pieces.next().unwrap_or_default())))
                .collect();
            let last = pieces.next().unwrap_or_default();
            let (query, body) = if endpoint.route.method.has_body() {
                (String::new(), last)
            } else {
                (text(last), &[][..])
            };
            let Ok(input) = endpoint.input(parts.into_iter(), &query, body) else { return };
            let caller = Caller::Account(entity::Id(1));
            let run = async |cx| endpoint.run(&input, &cx).await;
            let mut execution = entity::Execution::new(&caller, entity::Release::NEWEST, run);
            if let entity::ExecutionProgress::Finished(Err(problem)) = execution.resume() {
                assert!((400..500).contains(&problem.class.status), "{problem:?}");
            }
        });
    }
}
