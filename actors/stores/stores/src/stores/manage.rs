//! Operations of operators: create and show stores.

use base::page::PageLimit;
use entity::{Id, Operating, Operation, ProblemClass, Refusal, Stop, Time, data};

use crate::stores::api::{
    AddStore, AddStoreError, Budget, CATALOG, Eviction, FindStore, Layout, MEMORY_BYTES_DEFAULT,
    PAGE_STORES_MAX, PageStores, ReadUsage, SHARDED_PARTITIONS, SetBudget, SetBudgetError, Store,
    StoreDurability, StoreName, StoreUsage, UnknownStoreError,
};

/// Creates a store. Its layout and its durability never change.
#[data]
pub struct CreateStore {
    /// Its name.
    pub store: StoreName,
    /// How its keys are spread.
    #[serde(default)]
    pub layout: Layout,
    /// What it promises for a write.
    #[serde(default)]
    pub durability: StoreDurability,
    /// For a volatile store: most bytes of its keys, on all nodes together. 1 MiB to 1 TiB; 256 MiB by default.
    pub memory_bytes_max: Option<u64>,
    /// For a volatile store: what is evicted; `lru` by default.
    pub eviction: Option<Eviction>,
}

/// Asks for a store.
#[data]
pub struct ShowStore {
    /// Which one.
    pub store: StoreName,
}

/// Asks for stores, in the order of their names.
#[data]
pub struct ListStores {
    /// How many; a page has 50 at most.
    #[serde(default)]
    pub limit: PageLimit,
    /// The `next` of the page before.
    pub cursor: Option<StoreName>,
}

/// A store.
#[data]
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
#[data]
pub struct StoreList {
    /// At most 50.
    pub items: Vec<StoreView>,
    /// Where to go on (`cursor`), when there are more.
    pub next: Option<StoreName>,
}

impl Operation for CreateStore {
    type Reply = StoreView;

    fn problems() -> Vec<ProblemClass> {
        AddStoreError::PROBLEMS.to_vec()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<StoreView, Stop> {
        let Self { store, layout, durability, memory_bytes_max, eviction } = self.clone();
        let budget = match durability {
            StoreDurability::Durable if memory_bytes_max.is_none() && eviction.is_none() => None,
            StoreDurability::Durable => return Err(AddStoreError::Memory.into()),
            StoreDurability::Volatile => Some(Budget {
                bytes: memory_bytes_max.unwrap_or(MEMORY_BYTES_DEFAULT),
                eviction: eviction.unwrap_or_default(),
            }),
        };
        let partitions = if layout == Layout::Sharded { SHARDED_PARTITIONS } else { 1 };
        let add = AddStore { store: store.clone(), partitions, budget };
        let added = cx.call(&CATALOG, &add)??;
        Ok(view(store, &added, Some(StoreUsage::default())))
    }
}

impl Operation for SetBudget {
    type Reply = StoreView;

    fn problems() -> Vec<ProblemClass> {
        SetBudgetError::PROBLEMS.to_vec()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<StoreView, Stop> {
        let store = cx.call(&CATALOG, self)??;
        Ok(views(cx, vec![(self.store.clone(), store)])?.remove(0))
    }
}

impl Operation for ShowStore {
    type Reply = StoreView;

    fn problems() -> Vec<ProblemClass> {
        UnknownStoreError::PROBLEMS.to_vec()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<StoreView, Stop> {
        let store = cx.ask(&CATALOG, &FindStore(self.store.clone()))??;
        Ok(views(cx, vec![(self.store.clone(), store)])?.remove(0))
    }
}

impl Operation for ListStores {
    type Reply = StoreList;

    fn problems() -> Vec<ProblemClass> {
        Vec::new()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<StoreList, Stop> {
        let limit = self.limit.items().min(PAGE_STORES_MAX);
        let page = PageStores { from: self.cursor.clone(), limit: u32::from(self.limit) + 1 };
        let mut stores = cx.ask(&CATALOG, &page)??.0;
        let next = stores.get(limit).map(|it| it.0.clone());
        stores.truncate(limit);
        Ok(StoreList { items: views(cx, stores)?, next })
    }
}

/// Shows stores with their usage.
fn views(cx: &mut Operating<'_>, stores: Vec<(StoreName, Store)>) -> Result<Vec<StoreView>, Stop> {
    let partitions = stores.iter().flat_map(|it| it.1.first().siblings());
    let mut answers = cx.ask_reachable(partitions.map(|it| (it, ReadUsage {})))?.into_iter();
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
