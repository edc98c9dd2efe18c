//! Routes of the keyring. They are here, and not in its service, because they need the declarations of all parts.

use std::collections::BTreeSet;

use axum::response::Response;
use base::api_keys::api::{ApiKey, CreateKey, DeleteApiKey, KeyringError, KeyringId};
use entity::Method::{Delete, Get, Post};
use entity::permission::ALL;
use entity::route::Access;
use entity::{Id, Permission, Problem, ProblemClass, Refusal, Time};
use schemars::JsonSchema;
use serde::Serialize;
use serde_json::json;

use super::listing::of_keyring;
use super::scopes::OUTLIVES;
use super::{Declarations, KeyKind, ListedKey, NOT_REVOCABLE};
use crate::action::{Action, Invocation, Nothing};
use crate::adapter::AdapterRequest;
use crate::admission::Pass;
use crate::audit::OPERATOR_TOKEN;
use crate::page::Page;
use crate::part::Mount;
use crate::problem::{INVALID_INPUT, NOT_FOUND, TIMEOUT};

const KEYS: &str = "/v2/operator/keys";

const KEY_UNKNOWN: ProblemClass = ProblemClass { status: 404, code: "key_unknown" };
const SCOPE_UNKNOWN: ProblemClass = ProblemClass { status: 422, code: "scope_unknown" };

/// A new key.
#[derive(JsonSchema, Serialize)]
struct CreatedKey {
    key: ListedKey,
    /// It is never shown again.
    secret: String,
}

/// The credentials of the request.
#[derive(JsonSchema, Serialize)]
struct OwnKey {
    /// None for the operator token.
    id: Option<Id>,
    name: String,
    scopes: Vec<String>,
    expires_at: Option<Time>,
}

/// A scope, or a form of scopes with its parameters in capitals.
#[derive(JsonSchema, Serialize)]
struct ScopeView {
    name: &'static str,
    /// The `operationId` of each route that names it.
    operations: BTreeSet<String>,
}

pub(super) fn add(node: &mut Mount<'_>) {
    let bytes_max = node.gateway.body_bytes_max;
    let action =
        |name, method, path, summary, problems| Action { name, method, path, summary, problems };
    let problems = [KeyringError::PROBLEMS, &[OUTLIVES, SCOPE_UNKNOWN]].concat();
    let summary = "Creates a key. Its secret is shown only in this reply, and in a repeat with the same `Idempotency-Key`.";
    node.add_action(&action("CreateKey", Post, KEYS, summary, &problems[..]), bytes_max, create);
    let (path, summary) = (
        "/v2/operator/keys/{id}",
        "Revokes a key, and the keys that it has created: nodes refuse them within a second.",
    );
    node.add_action(
        &action("RevokeKey", Delete, path, summary, &[KEY_UNKNOWN, NOT_REVOCABLE]),
        bytes_max,
        revoke,
    );
    let (path, summary) = ("/v2/operator/whoami", "Shows the key of the request.");
    node.add_action(&action("ReadOwnKey", Get, path, summary, &[]), bytes_max, |it, Nothing {}| {
        std::future::ready(Ok(own_key(it.pass.key().cloned())))
    });

    let page = Page::json(
        "ListKeyring",
        KEYS,
        "Lists the keys of all kinds, but not those that users create.",
    );
    let page = list_page::<ListedKey>(node, &page);
    node.add_page(&page, |request, pass| list(request, pass.expect("it is for operators")));
    let page =
        Page::json("ListScopes", "/v2/operator/scopes", "Lists the scopes that a key can have.");
    let page = list_page::<ScopeView>(node, &page);
    node.page(&page, async |request: AdapterRequest| {
        let scopes = scopes(request.gateway.declarations());
        Ok(Response::new(json!({ "items": scopes }).to_string().into()))
    });

    let changes = Permission::ALL.naming(&["key/id", "name", "scopes", "expires_at"]);
    node.permit(changes.read_only(), &["CreateKey", "ListKeyring", "RevokeKey"]);
    node.permit(Permission::ANY_KEY, &["ListScopes", "ReadOwnKey"]);
}

fn list_page<T: JsonSchema>(node: &mut Mount<'_>, page: &Page) -> Page {
    let items = node.description.schema::<Vec<T>>();
    let schema =
        json!({ "type": "object", "required": ["items"], "properties": { "items": items } });
    Page {
        access: Access::Operator,
        schema,
        problems: &[NOT_FOUND, TIMEOUT],
        list: Some("items"),
        ..*page
    }
}

