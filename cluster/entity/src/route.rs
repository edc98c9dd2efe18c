//! HTTP routes of operations: method, path, schema.
//!
//! Services declare routes in their `service()`; the gateway serves them and describes them in `OpenAPI`.
//! A route that is one command to one entity, or one query, needs no code at all.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::fmt;
use std::str::FromStr;
use std::time::Duration;

use futures::future::BoxFuture;
use schemars::{JsonSchema, Schema, SchemaGenerator};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::{Map, Value};

use crate::kind::{JsonType, Kind};
use crate::names::{folder_name, request_name};
use crate::operation::{NO_ACCOUNT, NOT_FINALIZED, Operation, RequestContext, StepResponse, reply};
use crate::reply::{Content, Redirect, Reply, ReplyForm};
use crate::{Caller, Command, Data, MaybeNew, Permission, Problem, ProblemClass, Query, Refusal};

/// An HTTP method.
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub enum Method {
    /// Reads; fields come from the query string.
    Get,
    /// Creates; fields come from a JSON body.
    Post,
    /// Sets; fields come from a JSON body.
    Put,
    /// Deletes; fields come from the query string.
    Delete,
    /// Changes only what it names; fields come from a JSON body.
    Patch,
}

impl Method {
    /// Whether fields come from a JSON body.
    pub fn has_body(self) -> bool {
        matches!(self, Self::Post | Self::Put | Self::Patch)
    }

    /// The method's name in HTTP.
    pub fn name(self) -> &'static str {
        match self {
            Self::Get => "GET",
            Self::Post => "POST",
            Self::Put => "PUT",
            Self::Delete => "DELETE",
            Self::Patch => "PATCH",
        }
    }
}

/// The access rule of a route.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Access {
    /// Anyone, without a token.
    Anyone,
    /// Clients with the token of an account.
    Account,
    /// Clients with the operator token, or with a key that has the scope of the route.
    Operator,
}

/// The target entity of a route.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Of {
    /// The entity whose key is the caller's account.
    Caller,
    /// The entity whose key is this path parameter.
    Path(&'static str),
    /// A singleton entity, with its key.
    Only(&'static str),
}

/// The parameters of a request: parts of the path, and the fields of query string or body.
#[derive(Clone, Debug, Default)]
pub struct RouteInput {
    /// Parts of the path by name.
    pub path: BTreeMap<String, String>,
    /// All other fields.
    pub fields: Map<String, Value>,
}

/// The steps of a route.
pub type RouteFuture<'a> = BoxFuture<'a, Result<Reply, Problem>>;

/// Parses the input of a route, and prepares its steps.
pub type StartRouteFn =
    for<'a> fn(&Route, &RouteInput, &'a RequestContext) -> Result<RouteFuture<'a>, Problem>;

/// How a route answers about work that may outlast its request, such as the run of a workflow.
#[derive(Debug)]
pub struct RouteOutcome {
    /// Gives the result of the work, its problem, or [`Reply::Accepted`]. It changes nothing.
    pub read: StartRouteFn,
    /// How long `read` waits for the end of the work.
    pub wait: Duration,
    /// Schema of [`Reply::Accepted`].
    pub accepted: fn(&mut SchemaGenerator) -> Schema,
    /// The problems of `read`.
    pub problems: Vec<ProblemClass>,
}

