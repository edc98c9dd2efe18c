//! What the connections of a node to one store share. Its tasks end with the last of them.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;

use cluster::stream::StreamId;
use entity::route::Access;
use entity::{Address, Caller, Key, Kind, Operating, Problem, Stop, Stream};
use gateway::Gateway;
use gateway::door::{Credentials, Entry, Pass, Target};
use gateway::limiter::{Scope, Visitor};
use gateway::middleware::Arrival;
use keys::stores::api::{CATALOG, FindStore, PartitionId, Partitions, Store, StoreName};
use runtime::follow::Event;
use tasks::Shared;
use tokio::sync::{mpsc, watch};
use tokio::time::{Instant, sleep, timeout_at};

use crate::errors::{self, Error, TRY_AGAIN};
use crate::part::Server;
use crate::session::Client;
use crate::{hub, lane};

/// Longest time until a command is answered. redis-py sends it again after 5 seconds without a reply.
pub(crate) const DEADLINE: Duration = Duration::from_secs(4);

/// Poll interval for deleted access keys, and for other changes of a store.
const REFRESH_PERIOD: Duration = Duration::from_secs(1);

/// What the `routes` of rate limits know the port as.
const TARGET: Target<'static> = Target { method: "POST", path: "/redis", handle: None };

/// The way to the partitions of a store, for its connections and its tasks.
pub(crate) struct Backend {
    pub(crate) gateway: Arc<Gateway>,
    /// All clients of a store are one caller. Each has passed the rate limits with its own entry.
    pub(crate) pass: Pass,
    /// The store as the catalog has it lately; none once it is deleted.
    pub(crate) store: watch::Sender<Option<Store>>,
    /// Each blocked call holds a clone.
    pub(crate) blocked: Arc<()>,
}

/// A store that has connections.
pub(crate) struct OpenStore {
    pub(crate) name: StoreName,
    pub(crate) first: PartitionId,
    pub(crate) backend: Arc<Backend>,
    /// One for each partition, and one more for the hub of a volatile store.
    lanes: Vec<OnceLock<mpsc::UnboundedSender<lane::Order>>>,
    hub: OnceLock<mpsc::UnboundedSender<hub::Order>>,
    /// Its connections, by their ids.
    pub(crate) clients: Shared<BTreeMap<u64, Client>>,
    /// What `CONFIG SET` has said.
    pub(crate) config: Shared<BTreeMap<&'static str, String>>,
}

/// Lets a request of a client in. Without an access key, rules by `token` do not count it.
pub(crate) async fn enter(
    gateway: &Arc<Gateway>,
    visitor: &Visitor,
    secret: Option<&str>,
    scope: Scope,
) -> Result<Pass, Problem> {
    let arrival = Arrival::new(gateway, None);
    let entry = Entry { arrival, visitor, target: TARGET, access: Access::Anyone, scope };
    let credentials = secret.map_or(Credentials::Authenticated(Caller::Anyone), |it| {
        Credentials::Key(it, Caller::Anyone)
    });
    gateway.enter(entry, credentials).await
}

/// Runs an operation whose failure leaves nothing that a client could see.
pub(crate) async fn run_until<T>(
    pass: &Pass,
    deadline: Instant,
    operation: impl Fn(&mut Operating<'_>) -> Result<T, Stop>,
) -> Result<T, Error> {
    match timeout_at(deadline, pass.run_anew(operation)).await {
        Ok(Err(problem)) if problem.class.status != 503 => Err(errors::of_problem(&problem)),
        Ok(Ok(reply)) => Ok(reply),
        Ok(Err(_)) | Err(_) => Err(TRY_AGAIN.to_owned()),
    }
}

impl OpenStore {
    /// The shared state of a store that the catalog has just shown.
    pub(crate) async fn of(
        server: &Server,
        name: StoreName,
        store: Store,
    ) -> Result<Arc<Self>, Error> {
        let (gateway, first) = (Arc::clone(&server.gateway), store.first());
        // No rule counts a request without an account and a token in this scope.
        let pass =
            enter(&gateway, &Visitor::of_socket(Ipv4Addr::LOCALHOST.into()), None, Scope::Input)
                .await;
        let pass = pass.map_err(|it| errors::of_problem(&it))?;
        Ok(server.stores.with(|all| {
            if let Some(open) = all.get(&store.id).and_then(Weak::upgrade) {
                return open;
            }
            let backend = Arc::new(Backend {
                gateway,
                pass,
                store: watch::Sender::new(Some(store)),
                blocked: Arc::default(),
            });
            let lanes = (0..=first.count).map(|_| OnceLock::new()).collect();
            let (hub, clients, config) = Default::default();
            let open = Arc::new(Self { name, first, backend, lanes, hub, clients, config });
            all.retain(|_, it| it.strong_count() > 0);
            all.insert(first.store, Arc::downgrade(&open));
            open.backend.spawn("redis.stores", refresh(Arc::downgrade(&open)));
            open
        }))
    }

    /// Gives an order to the lane of a partition. If the lane has panicked, the order is dropped with its reply.
    pub(crate) fn order(&self, partition: PartitionId, order: lane::Order) {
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

    /// Gives an order to the hub.
    pub(crate) fn order_hub(&self, order: hub::Order) {
        let hub = self.hub.get_or_init(|| {
            let (sender, orders) = mpsc::unbounded_channel();
            self.backend
                .spawn("redis.hubs", hub::run(Arc::clone(&self.backend), self.first.hub(), orders));
            sender
        });
        drop(hub.send(order));
    }
}

/// Follows a store in the catalog. While that has no leader, connections go on as they are.
async fn refresh(open: Weak<OpenStore>) {
    loop {
        sleep(REFRESH_PERIOD).await;
        let Some(open) = open.upgrade() else { return };
        let (Backend { pass, store, .. }, find) = (&*open.backend, FindStore(open.name.clone()));
        let Ok(mut found) = pass.run_anew(|cx| cx.ask_many_recent([(CATALOG, find.clone())])).await
        else {
            continue;
        };
        let found = found.pop().and_then(Result::ok).filter(|it| it.id == open.first.store);
        store.send_if_modified(|it| std::mem::replace(it, found.clone()) != found);
    }
}

impl Backend {
    fn spawn(&self, group: &'static str, task: impl Future<Output = ()> + Send + 'static) {
        self.gateway.client.supervisor().spawn(group, task);
    }

    /// Follows a stream of a partition from now on.
    pub(crate) fn follow<S: Stream>(&self, of: PartitionId) -> Option<mpsc::Receiver<Event>> {
        let entity = Address { kind: Partitions::TAG, key: of.to_bytes() };
        self.gateway.client.follower().read(&StreamId { entity, stream: S::TAG }).ok()
    }
}

/// The next event of a stream that may not be followed. None when the reader has been left behind.
pub(crate) async fn next_event(reader: &mut Option<mpsc::Receiver<Event>>) -> Option<Event> {
    match reader {
        Some(reader) => reader.recv().await,
        None => std::future::pending().await,
    }
}
