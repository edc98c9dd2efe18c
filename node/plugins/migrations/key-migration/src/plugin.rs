//! The plugin, the move of the keys, and their verification until they have moved.

use std::collections::BTreeMap;
use std::time::Duration;

use base::accounts::api::TokenDigest;
use base::api_keys::api::{
    AdoptKeys, AdoptedKeys, ApiKey, CAPTURE_SCOPE, ClientKeyRecord, FindApiKey, IsRevoked, Keyring,
    KeyringId, ReadAdopted, STORE_SECRET_PREFIX,
};
use cluster::meta::backups::RestoreStage;
use cluster::request::ShardFailure;
use cluster::slots::ShardId;
use entity::digest::{hex, sha256};
use entity::permission::narrowed;
use entity::{Id, Kind, Never, Problem, Query, RequestContext};
use futures::future::{BoxFuture, try_join_all};
use gateway::Plugin;
use gateway::keys::LegacyKeySource;
use gateway::part::ConfiguredPart;
use runtime::client::Client;
use stores::stores::api::{
    CATALOG, DeleteStoreKey, FindStore, PAGE_STORES_MAX, PageStores, STORES_SCOPE, Store,
    StoreCatalog, StoreKey, StoreName,
};
use warehouse::warehouse::api::{
    ForgetCaptureKeys, ReadWarehouse, Warehouse, WarehouseId, WarehouseSettings,
};

/// The owner of capture keys. That of a store's key is the id of the store.
const WAREHOUSE: Id = Id::MIN;

/// Interval between the attempts to move the keys, in a program without the plugin `migrations`, whose step is sooner.
const PERIOD: Duration = Duration::from_mins(1);

/// Has the node accept, list, revoke and move these keys. Every plugin with stores or the warehouse brings it along.
pub fn plugin() -> Plugin {
    let part = || {
        ConfiguredPart::new(|node| {
            let client = node.gateway.client.clone();
            node.gateway.keys().accept(ServiceKeys(client.clone()));
            node.gateway.client.supervisor().keep("key_migration", move || run(client.clone()));
            Ok(())
        })
    };
    Plugin::new("key-migration").part_with(move |_| Ok(part()))
}

async fn run(client: Client) {
    loop {
        client.router().peers().context().sleep(PERIOD).await;
        if is_moved(&client.context()).await == Ok(true) {
            return;
        }
        let is_restored = client.router().metadata().restore == RestoreStage::Done;
        let is_leader = client.router().hosted(ShardId(0)).is_some_and(|it| it.release.is_some());
        if is_restored
            && is_leader
            && let Err(error) = move_keys(&client).await
        {
            tracing::debug!(?error, "moving keys will be retried");
        }
    }
}

/// Moves all keys. Each is in the keyring before it leaves its service, and the keyring takes none that was revoked.
///
/// After a failure, a retry resumes the move.
pub async fn move_keys(client: &Client) -> Result<(), Problem> {
    let cx = &client.context();
    // From this command on the keyring records revocations, so it has all that follow the reads below.
    adopt(cx, WAREHOUSE, Vec::new()).await?;
    for name in changed_stores(client).await? {
        let Ok(store) = cx.try_ask(&CATALOG, &FindStore(name.clone())).await? else { continue };
        let (owner, held) = (store.id, store_keys(&name, store));
        adopt(cx, owner, held.clone()).await?;
        try_join_all(held.iter().map(|it| delete_store_key(cx, &name, it.key.id))).await?;
    }
    let held = capture_keys(read_warehouse(client).await?);
    if !held.is_empty() {
        adopt(cx, WAREHOUSE, held).await?;
        cx.call(&WarehouseId::ONLY, &ForgetCaptureKeys {}).await?;
    }
    let last = AdoptKeys { owner: WAREHOUSE, keys: Vec::new(), is_last: true };
    cx.try_call(&KeyringId::ONLY, &last).await.map(drop)
}

#[derive(Debug)]
struct ServiceKeys(Client);

impl LegacyKeySource for ServiceKeys {
    fn find<'a>(&'a self, secret: &'a str) -> BoxFuture<'a, Result<Option<ApiKey>, Problem>> {
        Box::pin(async move {
            let (client, cx) = (&self.0, &self.0.context());
            let name = secret.strip_prefix(STORE_SECRET_PREFIX).and_then(|it| it.split_once('_'));
            if let Some(name) = name.and_then(|it| it.0.parse().ok())
                && has::<StoreCatalog>(client)
                && let Some(key) = find_of_store(cx, name, secret).await?
            {
                return Ok(Some(key));
            }
            // A capture key may be any text.
            if has::<Warehouse>(client) { find_of_warehouse(cx, secret).await } else { Ok(None) }
        })
    }

