//! Access to the keys of a store over HTTP: as the operator, which a key is within its scopes.

use entity::{Caller, Operating, ProblemClass, Refusal, Stop};

use crate::stores::api::{
    CATALOG, FindStore, HTTP_KEY_BYTES_MAX, KeyError, KeyInputError, Store, StoreAccessError,
    StoreName,
};

/// The store of a request, if its client may use it. Admission takes a key out of the input, so one that is left is wrong.
pub(super) fn enter(
    cx: &mut Operating<'_>,
    name: &StoreName,
    api_key: Option<&str>,
) -> Result<Store, Stop> {
    if *cx.caller() != Caller::Operator || api_key.is_some() {
        return Err(StoreAccessError::Denied.into());
    }
    let find = FindStore(name.clone());
    // The cache may lack a store that has just been created.
    if let Some(Ok(store)) = cx.ask_many_recent([(CATALOG, find.clone())])?.pop() {
        return Ok(store);
    }
    Ok(cx.ask(&CATALOG, &find)?.or(Err(StoreAccessError::Unknown))?)
}

pub(super) fn check_key(key: &str) -> Result<(), KeyInputError> {
    if key.len() > HTTP_KEY_BYTES_MAX { Err(KeyInputError::KeySize) } else { Ok(()) }
}

/// The problems that all these operations have.
pub(super) fn problems() -> Vec<ProblemClass> {
    [StoreAccessError::PROBLEMS, KeyInputError::PROBLEMS, KeyError::PROBLEMS].concat()
}
