//! Routes of the keyring, and the part that mounts them and runs the tasks of the keyring and the audit log. The routes
//! are not in the keyring's service because they need the declarations of all parts.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use axum::response::Response;
use base::api_keys::api::{
    ApiKey, CAPTURE_SCOPE, ClientKeyRecord, CreateKey, DeleteApiKey, KeyringError, KeyringId,
    ListApiKeys, ListClientKeys, ReadKeyUses, ReadScopedKeys,
};
use base::page::PageLimit;
use config::{Config, SettingError};
use entity::Method::{Delete, Get, Post};
use entity::permission::ALL;
use entity::route::Access;
use entity::{Id, Permission, Problem, ProblemClass, Refusal, RequestContext, Time};
use schemars::JsonSchema;
use serde::Serialize;
use serde_json::json;

use super::{KeyCache, ScopeDeclarations};
use crate::action::{ActionInvocation, ActionSpec, EmptyBody};
use crate::adapter::AdapterRequest;
use crate::admission::Pass;
use crate::audit::OPERATOR_TOKEN;
use crate::page::PageSpec;
use crate::paging::{PageSelection, own_parameters};
use crate::part::{Mount, OpenError, Part};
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
    let action = |name, method, path, summary, problems| ActionSpec {
        name,
        method,
        path,
        summary,
        problems,
    };
    let problems = [KeyringError::PROBLEMS, &[OUTLIVES, SCOPE_UNKNOWN]].concat();
    let summary = "Creates a key. Its secret is shown only in this reply, and in a repeat with the same `Idempotency-Key`.";
    node.add_action(&action("CreateKey", Post, KEYS, summary, &problems[..]), bytes_max, create);
    let (path, summary) = (
        "/v2/operator/keys/{id}",
        "Revokes a key, and the keys that it has created: nodes refuse them within a second.",
    );
    node.add_action(&action("RevokeKey", Delete, path, summary, &[KEY_UNKNOWN]), bytes_max, revoke);
    let (path, summary) = ("/v2/operator/whoami", "Shows the key of the request.");
    node.add_action(
        &action("ReadOwnKey", Get, path, summary, &[]),
        bytes_max,
        |it, EmptyBody {}| std::future::ready(Ok(own_key(it.pass.key().cloned()))),
    );
    add_lists(node);

    let changes = Permission::ALL.naming(&["key/id", "name", "scopes", "expires_at"]);
    node.permit(changes.read_only(), &["CreateKey", "ListKeyring", "RevokeKey"]);
    node.permit(Permission::ANY_KEY, &["ListScopes", "ReadOwnKey"]);
}

fn add_lists(node: &mut Mount<'_>) {
    let key_list = PageSpec {
        access: Access::Operator,
        schema: node.description.schema::<KeyPage>(),
        problems: &[DUPLICATE_PARAMETER, INVALID_INPUT, MALFORMED_QUERY, NOT_FOUND, TIMEOUT],
        ..PageSpec::json("ListKeyring", KEYS, "Lists the keys, but not those that users create.")
    };
    node.add_page(&key_list, |request, pass| list(request, pass.expect("it is for operators")));
    key_list.outline(own_parameters()).add(&mut node.description, "get", KEYS);

    let items = node.description.schema::<Vec<ScopeView>>();
    let scope_list = PageSpec {
        access: Access::Operator,
        schema: json!({ "type": "object", "required": ["items"], "properties": { "items": items } }),
        problems: &[NOT_FOUND, TIMEOUT],
        list: Some("items"),
        ..PageSpec::json(
            "ListScopes",
            "/v2/operator/scopes",
            "Lists the scopes that a key can have.",
        )
    };
    node.page(&scope_list, async |request: AdapterRequest| {
        let scopes = scopes(request.gateway.declarations());
        Ok(Response::new(json!({ "items": scopes }).to_string().into()))
    });
}

async fn create(invocation: ActionInvocation, create: CreateKey) -> Result<CreatedKey, Problem> {
    let ActionInvocation { request: AdapterRequest { gateway, .. }, pass, .. } = invocation;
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
    let (key, secret, creator) = pass.run(async |cx| create.run(creator, signs, &cx).await).await?;
    Ok(CreatedKey { key: ListedKey::of(KeyKind::Keyring, key, creator), secret })
}

async fn revoke(invocation: ActionInvocation, _: EmptyBody) -> Result<ListedKey, Problem> {
    let ActionInvocation { request: AdapterRequest { gateway, .. }, pass, parameter, .. } =
        invocation;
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
        let removed = old.remove(id).await?;
        // It may have been moved meanwhile.
        key = find().await?.or(removed.map(ListedKey::old));
    }
    // Last, and also for an unknown key: a move that has read it earlier must not bring it back.
    pass.run(async |cx| cx.call(&KeyringId::ONLY, &DeleteApiKey { id }).await).await?;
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
        Some(old) => old.list(from, limit.items() + 1).await?,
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

/// A page of keys.
#[derive(JsonSchema, Serialize)]
pub(super) struct KeyPage {
    /// At most 100.
    pub(super) items: Vec<ListedKey>,
    /// Where to go on (`cursor`), when there are more.
    next: Option<Id>,
}

