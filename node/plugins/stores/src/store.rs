//! Shared state of the connections of a node to one store. Its tasks end with the last of them.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;

use cluster::stream::StreamId;
use entity::route::Access;
use entity::{Caller, Problem, RequestContext, Stream};
use gateway::Gateway;
use gateway::admission::{AdmissionRequest, Credentials, LimitTarget, Pass};
use gateway::limiter::{LimitScope, RequestClient};
use gateway::middleware::RequestArrival;
use runtime::client::address;
use runtime::follow::StreamReaderEvent;
use stores::stores::api::{
    CATALOG, FindStore, PubSubTopic, Store, StoreName, StorePartition, StorePartitionId,
};
use tasks::Shared;
use tokio::sync::{mpsc, watch};
use tokio::task::yield_now;
use tokio::time::{Instant, sleep, timeout_at};

use crate::errors::{self, RedisErrorText, TRY_AGAIN};
use crate::observer::KeyspaceObservers;
use crate::part::RedisServer;
use crate::session::ClientListing;
use crate::{hub, lane};

/// Longest time until a command is answered, unless its partition is at work. redis-py sends it again after 5 seconds without a reply.
pub(crate) const DEADLINE: Duration = Duration::from_secs(4);

/// Longest wait for a leader that confirms that it works on a request. Shards refuse commands that are two minutes old.
const WORK_MAX: Duration = Duration::from_secs(100);

/// Poll interval for deleted access keys, and for other changes of a store.
const REFRESH_PERIOD: Duration = Duration::from_millis(500);

/// The route by which the `routes` of rate limits match this port.
const TARGET: LimitTarget<'static> = LimitTarget { method: "POST", path: "/redis", handle: None };

/// Access to the partitions of a store, for its connections and its tasks.
pub(crate) struct StoreBackend {
    pub(crate) gateway: Arc<Gateway>,
    /// All clients of a store are one caller. Each has passed the rate limits with its own entry.
    pub(crate) pass: Pass,
    /// The store as the catalog has it lately; none once it is deleted.
    pub(crate) store: watch::Sender<Option<Store>>,
    /// Each blocked call holds a clone.
    pub(crate) blocked: Arc<()>,
    /// Numbers of subscription changes that the hub has received and applied.
    pub(crate) hub_orders: watch::Sender<(u64, u64)>,
    /// Subscriber count of each topic on this node.
    pub(crate) subscribers: Shared<BTreeMap<PubSubTopic, usize>>,
}

/// A store that has connections.
pub(crate) struct OpenStore {
    pub(crate) name: StoreName,
    pub(crate) first: StorePartitionId,
    pub(crate) backend: Arc<StoreBackend>,
    /// One for each partition, and one more for the hub of a volatile store.
    lanes: Vec<OnceLock<mpsc::UnboundedSender<lane::LaneRequest>>>,
    hub: OnceLock<mpsc::UnboundedSender<hub::SubscriptionChange>>,
    /// The store's connections, by id.
    pub(crate) clients: Shared<BTreeMap<u64, Arc<Shared<ClientListing>>>>,
    /// The values set by `CONFIG SET`.
    pub(crate) config: Shared<BTreeMap<&'static str, String>>,
    pub(crate) observers: KeyspaceObservers,
}

/// Lets a request of a client in. Without an access key, rules by `token` do not count it.
pub(crate) async fn enter(
    gateway: &Arc<Gateway>,
    visitor: &RequestClient,
    secret: Option<&str>,
    scope: LimitScope,
) -> Result<Pass, Problem> {
    let arrival = RequestArrival::untraced(gateway);
    let entry =
        AdmissionRequest { arrival, visitor, target: TARGET, access: Access::Anyone, scope };
    let credentials = secret.map_or(Credentials::Authenticated(Caller::Anyone), |it| {
        Credentials::Key(it, Caller::Anyone)
    });
    gateway.enter(entry, credentials).await
}

/// Runs an operation. It ends at `deadline` unless a leader works on it, or on a long command before it.
pub(crate) async fn run_long<T: Send + 'static, F: Future<Output = Result<T, Problem>> + Send>(
    pass: &Pass,
    deadline: Instant,
    operation: impl Fn(RequestContext) -> F + Send + Sync,
) -> Result<T, Problem> {
    pass.run_long(deadline, deadline + WORK_MAX, operation).await
}

/// Runs an operation whose failure leaves nothing that a client could see.
pub(crate) async fn run_until<T: Send + 'static, F: Future<Output = Result<T, Problem>> + Send>(
    pass: &Pass,
    deadline: Instant,
    operation: impl Fn(RequestContext) -> F + Send + Sync,
) -> Result<T, RedisErrorText> {
    run_long(pass, deadline, operation).await.map_err(|problem| match problem.class.status {
        503 | 504 => TRY_AGAIN.to_owned(),
        _ => errors::of_problem(&problem),
    })
}

