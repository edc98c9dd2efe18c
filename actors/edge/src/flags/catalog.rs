//! Catalog entity: all flags, and their validation.

use entity::registry::Rows;
use entity::{Answer, Context, Data, Entity, Handle, Never, Release, Table, data};

use crate::flags::api::{
    DeleteFlag, FLAG_BYTES_MAX, FLAGS_BYTES_MAX, FLAGS_MAX, FlagCatalogs, FlagError, FlagList,
    ListFlags, ReadFlag, SetFlag,
};
use crate::flags::targeting;
use crate::syntax::{Checked, NAME, from_invalid, is_name, need, within};

type Cx<'a> = Context<'a, FlagCatalog>;

/// Longest key, in characters.
const KEY_CHARS_MAX: usize = 100;

/// Size of an absent `targeting` in the layout. The stored total leaves it out, since older flags lack the field.
const NO_TARGETING_BYTES: u64 = 9;

/// All flags; they are in a table.
#[data]
#[derive(Default)]
pub(super) struct FlagCatalog {
    count: u64,
    bytes: u64,
}

impl Entity for FlagCatalog {
    type Kind = FlagCatalogs;
    type Tables = (Rows<Flags>,);
}

/// The flags by key.
pub(super) enum Flags {}

impl Table for Flags {
    const NAME: &'static str = "flags";
    const TAG: u8 = 1;
    type Key = String;
    type Row = SetFlag;
}

from_invalid!(FlagError);

impl Handle<SetFlag> for FlagCatalog {
    fn handle(&mut self, flag: SetFlag, cx: &mut Cx<'_>) -> Result<SetFlag, FlagError> {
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
}

impl Handle<DeleteFlag> for FlagCatalog {
    fn handle(&mut self, it: DeleteFlag, cx: &mut Cx<'_>) -> Result<(), Never> {
        if let Some(flag) = find(&it.key, cx) {
            *self = Self { count: self.count - 1, bytes: self.bytes.saturating_sub(flag.bytes()) };
            cx.remove::<Flags>(&it.key);
        }
        Ok(())
    }
}

impl Answer<ListFlags> for FlagCatalog {
    fn answer(&self, _: ListFlags, cx: &Cx<'_>) -> Result<FlagList, Never> {
        Ok(FlagList { flags: cx.scan_all::<Flags>(FLAGS_MAX).into_iter().map(|it| it.1).collect() })
    }
}

impl Answer<ReadFlag> for FlagCatalog {
    fn answer(&self, it: ReadFlag, cx: &Cx<'_>) -> Result<SetFlag, FlagError> {
        find(&it.key, cx).ok_or(FlagError::Unknown)
    }
}

impl SetFlag {
    fn bytes(&self) -> u64 {
        let uncounted = if self.targeting.is_some() { 0 } else { NO_TARGETING_BYTES };
        self.encoded(Release::NEWEST).len() as u64 - uncounted
    }

    fn check(&self) -> Checked {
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
