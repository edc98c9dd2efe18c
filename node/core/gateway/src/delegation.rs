//! Delegation: an application's server acts for one of its users, with its own key and the header `Roost-Act-As`.
//! The operator reads as an account to export it.

use std::sync::Arc;

use axum::body::Body;
use axum::http::HeaderMap;
use axum::response::Response;
use base::accounts::api::{
    AdmissionError, ExternalId, FindOwner, FindOwnerError, HandleName, ProfileError,
};
use base::accounts::external::USERS_SCOPE;
use entity::route::{Access, RouteInput};
use entity::{Caller, Permission, Problem, ProblemClass, Refusal, Route};
use serde_json::json;

use crate::Gateway;
use crate::adapter::{Adapter, AdapterHandler, AdapterRequest};
use crate::admission::{AdmissionRequest, Credentials, Pass};
use crate::audit::AuditActor;
use crate::driver::RequestScope;
use crate::keys::{ApiKey, key_id, scope_missing};
use crate::middleware::RequestArrival;
use crate::outline::Outline;
use crate::part::Mount;
use crate::problem::{INVALID_INPUT, SCOPE_MISSING, UNAUTHENTICATED};

pub(crate) const HEADER: &str = "roost-act-as";

const PERMISSION: Permission = Permission::of(USERS_SCOPE).auditing_access();

const UNSUPPORTED: ProblemClass = ProblemClass { status: 400, code: "acting_unsupported" };

/// The account for which a request to an adapter acts.
#[derive(Clone, Debug)]
pub(crate) struct DelegatedAccount(pub(crate) Caller);

impl Mount<'_> {
    /// Lets servers use these adapters for their users. Describe the adapters first.
    pub fn allow_delegation(&mut self, adapters: &[Adapter]) {
        self.declarations.delegable.extend(adapters.iter().map(|it| it.name));
        for (path, method, outline) in self.description.operations() {
            outline.is_delegable |=
                method != "OPTIONS" && adapters.iter().any(|it| it.path == path);
        }
    }
}

impl Gateway {
    /// Finds the account for which a request to a route acts.
    pub(crate) async fn delegator(
        &self,
        entry: AdmissionRequest<'_>,
        user: &str,
    ) -> Result<Caller, Problem> {
        self.delegate_key(entry).await?;
        if entry.access == Access::Operator || !self.authenticator.has_accounts {
            return Err(unsupported());
        }
        let invalid = |why: String| {
            INVALID_INPUT.because(format!("The header Roost-Act-As does not fit: {why}."))
        };
        let user: ExternalId = user.parse().map_err(invalid)?;
        let RequestArrival { deadline, trace, .. } = entry.arrival;
        let request_scope = RequestScope {
            caller: Caller::Operator,
            key: None,
            deadline,
            trace,
            is_counted: false,
        };
        self.driver
            .run(&request_scope, async |cx| Ok(Caller::Account(user.admitted(&cx).await?.user.0)))
            .await
    }

    /// Verifies that a request may act for users, and returns its key, or `None` for the operator token.
    pub(crate) async fn delegate_key(
        &self,
        entry: AdmissionRequest<'_>,
    ) -> Result<Option<Box<ApiKey>>, Problem> {
        let token = entry.visitor.token.as_deref().unwrap_or_default();
        if token.is_empty() && entry.access == Access::Account {
            return Err(UNAUTHENTICATED.because("Roost-Act-As needs a key with the scope `users`."));
        }
        if self.authenticator.operator.is(token) {
            return Ok(None);
        }
        if key_id(token).is_some() {
            let key = self.keys().verify(token).await?;
            if PERMISSION.admits(&key.scopes, entry.target.method, None) {
                return Ok(Some(Box::new(key)));
            }
        }
        Err(scope_missing(&PERMISSION))
    }
}