/// One route.
#[expect(clippy::struct_excessive_bools, reason = "they are independent options")]
pub struct Route {
    /// The HTTP method.
    pub method: Method,
    /// The path. Segments in braces are parameters.
    pub path: &'static str,
    /// Its name in `OpenAPI` and over a socket.
    pub name: &'static str,
    /// The service that it belongs to: the folder of its command, query or operation.
    pub service: &'static str,
    /// Its access rule.
    pub access: Access,
    /// The permission that lets a key act as the operator on this route. Without one, only keys with all rights do.
    pub permission: Option<Permission>,
    /// Whether the operation of an open route refuses every caller without a token.
    pub needs_token: bool,
    /// Whether the gateway refuses such callers itself, so that the route is for accounts and operators.
    pub refuses_visitors: bool,
    /// HTTP status of a reply.
    pub success: u16,
    /// Every problem besides those of the gateway itself.
    pub problems: Vec<ProblemClass>,
    /// Schema of the fields.
    pub fields: fn(&mut SchemaGenerator) -> Schema,
    /// Schema of the reply.
    pub reply: fn(&mut SchemaGenerator) -> Schema,
    /// The format of the response.
    pub form: ReplyForm,
    /// The field of an item that is the cursor for the following items, if the list takes no limit of its own.
    pub item_cursor: Option<&'static str>,
    /// Headers of the request that are fields of the operation, with the names of the fields.
    pub headers: Vec<(&'static str, &'static str)>,
    /// Claims of the caller's token that are fields, with the names of the fields.
    pub claims: Vec<(&'static str, &'static str)>,
    /// The field that gets the bytes of the request body.
    pub raw_body: Option<&'static str>,
    /// The source of its reply, if it is about work that may outlast the request.
    pub outcome: Option<RouteOutcome>,
    /// Whether a request body of any type is accepted and ignored.
    pub ignores_body: bool,
    /// For how many seconds the caller's browser may keep a reply.
    pub max_age_seconds: Option<u32>,
    /// The tag and name of the target kind, and how its entity is chosen. An operation has none.
    pub(crate) target: Option<(u16, &'static str, Of)>,
    /// The tag of its one request, and whether that is a command. An operation has none.
    pub request: Option<(u16, bool)>,
    is_new: bool,
    start: StartRouteFn,
}

impl fmt::Debug for Route {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {} ({})", self.method.name(), self.path, self.name)
    }
}

/// The input does not match the route's schema.
pub const INVALID_INPUT: ProblemClass = ProblemClass { status: 422, code: "invalid_input" };

/// A path parameter is not of its type, so the resource cannot exist.
pub const NOT_FOUND: ProblemClass = ProblemClass { status: 404, code: "not_found" };

impl Route {
    /// A route that sends one command to one entity.
    pub fn command<C: Command<Reply: JsonSchema> + JsonType>(
        method: Method,
        path: &'static str,
        of: Of,
    ) -> Self {
        let start: StartRouteFn = |route, input, cx| {
            let (key, command) = parse::<<C::Kind as Kind>::Key, C>(route, input, cx)?;
            Ok(Box::pin(cx.call_with(&key, &command, reply_json::<C::Reply, C::Error>)))
        };
        let route = Self::new::<C, C::Reply>(method, path, C::Error::PROBLEMS.to_vec(), start);
        Self { request: Some((C::TAG, true)), ..route }
            .leading_to(C::Kind::TAG, C::Kind::NAME, of)
            .marked_as::<C>()
            .named_after::<C>()
    }

    /// A route that sends one query to one entity.
    pub fn query<Q: Query<Reply: JsonSchema> + JsonType>(path: &'static str, of: Of) -> Self {
        let start: StartRouteFn = |route, input, cx| {
            let (key, query) = parse::<<Q::Kind as Kind>::Key, Q>(route, input, cx)?;
            Ok(Box::pin(cx.ask_with(&key, &query, reply_json::<Q::Reply, Q::Error>)))
        };
        let route = Self::new::<Q, Q::Reply>(Method::Get, path, Q::Error::PROBLEMS.to_vec(), start);
        Self { request: Some((Q::TAG, false)), ..route }
            .leading_to(Q::Kind::TAG, Q::Kind::NAME, of)
            .marked_as::<Q>()
            .named_after::<Q>()
    }

    /// A route to an operation. Parts of the path are fields of the operation.
    pub fn operation<O: Operation>(method: Method, path: &'static str) -> Self {
        let start: StartRouteFn = |_, input, cx| operate::<O>(input, cx, |it| Reply::json(&it));
        Self::new::<O, O::Reply>(method, path, O::problems(), start)
    }

    /// A route that redirects.
    pub fn redirect<O: Operation<Reply = Redirect>>(path: &'static str) -> Self {
        let start: StartRouteFn = |_, input, cx| operate::<O>(input, cx, Reply::Redirect);
        let route = Self::new::<O, Redirect>(Method::Get, path, O::problems(), start);
        Self { form: ReplyForm::Redirect, ..route }
    }

    /// A route that answers with bytes of a type, such as `image/svg+xml`.
    pub fn content<O: Operation<Reply = Content>>(path: &'static str, of: &'static str) -> Self {
        let start: StartRouteFn = |_, input, cx| operate::<O>(input, cx, Reply::Content);
        let route = Self::new::<O, Content>(Method::Get, path, O::problems(), start);
        Self { form: ReplyForm::Content(of), ..route }
    }