    fn list(&self, from: Id, count: usize) -> BoxFuture<'_, Result<Vec<ApiKey>, Problem>> {
        Box::pin(async move {
            let (client, cx, mut first) = (&self.0, &self.0.context(), BTreeMap::new());
            if is_moved(cx).await? {
                return Ok(Vec::new());
            }
            let mut add = |held: Vec<ClientKeyRecord>| {
                for ClientKeyRecord { key, .. } in held.into_iter().filter(|it| it.key.id >= from) {
                    first.insert(key.id, key);
                    if first.len() > count {
                        first.pop_last();
                    }
                }
            };
            add(capture_keys(read_warehouse(client).await?));
            for names in changed_stores(client).await?.chunks(PAGE_STORES_MAX) {
                let reads: Vec<_> = names.iter().map(|it| read_store_keys(cx, it)).collect();
                add(try_join_all(reads).await?.concat());
            }
            Ok(first.into_values().collect())
        })
    }

    fn remove(&self, id: Id) -> BoxFuture<'_, Result<Option<ApiKey>, Problem>> {
        Box::pin(async move {
            let (client, cx, found) = (&self.0, &self.0.context(), self.list(id, 1).await?.pop());
            let Some(key) = found.filter(|it| it.id == id) else { return Ok(None) };
            let store = narrowed(&key.scopes[0], STORES_SCOPE).and_then(|it| it.0.parse().ok());
            if let Some(store) = store {
                delete_store_key(cx, &store, id).await?;
            } else if let Some(mut settings) = read_warehouse(client).await? {
                settings.capture_keys.retain(|it| capture_key(it).key.id != id);
                // Release 4 can only replace all settings, so this undoes a change since the read, and turns the warehouse on
                // again. It refuses only if it has got another bucket, for which it was turned off and has lost its keys.
                cx.try_call(&WarehouseId::ONLY, &settings).await.map(drop)?;
            }
            Ok(Some(key))
        })
    }
}

async fn find_of_store(
    cx: &RequestContext,
    name: StoreName,
    secret: &str,
) -> Result<Option<ApiKey>, Problem> {
    let read = FindStore(name.clone());
    let store = cx.ask_recent_as_caller(CATALOG, read.clone()).await?.ok();
    let owner = store.as_ref().map(|it| it.id);
    let adopted: AdoptedKeys = ask_keyring(cx, ReadAdopted(owner.unwrap_or(WAREHOUSE))).await?;
    if adopted.is_complete {
        return Ok(owner.and_then(|it| find(it, adopted.keys, secret)));
    }
    if let Some(key) = store.and_then(|it| find(it.id, store_keys(&name, it), secret)) {
        return unless_revoked(cx, key).await;
    }
    // The cache may lack a key that a node of release 4 has just created.
    let Ok(store) = cx.try_ask(&CATALOG, &read).await? else { return Ok(None) };
    let owner = store.id;
    match find(owner, store_keys(&name, store), secret) {
        Some(key) => unless_revoked(cx, key).await,
        None => find_just_moved(cx, owner, secret).await,
    }
}

async fn find_of_warehouse(cx: &RequestContext, secret: &str) -> Result<Option<ApiKey>, Problem> {
    let adopted: AdoptedKeys = ask_keyring(cx, ReadAdopted(WAREHOUSE)).await?;
    if adopted.is_complete {
        return Ok(find(WAREHOUSE, adopted.keys, secret));
    }
    let Ok(view) = cx.ask_recent_as_caller(WarehouseId::ONLY, ReadWarehouse {}).await?;
    let held = capture_keys(view.settings);
    // The move takes them all at once.
    if held.is_empty() {
        return find_just_moved(cx, WAREHOUSE, secret).await;
    }
    let Some(key) = find(WAREHOUSE, held, secret) else { return Ok(None) };
    unless_revoked(cx, key).await
}

fn find(owner: Id, keys: Vec<ClientKeyRecord>, secret: &str) -> Option<ApiKey> {
    let digest = owned_digest(owner, &sha256(secret.as_bytes()));
    keys.into_iter().find(|it| it.digest.is(&digest)).map(|it| it.key)
}

/// During the move, a key may have left its owner before the cached answer to [`ReadAdopted`] has it.
async fn find_just_moved(
    cx: &RequestContext,
    owner: Id,
    secret: &str,
) -> Result<Option<ApiKey>, Problem> {
    let digest = owned_digest(owner, &sha256(secret.as_bytes()));
    Ok(cx.ask_recent_as_caller(KeyringId::ONLY, FindApiKey(digest)).await?.ok())
}

/// An owner may still hold a key that is revoked in the keyring alone, as by a restore.
async fn unless_revoked(cx: &RequestContext, key: ApiKey) -> Result<Option<ApiKey>, Problem> {
    let is_revoked = ask_keyring(cx, IsRevoked(key.id)).await?;
    Ok((!is_revoked).then_some(key))
}

