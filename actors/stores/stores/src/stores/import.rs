//! Catalog entity: import of a store from a backup.
//!
//! The partitions are filled under an id that no name leads to, and one command names them. The importer renews a lease
//! meanwhile; when that ends, the partitions are cleared.

use std::time::Duration;

use entity::{Context, Handle, Id, Table, Time, data};

use crate::stores::api::{
    Binary, ImportPartition, ImportStoreError, PartitionId, STORES_MAX, Store, StoreName,
};
use crate::stores::{Catalog, Stores};

/// When the lease of each import ends, by the id of its store.
pub enum Imports {}

impl Table for Imports {
    const NAME: &'static str = "imports";
    const TAG: u8 = 20;
    type Key = Id;
    type Row = Time;
}

/// Takes a step in the import of a store. Each step can be repeated.
#[data]
pub struct ImportStore {
    /// The name that the store is to get.
    pub store: StoreName,
    /// Its first partition, with a new id.
    pub first: PartitionId,
    /// What is done.
    pub step: StoreImportStep,
}

/// A step in the import of a store.
#[data]
#[derive(Copy)]
pub enum StoreImportStep {
    /// Checks the name, and takes a lease for so many seconds.
    Begin(u32),
    /// Has the lease end in so many seconds.
    Renew(u32),
    /// Gives the store its name.
    End,
    /// Clears the partitions if the lease has ended.
    Expire,
}

type Cx<'a> = Context<'a, Catalog>;

impl Handle<ImportStore> for Catalog {
    fn handle(&mut self, import: ImportStore, cx: &mut Cx<'_>) -> Result<(), ImportStoreError> {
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

impl Catalog {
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