/// A key without its secret.
#[derive(Clone, Debug, JsonSchema, Serialize)]
pub(super) struct ListedKey {
    /// Names the key.
    pub(super) id: Id,
    /// Names its holder.
    name: String,
    /// Its permissions.
    scopes: Vec<String>,
    /// How it was created.
    kind: KeyKind,
    /// When it was created, if that is known.
    created_at: Option<Time>,
    /// The key that has created it, and with which it is revoked.
    created_by: Option<Id>,
    /// When it expires.
    expires_at: Option<Time>,
    /// When it was last used.
    last_used_at: Option<Time>,
}

/// How a key was created. New keys have the kind `keyring`.
#[derive(Clone, Copy, Debug, JsonSchema, Serialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum KeyKind {
    /// By `CreateKey`.
    Keyring,
    /// As a plain API key.
    ApiKey,
    /// As a key of one store.
    StoreKey,
    /// In the settings of the warehouse.
    CaptureKey,
}

impl ListedKey {
    pub(super) fn of(kind: KeyKind, key: ApiKey, created_by: Option<Id>) -> Self {
        let ApiKey { id, name, scopes, expires_at } = key;
        let created_at = Some(id.time()).filter(|it| *it != Time(0));
        Self { id, name, scopes, kind, created_at, created_by, expires_at, last_used_at: None }
    }

    /// A key that a store or the warehouse has made.
    pub(super) fn old(key: ApiKey) -> Self {
        let kind =
            if key.has_scope(CAPTURE_SCOPE) { KeyKind::CaptureKey } else { KeyKind::StoreKey };
        Self::of(kind, key, None)
    }
}

/// The page that begins at an id, of the keyring's keys and those `outside` it.
pub(super) async fn page(
    pass: &Pass,
    cache: &KeyCache,
    (from, limit): (Id, PageLimit),
    outside: Vec<ApiKey>,
) -> Result<KeyPage, Problem> {
    let (inside, next_plain) = pass.run(async |cx| of_keyring(from, limit, &cx).await).await?;
    let all = outside.into_iter().map(ListedKey::old).chain(inside);
    let all: BTreeMap<_, _> = all.map(|it| (it.id, it)).collect();
    let next = all.keys().nth(limit.items()).copied().into_iter().chain(next_plain).min();
    let mut items: Vec<_> = all.into_values().take(limit.items()).collect();

    let read = ReadKeyUses { ids: items.iter().map(|it| it.id).collect() };
    let uses = pass.run(async |cx| Ok(cx.ask(&KeyringId::ONLY, &read).await?.uses)).await?;
    let uses: BTreeMap<_, _> = uses.into_iter().collect();
    for key in &mut items {
        let unreported = cache.uses.with(|it| it.get(&key.id).copied());
        key.last_used_at = uses.get(&key.id).copied().max(unreported);
    }
    Ok(KeyPage { items, next })
}

/// The first keys of each table, and the id of the first plain API key that is not among them.
async fn of_keyring(
    from: Id,
    limit: PageLimit,
    cx: &RequestContext,
) -> Result<(Vec<ListedKey>, Option<Id>), Problem> {
    let (keyring, list) = (&KeyringId::ONLY, ListApiKeys { limit, cursor: Some(from) });
    let scoped = cx.ask(keyring, &ReadScopedKeys { known: None }).await?.keys;
    let plain = cx.ask(keyring, &list).await?;
    let list = ListClientKeys(list);
    let clients = cx.if_supported(cx.ask(keyring, &list)).await?.unwrap_or_default();

    let creators: BTreeMap<_, _> = clients.creators.into_iter().collect();
    let scoped = scoped.into_iter().filter(|it| it.key.id >= from).map(|it| {
        let creator = creators.get(&it.key.id).copied();
        ListedKey::of(KeyKind::Keyring, it.key, creator)
    });
    let client = |ClientKeyRecord { key, creator, is_adopted, .. }| {
        if is_adopted { ListedKey::old(key) } else { ListedKey::of(KeyKind::Keyring, key, creator) }
    };
    let of_plain = |key: ApiKey| ListedKey::of(KeyKind::ApiKey, key.into_scoped(), None);
    let keys = scoped.chain(clients.keys.into_iter().map(client));
    Ok((keys.chain(plain.api_keys.into_iter().map(of_plain)).collect(), plain.next))
}

/// The keyring and the audit log on a node.
#[derive(Debug)]
pub struct ApiKeysPart;

impl Part for ApiKeysPart {
    fn read(_: &Config) -> Result<Self, SettingError> {
        Ok(Self)
    }

    fn open(self, node: &mut Mount<'_>) -> Result<(), OpenError> {
        add(node);
        let (gateway, path) = (&node.gateway, node.config.data.join("keyring.bin"));
        let (keys, offload) = (gateway.keys().clone(), gateway.driver.ports.offload.clone());
        let (supervisor, recorder) = (gateway.client.supervisor(), Arc::clone(&gateway.recorder));
        keys.read_file(&path);
        supervisor.keep("keyring", move || keys.clone().maintain(path.clone(), offload.clone()));
        recorder.open_spool(node.config.data.join("audit.jsonl"));
        supervisor.keep("audit", move || Arc::clone(&recorder).forward());
        Ok(())
    }
}
