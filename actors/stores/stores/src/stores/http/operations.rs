//! HTTP operations on keys: reads, writes, conditional transactions, and leases.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use base::outcome::poll;
use base::page::PageLimit;
use data_encoding::BASE64;
use entity::builtin::prelude::*;

use crate::stores::batch::CountReads;
use crate::stores::blob::Binary;
use crate::stores::catalog::FindStore;
use crate::stores::http::apply::{
    Apply, ApplyDeletion, FindEntry, Fingerprint, KeyEntry, PageEntries,
};
use crate::stores::http::change::{
    AppliedKeyWrites, ConditionalWrites, KeyAction, KeyCondition, WrittenKey,
};
use crate::stores::http::coordinator::{
    Coordinate, CoordinateDeletion, ReadDecision, TransactionDecision, coordinator_of,
};
use crate::stores::slot::StorePartitionId;
use crate::stores::store::{Store, StoreName};
use crate::stores::types::{
    CATALOG, CHANGE_BYTES_MAX, CHANGE_KEYS_MAX, HTTP_KEY_BYTES_MAX, KeyError, KeyInputError,
    LeaseError, StoreAccessError, TTL_MS_MAX, UndecidedError, WAIT_MS_MAX,
};

/// Poll interval of a watch, in milliseconds. An operation has too few steps for a shorter one.
const POLL_PERIOD_MS: u64 = 200;

/// A page of keys.
#[json]
pub struct EntryList {
    /// At most 100.
    #[serde(rename = "items")]
    pub entries: Vec<KeyEntry>,
    /// Where to go on (`cursor`), when there are more.
    pub next: Option<Binary>,
}

/// How watched keys are.
#[json]
pub struct WatchedKeys {
    /// Stands for their versions.
    pub tag: String,
    /// Whether it is another tag than the given one.
    pub has_changed: bool,
}

/// Asks for a key that holds a string.
#[operation(errors(problems()))]
#[json(secret)]
async fn get_key(
    cx: &RequestContext,
    /// Which store.
    store: StoreName,
    /// Which key, at most 512 bytes.
    key: String,
    /// A key with the scope `stores:STORE`.
    api_key: Option<String>,
) -> Result<KeyEntry, Problem> {
    let store = authorize_store(cx, &store, api_key.as_deref()).await?;
    check_key(&key)?;
    let partition = store.first().of_key(key.as_bytes());
    let found = poll(cx, async || {
        let found = cx.try_ask(&partition, &FindEntry(key.clone())).await?;
        if found != Err(KeyError::Expired) {
            return Ok(Some(found).filter(|it| *it != Err(KeyError::Locked)));
        }
        // The expiry has to commit before it is reported. A condition makes the partition look the key up in a command.
        let conditions = vec![KeyCondition { key: key.clone(), version: 0 }];
        let change = ConditionalWrites { conditions, writes: Vec::new() };
        let is_gone = cx
            .try_call(&partition, &Apply { change, budget: store.partition_budget() })
            .await?
            .is_ok();
        Ok(is_gone.then_some(Err(KeyError::Unknown)))
    })
    .await?;
    let found = found.unwrap_or(Err(KeyError::Locked));
    // As in Redis, a key that exists is a hit even if its value cannot be returned.
    let hits = u32::from(matches!(found, Ok(_) | Err(KeyError::EntrySize | KeyError::Type)));
    let misses = u32::from(found == Err(KeyError::Unknown));
    if hits + misses > 0 {
        cx.gather(&partition, CountReads { hits, misses });
    }
    Ok(found?)
}

