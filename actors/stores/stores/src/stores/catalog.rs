//! Catalog entity: all stores with their access keys, their import, and the operations of operators.

use std::time::Duration;

use base::page::PageLimit;
use entity::builtin::prelude::*;

use crate::stores::blob::Binary;
use crate::stores::partition::import::ImportPartition;
use crate::stores::partition::rows::ReadUsage;
use crate::stores::partition::sweep::DropPartition;
use crate::stores::slot::StorePartitionId;
use crate::stores::store::{
    Eviction, Layout, Store, StoreDurability, StoreKey, StoreKeyView, StoreMemoryBudget, StoreName,
    StoreUsage,
};
use crate::stores::types::{
    ACCESS_KEYS_MAX, AddStoreError, AddStoreKeyError, CATALOG, ImportStoreError, LABEL_CHARS_MAX,
    MEMORY_BYTES_DEFAULT, MEMORY_BYTES_MAX, MEMORY_BYTES_MIN, PAGE_STORES_MAX, SHARDED_PARTITIONS,
    STORES_MAX, SetBudgetError, StoreCatalogId, UnknownStoreError,
};

/// The catalog.
#[data(json)]
#[derive(Default)]
pub struct StoreCatalog {
    stores: u32,
}

tables! {
    1: pub Stores "stores": StoreName => Store;
    /// When the lease of each import ends, by the id of its store.
    20: pub Imports "imports": Id => Time;
}

type Cx<'a> = Context<'a, StoreCatalog>;

/// Changes the memory of a volatile store. What is left out stays.
#[data(json)]
pub struct SetBudget {
    /// Which store.
    pub store: StoreName,
    /// Most bytes of its keys, on all nodes together: 1 MiB to 1 TiB.
    pub memory_bytes_max: Option<u64>,
    /// What is evicted.
    pub eviction: Option<Eviction>,
}

#[data]
pub struct FindStore(pub StoreName);

/// At most a page of stores.
#[data]
pub struct StoresPage(pub Vec<(StoreName, Store)>);

#[actor("stores.catalog", key = StoreCatalogId, tables(Stores, Imports))]
impl StoreCatalog {
    /// Adds a store.
    #[command(1)]
    fn add_store(
        &mut self,
        cx: &mut Context,
        store: StoreName,
        partitions: u8,
        /// Its memory, if it is volatile.
        budget: Option<StoreMemoryBudget>,
    ) -> Result<Store, AddStoreError> {
        if budget.is_some_and(|it| !is_allowed(it)) {
            return Err(AddStoreError::Memory);
        }
        if cx.get::<Stores>(&store).is_some() {
            return Err(AddStoreError::Exists);
        }
        if self.stores == STORES_MAX {
            return Err(AddStoreError::Count);
        }

        let partitions = partitions.max(1);
        let row = Store { id: cx.id(), revision: 0, partitions, budget, access_keys: Vec::new() };
        self.stores += 1;
        cx.put::<Stores>(&store, &row);
        Ok(row)
    }

    #[command(2)]
    fn set_budget(&mut self, set: SetBudget, cx: &mut Context) -> Result<Store, SetBudgetError> {
        let mut store = cx.get::<Stores>(&set.store).ok_or(SetBudgetError::Unknown)?;
        let budget = store.budget.map(|old| StoreMemoryBudget {
            bytes: set.memory_bytes_max.unwrap_or(old.bytes),
            eviction: set.eviction.unwrap_or(old.eviction),
        });
        store.budget = Some(budget.filter(|it| is_allowed(*it)).ok_or(SetBudgetError::Memory)?);
        save(&set.store, &mut store, cx);
        Ok(store)
    }

    /// Deletes a store with all its keys. Its connections end within seconds.
    #[command(3, frees_space, json)]
    fn delete_store(
        &mut self,
        cx: &mut Context,
        /// Which store.
        store: StoreName,
    ) -> Result<(), UnknownStoreError> {
        let first = cx.get::<Stores>(&store).ok_or(UnknownStoreError::Unknown)?.first();

        self.stores -= 1;
        cx.remove::<Stores>(&store);

        let twins = first.durable().siblings().filter(|_| first.is_volatile);
        cx.send_many(first.siblings().chain(twins), &DropPartition {});
        Ok(())
    }

    /// Adds an access key.
    #[command(4)]
    fn add_store_key(
        &mut self,
        cx: &mut Context,
        store: StoreName,
        /// Its purpose, at most [`LABEL_CHARS_MAX`] characters.
        label: String,
        /// Whether it can only read.
        is_read_only: bool,
        /// SHA-256 of its secret.
        digest: [u8; 32],
    ) -> Result<StoreKeyView, AddStoreKeyError> {
        let mut row = cx.get::<Stores>(&store).ok_or(AddStoreKeyError::Unknown)?;
        if label.chars().count() > LABEL_CHARS_MAX {
            return Err(AddStoreKeyError::Label);
        }
        if row.access_keys.len() == ACCESS_KEYS_MAX {
            return Err(AddStoreKeyError::Count);
        }

        let view = StoreKeyView { id: cx.id(), label, is_read_only, created_at: cx.now() };
        row.access_keys.push(StoreKey { view: view.clone(), digest });
        save(&store, &mut row, cx);
        Ok(view)
    }

