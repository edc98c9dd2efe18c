//! Deleted accounts, as this node knows them. No row that names one in any text is written.

use std::collections::BTreeSet;
use std::sync::Arc;

use columns::Cell;
use entity::id::ID_TEXT_CHARS;
use entity::{Id, Problem};
use tasks::Shared;
use warehouse::warehouse::api::{ListErased, WarehouseId};

use crate::part::Running;

/// The first so many deleted accounts.
#[derive(Clone, Default)]
pub(crate) struct Erased {
    pub(crate) count: u64,
    users: BTreeSet<Id>,
}

pub(crate) type ErasedCache = Shared<Arc<Erased>>;

impl Erased {
    /// Whether a row names none of them.
    pub(crate) fn allows(&self, row: &[Cell]) -> bool {
        let texts = row.iter().filter_map(Cell::text);
        let words = texts.flat_map(|it| it.split(|it: char| !it.is_ascii_alphanumeric()));
        let mut ids = words.filter(|it| it.len() == ID_TEXT_CHARS).filter_map(|it| it.parse().ok());
        self.users.is_empty() || !ids.any(|it: Id| self.users.contains(&it))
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
            users.extend(new.into_iter().map(|it| it.0));
        }
    }
}