async fn is_moved(cx: &RequestContext) -> Result<bool, Problem> {
    let answer = cx.try_ask(&KeyringId::ONLY, &ReadAdopted(WAREHOUSE)).await;
    or_default(answer).map(|it| it.is_complete)
}

async fn ask_keyring<Q>(cx: &RequestContext, query: Q) -> Result<Q::Reply, Problem>
where
    Q: Query<Kind = Keyring, Error = Never, Reply: Default>,
{
    or_default(cx.ask_recent_as_caller(KeyringId::ONLY, query).await)
}

/// While the queries about the move are unsupported, the keyring has adopted no key, and recorded no revocation.
fn or_default<T: Default>(answer: Result<Result<T, Never>, Problem>) -> Result<T, Problem> {
    match answer {
        Ok(Ok(reply)) => Ok(reply),
        Err(problem) if problem.class == ShardFailure::Malformed.class() => Ok(T::default()),
        Err(problem) => Err(problem),
    }
}

async fn adopt(cx: &RequestContext, owner: Id, keys: Vec<ClientKeyRecord>) -> Result<(), Problem> {
    cx.try_call(&KeyringId::ONLY, &AdoptKeys { owner, keys, is_last: false }).await.map(drop)
}

/// The stores that may have keys: adding one is a change.
async fn changed_stores(client: &Client) -> Result<Vec<StoreName>, Problem> {
    let (mut names, mut from) = (Vec::new(), has::<StoreCatalog>(client).then_some(None));
    while let Some(first) = from {
        let page =
            client.context().ask(&CATALOG, &PageStores { from: first, limit: u32::MAX }).await?;
        from = page.0.get(PAGE_STORES_MAX).map(|it| Some(it.0.clone()));
        let stores = page.0.into_iter().take(PAGE_STORES_MAX);
        names.extend(stores.filter(|it| it.1.revision > 0).map(|it| it.0));
    }
    Ok(names)
}

async fn read_store_keys(
    cx: &RequestContext,
    name: &StoreName,
) -> Result<Vec<ClientKeyRecord>, Problem> {
    let store = cx.try_ask(&CATALOG, &FindStore(name.clone())).await?;
    Ok(store.map_or_default(|it| store_keys(name, it)))
}

async fn delete_store_key(cx: &RequestContext, store: &StoreName, id: Id) -> Result<(), Problem> {
    cx.try_call(&CATALOG, &DeleteStoreKey { store: store.clone(), id }).await.map(drop)
}

async fn read_warehouse(client: &Client) -> Result<Option<WarehouseSettings>, Problem> {
    if !has::<Warehouse>(client) {
        return Ok(None);
    }
    let view = client.context().ask(&WarehouseId::ONLY, &ReadWarehouse {}).await?;
    Ok(view.settings)
}

fn store_keys(
    name: &StoreName,
    Store { id: owner, access_keys, .. }: Store,
) -> Vec<ClientKeyRecord> {
    let key = |StoreKey { view, digest }| {
        let scope =
            format!("{STORES_SCOPE}:{name}{}", if view.is_read_only { ":read" } else { "" });
        client_key(view.id, view.label, scope, owned_digest(owner, &digest))
    };
    access_keys.into_iter().map(key).collect()
}

fn capture_keys(settings: Option<WarehouseSettings>) -> Vec<ClientKeyRecord> {
    settings.into_iter().flat_map(|it| it.capture_keys).map(|it| capture_key(&it)).collect()
}

/// The key keeps the name and the id under which release 4 lists it.
fn capture_key(secret: &str) -> ClientKeyRecord {
    let digest = sha256(secret.as_bytes());
    let name = format!("sha256-{}", hex(&digest[..4]));
    let bits = *sha256(name.as_bytes()).first_chunk().expect("a digest has 32 bytes");
    let id = Id(u64::from_be_bytes(bits).into());
    client_key(id, name, CAPTURE_SCOPE.to_owned(), owned_digest(WAREHOUSE, &digest))
}

fn client_key(id: Id, name: String, scope: String, digest: TokenDigest) -> ClientKeyRecord {
    let key = ApiKey { id, name, scopes: vec![scope], expires_at: None };
    ClientKeyRecord { key, digest, creator: None, is_adopted: true }
}

fn owned_digest(owner: Id, digest: &[u8]) -> TokenDigest {
    TokenDigest(sha256(&[&owner.0.to_be_bytes(), digest].concat()))
}

/// Whether the program has the service of an entity.
fn has<K: Kind>(client: &Client) -> bool {
    client.node().registry().kind(K::TAG).is_some()
}
