//! Deleted accounts, as this node knows them. No row that names one in any text is written.

use std::collections::BTreeSet;
use std::sync::Arc;

use entity::Problem;
use entity::id::ID_TEXT_CHARS;
use parquet_io::Cell;
use tasks::Shared;
use warehouse::warehouse::api::{ListErased, WarehouseId};

use crate::part::Running;

/// The first so many deleted accounts.
#[derive(Clone, Default)]
pub(crate) struct Erased {
    pub(crate) count: u64,
    /// Their ids as texts.
    users: BTreeSet<Vec<u8>>,
}

pub(crate) type ErasedCache = Shared<Arc<Erased>>;

impl Erased {
    /// Whether a row names none of them.
    pub(crate) fn allows(&self, row: &[Cell]) -> bool {
        let texts = row.iter().filter_map(Cell::text);
        let words = texts.flat_map(|it| it.split(|it: char| !it.is_ascii_alphanumeric()));
        // An id may follow an escape, such as `%2F` or `\n`.
        let mut pieces = words.flat_map(|it| it.as_bytes().windows(ID_TEXT_CHARS));
        self.users.is_empty() || !pieces.any(|it| self.users.contains(&*it.to_ascii_lowercase()))
    }
}

impl Running {
    /// All accounts that are noted as deleted now.
    pub(crate) async fn erased(&self) -> Result<Arc<Erased>, Problem> {
        let mut known = self.erased.with(|it| Arc::clone(it));
        loop {
            let new = self.ask(&WarehouseId::ONLY, &ListErased { from: known.count }).await?.users;
            if new.is_empty() {
                self.erased.with(|it| *it = Arc::clone(&known));
                return Ok(known);
            }
            let Erased { count, users } = Arc::make_mut(&mut known);
            *count += new.len() as u64;
            users.extend(new.into_iter().map(|it| it.to_string().into_bytes()));
        }
    }
}
