//! Leases with fencing tokens, for locks and leader election.
//!
//! A lease is a key with an expiry: its value is the holder, and its version the token, which a renewal keeps. So it is
//! read and watched as a key, and a transaction can make it a condition.

use entity::{Operating, Operation, ProblemClass, Refusal, Stop, Time, data};

use super::access::{enter, problems};
use crate::stores::api::{Action, Binary, Change, KeyError, KeyInputError, LeaseError, StoreName};

/// Acquires a lease that is free.
#[data(secret)]
pub struct AcquireLease {
    /// Which store. It has to be durable.
    pub store: StoreName,
    /// The key of the lease, at most 512 bytes.
    pub key: String,
    /// Names the holder to others, as the value of the key.
    #[serde(default)]
    pub holder: String,
    /// Milliseconds after which it expires, unless it is renewed.
    pub ttl_ms: u64,
    /// A key with the scope `stores:STORE`.
    pub api_key: Option<String>,
}

/// Renews a lease that has not expired. Its token stays.
#[data(secret)]
pub struct RenewLease {
    /// Which store.
    pub store: StoreName,
    /// The key of the lease.
    pub key: String,
    /// Its token.
    pub token: u64,
    /// Milliseconds from now after which it expires.
    pub ttl_ms: u64,
    /// A key with the scope `stores:STORE`.
    pub api_key: Option<String>,
}

/// Releases a lease.
#[data(secret)]
pub struct ReleaseLease {
    /// Which store.
    pub store: StoreName,
    /// The key of the lease.
    pub key: String,
    /// Its token.
    pub token: u64,
    /// A key with the scope `stores:STORE`.
    pub api_key: Option<String>,
}

/// A lease that is held.
#[data]
pub struct HeldLease {
    /// The fencing token: higher than that of every earlier holder.
    pub token: u64,
    /// When it expires, by the clock of the cluster.
    pub expires_at: Option<Time>,
}

/// Changes the key of a lease if it has this token, or is free if there is none.
fn change(
    cx: &mut Operating<'_>,
    (store, api_key): (&StoreName, Option<&str>),
    write: (String, Action),
    token: Option<u64>,
) -> Result<HeldLease, Stop> {
    let store = enter(cx, store, api_key)?;
    if store.budget.is_some() {
        return Err(KeyInputError::Volatile.into());
    }
    if token == Some(0) {
        return Err(LeaseError::Lost.into());
    }
    match Change::of_key(write, token.or(Some(0))).commit(cx, &store)? {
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

impl Operation for AcquireLease {
    type Reply = HeldLease;

    fn problems() -> Vec<ProblemClass> {
        lease_problems()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<HeldLease, Stop> {
        let put = Action::Put(Binary(self.holder.clone().into_bytes()), Some(self.ttl_ms));
        change(cx, (&self.store, self.api_key.as_deref()), (self.key.clone(), put), None)
    }
}

impl Operation for RenewLease {
    type Reply = HeldLease;

    fn problems() -> Vec<ProblemClass> {
        lease_problems()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<HeldLease, Stop> {
        let renewal = (self.key.clone(), Action::Renew(self.ttl_ms));
        change(cx, (&self.store, self.api_key.as_deref()), renewal, Some(self.token))
    }
}

impl Operation for ReleaseLease {
    type Reply = ();

    fn problems() -> Vec<ProblemClass> {
        lease_problems()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<(), Stop> {
        let release = (self.key.clone(), Action::Delete);
        change(cx, (&self.store, self.api_key.as_deref()), release, Some(self.token)).map(drop)
    }
}