/// Asks for keys in the order of their bytes. In a sharded store a page is no snapshot.
#[operation(errors(problems()))]
#[json(secret)]
async fn list_entries(
    cx: &RequestContext,
    /// Which store.
    store: StoreName,
    /// What they begin with, at most 512 bytes.
    #[serde(default)]
    prefix: String,
    /// How many at most.
    #[serde(default)]
    limit: PageLimit,
    /// The `next` of the page before.
    cursor: Option<Binary>,
    /// A key with the scope `stores:STORE`.
    api_key: Option<String>,
) -> Result<EntryList, Problem> {
    let store = authorize_store(cx, &store, api_key.as_deref()).await?;
    check_key(&prefix)?;
    let page = PageEntries { prefix, from: cursor.unwrap_or_default(), limit: limit.into() };
    let (mut entries, mut ends) = (Vec::new(), Vec::new());
    for page in cx.ask_many(store.first().siblings().map(|it| (it, page.clone()))).await? {
        let page = page?;
        entries.extend(page.items);
        ends.extend(page.next);
    }
    entries.sort_by(|one, other| one.0.cmp(&other.0));
    // The page ends where the first partition has more.
    let next = ends.into_iter().chain(entries.get(limit.items()).map(|it| it.0.clone())).min();
    let entries =
        entries.into_iter().take_while(|it| next.as_ref().is_none_or(|next| it.0 < *next));
    Ok(EntryList { entries: entries.map(|it| it.1).collect(), next })
}

/// Waits until a key, or one of the keys with a prefix, is other than a tag says. Without a tag it answers at once.
#[operation(errors(problems()))]
#[json(secret)]
async fn watch_keys(
    cx: &RequestContext,
    /// Which store.
    store: StoreName,
    /// The key, at most 512 bytes.
    key: Option<String>,
    /// The prefix, instead.
    prefix: Option<String>,
    /// The `tag` of the watch before.
    tag: Option<String>,
    /// Longest wait in milliseconds: at most 5,000, which is the default.
    wait_ms: Option<u64>,
    /// A key with the scope `stores:STORE`.
    api_key: Option<String>,
) -> Result<WatchedKeys, Problem> {
    let row = authorize_store(cx, &store, api_key.as_deref()).await?;
    let mut left_ms = wait_ms.unwrap_or(WAIT_MS_MAX);
    let ((Some(name), None, ..=WAIT_MS_MAX) | (None, Some(name), ..=WAIT_MS_MAX)) =
        (&key, &prefix, left_ms)
    else {
        return Err(KeyInputError::Watch.into());
    };
    check_key(name)?;
    let question = Fingerprint { name: name.clone(), is_prefix: key.is_none() };
    let mut is_cached = false;
    loop {
        let current = current_tag(cx, &row, &question, is_cached).await?;
        let has_changed = tag.as_ref() != Some(&current);
        if has_changed || left_ms == 0 {
            authorize_store(cx, &store, api_key.as_deref()).await?;
            return Ok(WatchedKeys { tag: current, has_changed });
        }
        cx.pause(Duration::from_millis(left_ms.min(POLL_PERIOD_MS))).await?;
        // A volatile partition lets keys expire without a commit, which is what ends a cached answer.
        (left_ms, is_cached) = (left_ms.saturating_sub(POLL_PERIOD_MS), row.budget.is_none());
    }
}

async fn current_tag(
    cx: &RequestContext,
    store: &Store,
    question: &Fingerprint,
    is_cached: bool,
) -> Result<String, Problem> {
    let own = store.first().of_key(question.name.as_bytes());
    let asked: Vec<_> = own
        .siblings()
        .filter(|it| question.is_prefix || *it == own)
        .map(|it| (it, question.clone()))
        .collect();
    let answers = if is_cached { cx.ask_many_recent(asked) } else { cx.ask_many(asked) }.await?;
    let sum = answers.into_iter().try_fold(0_u64, |sum, it| it.map(|it| sum.wrapping_add(it)))?;
    Ok(format!("{sum:016x}"))
}

/// Pause before a transaction's decision is first asked for: it takes five records.
const DECISION_PAUSE: Duration = Duration::from_millis(10);

/// A write of a transaction. It has one of `value`, `value_base64` and `delete`.
#[json]
pub struct KeyWrite {
    /// Which key, at most 512 bytes.
    pub key: String,
    /// The value as text.
    pub value: Option<String>,
    /// The value as Base64.
    pub value_base64: Option<String>,
    /// Milliseconds after which the key expires.
    pub ttl_ms: Option<u64>,
    /// Whether the key is deleted.
    #[serde(default)]
    pub delete: bool,
}

