//! Catalog entity: all stores, with their access keys.

use entity::registry::Rows;
use entity::{Answer, Context, Entity, Handle, Never, Table, data};

use crate::stores::Imports;
use crate::stores::api::{
    ACCESS_KEYS_MAX, AddStore, AddStoreError, AddStoreKey, AddStoreKeyError, Budget, Catalogs,
    DeleteStore, DeleteStoreKey, DropPartition, FindStore, LABEL_CHARS_MAX, MEMORY_BYTES_MAX,
    MEMORY_BYTES_MIN, PAGE_STORES_MAX, PageStores, STORES_MAX, SetBudget, SetBudgetError, Store,
    StoreKey, StoreKeyView, StoreName, StoresPage, UnknownStoreError,
};

/// The catalog.
#[data]
#[derive(Default)]
pub struct Catalog {
    pub(super) stores: u32,
}

impl Entity for Catalog {
    type Kind = Catalogs;
    type Tables = (Rows<Stores>, Rows<Imports>);
}

/// The stores by name.
pub enum Stores {}

impl Table for Stores {
    const NAME: &'static str = "stores";
    const TAG: u8 = 1;
    type Key = StoreName;
    type Row = Store;
}

type Cx<'a> = Context<'a, Catalog>;

impl Handle<AddStore> for Catalog {
    fn handle(&mut self, add: AddStore, cx: &mut Cx<'_>) -> Result<Store, AddStoreError> {
        if add.budget.is_some_and(|it| !is_allowed(it)) {
            return Err(AddStoreError::Memory);
        }
        if cx.get::<Stores>(&add.store).is_some() {
            return Err(AddStoreError::Exists);
        }
        if self.stores == STORES_MAX {
            return Err(AddStoreError::Count);
        }

        let (partitions, budget) = (add.partitions.max(1), add.budget);
        let store = Store { id: cx.id(), revision: 0, partitions, budget, access_keys: Vec::new() };
        self.stores += 1;
        cx.put::<Stores>(&add.store, &store);
        Ok(store)
    }
}

impl Handle<SetBudget> for Catalog {
    fn handle(&mut self, set: SetBudget, cx: &mut Cx<'_>) -> Result<Store, SetBudgetError> {
        let mut store = cx.get::<Stores>(&set.store).ok_or(SetBudgetError::Unknown)?;
        let budget = store.budget.map(|old| Budget {
            bytes: set.memory_bytes_max.unwrap_or(old.bytes),
            eviction: set.eviction.unwrap_or(old.eviction),
        });
        store.budget = Some(budget.filter(|it| is_allowed(*it)).ok_or(SetBudgetError::Memory)?);
        save(&set.store, &mut store, cx);
        Ok(store)
    }
}

impl Handle<DeleteStore> for Catalog {
    fn handle(&mut self, delete: DeleteStore, cx: &mut Cx<'_>) -> Result<(), UnknownStoreError> {
        let first = cx.get::<Stores>(&delete.store).ok_or(UnknownStoreError::Unknown)?.first();

        self.stores -= 1;
        cx.remove::<Stores>(&delete.store);

        let twins = first.durable().siblings().filter(|_| first.is_volatile);
        cx.send_many(first.siblings().chain(twins), &DropPartition {});
        Ok(())
    }
}

impl Handle<AddStoreKey> for Catalog {
    fn handle(
        &mut self,
        add: AddStoreKey,
        cx: &mut Cx<'_>,
    ) -> Result<StoreKeyView, AddStoreKeyError> {
        let AddStoreKey { store: name, label, is_read_only, digest } = add;
        let mut store = cx.get::<Stores>(&name).ok_or(AddStoreKeyError::Unknown)?;
        if label.chars().count() > LABEL_CHARS_MAX {
            return Err(AddStoreKeyError::Label);
        }
        if store.access_keys.len() == ACCESS_KEYS_MAX {
            return Err(AddStoreKeyError::Count);
        }

        let view = StoreKeyView { id: cx.id(), label, is_read_only, created_at: cx.now() };
        store.access_keys.push(StoreKey { view: view.clone(), digest });
        save(&name, &mut store, cx);
        Ok(view)
    }
}

impl Handle<DeleteStoreKey> for Catalog {
    fn handle(&mut self, delete: DeleteStoreKey, cx: &mut Cx<'_>) -> Result<(), UnknownStoreError> {
        let mut store = cx.get::<Stores>(&delete.store).ok_or(UnknownStoreError::Unknown)?;
        store.access_keys.retain(|it| it.view.id != delete.id);
        save(&delete.store, &mut store, cx);
        Ok(())
    }
}

impl Answer<FindStore> for Catalog {
    fn answer(&self, find: FindStore, view: &Cx<'_>) -> Result<Store, UnknownStoreError> {
        view.get::<Stores>(&find.0).ok_or(UnknownStoreError::Unknown)
    }
}

impl Answer<PageStores> for Catalog {
    fn answer(&self, page: PageStores, view: &Cx<'_>) -> Result<StoresPage, Never> {
        let limit = (page.limit as usize).min(PAGE_STORES_MAX + 1);
        let stores = match page.from {
            Some(from) => view.scan::<Stores>(&from, limit),
            None => view.scan_all::<Stores>(limit),
        };
        let without_keys = |(name, store)| (name, Store { access_keys: Vec::new(), ..store });
        Ok(StoresPage(stores.into_iter().map(without_keys).collect()))
    }
}

fn save(name: &StoreName, store: &mut Store, cx: &mut Cx<'_>) {
    store.revision += 1;
    cx.put::<Stores>(name, store);
}

fn is_allowed(budget: Budget) -> bool {
    (MEMORY_BYTES_MIN..=MEMORY_BYTES_MAX).contains(&budget.bytes)
}
