//! Operations that read keys: one, a page by prefix, or a wait for a change.

use std::time::Duration;

use base::page::PageLimit;
use base::waiting::poll;
use entity::{Operating, Operation, ProblemClass, Stop, data};

use super::access::{check_key, enter, problems};
use crate::stores::api::{
    Apply, Binary, Change, CountReads, FindEntry, Fingerprint, KeyCondition, KeyEntry, KeyError,
    KeyInputError, PageEntries, Store, StoreName, WAIT_MS_MAX,
};

/// Poll interval of a watch, in milliseconds. An operation has too few steps for a shorter one.
const LOOK_PERIOD_MS: u64 = 200;

/// Asks for a key that holds a string.
#[data(secret)]
pub struct GetKey {
    /// Which store.
    pub store: StoreName,
    /// Which key, at most 512 bytes.
    pub key: String,
    /// A key with the scope `stores:STORE`.
    pub api_key: Option<String>,
}

/// Asks for keys in the order of their bytes. In a sharded store a page is no snapshot.
#[data(secret)]
pub struct ListEntries {
    /// Which store.
    pub store: StoreName,
    /// What they begin with, at most 512 bytes.
    #[serde(default)]
    pub prefix: String,
    /// How many at most.
    #[serde(default)]
    pub limit: PageLimit,
    /// The `next` of the page before.
    pub cursor: Option<Binary>,
    /// A key with the scope `stores:STORE`.
    pub api_key: Option<String>,
}

/// A page of keys.
#[data]
pub struct EntryList {
    /// At most 100.
    #[serde(rename = "items")]
    pub entries: Vec<KeyEntry>,
    /// Where to go on (`cursor`), when there are more.
    pub next: Option<Binary>,
}

/// Waits until a key, or one of the keys with a prefix, is other than a tag says. Without a tag it answers at once.
#[data(secret)]
pub struct WatchKeys {
    /// Which store.
    pub store: StoreName,
    /// The key, at most 512 bytes.
    pub key: Option<String>,
    /// The prefix, instead.
    pub prefix: Option<String>,
    /// The `tag` of the watch before.
    pub tag: Option<String>,
    /// Longest wait in milliseconds: at most 5,000, which is the default.
    pub wait_ms: Option<u64>,
    /// A key with the scope `stores:STORE`.
    pub api_key: Option<String>,
}

/// How watched keys are.
#[data]
pub struct WatchedKeys {
    /// Stands for their versions.
    pub tag: String,
    /// Whether it is another tag than the given one.
    pub has_changed: bool,
}

impl Operation for GetKey {
    type Reply = KeyEntry;

    fn problems() -> Vec<ProblemClass> {
        problems()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<KeyEntry, Stop> {
        let store = enter(cx, &self.store, self.api_key.as_deref())?;
        check_key(&self.key)?;
        let partition = store.first().of_key(self.key.as_bytes());
        let found = poll(cx, |cx| {
            let found = cx.ask(&partition, &FindEntry(self.key.clone()))?;
            if found != Err(KeyError::Expired) {
                return Ok(Some(found).filter(|it| *it != Err(KeyError::Locked)));
            }
            // The expiry has to commit before it is told. A condition has the partition look at the key.
            let conditions = vec![KeyCondition { key: self.key.clone(), version: 0 }];
            let change = Change { conditions, writes: Vec::new() };
            let is_gone =
                cx.call(&partition, &Apply { change, budget: store.partition_budget() })?.is_ok();
            Ok(is_gone.then_some(Err(KeyError::Unknown)))
        })?;
        let found = found.unwrap_or(Err(KeyError::Locked));
        // As in Redis, a key that exists is a hit even if its value cannot be returned.
        let hits = u32::from(matches!(found, Ok(_) | Err(KeyError::EntrySize | KeyError::Type)));
        let misses = u32::from(found == Err(KeyError::Unknown));
        if hits + misses > 0 {
            cx.gather(&partition, CountReads { hits, misses });
        }
        Ok(found?)
    }
}

impl Operation for ListEntries {
    type Reply = EntryList;

    fn problems() -> Vec<ProblemClass> {
        problems()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<EntryList, Stop> {
        let Self { store, prefix, limit, cursor, api_key } = self.clone();
        let store = enter(cx, &store, api_key.as_deref())?;
        check_key(&prefix)?;
        let page = PageEntries { prefix, from: cursor.unwrap_or_default(), limit: limit.into() };
        let (mut entries, mut ends) = (Vec::new(), Vec::new());
        for page in cx.ask_many(store.first().siblings().map(|it| (it, page.clone())))? {
            let page = page?;
            entries.extend(page.entries);
            ends.extend(page.next);
        }
        entries.sort_by(|one, other| one.0.cmp(&other.0));
        // The page ends where the first partition has more.
        let next = ends.into_iter().chain(entries.get(limit.items()).map(|it| it.0.clone())).min();
        let entries =
            entries.into_iter().take_while(|it| next.as_ref().is_none_or(|next| it.0 < *next));
        Ok(EntryList { entries: entries.map(|it| it.1).collect(), next })
    }
}

impl Operation for WatchKeys {
    type Reply = WatchedKeys;

    fn problems() -> Vec<ProblemClass> {
        problems()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<WatchedKeys, Stop> {
        let store = enter(cx, &self.store, self.api_key.as_deref())?;
        let mut left_ms = self.wait_ms.unwrap_or(WAIT_MS_MAX);
        let ((Some(name), None, ..=WAIT_MS_MAX) | (None, Some(name), ..=WAIT_MS_MAX)) =
            (&self.key, &self.prefix, left_ms)
        else {
            return Err(KeyInputError::Watch.into());
        };
        check_key(name)?;
        let question = Fingerprint { name: name.clone(), is_prefix: self.key.is_none() };
        let mut is_cached = false;
        loop {
            let tag = tag(cx, &store, &question, is_cached)?;
            let has_changed = self.tag.as_ref() != Some(&tag);
            if has_changed || left_ms == 0 {
                enter(cx, &self.store, self.api_key.as_deref())?;
                return Ok(WatchedKeys { tag, has_changed });
            }
            cx.pause(Duration::from_millis(left_ms.min(LOOK_PERIOD_MS)))?;
            // A volatile partition lets keys expire without a commit, which is what ends a cached answer.
            (left_ms, is_cached) = (left_ms.saturating_sub(LOOK_PERIOD_MS), store.budget.is_none());
        }
    }
}

fn tag(
    cx: &mut Operating<'_>,
    store: &Store,
    question: &Fingerprint,
    is_cached: bool,
) -> Result<String, Stop> {
    let own = store.first().of_key(question.name.as_bytes());
    let asked = own
        .siblings()
        .filter(|it| question.is_prefix || *it == own)
        .map(|it| (it, question.clone()));
    let answers = if is_cached { cx.ask_many_recent(asked) } else { cx.ask_many(asked) }?;
    let sum = answers.into_iter().try_fold(0_u64, |sum, it| it.map(|it| sum.wrapping_add(it)))?;
    Ok(format!("{sum:016x}"))
}