    /// Deletes an access key. Its connections end within seconds. A repeat changes nothing.
    #[command(5, frees_space)]
    fn delete_store_key(
        &mut self,
        cx: &mut Context,
        store: StoreName,
        id: Id,
    ) -> Result<(), UnknownStoreError> {
        let mut row = cx.get::<Stores>(&store).ok_or(UnknownStoreError::Unknown)?;
        row.access_keys.retain(|it| it.view.id != id);
        save(&store, &mut row, cx);
        Ok(())
    }

    #[query(1)]
    fn find_store(&self, find: FindStore, cx: &Context) -> Result<Store, UnknownStoreError> {
        cx.get::<Stores>(&find.0).ok_or(UnknownStoreError::Unknown)
    }

    /// Reads stores in the order of their names.
    #[query(2)]
    fn page_stores(
        &self,
        cx: &Context,
        /// The name at which the page begins.
        from: Option<StoreName>,
        /// How many, at most one above [`PAGE_STORES_MAX`].
        limit: u32,
    ) -> StoresPage {
        let limit = (limit as usize).min(PAGE_STORES_MAX + 1);
        let stores = match from {
            Some(from) => cx.scan::<Stores>(&from, limit),
            None => cx.scan_all::<Stores>(limit),
        };
        let without_keys = |(name, store)| (name, Store { access_keys: Vec::new(), ..store });
        StoresPage(stores.into_iter().map(without_keys).collect())
    }

    #[command(20, frees_space)]
    fn import_store(
        &mut self,
        import: ImportStore,
        cx: &mut Context,
    ) -> Result<(), ImportStoreError> {
        let (name, id) = (&import.store, import.first.store);
        let is_leased = cx.get::<Imports>(&id).map(|until| until > cx.now());
        match (import.step, is_leased) {
            (StoreImportStep::Begin(seconds), _) => {
                self.check_name(name, cx)?;
                lease(import, seconds, cx);
            }
            (StoreImportStep::Renew(seconds), Some(true)) => lease(import, seconds, cx),
            (StoreImportStep::End, Some(true)) => {
                self.check_name(name, cx)?;
                let (partitions, access_keys) = (import.first.count, Vec::new());
                let store = Store { id, revision: 0, partitions, budget: None, access_keys };
                self.stores += 1;
                cx.put::<Stores>(name, &store);
                cx.remove::<Imports>(&id);
            }
            (StoreImportStep::Expire, Some(false)) => {
                cx.remove::<Imports>(&id);
                let clear = ImportPartition::Clear { table: 1, from: Binary::default() };
                cx.send_many(import.first.siblings(), &clear);
            }
            (StoreImportStep::Expire, _) => {}
            (StoreImportStep::End | StoreImportStep::Renew(_), _) => {
                cx.get::<Stores>(name).filter(|it| it.id == id).ok_or(ImportStoreError::Ended)?;
            }
        }
        Ok(())
    }
}

fn save(name: &StoreName, store: &mut Store, cx: &mut Cx<'_>) {
    store.revision += 1;
    cx.put::<Stores>(name, store);
}

fn is_allowed(budget: StoreMemoryBudget) -> bool {
    (MEMORY_BYTES_MIN..=MEMORY_BYTES_MAX).contains(&budget.bytes)
}

// Import of a store from a backup.
//
// The partitions are filled under an id that no name leads to, and one command names them. The importer renews a lease
// meanwhile; when that ends, the partitions are cleared.

/// Takes a step in the import of a store. Each step can be repeated.
#[data]
pub struct ImportStore {
    /// The name that the store is to get.
    pub store: StoreName,
    /// Its first partition, with a new id.
    pub first: StorePartitionId,
    pub step: StoreImportStep,
}

/// A step in the import of a store.
#[data]
#[derive(Copy)]
pub enum StoreImportStep {
    /// Checks the name, and takes a lease for this many seconds.
    Begin(u32),
    /// Renews the lease for this many seconds.
    Renew(u32),
    /// Gives the store its name.
    End,
    /// Clears the partitions if the lease has ended.
    Expire,
}

impl StoreCatalog {
    fn check_name(&self, name: &StoreName, cx: &Cx<'_>) -> Result<(), ImportStoreError> {
        if cx.get::<Stores>(name).is_some() {
            return Err(ImportStoreError::Exists);
        }
        if self.stores == STORES_MAX { Err(ImportStoreError::Count) } else { Ok(()) }
    }
}

fn lease(import: ImportStore, seconds: u32, cx: &mut Cx<'_>) {
    let until = cx.now() + Duration::from_secs(seconds.into());
    cx.put::<Imports>(&import.first.store, &until);
    cx.wake_at(until, &ImportStore { step: StoreImportStep::Expire, ..import });
}

