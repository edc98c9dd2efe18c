//! Sends a command or query to an entity, by their names.

use entity::inspection::{HIDDEN, redacted};
use entity::operation::Request;
use entity::registry::Outcome;
use entity::route::Access;
use entity::{Permission, Problem, ProblemClass};
use gateway::action::Invocation;
use gateway::keys::scope_missing;
use gateway::problem::{INTERNAL, INVALID_INPUT};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::access::{CALL, hidden, locate, unknown};
use super::redaction::{scrub, scrub_text, shows_messages};

pub(super) const COMMAND_UNKNOWN: ProblemClass =
    ProblemClass { status: 404, code: "command_unknown" };

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct CallEntity {
    /// The key of the entity.
    key: String,
    /// The name of a command or query.
    command: String,
    /// The command or query. One without fields needs none.
    input: Option<Value>,
}

/// The result of a call.
#[derive(JsonSchema, Serialize)]
pub(super) struct EntityReply {
    /// The reply of the entity, without credentials.
    reply: Value,
}

pub(super) async fn call(invocation: Invocation, call: CallEntity) -> Result<EntityReply, Problem> {
    let registry = invocation.request.gateway.client.node().registry().clone();
    let (family, to) = locate(&registry, &invocation, CALL, &call.key)?;
    let entries = || family.commands.iter().chain(&family.queries);
    let Some((index, entry)) = entries().enumerate().find(|(_, it)| it.name == call.command) else {
        let detail = unknown("command or query", &call.command, entries().map(|it| it.name));
        return Err(COMMAND_UNKNOWN.because(detail));
    };
    let callable = entry.callable.ok_or_else(|| hidden(family))?;
    check_routes(&invocation, family.tag, entry.name)?;
    let body = match &call.input {
        Some(input) => (callable.encode)(input),
        None => (callable.encode)(&Value::Null).or_else(|_| (callable.encode)(&json!({}))),
    };
    let body = body.map_err(|why| {
        INVALID_INPUT.because(format!("The input does not fit {}: {why}.", entry.name))
    })?;

    let (request, is_command) =
        (Request { to, tag: entry.tag, body }, index < family.commands.len());
    let outcome = invocation.pass.run(|cx| {
        let outcome =
            if is_command { cx.call_one(&|| request.clone()) } else { cx.ask_one(request.clone()) };
        outcome.cloned()
    });
    match outcome.await? {
        Outcome::Reply(bytes) => {
            let reply = scrub(redacted(callable.reply, &bytes));
            let is_shown = shows_messages(family) || reply.is_null();
            Ok(EntityReply { reply: if is_shown { reply } else { HIDDEN.into() } })
        }
        Outcome::Refusal(bytes) => {
            let unreadable =
                |error| INTERNAL.because(format!("The refusal cannot be read: {error}."));
            let mut problem = (entry.problem)(&bytes).map_err(unreadable)?;
            problem.detail =
                scrub_text(if shows_messages(family) { &problem.detail } else { HIDDEN });
            Err(problem)
        }
    }
}

/// A command that has a route for operators needs the scope of that route too.
fn check_routes(invocation: &Invocation, kind: u16, command: &str) -> Result<(), Problem> {
    let Some(key) = invocation.pass.key() else { return Ok(()) };
    let routes = invocation.request.gateway.endpoints.values().map(|it| &it.route);
    for route in routes.filter(|it| it.kind() == Some(kind) && it.name == command) {
        let needed =
            route.permission.or((route.access == Access::Operator).then_some(Permission::ALL));
        // A scope for a single resource does not count: there is no path to compare it with.
        if let Some(needed) = needed.map(|it| Permission { resource: None, ..it })
            && !needed.admits(&key.scopes, route.method.name(), None)
        {
            return Err(scope_missing(&needed));
        }
    }
    Ok(())
}
