//! Operations that change keys: put, delete, and conditional transactions.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use base::waiting::poll;
use data_encoding::BASE64;
use entity::{Operating, Operation, ProblemClass, Refusal, Stop, data};

use super::access::{check_key, enter, problems};
use super::coordinator::coordinator_of;
use crate::stores::api::{
    Action, Applied, Apply, ApplyDeletion, Binary, CHANGE_BYTES_MAX, CHANGE_KEYS_MAX, Change,
    Coordinate, CoordinateDeletion, Decision, KeyCondition, KeyError, KeyInputError, PartitionId,
    ReadDecision, Store, StoreName, TTL_MS_MAX, UndecidedError, WrittenKey,
};

/// Pause before a transaction's decision is first asked for: it takes five records.
const DECISION_PAUSE: Duration = Duration::from_millis(10);

/// Sets a key to a string. It replaces a value of any type, and its expiry.
#[data(secret)]
pub struct PutKey {
    /// Which store.
    pub store: StoreName,
    /// Which key, at most 512 bytes.
    pub key: String,
    /// The value as text; with the key at most 48,000 bytes.
    pub value: Option<String>,
    /// The value as Base64, instead.
    pub value_base64: Option<String>,
    /// Milliseconds after which the key expires.
    pub ttl_ms: Option<u64>,
    /// The version that the key has to have; 0 if it must not be there.
    pub if_version: Option<u64>,
    /// A key with the scope `stores:STORE`.
    pub api_key: Option<String>,
}

/// Deletes a key. A repeat changes nothing.
#[data(secret)]
pub struct DeleteEntry {
    /// Which store.
    pub store: StoreName,
    /// Which key, at most 512 bytes.
    pub key: String,
    /// The version that the key has to have.
    pub if_version: Option<u64>,
    /// A key with the scope `stores:STORE`.
    pub api_key: Option<String>,
}

/// Makes all writes if all conditions hold, or none, whatever shards the keys are on.
#[data(secret)]
pub struct Transact {
    /// Which store.
    pub store: StoreName,
    /// With the writes at most 128, of 48,000 bytes in all.
    #[serde(default)]
    pub conditions: Vec<KeyCondition>,
    /// Of different keys.
    #[serde(default)]
    pub writes: Vec<KeyWrite>,
    /// A key with the scope `stores:STORE`.
    pub api_key: Option<String>,
}

/// A write of a transaction. It has one of `value`, `value_base64` and `delete`.
#[data]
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
    fn action(self) -> Result<(String, Action), KeyInputError> {
        let value = match (self.value, self.value_base64, self.delete) {
            (None, None, true) if self.ttl_ms.is_none() => return Ok((self.key, Action::Delete)),
            (Some(text), None, false) => text.into_bytes(),
            (None, Some(text), false) => {
                BASE64.decode(text.as_bytes()).or(Err(KeyInputError::Base64))?
            }
            _ => return Err(KeyInputError::Value),
        };
        Ok((self.key, Action::Put(Binary(value), self.ttl_ms)))
    }
}

impl Change {
    /// A change of one key.
    pub(super) fn of_key((key, action): (String, Action), version: Option<u64>) -> Self {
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
                Action::Put(value, ttl_ms) => (value.0.len(), *ttl_ms),
                Action::Renew(ttl_ms) => (0, Some(*ttl_ms)),
                Action::Delete => (0, None),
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
    pub(crate) fn shares(self, first: PartitionId) -> Vec<(PartitionId, Self)> {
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
    pub(super) fn commit(
        self,
        cx: &mut Operating<'_>,
        store: &Store,
    ) -> Result<Result<Applied, KeyError>, Stop> {
        self.check_input()?;
        let is_deletion = self.is_deletion() && !self.writes.is_empty();
        let mut shares = self.shares(store.first());
        let frees_space =
            is_deletion && cx.if_supported(Operating::require::<ApplyDeletion>)?.is_some();
        if shares.len() <= 1 {
            let Some((partition, change)) = shares.pop() else { return Ok(Ok(Applied::default())) };
            let apply = Apply { change, budget: store.partition_budget() };
            let applied = poll(cx, |cx| {
                let applied = if frees_space {
                    cx.call(&partition, &ApplyDeletion(apply.clone()))?
                } else {
                    cx.call(&partition, &apply)?
                };
                Ok(Some(applied).filter(|it| *it != Err(KeyError::Locked)))
            })?;
            return Ok(applied.unwrap_or(Err(KeyError::Locked)));
        }
        if store.budget.is_some() {
            return Err(KeyInputError::Volatile.into());
        }
        let id = cx.request()?;
        let coordinate = Coordinate { id, shares };
        if frees_space {
            cx.call(&coordinator_of(id), &CoordinateDeletion(coordinate))??;
        } else {
            cx.call(&coordinator_of(id), &coordinate)??;
        }
        cx.pause(DECISION_PAUSE)?;
        let decided = poll(cx, |cx| {
            Ok(match cx.ask(&coordinator_of(id), &ReadDecision(id))?? {
                Decision::Unknown => None,
                Decision::Committed(applied) => Some(Ok(applied)),
                Decision::Aborted(refusal) => Some(Err(refusal)),
            })
        })?;
        Ok(decided.ok_or(UndecidedError::Undecided)?)
    }
}

impl Operation for PutKey {
    type Reply = WrittenKey;

    fn problems() -> Vec<ProblemClass> {
        problems()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<WrittenKey, Stop> {
        let Self { store, key, value, value_base64, ttl_ms, if_version, api_key } = self.clone();
        let store = enter(cx, &store, api_key.as_deref())?;
        let write = KeyWrite { key, value, value_base64, ttl_ms, delete: false }.action()?;
        Ok(Change::of_key(write, if_version).commit(cx, &store)??.written.remove(0))
    }
}

impl Operation for DeleteEntry {
    type Reply = ();

    fn problems() -> Vec<ProblemClass> {
        problems()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<(), Stop> {
        let store = enter(cx, &self.store, self.api_key.as_deref())?;
        Change::of_key((self.key.clone(), Action::Delete), self.if_version)
            .commit(cx, &store)??;
        Ok(())
    }
}

impl Operation for Transact {
    type Reply = Applied;

    fn problems() -> Vec<ProblemClass> {
        [&problems(), UndecidedError::PROBLEMS].concat()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<Applied, Stop> {
        let Self { store, conditions, writes, api_key } = self.clone();
        let store = enter(cx, &store, api_key.as_deref())?;
        let writes = writes.into_iter().map(KeyWrite::action).collect::<Result<_, _>>()?;
        let mut applied = Change { conditions, writes }.commit(cx, &store)??;
        applied.written.sort_by(|one, other| one.key.cmp(&other.key));
        Ok(applied)
    }
}