    fn new<F: JsonSchema, R: JsonSchema>(
        method: Method,
        path: &'static str,
        problems: Vec<ProblemClass>,
        start: StartRouteFn,
    ) -> Self {
        Self {
            method,
            path,
            name: request_name::<F>(),
            service: folder_name::<F>(),
            access: Access::Account,
            permission: None,
            needs_token: false,
            refuses_visitors: false,
            success: 200,
            problems,
            fields: F::json_schema,
            reply: R::json_schema,
            form: ReplyForm::Json,
            item_cursor: None,
            headers: Vec::new(),
            claims: Vec::new(),
            raw_body: None,
            outcome: None,
            ignores_body: false,
            max_age_seconds: None,
            target: None,
            request: None,
            is_new: false,
            start,
        }
    }

    fn leading_to(self, tag: u16, kind: &'static str, of: Of) -> Self {
        Self { target: Some((tag, kind, of)), ..self }
    }

    /// Refuses the route until the cluster is finalized, if its command or query is new.
    fn marked_as<T: MaybeNew>(mut self) -> Self {
        self.is_new = T::IS_NEW;
        if T::IS_NEW && !self.problems.contains(&NOT_FINALIZED) {
            self.problems.push(NOT_FINALIZED);
        }
        self
    }

    /// Takes the name from the schema of a request that wraps another one for an application, such as `Cancel<Checkout>`.
    fn named_after<T: Data + JsonSchema>(self) -> Self {
        if T::IS_APPLICATION && T::inline_schema() {
            // A program declares its routes once.
            return self.named(T::schema_name().into_owned().leak());
        }
        self
    }

    /// Opens the route to anyone.
    #[must_use]
    pub fn anyone(mut self) -> Self {
        self.access = Access::Anyone;
        self
    }

    /// Opens a route for users to operators too. Callers without a token get 401.
    #[must_use]
    pub fn or_operator(mut self) -> Self {
        (self.needs_token, self.refuses_visitors) = (true, true);
        self.problems.push(NO_ACCOUNT);
        self.anyone()
    }

    /// Closes the route to all but operators.
    #[must_use]
    pub fn operator(mut self) -> Self {
        self.access = Access::Operator;
        self
    }

    /// Lets keys with a permission act as the operator. Unless the route is open to anyone, it is closed to all others.
    #[must_use]
    pub fn scope(mut self, permission: Permission) -> Self {
        self.permission = Some(permission);
        if self.access == Access::Anyone { self } else { self.operator() }
    }

    /// Answers with 201 instead of 200.
    #[must_use]
    pub fn creates(mut self) -> Self {
        self.success = 201;
        self
    }

    /// Sets its name in `OpenAPI` and over a socket. Routes of one name have their method and path appended to it.
    #[must_use]
    pub fn named(mut self, name: &'static str) -> Self {
        self.name = name;
        self
    }

    /// Lets the gateway cut pages of a fixed size to `limit`: `next` is then this field of the last item.
    #[must_use]
    pub fn item_cursor(mut self, field: &'static str) -> Self {
        self.item_cursor = Some(field);
        self
    }

    /// Passes a request header to a field of the operation, an optional text. Over a socket it is always missing.
    #[must_use]
    pub fn header(mut self, name: &'static str, field: &'static str) -> Self {
        self.headers.push((name, field));
        self
    }

    /// Fills a field with a claim of the caller's verified token. No client can set that field. Without the claim an
    /// optional field is missing, and a required one makes the answer 403.
    #[must_use]
    pub fn claim(mut self, name: &'static str, field: &'static str) -> Self {
        self.claims.push((name, field));
        self
    }

    /// Passes the exact request body, of any type, to a field: a `Vec<u8>`, or a `String` for UTF-8. The other fields then
    /// come from the query string. The route is not served over a socket.
    #[must_use]
    pub fn raw_body(mut self, field: &'static str) -> Self {
        self.raw_body = Some(field);
        self
    }

    /// Ignores a request body of any type, for third-party clients that send one.
    #[must_use]
    pub fn ignores_body(mut self) -> Self {
        self.ignores_body = true;
        self
    }

    /// Lets the caller's browser cache a reply.
    #[must_use]
    pub fn cached(mut self, max_age_seconds: u32) -> Self {
        self.max_age_seconds = Some(max_age_seconds);
        self
    }

    /// The tag of the target kind. An operation has none.
    pub fn kind(&self) -> Option<u16> {
        self.target.map(|it| it.0)
    }

