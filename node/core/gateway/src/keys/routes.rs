//! Routes of the keyring. They are here, and not in its service, because they need the declarations of all parts.

use std::collections::BTreeSet;

use axum::response::Response;
use base::api_keys::api::{ApiKey, CreateKey, DeleteApiKey, KeyringError, KeyringId};
use base::page::PageLimit;
use entity::Method::{Delete, Get, Post};
use entity::permission::ALL;
use entity::route::Access;
use entity::{Id, Permission, Problem, ProblemClass, Refusal, Time};
use schemars::JsonSchema;
use serde::Serialize;
use serde_json::json;

use super::ScopeDeclarations;
use super::listing::{KeyKind, KeyPage, ListedKey, page};
use crate::action::{Action, Invocation, Nothing};
use crate::adapter::AdapterRequest;
use crate::admission::Pass;
use crate::audit::OPERATOR_TOKEN;
use crate::page::Page;
use crate::paging::{PageSelection, own_parameters};
use crate::part::Mount;
use crate::problem::{DUPLICATE_PARAMETER, INVALID_INPUT, MALFORMED_QUERY, NOT_FOUND, TIMEOUT};

const KEYS: &str = "/v2/operator/keys";

const KEY_UNKNOWN: ProblemClass = ProblemClass { status: 404, code: "key_unknown" };
const OUTLIVES: ProblemClass = ProblemClass { status: 403, code: "key_outlives_creator" };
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
    node.add_action(&action("RevokeKey", Delete, path, summary, &[KEY_UNKNOWN]), bytes_max, revoke);
    let (path, summary) = ("/v2/operator/whoami", "Shows the key of the request.");
    node.add_action(&action("ReadOwnKey", Get, path, summary, &[]), bytes_max, |it, Nothing {}| {
        std::future::ready(Ok(own_key(it.pass.key().cloned())))
    });
    add_lists(node);

    let changes = Permission::ALL.naming(&["key/id", "name", "scopes", "expires_at"]);
    node.permit(changes.read_only(), &["CreateKey", "ListKeyring", "RevokeKey"]);
    node.permit(Permission::ANY_KEY, &["ListScopes", "ReadOwnKey"]);
}

fn add_lists(node: &mut Mount<'_>) {
    let key_list = Page {
        access: Access::Operator,
        schema: node.description.schema::<KeyPage>(),
        problems: &[DUPLICATE_PARAMETER, INVALID_INPUT, MALFORMED_QUERY, NOT_FOUND, TIMEOUT],
        ..Page::json("ListKeyring", KEYS, "Lists the keys, but not those that users create.")
    };
    node.add_page(&key_list, |request, pass| list(request, pass.expect("it is for operators")));
    for (.., operation) in node.description.operations() {
        if operation["operationId"] == key_list.name {
            operation["parameters"] = own_parameters();
        }
    }

    let items = node.description.schema::<Vec<ScopeView>>();
    let scope_list = Page {
        access: Access::Operator,
        schema: json!({ "type": "object", "required": ["items"], "properties": { "items": items } }),
        problems: &[NOT_FOUND, TIMEOUT],
        list: Some("items"),
        ..Page::json("ListScopes", "/v2/operator/scopes", "Lists the scopes that a key can have.")
    };
    node.page(&scope_list, async |request: AdapterRequest| {
        let scopes = scopes(request.gateway.declarations());
        Ok(Response::new(json!({ "items": scopes }).to_string().into()))
    });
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

    let creator = pass.key().map(|it| it.id);
    let (key, secret, creator) = pass.run(|cx| create.run(creator, signs, cx)).await?;
    Ok(CreatedKey { key: ListedKey::of(KeyKind::Keyring, key, creator), secret })
}

async fn revoke(invocation: Invocation, _: Nothing) -> Result<ListedKey, Problem> {
    let Invocation { request: AdapterRequest { gateway, .. }, pass, parameter, .. } = invocation;
    let unknown = || KEY_UNKNOWN.because("No key has this id. `roost keys list` lists them.");
    let id = parameter.parse().ok().ok_or_else(unknown)?;
    let start = (id, PageLimit::try_from(1).expect("a page may have one item"));
    let find = || async {
        let mut keys = page(&pass, gateway.keys(), start, Vec::new()).await?.items;
        Ok::<_, Problem>(keys.pop().filter(|it| it.id == id))
    };
    let mut key = find().await?;
    if key.is_none()
        && let Some(old) = gateway.keys().old.get()
    {
        let removed = old.remove(id).await.map_err(|it| it.problem())?;
        // It may have been moved meanwhile.
        key = find().await?.or(removed.map(ListedKey::old));
    }
    // Last, and also for an unknown key: a move that has read it earlier must not bring it back.
    pass.run(|cx| Ok(cx.call(&KeyringId::ONLY, &DeleteApiKey { id })??)).await?;
    // This node refuses the very next request, without waiting for the stream.
    gateway.keys().reload().await;
    key.ok_or_else(unknown)
}

async fn list(request: AdapterRequest, pass: Pass) -> Result<Response, Problem> {
    let AdapterRequest { gateway, head, .. } = request;
    let PageSelection { limit, cursor } =
        PageSelection::in_query(head.uri.query().unwrap_or_default())?;
    let (from, limit) = (cursor.unwrap_or(Id::MIN), limit.unwrap_or(PageLimit::MAX));
    // These come first, so that a key that is being moved is in one of the two answers.
    let outside = match gateway.keys().old.get() {
        Some(old) => old.list(from, limit.items() + 1).await.map_err(|it| it.problem())?,
        None => Vec::new(),
    };
    let keys = page(&pass, gateway.keys(), (from, limit), outside).await?;
    Ok(Response::new(json!(keys).to_string().into()))
}

fn own_key(key: Option<ApiKey>) -> OwnKey {
    let Some(ApiKey { id, name, scopes, expires_at }) = key else {
        let (name, scopes) = (OPERATOR_TOKEN.to_owned(), vec![ALL.to_owned()]);
        return OwnKey { id: None, name, scopes, expires_at: None };
    };
    OwnKey { id: Some(id), name, scopes, expires_at }
}

fn scopes(declared: &ScopeDeclarations) -> Vec<ScopeView> {
    let forms = declared.forms.iter().map(|it| (it.name, BTreeSet::new()));
    let all = declared.scopes.clone().into_iter().chain(forms);
    all.map(|(name, operations)| ScopeView { name, operations }).collect()
}
