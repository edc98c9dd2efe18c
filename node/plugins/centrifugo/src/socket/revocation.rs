//! Token revocation: closes connections whose token is no longer valid.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use cluster::request::Trace;
use futures::{StreamExt, stream};
use gateway::authentication::Authenticator;
use gateway::problem::{TOKEN_EXPIRED, TOKEN_INVALID};
use tasks::Shared;
use tokio::time::{Instant, timeout};

use crate::channels::{OutboxClosed, SendQueue};

/// Poll interval for all tokens. An unchanged token costs only the check for a change.
const PERIOD: Duration = Duration::from_secs(1);

/// Timeout of the check of one token: a shard without a leader must not delay the others.
const VERIFY_MAX: Duration = Duration::from_secs(1);

/// Tokens that are verified at the same time.
const AT_ONCE: usize = 1_024;

/// Grace period of a connection whose token cannot be verified: its client may reach the account through another node.
const UNVERIFIED_MAX: Duration = Duration::from_secs(5);

/// The connections of this node that have a token. Clones share state.
#[derive(Clone, Debug)]
pub(crate) struct RevocationWatcher(Arc<RevocationWatcherInner>);

#[derive(Debug)]
struct RevocationWatcherInner {
    authenticator: Authenticator,
    watched: Shared<WatchedTokens>,
}

#[derive(Default)]
struct WatchedTokens {
    all: BTreeMap<u64, WatchedConnection>,
    numbers: u64,
    is_running: bool,
}

#[derive(Clone)]
struct WatchedConnection {
    token: Arc<str>,
    outbox: Arc<SendQueue>,
    /// Since when the token could not be verified.
    unverified_since: Option<Instant>,
}

/// A connection is watched until this is dropped.
#[derive(Debug)]
pub(super) struct RevocationGuard {
    list: RevocationWatcher,
    number: u64,
}

impl RevocationWatcher {
    pub(crate) fn new(authenticator: Authenticator) -> Self {
        Self(Arc::new(RevocationWatcherInner { authenticator, watched: Shared::default() }))
    }

    /// Ends a connection when its token is not valid any more.
    pub(super) fn watch(&self, token: &Arc<str>, outbox: &Arc<SendQueue>) -> RevocationGuard {
        let (number, was_running) = self.0.watched.with(|watched| {
            watched.numbers += 1;
            let (token, outbox) = (Arc::clone(token), Arc::clone(outbox));
            watched.all.insert(
                watched.numbers,
                WatchedConnection { token, outbox, unverified_since: None },
            );
            (watched.numbers, std::mem::replace(&mut watched.is_running, true))
        });
        if !was_running {
            let (supervisor, list) = (self.0.authenticator.client.supervisor(), self.clone());
            supervisor.keep("token-revocation", move || list.clone().keep());
        }
        RevocationGuard { list: self.clone(), number }
    }

    /// Rechecks all tokens periodically and when the keyring changes, as long as there are any.
    async fn keep(self) {
        let mut changed = self.0.authenticator.keys.changed();
        loop {
            let times = if probe::mutant!(RevocationLate) { 60 } else { 1 };
            timeout(times * PERIOD, changed).await.unwrap_or_default();
            changed = self.0.authenticator.keys.changed();
            let all: Vec<_> = self.0.watched.with(|watched| {
                watched.is_running = !watched.all.is_empty();
                watched.all.iter().map(|(number, it)| (*number, it.clone())).collect()
            });
            if all.is_empty() {
                return;
            }
            let verify = |(number, entry)| self.verify(number, entry);
            stream::iter(all).for_each_concurrent(AT_ONCE, verify).await;
        }
    }

    /// Ends a connection if its token is certainly not valid, or could not be verified for long.
    async fn verify(&self, number: u64, entry: WatchedConnection) {
        let began = Instant::now();
        let verified =
            timeout(VERIFY_MAX, self.0.authenticator.identify(&entry.token, Trace::default()))
                .await;
        let is_verified = match verified {
            Ok(Ok(_caller)) => true,
            Ok(Err(problem)) if problem.class == TOKEN_INVALID => {
                return entry.outbox.end(OutboxClosed::Revoked);
            }
            Ok(Err(problem)) if problem.class == TOKEN_EXPIRED => {
                return entry.outbox.end(OutboxClosed::Expired);
            }
            Ok(Err(_)) | Err(_) => false,
        };
        if is_verified && entry.unverified_since.is_none() {
            return;
        }
        let since = entry.unverified_since.unwrap_or(began);
        if !is_verified && since.elapsed() >= UNVERIFIED_MAX {
            return entry.outbox.end(OutboxClosed::Silent);
        }
        self.0.watched.with(|watched| {
            if let Some(entry) = watched.all.get_mut(&number) {
                entry.unverified_since = (!is_verified).then_some(since);
            }
        });
    }
}

impl Drop for RevocationGuard {
    fn drop(&mut self) {
        self.list.0.watched.with(|watched| watched.all.remove(&self.number));
    }
}
