//! Deleted accounts, as this node knows them. Their ids are in no row that is written.

use std::collections::BTreeSet;
use std::sync::Arc;

use entity::Problem;
use entity::id::ID_TEXT_CHARS;
use tasks::Shared;
use warehouse::warehouse::api::{ListErased, WarehouseId};

use crate::parquet_io::Cell;
use crate::part::WarehouseNode;

/// The first so many deleted accounts.
#[derive(Clone, Default)]
pub(crate) struct ErasedAccountCache {
    pub(crate) count: u64,
    /// Their ids as texts.
    users: BTreeSet<Vec<u8>>,
}

pub(crate) type ErasedCache = Shared<Arc<ErasedAccountCache>>;

impl ErasedAccountCache {
    /// Whether this is the id of one of them. In another spelling it is a product's id, which can link to anybody.
    pub(crate) fn has(&self, id: &str) -> bool {
        self.users.contains(id.as_bytes())
    }

    /// Whether a row names none of them.
    pub(crate) fn allows(&self, row: &[Cell]) -> bool {
        row.iter().filter_map(Cell::text).all(|it| self.find(it).is_none())
    }

    /// The first of their ids in a text, as it is written there.
    pub(crate) fn find<'a>(&self, text: &'a str) -> Option<&'a str> {
        if self.users.is_empty() {
            return None;
        }
        let words = text.split(|it: char| !it.is_ascii_alphanumeric());
        // An id may follow an escape, such as `%2F` or `\n`.
        let mut pieces = words.flat_map(|it| it.as_bytes().windows(ID_TEXT_CHARS));
        std::str::from_utf8(pieces.find(|it| self.users.contains(&*it.to_ascii_lowercase()))?).ok()
    }

    /// Overwrites their ids in the row of somebody else. Returns whether it had any.
    pub(crate) fn blank(&self, row: &mut [Cell]) -> bool {
        let mut is_changed = false;
        for cell in row {
            while let Cell::Text(text) = cell
                && let Some(id) = self.find(text).map(str::to_owned)
            {
                // Zeros keep JSON valid wherever they stand in a string, and no account has this id.
                *text = text.replace(&id, &"0".repeat(ID_TEXT_CHARS));
                is_changed = true;
            }
        }
        is_changed
    }
}

impl WarehouseNode {
    /// All accounts that are noted as deleted now.
    pub(crate) async fn erased(&self) -> Result<Arc<ErasedAccountCache>, Problem> {
        let mut known = self.erased.with(|it| Arc::clone(it));
        loop {
            let new = self.ask(&WarehouseId::ONLY, &ListErased { from: known.count }).await?.users;
            if new.is_empty() {
                self.erased.with(|it| *it = Arc::clone(&known));
                return Ok(known);
            }
            let ErasedAccountCache { count, users } = Arc::make_mut(&mut known);
            *count += new.len() as u64;
            users.extend(new.into_iter().map(|it| it.to_string().into_bytes()));
        }
    }
}
