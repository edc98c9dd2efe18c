//! Catalog entity: all flags, and their validation.

use base::api_keys::api::ApiKey;
use entity::builtin::prelude::*;
use entity::{Data, Release};

use crate::flags::targeting;
use crate::flags::types::{
    FLAG_BYTES_MAX, FLAGS_BYTES_MAX, FLAGS_MAX, FLAGS_SCOPE, FlagError, FlagList, SetFlag,
};
use crate::syntax::{FieldCheckResult, NAME, from_invalid, is_name, need, within};
use crate::upstreams::api::UpstreamCatalogId;

type Cx<'a> = Context<'a, FlagCatalog>;

/// Longest key, in characters.
const KEY_CHARS_MAX: usize = 100;

/// Size of an absent `targeting` in the layout. The stored total leaves it out, since older flags lack the field.
const NO_TARGETING_BYTES: u64 = 9;

/// All flags; they are in a table.
#[data]
#[derive(Default)]
pub struct FlagCatalog {
    count: u64,
    bytes: u64,
}

tables! {
    1: pub Flags "flags": String => SetFlag;
}

from_invalid!(FlagError);

#[actor("flags.catalog", key = UpstreamCatalogId, tables(Flags))]
impl FlagCatalog {
    #[command(1, frees_space)]
    fn set_flag(&mut self, flag: SetFlag, cx: &mut Context) -> Result<SetFlag, FlagError> {
        if flag.bytes() > FLAG_BYTES_MAX as u64 {
            return Err(FlagError::Size);
        }
        flag.check()?;
        let before = find(&flag.key, cx).map(|it| it.bytes());
        let count = self.count + u64::from(before.is_none());
        let bytes = self.bytes.saturating_sub(before.unwrap_or(0)) + flag.bytes();
        if count > FLAGS_MAX as u64 || bytes > FLAGS_BYTES_MAX as u64 {
            return Err(FlagError::Full);
        }

        *self = Self { count, bytes };
        if before.is_none() || !probe::mutant!(FlagChangeUnstored) {
            cx.put::<Flags>(&flag.key, &flag);
        }
        Ok(flag)
    }

    /// Deletes a flag. A repeat changes nothing.
    #[command(2, frees_space, json)]
    fn delete_flag(
        &mut self,
        cx: &mut Context,
        /// Its key, at most 100 characters.
        key: String,
    ) {
        if let Some(flag) = find(&key, cx) {
            *self = Self { count: self.count - 1, bytes: self.bytes.saturating_sub(flag.bytes()) };
            cx.remove::<Flags>(&key);
        }
    }

    /// Asks for all flags.
    #[query(1, json)]
    fn list_flags(&self, cx: &Context) -> FlagList {
        FlagList { flags: cx.scan_all::<Flags>(FLAGS_MAX).into_iter().map(|it| it.1).collect() }
    }

    /// Asks for a flag.
    #[query(2, json)]
    fn read_flag(
        &self,
        cx: &Context,
        /// Its key, at most 100 characters.
        key: String,
    ) -> Result<SetFlag, FlagError> {
        find(&key, cx).ok_or(FlagError::Unknown)
    }
}

impl SetFlag {
    fn bytes(&self) -> u64 {
        let uncounted = if self.targeting.is_some() { 0 } else { NO_TARGETING_BYTES };
        self.encoded(Release::NEWEST).len() as u64 - uncounted
    }

    fn check(&self) -> FieldCheckResult {
        const VARIANT: &str = "the name of a variant";
        need(is_key(&self.key), "key", "1 to 100 letters, digits, _, - and .")?;
        let exists = |name: &String| self.variants.iter().any(|it| it.name == *name);
        need(exists(&self.default_variant), "default_variant", VARIANT)?;
        let first = self.variants[0].value.kind();
        for (at, variant) in self.variants.iter().enumerate() {
            let is_own = !self.variants[..at].iter().any(|it| it.name == variant.name);
            need(is_name(&variant.name) && is_own, "variants.name", &format!("{NAME}, each once"))?;
            need(
                first != b'n' && variant.value.kind() == first,
                "variants.value",
                "values of one type, and no null",
            )?;
        }
        for rule in &self.rules {
            need(exists(&rule.variant), "rules.variant", VARIANT)?;
            within(rule.percent, 0, 100, "rules.percent")?;
        }
        need(
            self.targeting.is_none() || self.rules.is_empty(),
            "targeting",
            "a flag without rules",
        )?;
        self.targeting.as_ref().map_or(Ok(()), targeting::check)
    }
}

fn is_key(text: &str) -> bool {
    (1..=KEY_CHARS_MAX).contains(&text.len())
        && text.bytes().all(|it| it.is_ascii_alphanumeric() || b"_-.".contains(&it))
}

fn find(key: &String, cx: &Cx<'_>) -> Option<SetFlag> {
    is_key(key).then(|| cx.get::<Flags>(key)).flatten()
}

// Access rule of flags: the operator and API keys with the scope evaluate all, others the public ones.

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
        Some(read) => cx
            .ask_many_recent([(UpstreamCatalogId::ONLY, read)])
            .await?
            .into_iter()
            .flatten()
            .collect(),
        None => {
            cx.ask_many_recent([(UpstreamCatalogId::ONLY, ListFlags {})]).await?.remove(0)?.flags
        }
    };
    flags.retain(|it| sees_all || it.is_public);
    Ok(flags)
}