async fn create(invocation: Invocation, create: CreateKey) -> Result<CreatedKey, Problem> {
    let Invocation { request: AdapterRequest { gateway, .. }, pass, .. } = invocation;
    let declared = gateway.declarations();
    let form = |scope: &str| declared.forms.iter().find(|it| (it.fits)(scope));
    let signs = |scope: &str| form(scope).is_some_and(|it| it.signs);
    let is_known = |scope: &str| declared.scopes.contains_key(scope) || form(scope).is_some();
    if let Some(scope) = create.scopes.iter().find(|it| !is_known(it)) {
        let known = scopes(declared).iter().map(|it| it.name).collect::<Vec<_>>().join(", ");
        return Err(SCOPE_UNKNOWN.because(format!("There is no scope {scope:?}. Scopes: {known}.")));
    }
    if let Some(second) = create.scopes.iter().filter(|it| signs(it)).nth(1) {
        let detail =
            format!("A key signs requests for one scope only. Create another key for {second:?}.");
        return Err(INVALID_INPUT.because(detail));
    }
    let public = create.scopes.iter().find(|it| declared.public.contains(it.as_str()));
    if let Some(scope) = public.filter(|scope| create.scopes.iter().any(|it| it != *scope)) {
        let detail = format!("Web pages show a key for `{scope}`, so it can have no other scope.");
        return Err(INVALID_INPUT.because(detail));
    }
    if let Some(end) = pass.key().and_then(|it| it.expires_at)
        && create.expires_at.is_none_or(|it| it > end)
    {
        return Err(OUTLIVES
            .because(format!("Your key expires at {end}. Let the new one expire by then, or create it with the operator token.")));
    }

    let is_finalized = gateway.client.router().roster().release().is_finalized();
    let created_by = pass.key().filter(|_| is_finalized).map(|it| it.id);
    let (key, secret) = pass.run(|cx| create.run(created_by, signs, cx)).await?;
    Ok(CreatedKey { key: ListedKey { created_by, ..ListedKey::of(KeyKind::Keyring, key) }, secret })
}

async fn revoke(invocation: Invocation, _: Nothing) -> Result<ListedKey, Problem> {
    let Invocation { request: AdapterRequest { gateway, .. }, pass, parameter, .. } = invocation;
    let unknown = || KEY_UNKNOWN.because("No key has this id. `roost keys list` lists them.");
    let id = parameter.parse().ok().ok_or_else(unknown)?;
    if let Some(key) = of_keyring(&pass, gateway.keys(), Some(id)).await?.pop() {
        pass.run(|cx| Ok(cx.call(&KeyringId::ONLY, &DeleteApiKey { id })??)).await?;
        // This node refuses the very next request, without waiting for the stream.
        gateway.keys().reload().await;
        return Ok(key);
    }
    for source in &gateway.declarations().sources {
        let keys = pass.run(|cx| source.list(cx)).await?;
        if let Some(key) = keys.into_iter().find(|it| it.id == id) {
            pass.run(|cx| source.revoke(&key, cx)).await?;
            return Ok(key);
        }
    }
    Err(unknown())
}

async fn list(request: AdapterRequest, pass: Pass) -> Result<Response, Problem> {
    let mut keys = of_keyring(&pass, request.gateway.keys(), None).await?;
    for source in &request.gateway.declarations().sources {
        keys.extend(pass.run(|cx| source.list(cx)).await?);
    }
    Ok(Response::new(json!({ "items": keys }).to_string().into()))
}

fn own_key(key: Option<ApiKey>) -> OwnKey {
    let Some(ApiKey { id, name, scopes, expires_at }) = key else {
        let (name, scopes) = (OPERATOR_TOKEN.to_owned(), vec![ALL.to_owned()]);
        return OwnKey { id: None, name, scopes, expires_at: None };
    };
    OwnKey { id: Some(id), name, scopes, expires_at }
}

fn scopes(declared: &Declarations) -> Vec<ScopeView> {
    let forms = declared.forms.iter().map(|it| (it.name, BTreeSet::new()));
    let all = declared.scopes.clone().into_iter().chain(forms);
    all.map(|(name, operations)| ScopeView { name, operations }).collect()
}
