//! Access rule of flags: the operator and API keys with the scope evaluate all, others the public ones.

use base::api_keys::api::ApiKey;
use entity::builtin::prelude::*;

use crate::flags::catalog::{ListFlags, ReadFlag};
use crate::flags::types::{FLAGS_SCOPE, SetFlag};
use crate::upstreams::api::CatalogId;

/// The flag with a key, or all of them, as far as the caller may evaluate them. They come from the cache of the node.
pub async fn visible_flags(
    key: Option<&str>,
    api_key: Option<&ApiKey>,
    cx: &RequestContext,
) -> Result<Vec<SetFlag>, Problem> {
    let sees_all = match api_key {
        Some(it) => it.has_scope(FLAGS_SCOPE) || it.api_scopes().any(|it| it == FLAGS_SCOPE),
        None => *cx.caller() == Caller::Operator,
    };
    let mut flags = match key.map(|it| ReadFlag { key: it.to_owned() }) {
        Some(read) => {
            cx.ask_many_recent([(CatalogId::ONLY, read)]).await?.into_iter().flatten().collect()
        }
        None => cx.ask_many_recent([(CatalogId::ONLY, ListFlags {})]).await?.remove(0)?.flags,
    };
    flags.retain(|it| sees_all || it.is_public);
    Ok(flags)
}
