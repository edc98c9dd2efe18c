//! Access rule of flags: the operator and API keys with the scope evaluate all, others the public ones.

use entity::{Caller, Operating, Stop};

use crate::api_keys::api::verify_api_key;
use crate::flags::api::{FLAGS_SCOPE, ListFlags, ReadFlag, SetFlag};
use crate::upstreams::api::CatalogId;

/// The flag with a key, or all of them, as far as the caller may evaluate them. They come from the cache of the node.
///
/// # Errors
///
/// The API key is refused.
pub fn visible_flags(
    key: Option<&str>,
    api_key: Option<&str>,
    cx: &mut Operating<'_>,
) -> Result<Vec<SetFlag>, Stop> {
    let sees_all = match api_key {
        Some(secret) => verify_api_key(secret, cx)?.scopes.iter().any(|it| it == FLAGS_SCOPE),
        None => *cx.caller() == Caller::Operator,
    };
    let mut flags = match key.map(|it| ReadFlag { key: it.to_owned() }) {
        Some(read) => {
            cx.ask_many_recent([(CatalogId::ONLY, read)])?.into_iter().flatten().collect()
        }
        None => cx.ask_many_recent([(CatalogId::ONLY, ListFlags {})])?.remove(0)?.flags,
    };
    flags.retain(|it| sees_all || it.is_public);
    Ok(flags)
}
