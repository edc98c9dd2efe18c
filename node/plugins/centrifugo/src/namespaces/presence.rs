//! Presence tracker: keeps the subscribers of this node in the presence sets of their channels.
//!
//! One task per channel sends one update at a time, with all that has changed meanwhile. It repeats an update until it
//! knows the outcome, and enters all subscribers again if its lease has expired.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use base::realtime::api::{
    CHANGES_MAX, ChannelName, ClientInfo, LeaseError, PresenceEntry, UpdatePresence,
};
use cluster::request::Trace;
use entity::Caller;
use gateway::driver::{Driver, RequestScope};
use tasks::Shared;
use tokio::sync::{Notify, oneshot};
use tokio::time::{Instant, sleep, timeout};

use super::settings::Seconds;
use crate::channels::info_bytes;

/// How long an update may take, and how long a subscriber waits for it: below what clients wait for a reply.
const UPDATE_MAX: Duration = Duration::from_secs(4);

/// Before a failed update is repeated.
const RETRY_PAUSE: Duration = Duration::from_millis(500);

/// Size of entries at which an update takes no more: it has to fit a command.
const UPDATE_BYTES: usize = 48_000;

/// The subscribers of this node, by channel. Clones share state.
#[derive(Clone, Debug)]
pub(super) struct PresenceTracker(Arc<PresenceTrackerInner>);

#[derive(Debug)]
struct PresenceTrackerInner {
    driver: Driver,
    ttl: Seconds,
    channels: Shared<BTreeMap<ChannelName, ChannelSubscribers>>,
}

#[derive(Default)]
struct ChannelSubscribers {
    all: BTreeMap<u64, ClientInfo>,
    numbers: u64,
    /// Joins that are in no update yet.
    joined: BTreeSet<u64>,
    /// Leaves that are in no update yet.
    left: Vec<u64>,
    /// Subscribers that wait until they are entered.
    waiting: BTreeMap<u64, oneshot::Sender<()>>,
    changed: Arc<Notify>,
}

/// A subscriber is present until this is dropped.
#[derive(Debug)]
pub(crate) struct PresenceGuard {
    tracker: PresenceTracker,
    channel: ChannelName,
    number: u64,
}

impl PresenceTracker {
    pub(super) fn new(driver: Driver, ttl: Seconds) -> Self {
        Self(Arc::new(PresenceTrackerInner { driver, ttl, channels: Shared::default() }))
    }

    /// Enters a subscriber, and waits until all nodes can see it. None if that takes too long.
    pub(super) async fn enter(
        &self,
        channel: &ChannelName,
        info: ClientInfo,
    ) -> Option<PresenceGuard> {
        let (sender, entered) = oneshot::channel();
        let number =
            self.0.channels.with(|all| all.entry(channel.clone()).or_default().add(info, sender));
        let presence = PresenceGuard { tracker: self.clone(), channel: channel.clone(), number };
        if number == 1 {
            let (tracker, channel) = (self.clone(), channel.clone());
            let keep = move || tracker.clone().keep(channel.clone());
            self.0.driver.client.supervisor().keep("channel-presence", keep);
        }
        timeout(UPDATE_MAX, entered).await.ok()?.ok()?;
        Some(presence)
    }

    /// Sends updates, as long as the channel has subscribers here.
    async fn keep(self, channel: ChannelName) {
        let PresenceTrackerInner { driver, ttl, .. } = &*self.0;
        let changed = self.with(&channel, |it| Arc::clone(&it.changed));
        // After a restart, the entries of the lease before expire by themselves.
        self.with(&channel, ChannelSubscribers::start_over);
        let (mut lease, mut sequence) = (driver.ports.id(), 1);
        while !self.forget_if_empty(&channel) {
            // Without a change it is time to renew the lease.
            timeout(Duration::from(*ttl) / 3, changed.notified()).await.ok();
            let (left, joined) = self.with(&channel, ChannelSubscribers::take_changes);
            let update = UpdatePresence { lease, sequence, ttl_seconds: ttl.0, left, joined };
            if self.send(&channel, &update).await.is_ok() {
                sequence += 1;
                self.with(&channel, |it| it.confirm(&update.joined));
            } else {
                (lease, sequence) = (driver.ports.id(), 1);
                self.with(&channel, ChannelSubscribers::start_over);
            }
        }
    }

    /// Repeats an update until it has an outcome, or the lease must have expired.
    async fn send(&self, channel: &ChannelName, update: &UpdatePresence) -> Result<(), LeaseError> {
        let begun = Instant::now();
        while begun.elapsed() < Duration::from(self.0.ttl) {
            let (deadline, trace) = (Instant::now() + UPDATE_MAX, Trace::default());
            let drive = RequestScope {
                caller: Caller::Operator,
                key: None,
                deadline,
                trace,
                is_counted: false,
            };
            match self.0.driver.run(&drive, |cx| cx.call(channel, update)).await {
                Ok(outcome) => return outcome,
                Err(problem) => tracing::debug!(problem.detail, "updating channel presence failed"),
            }
            sleep(RETRY_PAUSE).await;
        }
        Err(LeaseError::Expired)
    }

    fn forget_if_empty(&self, channel: &ChannelName) -> bool {
        self.0.channels.with(|channels| {
            let ChannelSubscribers { all, left, .. } = &channels[channel];
            all.is_empty() && left.is_empty() && channels.remove(channel).is_some()
        })
    }

    fn with<R>(&self, channel: &ChannelName, work: impl FnOnce(&mut ChannelSubscribers) -> R) -> R {
        self.0
            .channels
            .with(|all| work(all.get_mut(channel).expect("its task forgets it when it is empty")))
    }
}

impl ChannelSubscribers {
    fn add(&mut self, info: ClientInfo, entered: oneshot::Sender<()>) -> u64 {
        self.numbers += 1;
        self.all.insert(self.numbers, info);
        self.joined.insert(self.numbers);
        self.waiting.insert(self.numbers, entered);
        self.changed.notify_one();
        self.numbers
    }

    fn remove(&mut self, number: u64) {
        self.all.remove(&number);
        self.waiting.remove(&number);
        if !self.joined.remove(&number) {
            self.left.push(number);
        }
        self.changed.notify_one();
    }

    /// What fits one update. Leaves come first, for the sake of clients that have subscribed again.
    fn take_changes(&mut self) -> (Vec<u64>, Vec<PresenceEntry>) {
        let left = self.left.drain(..self.left.len().min(CHANGES_MAX)).collect();
        let (mut joined, mut bytes) = (Vec::new(), 0);
        while self.left.is_empty() && joined.len() < CHANGES_MAX && bytes < UPDATE_BYTES {
            let Some(number) = self.joined.pop_first() else { break };
            let info = self.all[&number].clone();
            bytes += info_bytes(&info);
            joined.push(PresenceEntry { number, info });
        }
        if !self.left.is_empty() || !self.joined.is_empty() {
            self.changed.notify_one();
        }
        (left, joined)
    }

    fn confirm(&mut self, entries: &[PresenceEntry]) {
        for waiting in entries.iter().filter_map(|it| self.waiting.remove(&it.number)) {
            // It may have given up.
            waiting.send(()).unwrap_or_default();
        }
    }

    fn start_over(&mut self) {
        self.joined = self.all.keys().copied().collect();
        self.left.clear();
        self.changed.notify_one();
    }
}

impl Drop for PresenceGuard {
    fn drop(&mut self) {
        self.tracker.with(&self.channel, |it| it.remove(self.number));
    }
}
