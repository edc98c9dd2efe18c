//! Permissions that services and parts declare for their routes, and the known scopes.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::Arc;

use axum::http::HeaderMap;
use entity::permission::ALL;
use entity::{Caller, Permission, Problem};
use futures::future::BoxFuture;
use tokio::time::timeout_at;

use super::ApiKey;
use crate::Gateway;
use crate::admission::{AdmissionRequest, Credentials, LimitTarget};
use crate::endpoint::Endpoint;
use crate::openapi::OpenApiBuilder;
use crate::outline::scopes_of;
use crate::part::Mount;
use crate::problem::{SCOPE_MISSING, late};

/// Scopes with parameters, which a part interprets.
#[derive(Clone, Copy, Debug)]
pub struct ScopeForm {
    /// Its display form, such as `stores:STORE[:read]`.
    pub name: &'static str,
    pub fits: fn(&str) -> bool,
    /// Whether clients sign their requests. A signature does not say which scope it means, so a key has at most one
    /// such scope.
    pub signs: bool,
}

/// The permissions and scopes that services and parts have declared.
#[derive(Debug, Default)]
pub(crate) struct ScopeDeclarations {
    /// The permissions of parts by `operationId`, until all parts are open.
    of_parts: BTreeMap<&'static str, Permission>,
    /// The permissions by path and method.
    permissions: BTreeMap<String, BTreeMap<String, Permission>>,
    /// The operations that each scope allows. `all` lists only those that need it.
    pub(super) scopes: BTreeMap<&'static str, BTreeSet<String>>,
    pub(super) public: BTreeSet<&'static str>,
    pub(super) forms: Vec<ScopeForm>,
    pub(super) account_keys: Vec<AccountKeys>,
    /// The names of the adapters that take the header `Roost-Act-As`.
    pub(crate) delegable: BTreeSet<&'static str>,
}

impl Mount<'_> {
    /// Declares the permission of actions, pages and adapters, by their `operationId`. Others need all rights.
    pub fn permit(&mut self, permission: Permission, operations: &[&'static str]) {
        self.declarations.of_parts.extend(operations.iter().map(|it| (*it, permission)));
    }

    /// Declares the permission of the requests to a claim, which the `OpenAPI` document does not have.
    pub fn permit_path(&mut self, permission: Permission, method: &str, path: &str) {
        self.declarations.insert(permission, method, path);
    }

    /// Declares that keys with this scope are public, and so may have no other scope.
    pub fn public_scope(&mut self, scope: &'static str) {
        self.declarations.public.insert(scope);
    }

    /// Declares scopes with parameters.
    pub fn scope_form(&mut self, form: ScopeForm) {
        self.declarations.forms.push(form);
    }
}

impl ScopeDeclarations {
    /// Finds method and path of each permission, once all parts are open.
    ///
    /// # Panics
    ///
    /// When a part has named an operation that is not described: a programming error, which shows at every start.
    pub(crate) fn complete(
        &mut self,
        endpoints: &BTreeMap<String, Arc<Endpoint>>,
        description: &mut OpenApiBuilder,
    ) {
        for (name, endpoint) in endpoints {
            if let Some(permission) = endpoint.route.permission {
                self.add(permission, name, endpoint.route.method.name(), endpoint.route.path);
            }
        }
        for (path, method, outline) in description.operations() {
            outline.permission = self.of_parts.remove(outline.name.as_str());
            if let Some(permission) = outline.permission {
                self.add(permission, &outline.name, method, path);
            }
        }
        assert!(self.of_parts.is_empty(), "no such operations: {:?}", self.of_parts.keys());
    }

    /// The permission that is declared for a request.
    pub(crate) fn permission(&self, target: LimitTarget<'_>) -> Option<Permission> {
        let path = target.path.strip_suffix('/').unwrap_or(target.path).replace("{*", "{");
        self.permissions.get(&path)?.get(target.method).copied()
    }

    fn add(&mut self, permission: Permission, name: &str, method: &str, path: &str) {
        for scope in scopes_of(&permission, method) {
            self.scopes.entry(scope).or_default().insert(name.to_owned());
        }
        self.insert(permission, method, path);
    }

    fn insert(&mut self, permission: Permission, method: &str, path: &str) {
        self.permissions.entry(path.to_owned()).or_default().insert(method.to_owned(), permission);
    }
}

/// Checks a key's permission for a request, once the resource is known.
pub(crate) fn check_key(
    key: &ApiKey,
    permission: &Permission,
    method: &str,
    resource: Option<&str>,
) -> Result<(), Problem> {
    if !permission.admits(&key.scopes, method, resource) {
        return Err(scope_missing(permission));
    }
    Ok(())
}

/// The refusal of a key that lacks a permission.
pub fn scope_missing(permission: &Permission) -> Problem {
    let scope = permission.scope.unwrap_or(ALL);
    let or = permission.resource.map(|it| format!(" or `{scope}:{}`", it.to_uppercase()));
    let readers = permission.readers.iter().map(|it| format!(", or `{it}` to read"));
    let or: String = or.into_iter().chain(readers.take(1)).collect();
    SCOPE_MISSING.because(format!("This request needs a key with the scope `{scope}`{or}."))
}

// Keys that a part verifies, and that stand for an account on some routes of services.
//
// Only requests to routes come here. The client chooses the path of a request to a claim, so admission cannot go by paths.

type KeyVerifyFuture = BoxFuture<'static, Result<Caller, Problem>>;

type KeyVerifyFn = dyn Fn(&str, LimitTarget<'_>) -> Option<KeyVerifyFuture> + Send + Sync;

/// The verifier of one part.
pub(crate) struct AccountKeys(Box<KeyVerifyFn>);

impl Mount<'_> {
    /// Accepts the part's own keys as bearer tokens. `verify` returns `None` for other tokens, and for routes that the
    /// key does not allow.
    pub fn account_keys(
        &mut self,
        verify: impl Fn(&str, LimitTarget<'_>) -> Option<KeyVerifyFuture> + Send + Sync + 'static,
    ) {
        self.declarations.account_keys.push(AccountKeys(Box::new(verify)));
    }
}

impl Gateway {
    /// Finds the caller of a request to a route, and checks its access.
    pub(crate) async fn authorize_route(
        &self,
        entry: AdmissionRequest<'_>,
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