impl OpenStore {
    /// The shared state of a store that the catalog has just shown.
    pub(crate) async fn of(
        server: &RedisServer,
        name: StoreName,
        store: Store,
    ) -> Result<Arc<Self>, RedisErrorText> {
        let (gateway, first) = (Arc::clone(&server.gateway), store.first());
        // No rule counts a request without an account and a token in this scope.
        let pass = enter(
            &gateway,
            &RequestClient::of_socket(Ipv4Addr::LOCALHOST.into()),
            None,
            LimitScope::Input,
        )
        .await;
        let pass = pass.map_err(|it| errors::of_problem(&it))?;
        Ok(server.stores.with(|all| {
            if let Some(open) = all.get(&store.id).and_then(Weak::upgrade) {
                open.backend.learn(Some(store));
                return open;
            }
            let backend = Arc::new(StoreBackend {
                gateway,
                pass,
                store: watch::Sender::new(Some(store)),
                blocked: Arc::default(),
                hub_orders: watch::Sender::default(),
                subscribers: Shared::default(),
            });
            let lanes = (0..=first.count).map(|_| OnceLock::new()).collect();
            let (hub, clients, config, observers) = Default::default();
            let open =
                Arc::new(Self { name, first, backend, lanes, hub, clients, config, observers });
            all.retain(|_, it| it.strong_count() > 0);
            all.insert(first.store, Arc::downgrade(&open));
            open.backend.spawn("redis.stores", refresh(Arc::downgrade(&open)));
            open
        }))
    }

    /// Sends a request to the lane of a partition. If the lane has panicked, the request is dropped with its reply.
    pub(crate) fn order(&self, partition: StorePartitionId, order: lane::LaneRequest) {
        let index = if partition.is_volatile == self.first.is_volatile {
            partition.number
        } else {
            self.first.count
        };
        let lane = self.lanes[usize::from(index)].get_or_init(|| {
            let (sender, orders) = mpsc::unbounded_channel();
            self.backend
                .spawn("redis.lanes", lane::run(Arc::clone(&self.backend), partition, orders));
            sender
        });
        drop(lane.send(order));
    }

    /// Sends a subscription change to the hub.
    pub(crate) fn order_hub(&self, order: hub::SubscriptionChange) {
        let hub = self.hub.get_or_init(|| {
            let (sender, orders) = mpsc::unbounded_channel();
            self.backend
                .spawn("redis.hubs", hub::run(Arc::clone(&self.backend), self.first.hub(), orders));
            sender
        });
        self.backend.hub_orders.send_modify(|it| it.0 += u64::from(hub.send(order).is_ok()));
    }

    /// Waits for the subscriptions that clients of this node have requested so far. Celery subscribes, and reads the
    /// result on another connection without awaiting the confirmation: a result that it does not find has to reach it
    /// as a message.
    pub(crate) async fn await_subscriptions(&self, deadline: Instant) {
        if self.hub.get().is_some() {
            // The other connection may not have been read yet.
            yield_now().await;
        }
        let (asked, done) = *self.backend.hub_orders.borrow();
        if done < asked {
            drop(
                timeout_at(
                    deadline,
                    self.backend.hub_orders.subscribe().wait_for(|it| it.1 >= asked),
                )
                .await,
            );
        }
    }
}

/// Keeps a store's catalog entry up to date. While the catalog has no leader, connections continue unchanged.
async fn refresh(open: Weak<OpenStore>) {
    loop {
        sleep(REFRESH_PERIOD).await;
        let Some(open) = open.upgrade() else { return };
        let is_same = |it: &Store| it.id == open.first.store;
        let read = open.backend.pass.run_anew(async |cx| find(&cx, &open.name, is_same).await);
        if let Ok(found) = read.await {
            open.backend.learn(found);
        }
    }
}

/// Finds a store that is as wanted. The cache may lack one that has just been created.
pub(crate) async fn find(
    cx: &RequestContext,
    name: &StoreName,
    is_wanted: impl Fn(&Store) -> bool,
) -> Result<Option<Store>, Problem> {
    let find = FindStore(name.clone());
    match cx.ask_many_recent([(CATALOG, find.clone())]).await?.pop() {
        Some(Ok(store)) if is_wanted(&store) => Ok(Some(store)),
        Some(_) | None => Ok(cx.try_ask(&CATALOG, &find).await?.ok().filter(is_wanted)),
    }
}

impl StoreBackend {
    /// Takes an answer of the catalog, unless a later one is known.
    fn learn(&self, found: Option<Store>) {
        let revision = |it: &Option<Store>| it.as_ref().map_or(u64::MAX, |it| it.revision);
        self.store.send_if_modified(|known| {
            let is_later = revision(&found) > revision(known);
            if is_later {
                *known = found;
            }
            is_later
        });
    }

    pub(crate) fn spawn(
        &self,
        group: &'static str,
        task: impl Future<Output = ()> + Send + 'static,
    ) {
        self.gateway.client.supervisor().spawn(group, task);
    }

    /// Follows a stream of a partition from now on.
    pub(crate) fn follow<S: Stream>(
        &self,
        of: StorePartitionId,
    ) -> Option<mpsc::Receiver<StreamReaderEvent>> {
        let entity = address::<StorePartition>(&of);
        self.gateway.client.follower().read(&StreamId { entity, stream: S::TAG }).ok()
    }
}

/// The next event of a stream that may not be followed. None when the reader has been left behind.
pub(crate) async fn next_event(
    reader: &mut Option<mpsc::Receiver<StreamReaderEvent>>,
) -> Option<StreamReaderEvent> {
    match reader {
        Some(reader) => reader.recv().await,
        None => std::future::pending().await,
    }
}
