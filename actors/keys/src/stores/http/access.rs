//! Access to the keys of a store over HTTP: with one of its access keys, or as the operator.

use entity::{Caller, Operating, ProblemClass, Refusal, Stop};

use crate::stores::api::{
    CATALOG, FindStore, HTTP_KEY_BYTES_MAX, KeyError, KeyInputError, Store, StoreAccessError,
    StoreName,
};

/// What a request does.
#[derive(Clone, Copy, Eq, PartialEq)]
pub(super) enum Use {
    Read,
    Write,
}

/// The store of a request, if its client may use it so. Whether there is such a store is told to operators alone.
pub(super) fn enter(
    cx: &mut Operating<'_>,
    name: &StoreName,
    api_key: Option<&str>,
    used: Use,
) -> Result<Store, Stop> {
    let is_operator = *cx.caller() == Caller::Operator && api_key.is_none();
    let find = FindStore(name.clone());
    let admitted = |store: Store| match api_key.and_then(|it| store.key_of(it)) {
        Some(key) if key.is_read_only && used == Use::Write => Err(StoreAccessError::ReadOnly),
        None if !is_operator => Err(StoreAccessError::Denied),
        Some(_) | None => Ok(store),
    };
    if !is_operator && api_key.and_then(StoreName::of_secret).as_ref() != Some(name) {
        return Err(StoreAccessError::Denied.into());
    }
    // The cache may lack a store or a key that has just been created.
    if let Some(Ok(Ok(store))) =
        cx.ask_many_recent([(CATALOG, find.clone())])?.pop().map(|it| it.map(admitted))
    {
        return Ok(store);
    }
    let unknown = if is_operator { StoreAccessError::Unknown } else { StoreAccessError::Denied };
    Ok(cx.ask(&CATALOG, &find)?.or(Err(unknown)).and_then(admitted)?)
}

pub(super) fn check_key(key: &str) -> Result<(), KeyInputError> {
    if key.len() > HTTP_KEY_BYTES_MAX { Err(KeyInputError::KeySize) } else { Ok(()) }
}

/// The problems that all these operations have.
pub(super) fn problems() -> Vec<ProblemClass> {
    [StoreAccessError::PROBLEMS, KeyInputError::PROBLEMS, KeyError::PROBLEMS].concat()
}
