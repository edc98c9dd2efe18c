//! Delegation: an application's server acts for one of its users, with its own key and the header `Roost-User`.

use std::sync::Arc;

use axum::http::HeaderMap;
use base::accounts::api::ExternalId;
use base::accounts::external_users::USERS_SCOPE;
use entity::route::Access;
use entity::{Caller, Permission, Problem, ProblemClass, Route};

use crate::Gateway;
use crate::admission::Entry;
use crate::driver::Drive;
use crate::keys::{ApiKey, key_id, scope_missing};
use crate::middleware::Arrival;
use crate::problem::INVALID_INPUT;

const HEADER: &str = "roost-user";

const PERMISSION: Permission = Permission::of(USERS_SCOPE).sampled();

const UNSUPPORTED: ProblemClass = ProblemClass { status: 400, code: "acting_unsupported" };

impl Gateway {
    /// Finds the account for which a request to a route acts.
    pub(crate) async fn delegator(&self, entry: Entry<'_>, user: &str) -> Result<Caller, Problem> {
        self.delegate_key(entry).await?;
        if entry.access == Access::Operator || !self.authenticator.has_accounts {
            return Err(unsupported());
        }
        let invalid = |why: String| {
            INVALID_INPUT.because(format!("The header Roost-User does not fit: {why}."))
        };
        let user: ExternalId = user.parse().map_err(invalid)?;
        let Arrival { deadline, trace, .. } = entry.arrival;
        let drive =
            Drive { caller: Caller::Operator, key: None, deadline, trace, is_counted: false };
        self.driver.run(&drive, |cx| Ok(Caller::Account(user.admitted(cx)?.user.0))).await
    }

    /// Verifies that a request may act for users, and yields its key. The operator token is none.
    pub(crate) async fn delegate_key(
        &self,
        entry: Entry<'_>,
    ) -> Result<Option<Box<ApiKey>>, Problem> {
        let token = entry.visitor.token.as_deref().unwrap_or_default();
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

/// The text of the header. One that is repeated or no ASCII is empty, and so names no user.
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

/// The refusal of the header wherever the audit log would not see the request.
pub(crate) fn unsupported() -> Problem {
    UNSUPPORTED.because("Only JSON routes of users take the header Roost-User. Leave it out, or use a token of the user.")
}
