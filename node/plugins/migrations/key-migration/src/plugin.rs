//! The plugin, the move of the keys, and their verification until they have moved.

use std::collections::BTreeMap;
use std::time::Duration;

use base::accounts::api::Digest;
use base::api_keys::api::{
    AdoptKeys, Adopted, ApiKey, CAPTURE_SCOPE, ClientKey, FindApiKey, IsRevoked, Keyring,
    KeyringId, ReadAdopted, STORE_SECRET_PREFIX,
};
use cluster::meta::backups::RestoreStage;
use cluster::request::Failure;
use cluster::slots::ShardId;
use entity::digest::{hex, sha256};
use entity::permission::narrowed;
use entity::{Id, Kind, Never, Query};
use futures::future::{BoxFuture, try_join_all};
use gateway::Plugin;
use gateway::keys::OldKeys;
use gateway::part::Configured;
use runtime::calls::{ask, ask_recent, call};
use runtime::client::Client;
use stores::stores::api::{
    CATALOG, Catalog, DeleteStoreKey, FindStore, PAGE_STORES_MAX, PageStores, STORES_SCOPE, Store,
    StoreKey, StoreName,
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
        Configured::new(|node| {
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
        if is_moved(&client).await == Ok(true) {
            return;
        }
        let is_restored = client.router().roster().restore == RestoreStage::Done;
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
/// # Errors
///
/// When a shard does not answer. A repeat goes on.
pub async fn move_keys(client: &Client) -> Result<(), Failure> {
    // From this command on the keyring records revocations, so it has all that follow the reads below.
    adopt(client, WAREHOUSE, Vec::new()).await?;
    for name in changed_stores(client).await? {
        let Ok(store) = ask(client, &CATALOG, &FindStore(name.clone())).await? else { continue };
        let (owner, held) = (store.id, store_keys(&name, store));
        adopt(client, owner, held.clone()).await?;
        try_join_all(held.iter().map(|it| delete_store_key(client, &name, it.key.id))).await?;
    }
    let held = capture_keys(read_warehouse(client).await?);
    if !held.is_empty() {
        adopt(client, WAREHOUSE, held).await?;
        let Ok(()) = call(client, &WarehouseId::ONLY, &ForgetCaptureKeys {}).await?;
    }
    let last = AdoptKeys { owner: WAREHOUSE, keys: Vec::new(), is_last: true };
    call(client, &KeyringId::ONLY, &last).await.map(drop)
}

#[derive(Debug)]
struct ServiceKeys(Client);

impl OldKeys for ServiceKeys {
    fn find<'a>(&'a self, secret: &'a str) -> BoxFuture<'a, Result<Option<ApiKey>, Failure>> {
        Box::pin(async move {
            let client = &self.0;
            let name = secret.strip_prefix(STORE_SECRET_PREFIX).and_then(|it| it.split_once('_'));
            if let Some(name) = name.and_then(|it| it.0.parse().ok())
                && has::<Catalog>(client)
                && let Some(key) = find_of_store(client, name, secret).await?
            {
                return Ok(Some(key));
            }
            // A capture key may be any text.
            if has::<Warehouse>(client) {
                find_of_warehouse(client, secret).await
            } else {
                Ok(None)
            }
        })
    }

    fn list(&self, from: Id, count: usize) -> BoxFuture<'_, Result<Vec<ApiKey>, Failure>> {
        Box::pin(async move {
            let (client, mut first) = (&self.0, BTreeMap::new());
            if is_moved(client).await? {
                return Ok(Vec::new());
            }
            let mut add = |held: Vec<ClientKey>| {
                for ClientKey { key, .. } in held.into_iter().filter(|it| it.key.id >= from) {
                    first.insert(key.id, key);
                    if first.len() > count {
                        first.pop_last();
                    }
                }
            };
            add(capture_keys(read_warehouse(client).await?));
            for names in changed_stores(client).await?.chunks(PAGE_STORES_MAX) {
                let reads: Vec<_> = names.iter().map(|it| read_store_keys(client, it)).collect();
                add(try_join_all(reads).await?.concat());
            }
            Ok(first.into_values().collect())
        })
    }

    fn remove(&self, id: Id) -> BoxFuture<'_, Result<Option<ApiKey>, Failure>> {
        Box::pin(async move {
            let (client, found) = (&self.0, self.list(id, 1).await?.pop());
            let Some(key) = found.filter(|it| it.id == id) else { return Ok(None) };
            let store = narrowed(&key.scopes[0], STORES_SCOPE).and_then(|it| it.0.parse().ok());
            if let Some(store) = store {
                delete_store_key(client, &store, id).await?;
            } else if let Some(mut settings) = read_warehouse(client).await? {
                settings.capture_keys.retain(|it| capture_key(it).key.id != id);
                // Release 4 can only replace all settings, so this undoes a change since the read, and turns the warehouse on
                // again. It refuses only if it has got another bucket, for which it was turned off and has lost its keys.
                call(client, &WarehouseId::ONLY, &settings).await.map(drop)?;
            }
            Ok(Some(key))
        })
    }
}

async fn find_of_store(
    client: &Client,
    name: StoreName,
    secret: &str,
) -> Result<Option<ApiKey>, Failure> {
    let read = FindStore(name.clone());
    let store = ask_recent(client, [(CATALOG, read.clone())]).await?.remove(0).ok();
    let owner = store.as_ref().map(|it| it.id);
    let adopted: Adopted = ask_keyring(client, ReadAdopted(owner.unwrap_or(WAREHOUSE))).await?;
    if adopted.is_complete {
        return Ok(owner.and_then(|it| find(it, adopted.keys, secret)));
    }
    if let Some(key) = store.and_then(|it| find(it.id, store_keys(&name, it), secret)) {
        return unless_revoked(client, key).await;
    }
    // The cache may lack a key that a node of release 4 has just created.
    let Ok(store) = ask(client, &CATALOG, &read).await? else { return Ok(None) };
    let owner = store.id;
    match find(owner, store_keys(&name, store), secret) {
        Some(key) => unless_revoked(client, key).await,
        None => find_just_moved(client, owner, secret).await,
    }
}

async fn find_of_warehouse(client: &Client, secret: &str) -> Result<Option<ApiKey>, Failure> {
    let adopted: Adopted = ask_keyring(client, ReadAdopted(WAREHOUSE)).await?;
    if adopted.is_complete {
        return Ok(find(WAREHOUSE, adopted.keys, secret));
    }
    let Ok(view) = ask_recent(client, [(WarehouseId::ONLY, ReadWarehouse {})]).await?.remove(0);
    let held = capture_keys(view.settings);
    // The move takes them all at once.
    if held.is_empty() {
        return find_just_moved(client, WAREHOUSE, secret).await;
    }
    let Some(key) = find(WAREHOUSE, held, secret) else { return Ok(None) };
    unless_revoked(client, key).await
}

fn find(owner: Id, keys: Vec<ClientKey>, secret: &str) -> Option<ApiKey> {
    let digest = owned_digest(owner, &sha256(secret.as_bytes()));
    keys.into_iter().find(|it| it.digest.is(&digest)).map(|it| it.key)
}

/// During the move, a key may have left its owner before the cached answer to [`ReadAdopted`] has it.
async fn find_just_moved(
    client: &Client,
    owner: Id,
    secret: &str,
) -> Result<Option<ApiKey>, Failure> {
    let digest = owned_digest(owner, &sha256(secret.as_bytes()));
    Ok(ask_recent(client, [(KeyringId::ONLY, FindApiKey(digest))]).await?.remove(0).ok())
}

/// An owner may still hold a key that is revoked in the keyring alone, as by a restore.
async fn unless_revoked(client: &Client, key: ApiKey) -> Result<Option<ApiKey>, Failure> {
    let is_revoked = ask_keyring(client, IsRevoked(key.id)).await?;
    Ok((!is_revoked).then_some(key))
}

async fn is_moved(client: &Client) -> Result<bool, Failure> {
    let answer = ask(client, &KeyringId::ONLY, &ReadAdopted(WAREHOUSE)).await;
    or_default(answer).map(|it| it.is_complete)
}

async fn ask_keyring<Q>(client: &Client, query: Q) -> Result<Q::Reply, Failure>
where
    Q: Query<Kind = Keyring, Error = Never, Reply: Default>,
{
    or_default(ask_recent(client, [(KeyringId::ONLY, query)]).await.map(|mut it| it.remove(0)))
}

/// While the queries about the move are unsupported, the keyring has adopted no key, and recorded no revocation.
fn or_default<T: Default>(answer: Result<Result<T, Never>, Failure>) -> Result<T, Failure> {
    match answer {
        Ok(Ok(reply)) => Ok(reply),
        Err(Failure::Malformed) => Ok(T::default()),
        Err(failure) => Err(failure),
    }
}

async fn adopt(client: &Client, owner: Id, keys: Vec<ClientKey>) -> Result<(), Failure> {
    call(client, &KeyringId::ONLY, &AdoptKeys { owner, keys, is_last: false }).await.map(drop)
}

/// The stores that may have keys: adding one is a change.
async fn changed_stores(client: &Client) -> Result<Vec<StoreName>, Failure> {
    let (mut names, mut from) = (Vec::new(), has::<Catalog>(client).then_some(None));
    while let Some(first) = from {
        let Ok(page) = ask(client, &CATALOG, &PageStores { from: first, limit: u32::MAX }).await?;
        from = page.0.get(PAGE_STORES_MAX).map(|it| Some(it.0.clone()));
        let stores = page.0.into_iter().take(PAGE_STORES_MAX);
        names.extend(stores.filter(|it| it.1.revision > 0).map(|it| it.0));
    }
    Ok(names)
}

async fn read_store_keys(client: &Client, name: &StoreName) -> Result<Vec<ClientKey>, Failure> {
    let store = ask(client, &CATALOG, &FindStore(name.clone())).await?;
    Ok(store.map_or_default(|it| store_keys(name, it)))
}

async fn delete_store_key(client: &Client, store: &StoreName, id: Id) -> Result<(), Failure> {
    call(client, &CATALOG, &DeleteStoreKey { store: store.clone(), id }).await.map(drop)
}

async fn read_warehouse(client: &Client) -> Result<Option<WarehouseSettings>, Failure> {
    if !has::<Warehouse>(client) {
        return Ok(None);
    }
    let Ok(view) = ask(client, &WarehouseId::ONLY, &ReadWarehouse {}).await?;
    Ok(view.settings)
}

fn store_keys(name: &StoreName, Store { id: owner, access_keys, .. }: Store) -> Vec<ClientKey> {
    let key = |StoreKey { view, digest }| {
        let scope =
            format!("{STORES_SCOPE}:{name}{}", if view.is_read_only { ":read" } else { "" });
        client_key(view.id, view.label, scope, owned_digest(owner, &digest))
    };
    access_keys.into_iter().map(key).collect()
}

fn capture_keys(settings: Option<WarehouseSettings>) -> Vec<ClientKey> {
    settings.into_iter().flat_map(|it| it.capture_keys).map(|it| capture_key(&it)).collect()
}

/// It has the name and the id under which release 4 lists it.
fn capture_key(secret: &str) -> ClientKey {
    let digest = sha256(secret.as_bytes());
    let name = format!("sha256-{}", hex(&digest[..4]));
    let bits = *sha256(name.as_bytes()).first_chunk().expect("a digest has 32 bytes");
    let id = Id(u64::from_be_bytes(bits).into());
    client_key(id, name, CAPTURE_SCOPE.to_owned(), owned_digest(WAREHOUSE, &digest))
}

fn client_key(id: Id, name: String, scope: String, digest: Digest) -> ClientKey {
    let key = ApiKey { id, name, scopes: vec![scope], expires_at: None };
    ClientKey { key, digest, creator: None, is_adopted: true }
}

fn owned_digest(owner: Id, digest: &[u8]) -> Digest {
    Digest(sha256(&[&owner.0.to_be_bytes(), digest].concat()))
}

/// Whether the program has the service of an entity.
fn has<K: Kind>(client: &Client) -> bool {
    client.node().registry().kind(K::TAG).is_some()
}