    /// The names of the path parameters.
    pub fn parts(&self) -> impl Iterator<Item = &'static str> {
        self.path.split('/').filter_map(|part| part.strip_prefix('{')?.strip_suffix('}'))
    }

    /// The key of the entity that a request to a command or query leads to.
    pub fn key<K: FromStr>(&self, input: &RouteInput, cx: &RequestContext) -> Result<K, Problem> {
        let (name, text) = key_text(self, input, cx)?;
        text.parse().map_err(|_malformed| not_found(name, &text))
    }

    /// Runs its command, query or operation. A `GET` with an [outcome](Self::outcome) reads that instead.
    pub async fn run(&self, input: &RouteInput, cx: &RequestContext) -> Result<Reply, Problem> {
        cx.check_supported(self.is_new)?;
        let outcome = self.outcome.as_ref().filter(|_| self.method == Method::Get);
        outcome.map_or(self.start, |it| it.read)(self, input, cx)?.await
    }

    /// The outcome that the gateway reads once [`Route::run`] has begun the work. No `Idempotency-Key` stores it, so a
    /// repeat of the request gets the current one.
    pub fn later_outcome(&self) -> Option<&RouteOutcome> {
        self.outcome.as_ref().filter(|_| self.method != Method::Get)
    }
}

fn operate<'a, O: Operation>(
    input: &RouteInput,
    cx: &'a RequestContext,
    reply: fn(O::Reply) -> Reply,
) -> Result<RouteFuture<'a>, Problem> {
    let operation = fields::<O>(input, None)?;
    Ok(Box::pin(async move { operation.run(cx).await.map(reply) }))
}

fn reply_json<R: Data + Serialize, E: Refusal>(done: StepResponse) -> Result<Reply, Problem> {
    Ok(Reply::json(&reply::<R, E>(done)?))
}

fn parse<K: FromStr, F: DeserializeOwned>(
    route: &Route,
    input: &RouteInput,
    cx: &RequestContext,
) -> Result<(K, F), Problem> {
    let (name, text) = key_text(route, input, cx)?;
    let Ok(key) = text.parse() else { return Err(not_found(name, &text)) };
    Ok((key, fields(input, Some(name))?))
}

/// The name and the text of the entity's key in a request.
fn key_text(
    route: &Route,
    input: &RouteInput,
    cx: &RequestContext,
) -> Result<(&'static str, String), Problem> {
    Ok(match route.target.expect("the route leads to an entity").2 {
        Of::Caller => ("account", cx.account()?.to_string()),
        Of::Path(name) => (name, input.path.get(name).expect("declared in the path").clone()),
        Of::Only(key) => ("entity", key.to_owned()),
    })
}

fn not_found(name: &str, text: &str) -> Problem {
    NOT_FOUND.because(format!("There is no {name} called {text:?}."))
}

/// Deserializes the fields of a request. It is instantiated for every route: keep it small.
fn fields<F: DeserializeOwned>(input: &RouteInput, but: Option<&str>) -> Result<F, Problem> {
    serde_path_to_error::deserialize(&*merged(input, but)).map_err(invalid)
}

/// All fields, with the parts of the path among them, except the part `but`.
fn merged<'a>(input: &'a RouteInput, but: Option<&str>) -> Cow<'a, Map<String, Value>> {
    let mut fields = Cow::Borrowed(&input.fields);
    for (name, text) in input.path.iter().filter(|(name, _)| Some(&name[..]) != but) {
        fields.to_mut().insert(name.clone(), Value::String(text.clone()));
    }
    fields
}

#[expect(
    clippy::needless_pass_by_value,
    reason = "a closure would be instantiated for every route"
)]
fn invalid(error: serde_path_to_error::Error<serde_json::Error>) -> Problem {
    let (path, reason) = (error.path(), error.inner());
    let detail = match path.iter().next() {
        Some(_) => format!("The field {:?} does not fit: {reason}.", path.to_string()),
        None => format!("The input does not fit: {reason}."),
    };
    INVALID_INPUT.because(detail)
}

/// Reads a field of a `PATCH` so that `null` differs from a missing field. Use it with `#[serde(default, deserialize_with)]`.
pub fn present<'de, T: Deserialize<'de>, D: Deserializer<'de>>(
    from: D,
) -> Result<Option<T>, D::Error> {
    T::deserialize(from).map(Some)
}

/// Whether `access` admits the caller.
pub fn admits(access: Access, caller: &Caller) -> bool {
    match access {
        Access::Anyone => true,
        Access::Account => matches!(caller, Caller::Account(_)),
        Access::Operator => matches!(caller, Caller::Operator),
    }
}