/// A store.
#[data(json)]
pub struct StoreView {
    /// Its name.
    pub store: StoreName,
    /// Its id, which the keys of its entities begin with.
    pub id: Id,
    /// How its keys are spread.
    pub layout: Layout,
    /// What it promises for a write.
    pub durability: StoreDurability,
    /// Most bytes of its keys, if it is volatile.
    pub memory_bytes_max: Option<u64>,
    /// What is evicted, if it is volatile.
    pub eviction: Option<Eviction>,
    /// When it was created.
    pub created_at: Time,
    /// What it holds; null while one of its shards has no leader.
    pub usage: Option<StoreUsage>,
}

/// A page of stores.
#[json]
pub struct StoreList {
    /// At most 50.
    pub items: Vec<StoreView>,
    /// Where to go on (`cursor`), when there are more.
    pub next: Option<StoreName>,
}

/// Creates a store. Its layout and its durability never change.
#[operation(errors(AddStoreError))]
async fn create_store(
    cx: &RequestContext,
    /// Its name.
    store: StoreName,
    /// How its keys are spread.
    #[serde(default)]
    layout: Layout,
    /// What it promises for a write.
    #[serde(default)]
    durability: StoreDurability,
    /// For a volatile store: most bytes of its keys, on all nodes together. 1 MiB to 1 TiB; 256 MiB by default.
    memory_bytes_max: Option<u64>,
    /// For a volatile store: what is evicted; `lru` by default.
    eviction: Option<Eviction>,
) -> Result<StoreView, Problem> {
    let budget = match durability {
        StoreDurability::Durable if memory_bytes_max.is_none() && eviction.is_none() => None,
        StoreDurability::Durable => return Err(AddStoreError::Memory.into()),
        StoreDurability::Volatile => Some(StoreMemoryBudget {
            bytes: memory_bytes_max.unwrap_or(MEMORY_BYTES_DEFAULT),
            eviction: eviction.unwrap_or_default(),
        }),
    };
    let partitions = if layout == Layout::Sharded { SHARDED_PARTITIONS } else { 1 };
    let add = AddStore { store: store.clone(), partitions, budget };
    let added = cx.call(&CATALOG, &add).await?;
    Ok(view(store, &added, Some(StoreUsage::default())))
}

#[operation(errors(SetBudgetError))]
async fn set_budget(request: &SetBudget, cx: &RequestContext) -> Result<StoreView, Problem> {
    let store = cx.call(&CATALOG, request).await?;
    Ok(views(cx, vec![(request.store.clone(), store)]).await?.remove(0))
}

/// Asks for a store.
#[operation(errors(UnknownStoreError))]
async fn show_store(
    cx: &RequestContext,
    /// Which one.
    store: StoreName,
) -> Result<StoreView, Problem> {
    let row = cx.ask(&CATALOG, &FindStore(store.clone())).await?;
    Ok(views(cx, vec![(store, row)]).await?.remove(0))
}

/// Asks for stores, in the order of their names.
#[operation]
async fn list_stores(
    cx: &RequestContext,
    /// How many; a page has 50 at most.
    #[serde(default)]
    limit: PageLimit,
    /// The `next` of the page before.
    cursor: Option<StoreName>,
) -> Result<StoreList, Problem> {
    let page = PageStores { from: cursor, limit: u32::from(limit) + 1 };
    let limit = limit.items().min(PAGE_STORES_MAX);
    let mut stores = cx.ask(&CATALOG, &page).await?.0;
    let next = stores.get(limit).map(|it| it.0.clone());
    stores.truncate(limit);
    Ok(StoreList { items: views(cx, stores).await?, next })
}

/// Shows stores with their usage.
async fn views(
    cx: &RequestContext,
    stores: Vec<(StoreName, Store)>,
) -> Result<Vec<StoreView>, Problem> {
    let partitions = stores.iter().flat_map(|it| it.1.first().siblings());
    let mut answers = cx.ask_reachable(partitions.map(|it| (it, ReadUsage {}))).await?.into_iter();
    let show = |(name, store): (StoreName, Store)| {
        let own: Vec<_> = answers.by_ref().take(store.partitions.into()).collect();
        let usage = own
            .into_iter()
            .try_fold(StoreUsage::default(), |sum, it| Some(sum.plus(it?.ok()?.usage)));
        view(name, &store, usage)
    };
    Ok(stores.into_iter().map(show).collect())
}

fn view(name: StoreName, store: &Store, usage: Option<StoreUsage>) -> StoreView {
    StoreView {
        store: name,
        id: store.id,
        layout: if store.partitions > 1 { Layout::Sharded } else { Layout::Single },
        durability: store.budget.map_or(StoreDurability::Durable, |_| StoreDurability::Volatile),
        memory_bytes_max: store.budget.map(|it| it.bytes),
        eviction: store.budget.map(|it| it.eviction),
        created_at: store.id.time(),
        usage,
    }
}
