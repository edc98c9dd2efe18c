//! Observer of the keys of a store, which the connections of a node share, and the setting of its keyspace notifications.

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use std::time::Duration;

use futures::future::try_join_all;
use stores::stores::api::{
    EventClasses, KeyObservers, ObserveKeys, PubSubTopic, ReadKeyObservers, StorePartitionId,
};
use stores::stores::commands::info::InfoReply;
use tasks::Shared;
use tokio::time::{Instant, sleep};

use crate::errors::{OUTCOME_UNKNOWN, RedisErrorText};
use crate::hub::PushSender;
use crate::store::{DEADLINE, OpenStore, StoreBackend, run_until};
use crate::tracking::{ClientCaches, InvalidationTracker};

/// Time between two sweeps of a volatile partition whose keys are observed. It cannot wake itself.
pub(crate) const SWEEP_PERIOD: Duration = Duration::from_millis(200);

/// The observers of one store on one node.
#[derive(Default)]
pub(crate) struct KeyspaceObservers {
    /// The inboxes of all connections, by connection id.
    pub(crate) inboxes: Shared<BTreeMap<u64, PushSender>>,
    pub(crate) caches: Arc<Shared<ClientCaches>>,
    /// Alive while a connection tracks keys.
    pub(crate) tracker: Shared<Weak<InvalidationTracker>>,
    /// Alive while a subscriber of a volatile store may want keyspace notifications.
    sweeper: Shared<Weak<()>>,
}

/// `CONFIG GET notify-keyspace-events`
pub(crate) async fn notifications(store: &OpenStore) -> Result<String, RedisErrorText> {
    Ok(store.backend.read_observers(store.first.hub()).await?.setting.classes.to_string())
}

/// `CONFIG SET notify-keyspace-events`. All partitions have the setting before the reply.
pub(crate) async fn set_notifications(
    store: &OpenStore,
    letters: &[u8],
) -> Result<(), RedisErrorText> {
    let classes = EventClasses::parse(letters).ok_or(
        "ERR CONFIG SET failed (possibly related to argument 'notify-keyspace-events') - Invalid event class character. Use 'Ag$lshzxeKEtmdn'.",
    )?;
    let (backend, hub) = (&store.backend, store.first.hub());
    let set = run_until(&backend.pass, Instant::now() + DEADLINE, async |cx| {
        cx.call(&hub, &classes).await
    });
    let notify = ObserveKeys::Notify(set.await.or(Err(OUTCOME_UNKNOWN))?);
    let calls: Vec<_> = store.first.siblings().map(|it| backend.observe(it, notify)).collect();
    try_join_all(calls).await.or(Err(OUTCOME_UNKNOWN))?;
    Ok(())
}

/// Whether a topic may get keyspace notifications.
pub(crate) fn is_of_keyspace(topic: &PubSubTopic) -> bool {
    let difference = topic.name().iter().zip(b"__key").find(|it| it.0 != it.1);
    let is_pattern = matches!(topic, PubSubTopic::Pattern(_));
    topic.name().starts_with(b"__key")
        || is_pattern && difference.is_some_and(|it| b"*?[\\".contains(it.0))
}

/// Has the partitions of a volatile store swept for as long as the result is held.
pub(crate) fn sweeper(store: &OpenStore) -> Arc<()> {
    store.observers.sweeper.with(|known| {
        known.upgrade().unwrap_or_else(|| {
            let interest = Arc::new(());
            *known = Arc::downgrade(&interest);
            for partition in store.first.siblings() {
                let task = sweep(Arc::clone(&store.backend), partition, Weak::clone(known));
                store.backend.spawn("redis.sweepers", task);
            }
            interest
        })
    })
}

async fn sweep(backend: Arc<StoreBackend>, partition: StorePartitionId, interest: Weak<()>) {
    while interest.strong_count() > 0 {
        if let Err(error) = backend.sweep(partition).await {
            tracing::debug!(%partition, error, "sweep of a volatile partition failed; retrying");
        }
        sleep(SWEEP_PERIOD).await;
    }
}

impl OpenStore {
    /// Adds the subscriptions and the caching clients of this node to `INFO`.
    pub(crate) fn report_observers(&self, info: &mut InfoReply) {
        let mut counts =
            [("pubsub_channels", 0), ("pubsub_patterns", 0), ("pubsubshard_channels", 0)];
        self.backend.subscribers.with(|all| {
            for topic in all.keys() {
                match topic {
                    PubSubTopic::Channel(_) => counts[0].1 += 1_usize,
                    PubSubTopic::Pattern(_) => counts[1].1 += 1,
                    PubSubTopic::Shard(_) => counts[2].1 += 1,
                }
            }
        });
        info.add("Stats", counts);
        self.observers.caches.with(|it| it.report(info));
    }
}

impl StoreBackend {
    /// Sweeps a volatile partition if notifications are on. That brings it their setting, which it loses with its keys.
    async fn sweep(&self, partition: StorePartitionId) -> Result<(), RedisErrorText> {
        let read = run_until(&self.pass, Instant::now() + DEADLINE, async |cx| {
            Ok(cx.ask_many_recent([(partition.hub(), ReadKeyObservers {})]).await?.remove(0)?)
        });
        let KeyObservers { setting, .. } = read.await?;
        if setting.classes.is_on() {
            self.observe(partition, ObserveKeys::Notify(setting)).await?;
        }
        Ok(())
    }

    pub(crate) async fn observe(
        &self,
        partition: StorePartitionId,
        command: ObserveKeys,
    ) -> Result<KeyObservers, RedisErrorText> {
        run_until(&self.pass, Instant::now() + DEADLINE, async |cx| {
            cx.call(&partition, &command).await
        })
        .await
    }

    pub(crate) async fn read_observers(
        &self,
        partition: StorePartitionId,
    ) -> Result<KeyObservers, RedisErrorText> {
        run_until(&self.pass, Instant::now() + DEADLINE, async |cx| {
            cx.ask(&partition, &ReadKeyObservers {}).await
        })
        .await
    }
}