impl KeyWrite {
    fn action(self) -> Result<(String, KeyAction), KeyInputError> {
        let value = match (self.value, self.value_base64, self.delete) {
            (None, None, true) if self.ttl_ms.is_none() => {
                return Ok((self.key, KeyAction::Delete));
            }
            (Some(text), None, false) => text.into_bytes(),
            (None, Some(text), false) => {
                BASE64.decode(text.as_bytes()).or(Err(KeyInputError::Base64))?
            }
            _ => return Err(KeyInputError::Value),
        };
        Ok((self.key, KeyAction::Put(Binary(value), self.ttl_ms)))
    }
}

impl ConditionalWrites {
    /// A change of one key.
    fn of_key((key, action): (String, KeyAction), version: Option<u64>) -> Self {
        let conditions =
            Vec::from_iter(version.map(|version| KeyCondition { key: key.clone(), version }));
        Self { conditions, writes: vec![(key, action)] }
    }

    fn check_input(&self) -> Result<(), KeyInputError> {
        let (mut bytes, mut written) = (0, BTreeSet::new());
        for key in
            self.conditions.iter().map(|it| &it.key).chain(self.writes.iter().map(|it| &it.0))
        {
            check_key(key)?;
            bytes += key.len();
        }
        for (key, action) in &self.writes {
            let (value_bytes, ttl_ms) = match action {
                KeyAction::Put(value, ttl_ms) => (value.0.len(), *ttl_ms),
                KeyAction::Renew(ttl_ms) => (0, Some(*ttl_ms)),
                KeyAction::Delete => (0, None),
            };
            bytes += value_bytes;
            if ttl_ms.is_some_and(|it| !(1..=TTL_MS_MAX).contains(&it)) {
                return Err(KeyInputError::Ttl);
            }
            if !written.insert(key) {
                return Err(KeyInputError::Repeated);
            }
        }
        let fits = bytes <= CHANGE_BYTES_MAX
            && self.conditions.len() + self.writes.len() <= CHANGE_KEYS_MAX;
        fits.then_some(()).ok_or(KeyInputError::Size)
    }

    /// The share of each partition of a store.
    pub(crate) fn shares(self, first: StorePartitionId) -> Vec<(StorePartitionId, Self)> {
        let mut shares = BTreeMap::<_, Self>::new();
        for condition in self.conditions {
            shares
                .entry(first.of_key(condition.key.as_bytes()))
                .or_default()
                .conditions
                .push(condition);
        }
        for write in self.writes {
            shares.entry(first.of_key(write.0.as_bytes())).or_default().writes.push(write);
        }
        shares.into_iter().collect()
    }

    /// Makes the change: in one command, which waits a little for locks, or by a two-phase commit.
    async fn commit(
        self,
        cx: &RequestContext,
        store: &Store,
    ) -> Result<Result<AppliedKeyWrites, KeyError>, Problem> {
        self.check_input()?;
        let is_deletion = self.is_deletion() && !self.writes.is_empty();
        let mut shares = self.shares(store.first());
        let frees_space = is_deletion
            && cx.if_supported(async { cx.require::<ApplyDeletion>() }).await?.is_some();
        if shares.len() <= 1 {
            let Some((partition, change)) = shares.pop() else {
                return Ok(Ok(AppliedKeyWrites::default()));
            };
            let apply = Apply { change, budget: store.partition_budget() };
            let applied = poll(cx, async || {
                let applied = if frees_space {
                    cx.try_call(&partition, &ApplyDeletion(apply.clone())).await?
                } else {
                    cx.try_call(&partition, &apply).await?
                };
                Ok(Some(applied).filter(|it| *it != Err(KeyError::Locked)))
            })
            .await?;
            return Ok(applied.unwrap_or(Err(KeyError::Locked)));
        }
        if store.budget.is_some() {
            return Err(KeyInputError::Volatile.into());
        }
        let id = cx.request().await?;
        let coordinate = Coordinate { id, shares };
        if frees_space {
            cx.call(&coordinator_of(id), &CoordinateDeletion(coordinate)).await?;
        } else {
            cx.call(&coordinator_of(id), &coordinate).await?;
        }
        cx.pause(DECISION_PAUSE).await?;
        let decided = poll(cx, async || {
            Ok(match cx.ask(&coordinator_of(id), &ReadDecision(id)).await? {
                TransactionDecision::Unknown => None,
                TransactionDecision::Committed(applied) => Some(Ok(applied)),
                TransactionDecision::Aborted(refusal) => Some(Err(refusal)),
            })
        })
        .await?;
        Ok(decided.ok_or(UndecidedError::Undecided)?)
    }
}

