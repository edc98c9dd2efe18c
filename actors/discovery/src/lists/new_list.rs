//! Operation that creates a list and shows it.

use base::accounts::api::UserId;
use entity::{Operating, Operation, ProblemClass, Refusal, Stop, data};

use crate::lists::api::{CreateList, ListOwnerId, ListView, NAME_CHARS_MAX, SaveListError};

/// Creates a list without members.
#[data]
pub struct NewList {
    /// What it is called, at most 100 characters. Two lists may have one name.
    #[schemars(length(min = 1, max = NAME_CHARS_MAX))]
    pub name: String,
}

impl Operation for NewList {
    type Reply = ListView;

    fn problems() -> Vec<ProblemClass> {
        SaveListError::PROBLEMS.to_vec()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<ListView, Stop> {
        let owner = ListOwnerId(UserId(cx.account()?));
        let create = CreateList { name: self.name.clone() };
        let list = cx.call(&owner, &create)??.list;
        Ok(ListView { list, name: create.name, members: 0, created_at: list.0.time() })
    }
}