impl AdapterRequest {
    /// Admits the operator as the account of `/v2/operator/accounts/{handle}`, whatever its status, and records that in
    /// the audit log. It is only for adapters that change nothing.
    ///
    /// # Errors
    ///
    /// As [`Gateway::enter`]; 404 for an unknown handle; 503 if the request cannot be recorded.
    pub async fn enter_for_export(&self, adapter: Adapter) -> Result<Pass, Problem> {
        let mut pass =
            self.enter(Access::Operator, Credentials::Headers(&self.head.headers)).await?;
        let handle = self.head.uri.path().split('/').nth(4).unwrap_or_default();
        let input = RouteInput {
            path: [("handle".to_owned(), handle.to_owned())].into(),
            ..RouteInput::default()
        };
        let route = (adapter.name, adapter.path);
        let recording =
            self.gateway.recorder.begin(pass.author(), route, Permission::ALL, &input).await?;
        let found = pass
            .run_anew(async |cx| {
                let handle = handle.parse::<HandleName>().or(Err(FindOwnerError::Unknown))?;
                Ok(cx.ask(&handle, &FindOwner {}).await?.user)
            })
            .await;
        if let Some(recording) = recording {
            recording.end(found.as_ref().map(|_| "null")).await;
        }
        pass.request_scope.caller = Caller::Account(found?.0);
        pass.renew_deadline();
        Ok(pass)
    }
}

/// Serves a request to an adapter on behalf of a user, and records that in the audit log.
pub(crate) async fn adapt(
    name: &'static str,
    handler: &AdapterHandler,
    mut request: AdapterRequest,
    body: Body,
) -> Result<Response, Problem> {
    let (gateway, input, head) =
        (Arc::clone(&request.gateway), RouteInput::default(), &request.head);
    let entry = AdmissionRequest::of(&head.method, &head.uri, &head.extensions, Access::Account);
    let (acts_for, address) = (entry.visitor.acts_for.as_deref(), entry.visitor.address);
    let caller = gateway.delegator(entry, acts_for.unwrap_or_default()).await?;
    let key = gateway.delegate_key(entry).await?;
    let author = AuditActor { key: key.as_deref(), acts_for, address, trace: entry.arrival.trace };
    let recording = if head.method.is_safe() {
        gateway.recorder.begin_read(author, (name, ""), PERMISSION, &input).await?
    } else {
        gateway.recorder.begin(author, (name, ""), PERMISSION, &input).await?
    };

    request.head.extensions.insert(DelegatedAccount(caller));
    let result = handler(request, body).await;
    if let Some(recording) = recording {
        let problem =
            result.as_ref().map_or_else(Some, |it| it.extensions().get::<Problem>()).cloned();
        recording.end(problem.as_ref().map_or(Ok("null"), Err)).await;
    }
    result
}

/// Adds the header and its problems to an outline.
pub(crate) fn describe(outline: &mut Outline) {
    outline.parameters.push(json!({
        "name": "Roost-Act-As",
        "in": "header",
        "required": false,
        "description": "The external id of the user for whom a server acts. The token is then a key with the scope `users`.",
        "schema": { "type": "string" },
    }));
    let own = [INVALID_INPUT, SCOPE_MISSING];
    outline.problems.extend([&own, ProfileError::PROBLEMS, AdmissionError::PROBLEMS].concat());
}

/// The value of the header. A repeated or non-ASCII header becomes an empty string, which names no user.
pub(crate) fn named_user(headers: &HeaderMap) -> Option<Arc<str>> {
    let mut given = headers.get_all(HEADER).iter();
    let first = given.next()?.to_str().ok();
    Some(first.filter(|_| given.next().is_none()).unwrap_or_default().into())
}

/// How the audit log records a route of users, whose path may hold a secret.
pub(crate) fn audited(route: &Route) -> Permission {
    let has_secret = route.parts().any(|it| ["code", "invitation", "share", "token"].contains(&it));
    Permission { hides_path: has_secret || route.access == Access::Anyone, ..PERMISSION }
}

/// Refuses the header wherever the audit log would not see the request.
pub(crate) fn unsupported() -> Problem {
    UNSUPPORTED.because("Only the JSON routes and uploads of users take the header Roost-Act-As. Leave it out, or use a token of the user.")
}