/// Sets a key to a string. It replaces a value of any type, and its expiry.
#[operation(errors(problems()))]
#[json(secret)]
async fn put_key(
    cx: &RequestContext,
    /// Which store.
    store: StoreName,
    /// Which key, at most 512 bytes.
    key: String,
    /// The value as text; with the key at most 48,000 bytes.
    value: Option<String>,
    /// The value as Base64, instead.
    value_base64: Option<String>,
    /// Milliseconds after which the key expires.
    ttl_ms: Option<u64>,
    /// The version that the key has to have; 0 if it must not be there.
    if_version: Option<u64>,
    /// A key with the scope `stores:STORE`.
    api_key: Option<String>,
) -> Result<WrittenKey, Problem> {
    let store = authorize_store(cx, &store, api_key.as_deref()).await?;
    let write = KeyWrite { key, value, value_base64, ttl_ms, delete: false }.action()?;
    Ok(ConditionalWrites::of_key(write, if_version).commit(cx, &store).await??.written.remove(0))
}

/// Deletes a key. A repeat changes nothing.
#[operation(errors(problems()))]
#[json(secret)]
async fn delete_entry(
    cx: &RequestContext,
    /// Which store.
    store: StoreName,
    /// Which key, at most 512 bytes.
    key: String,
    /// The version that the key has to have.
    if_version: Option<u64>,
    /// A key with the scope `stores:STORE`.
    api_key: Option<String>,
) -> Result<(), Problem> {
    let store = authorize_store(cx, &store, api_key.as_deref()).await?;
    ConditionalWrites::of_key((key, KeyAction::Delete), if_version).commit(cx, &store).await??;
    Ok(())
}

/// Makes all writes if all conditions hold, or none, whatever shards the keys are on.
#[operation(errors(problems(), UndecidedError))]
#[json(secret)]
async fn transact(
    cx: &RequestContext,
    /// Which store.
    store: StoreName,
    /// With the writes at most 128, of 48,000 bytes in all.
    #[serde(default)]
    conditions: Vec<KeyCondition>,
    /// Of different keys.
    #[serde(default)]
    writes: Vec<KeyWrite>,
    /// A key with the scope `stores:STORE`.
    api_key: Option<String>,
) -> Result<AppliedKeyWrites, Problem> {
    let store = authorize_store(cx, &store, api_key.as_deref()).await?;
    let writes = writes.into_iter().map(KeyWrite::action).collect::<Result<_, _>>()?;
    let mut applied = ConditionalWrites { conditions, writes }.commit(cx, &store).await??;
    applied.written.sort_by(|one, other| one.key.cmp(&other.key));
    Ok(applied)
}

// Leases with fencing tokens, for locks and leader election.
//
// A lease is a key with an expiry: its value is the holder, and its version the token, which a renewal keeps. So it is
// read and watched as a key, and a transaction can make it a condition.

/// A lease that is held.
#[json]
pub struct HeldLease {
    /// The fencing token: higher than that of every earlier holder.
    pub token: u64,
    /// When it expires, by the clock of the cluster.
    pub expires_at: Option<Time>,
}

