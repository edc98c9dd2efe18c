//! Keys that a part verifies, and that stand for an account on some routes of services.
//!
//! Only requests to routes come here. The client chooses the path of a request to a claim, so admission cannot go by paths.

use std::fmt;

use axum::http::HeaderMap;
use entity::{Caller, Problem};
use futures::future::BoxFuture;
use tokio::time::timeout_at;

use crate::Gateway;
use crate::admission::{Credentials, Entry, Target};
use crate::part::Mount;
use crate::problem::late;

type KeyVerifyFuture = BoxFuture<'static, Result<Caller, Problem>>;

type KeyVerifyFn = dyn Fn(&str, Target<'_>) -> Option<KeyVerifyFuture> + Send + Sync;

/// The verifier of one part.
pub(crate) struct AccountKeys(Box<KeyVerifyFn>);

impl Mount<'_> {
    /// Accepts the part's own keys as bearer tokens. `verify` returns `None` for other tokens, and for routes that the
    /// key does not allow.
    pub fn account_keys(
        &mut self,
        verify: impl Fn(&str, Target<'_>) -> Option<KeyVerifyFuture> + Send + Sync + 'static,
    ) {
        self.declarations.account_keys.push(AccountKeys(Box::new(verify)));
    }
}

impl Gateway {
    /// Finds the caller of a request to a route, and checks its access.
    pub(crate) async fn authorize_route(
        &self,
        entry: Entry<'_>,
        headers: &HeaderMap,
    ) -> Result<Caller, Problem> {
        if let Some(user) = &entry.visitor.acts_for {
            return Box::pin(self.delegator(entry, user)).await;
        }
        let token = entry.visitor.token.as_deref().unwrap_or_default();
        let verifying =
            self.declarations().account_keys.iter().find_map(|it| it.0(token, entry.target));
        let credentials = match verifying {
            Some(verifying) => {
                let caller = timeout_at(entry.arrival.deadline, verifying).await;
                Credentials::Key(token, caller.unwrap_or_else(|_| Err(late()))?)
            }
            None => Credentials::Headers(headers),
        };
        Ok(self.authorize(entry, credentials).await?.0)
    }
}

impl fmt::Debug for AccountKeys {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("AccountKeys(..)")
    }
}