/// Changes the key of a lease if it has this token, or is free if there is none.
async fn change(
    cx: &RequestContext,
    (store, api_key): (&StoreName, Option<&str>),
    write: (String, KeyAction),
    token: Option<u64>,
) -> Result<HeldLease, Problem> {
    let store = authorize_store(cx, store, api_key).await?;
    if store.budget.is_some() {
        return Err(KeyInputError::Volatile.into());
    }
    if token == Some(0) {
        return Err(LeaseError::Lost.into());
    }
    match ConditionalWrites::of_key(write, token.or(Some(0))).commit(cx, &store).await? {
        Err(KeyError::Condition { .. }) => {
            Err(token.map_or(LeaseError::Held, |_| LeaseError::Lost).into())
        }
        applied => {
            let written = applied?.written.remove(0);
            Ok(HeldLease { token: written.version, expires_at: written.expires_at })
        }
    }
}

fn lease_problems() -> Vec<ProblemClass> {
    [&problems(), LeaseError::PROBLEMS].concat()
}

/// Acquires a lease that is free.
#[operation(errors(lease_problems()))]
#[json(secret)]
async fn acquire_lease(
    cx: &RequestContext,
    /// Which store. It has to be durable.
    store: StoreName,
    /// The key of the lease, at most 512 bytes.
    key: String,
    /// Names the holder to others, as the value of the key.
    #[serde(default)]
    holder: String,
    /// Milliseconds after which it expires, unless it is renewed.
    ttl_ms: u64,
    /// A key with the scope `stores:STORE`.
    api_key: Option<String>,
) -> Result<HeldLease, Problem> {
    let put = KeyAction::Put(Binary(holder.into_bytes()), Some(ttl_ms));
    change(cx, (&store, api_key.as_deref()), (key, put), None).await
}

/// Renews a lease that has not expired. Its token stays.
#[operation(errors(lease_problems()))]
#[json(secret)]
async fn renew_lease(
    cx: &RequestContext,
    /// Which store.
    store: StoreName,
    /// The key of the lease.
    key: String,
    /// Its token.
    token: u64,
    /// Milliseconds from now after which it expires.
    ttl_ms: u64,
    /// A key with the scope `stores:STORE`.
    api_key: Option<String>,
) -> Result<HeldLease, Problem> {
    let renewal = (key, KeyAction::Renew(ttl_ms));
    change(cx, (&store, api_key.as_deref()), renewal, Some(token)).await
}

/// Releases a lease.
#[operation(errors(lease_problems()))]
#[json(secret)]
async fn release_lease(
    cx: &RequestContext,
    /// Which store.
    store: StoreName,
    /// The key of the lease.
    key: String,
    /// Its token.
    token: u64,
    /// A key with the scope `stores:STORE`.
    api_key: Option<String>,
) -> Result<(), Problem> {
    let release = (key, KeyAction::Delete);
    change(cx, (&store, api_key.as_deref()), release, Some(token)).await.map(drop)
}

// Access to the keys of a store over HTTP: as the operator, which a key is within its scopes.

/// The store of a request, if its client may use it. Admission takes a key out of the input, so one that is left is wrong.
async fn authorize_store(
    cx: &RequestContext,
    name: &StoreName,
    api_key: Option<&str>,
) -> Result<Store, Problem> {
    if *cx.caller() != Caller::Operator || api_key.is_some() {
        return Err(StoreAccessError::Denied.into());
    }
    let find = FindStore(name.clone());
    // The cache may lack a store that has just been created.
    if let Some(Ok(store)) = cx.ask_many_recent([(CATALOG, find.clone())]).await?.pop() {
        return Ok(store);
    }
    Ok(cx.try_ask(&CATALOG, &find).await?.or(Err(StoreAccessError::Unknown))?)
}

fn check_key(key: &str) -> Result<(), KeyInputError> {
    if key.len() > HTTP_KEY_BYTES_MAX { Err(KeyInputError::KeySize) } else { Ok(()) }
}

/// The problems that all these operations have.
fn problems() -> Vec<ProblemClass> {
    [StoreAccessError::PROBLEMS, KeyInputError::PROBLEMS, KeyError::PROBLEMS].concat()
}
