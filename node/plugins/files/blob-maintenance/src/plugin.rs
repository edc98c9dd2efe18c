//! The blobs plugin: opens the blob stores, collects garbage, reports lost blobs, and serves the operator's routes.

use std::collections::BTreeMap;
use std::future::ready;
use std::io::ErrorKind;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use base::accounts::api::UserId;
use base::jobs::api::QueueId;
use blob_store::replication::{BlobReplicasConfig, ReplicatedBlobStore};
use blobs::client::{STORE_FAILED, note_reads};
use blobs::settings::SECTION;
use blobs::store::BlobName;
use blobs::switch::{StoreSide, StoreSwitch};
use blobs::{BlobReadiness, BlobSettings, BlobSource, BlobStore, ObjectClient};
use boot::world;
use client::operate::blobs::BlobsArgs;
use cluster::meta::api::{BlobStores, MoveError, SetBlobStores};
use config::{Config, Section, SettingError};
use entity::{Data, Method, Permission, Problem, ProblemClass, Refusal, Release, Time, data};
use files::objects::api::{
    AreKnown, BlobId, BlobReferenceState, COLLECT_QUEUE, CollectJob, GRACE, ListGarbage,
    RemovedBlobs, StorageId,
};
use futures::TryStreamExt;
use gateway::Plugin;
use gateway::action::{ActionSpec, EmptyBody, change_meta};
use gateway::job_runner::{Failure, Job, Worker};
use gateway::metrics::{add as register, as_float};
use gateway::part::{Mount, OpenError, Part};
use gateway::plugin::DevClusterSetup;
use gateway::problem::NOT_READY;
use prometheus::{Gauge, Registry};
use runtime::disk::BLOB_COPIES_FOLDER;
use runtime::report::{BlobCopies, BlobReport};
use tasks::{BlockingPool, ThreadPriority};
use tokio::time::{Instant, sleep};

use crate::check::{self, ask_for_checks};
use crate::stores::{NODES, NodeBlobStores};
use crate::tiering::{self, forget_reads};

/// Adds the blob store, the services that keep files in it, and the command `blobs`.
pub fn plugin() -> Plugin {
    let about = "Shows the copies of blobs on the nodes; moves blobs to another store.";
    Plugin::new("blob-maintenance")
        .services(files::services())
        .dev(keep_shared_folder)
        .part::<BlobStorePart>()
        .command("blobs", about, BlobsArgs::run)
}

/// Older development clusters have their blobs in a shared folder.
fn keep_shared_folder(cluster: &mut DevClusterSetup<'_>) -> Result<(), SettingError> {
    if cluster.data.join("blobs").exists() && !BlobSettings::read(cluster.config)?.place.is_set() {
        let place = toml::Value::String(cluster.data.join("blobs").display().to_string());
        for variables in &mut cluster.variables {
            variables.push(["ROOST_BLOBS".to_owned(), format!("{{place = {place}}}")]);
        }
    }
    Ok(())
}

/// Most threads that wait for the disk on behalf of blobs. Raft has others.
const DISK_THREADS_MAX: usize = 16;

/// The blob store. It provides the [`ObjectClient`], the [`BlobSource`] for backups, and the [`BlobReadiness`].
#[derive(Debug)]
pub struct BlobStorePart(BlobSettings);

impl Part for BlobStorePart {
    const SECTIONS: &[Section] = &[SECTION];

    fn read(config: &Config) -> Result<Self, SettingError> {
        BlobSettings::read(config).map(Self)
    }

    fn open(self, node: &mut Mount<'_>) -> Result<(), OpenError> {
        let (client, folder) = (node.gateway.client.clone(), node.config.data.join("blobs"));
        let (place, cold) = self.0.open(&folder)?;
        let peers = client.router().peers();
        let failed = |error| OpenError::Io(folder.display().to_string(), error);
        let replicas = ReplicatedBlobStore::open(BlobReplicasConfig {
            folder: folder.join(format!("{BLOB_COPIES_FOLDER}{}", peers.me().0)),
            cluster: Box::new(client.clone()),
            context: peers.context().clone(),
            offload: BlockingPool::pool("blobs", DISK_THREADS_MAX, ThreadPriority::Interactive),
            repair_bytes_per_second: self.0.repair_bytes_per_second,
        });
        let replicas = replicas.map_err(failed)?;
        let switch = StoreSwitch::new(
            BlobStore::new(Arc::new(replicas.clone()), &replicas.to_string()),
            place,
        );
        let store = BlobStore::new(Arc::new(switch.clone()), &switch.to_string());
        let store = cold.into_iter().fold(store, BlobStore::with_cold);
        let objects = ObjectClient::new(client, store, Arc::new(world::id))
            .with_upload_memory(node.config.memory_shares().uploads_mib, folder);
        let stores = Arc::new(NodeBlobStores::new(objects.clone(), replicas, switch, self.0));
        supervise(&stores);
        add(node, &stores);
        node.workers.extend([check::worker, worker, tiering::worker].map(|it| it(objects.clone())));
        node.provide(source(objects.clone()));
        node.provide(objects);
        node.provide(BlobReadiness::new(move || stores.replicas.shortage()));
        Ok(())
    }
}

fn source(objects: ObjectClient) -> BlobSource {
    BlobSource {
        store: objects.store().clone(),
        is_referenced: Arc::new(move |name| {
            let (objects, asked) = (objects.clone(), AreKnown { blobs: vec![BlobId(name.blob)] });
            Box::pin(async move {
                let known = objects.ask(StorageId(UserId(name.owner)), &asked).await?;
                Ok(matches!(known.blobs[..], [BlobReferenceState::Referenced(_)]))
            })
        }),
    }
}

fn supervise(stores: &Arc<NodeBlobStores>) {
    fn keep<F: Future<Output = ()> + Send + 'static>(
        stores: &Arc<NodeBlobStores>,
        name: &'static str,
        work: fn(Arc<NodeBlobStores>) -> F,
    ) {
        let kept = Arc::clone(stores);
        stores.client().supervisor().keep(name, move || work(Arc::clone(&kept)));
    }
    keep(stores, "blobs.copies", |it| async move {
        let answer = |request| it.replicas.clone().answer(request);
        it.client().node().rpc().serve(blob_store::replication::cluster::SERVICE, answer).await;
    });
    keep(stores, "blobs.report", |it| async move {
        let answer = |_| ready(it.report().encoded(Release::NEWEST).to_vec());
        it.client().node().rpc().serve(BlobReport::SERVICE, answer).await;
    });
    keep(stores, "blobs.repair", |it| it.replicas.clone().repair());
    keep(stores, "blobs.follow", |it| async move { it.follow().await });
    keep(stores, "blobs.room", |it| async move { make_room(&it).await });
    keep(stores, "blobs.lost", |it| async move { watch(&it, source(it.objects.clone())).await });
    keep(stores, "blobs.checks", |it| ask_for_checks(it.objects.clone()));
    keep(stores, "blobs.reads", |it| note_reads(it.objects.clone()));
}

const PATH: &str = "/v2/operator/blob-store/location";

/// The blobs cannot move there now.
const MOVE_REFUSED: ProblemClass = ProblemClass { status: 409, code: "blob_move_refused" };

/// A metric: its name, its help, and its value.
type BlobMetric = (&'static str, &'static str, fn(&BlobCopies) -> u64);

const METRICS: [BlobMetric; 4] = [
    ("roost_blob_copies", "Copies of blobs on this node.", |it| it.count),
    ("roost_blob_bytes", "Size of the copies of blobs on this node.", |it| it.bytes),
    (
        "roost_blobs_under_replicated",
        "Blobs with too few sound copies on nodes that are up; one node counts each.",
        |it| it.under_replicated,
    ),
    ("roost_blob_copies_damaged", "Damaged copies on this node that are not repaired.", |it| {
        it.damaged
    }),
];

/// Where blobs are kept.
#[data(json)]
#[derive(Copy)]
enum BlobLocation {
    /// On the disks of the nodes.
    Nodes,
    /// At the setting `place`: a shared folder, or S3.
    Place,
}

/// Moves all blobs.
#[data(json)]
struct MoveBlobs {
    /// Where to.
    location: BlobLocation,
}

/// Where the blobs are.
#[data(json)]
struct BlobsView {
    /// Where new ones go.
    location: BlobLocation,
    /// Whether some are still in the other location.
    is_moving: bool,
    /// What the move waits for, or why it fails.
    waits_for: Option<String>,
    /// All nodes.
    nodes: Vec<NodeBlobs>,
}

/// The blobs of a node.
#[data(json)]
struct NodeBlobs {
    /// Its name.
    name: String,
    /// None if it has not answered.
    report: Option<BlobReport>,
}

fn add(node: &mut Mount<'_>, stores: &Arc<NodeBlobStores>) {
    let summary = "Shows where blobs are kept, the copies on each node, and what has too few.";
    let show = ActionSpec {
        name: "ReadBlobLocation",
        method: Method::Get,
        path: PATH,
        summary,
        problems: &[],
    };
    node.action(&show, stores, |stores, _, EmptyBody {}| async move { stores.view().await });

    let summary = "Begins to move all blobs between the disks of the nodes and `place`, while the cluster serves.";
    let problems = &[&[MOVE_REFUSED, STORE_FAILED], MoveError::PROBLEMS].concat();
    let set = ActionSpec { name: "MoveBlobs", method: Method::Put, path: PATH, summary, problems };
    node.permit(Permission::of("cluster").read_only(), &[show.name]);
    node.permit(Permission::ALL.essential().naming(&["location"]), &[set.name]);
    node.action(&set, stores, |stores, _, MoveBlobs { location }| async move {
        stores.begin_move(location).await?;
        stores.view().await
    });

    let stores = Arc::clone(stores);
    node.gateway.metrics.add_source(move || {
        let (registry, copies) = (Registry::new(), stores.report().copies);
        for (name, help, of) in METRICS {
            let gauge = Gauge::new(name, help).expect("sound names");
            gauge.set(as_float(of(&copies)));
            register(&registry, gauge);
        }
        registry.gather()
    });
}

impl NodeBlobStores {
    fn known_stores(&self) -> Result<BlobStores, Problem> {
        self.in_use().ok_or_else(|| {
            NOT_READY.because("This node does not know the blob store of its cluster yet.")
        })
    }

    async fn nodes(&self) -> Vec<NodeBlobs> {
        let mut reports = self.client().node().rpc().gather(BlobReport::SERVICE).await;
        let metadata = self.client().router().metadata();
        let nodes = metadata.nodes.iter();
        nodes
            .map(|(node, it)| NodeBlobs {
                name: it.name.clone(),
                report: reports.remove(node).flatten(),
            })
            .collect()
    }

    async fn view(&self) -> Result<BlobsView, Problem> {
        let (nodes, stores) = (self.nodes().await, self.known_stores()?);
        let wait = |NodeBlobs { name, report }: &NodeBlobs| match report {
            None => Some(format!("{name}, which does not answer")),
            Some(it) if it.store != Some(stores.current) => {
                Some(format!("uploads through {name} to the previous store"))
            }
            Some(it) => {
                it.move_failure.as_ref().map(|why| format!("{name}, which has failed with {why}"))
            }
        };
        let has_source = |it: &NodeBlobs| {
            stores.current != NODES
                || it.report.as_ref().is_some_and(|it| it.place == stores.previous)
        };
        let unreachable = || {
            (!nodes.iter().any(has_source))
                .then(|| "a node whose `place` is the previous store".to_owned())
        };
        let is_moving = stores.previous.is_some();
        let waits_for = nodes.iter().find_map(wait).or_else(unreachable).filter(|_| is_moving);
        let location =
            if stores.current == NODES { BlobLocation::Nodes } else { BlobLocation::Place };
        Ok(BlobsView { location, is_moving, waits_for, nodes })
    }

    async fn begin_move(&self, to: BlobLocation) -> Result<(), Problem> {
        let before = self.client().router().metadata().blob_stores;
        let stores = self.known_stores()?;
        if (to == BlobLocation::Nodes) == (stores.current == NODES) {
            return Ok(());
        }
        let mine = self.report();
        for NodeBlobs { name, report } in self.nodes().await {
            let why = match report {
                None => "does not answer. Start or remove it",
                Some(_) if to == BlobLocation::Nodes => continue,
                Some(it) if !it.is_place_set => {
                    "has no `place` in its section [blobs]. Set it on all nodes"
                }
                Some(it) if it.place.is_none() || it.place != mine.place => {
                    "has another `place` than this one, or cannot use it"
                }
                Some(_) => continue,
            };
            return Err(MOVE_REFUSED.because(format!("The node {name} {why}.")));
        }
        let current = mine.place.filter(|_| to == BlobLocation::Place).unwrap_or(NODES);
        match stores.previous {
            Some(previous) if previous == current => {}
            Some(_) => {
                return Err(MOVE_REFUSED.because("Blobs are still moving from another store."));
            }
            None if to == BlobLocation::Place => self.check_empty().await?,
            None => {}
        }
        let after = BlobStores { current, previous: Some(stores.current) };
        change_meta(self.client(), &SetBlobStores { before, after }, |it| it.blob_stores != before)
            .await
    }

    /// Refuses a place with blobs: they are those of another cluster, and the daily check would remove them.
    async fn check_empty(&self) -> Result<(), Problem> {
        let place = self.switch.store(StoreSide::Place);
        match self.has_blobs().await {
            Ok(false) => Ok(()),
            Ok(true) => {
                Err(MOVE_REFUSED
                    .because(format!("{place} has blobs already. Name an empty `place`.")))
            }
            Err(error) => Err(STORE_FAILED.because(format!("{place} does not work: {error}."))),
        }
    }
}

// Lost blobs: those that a row refers to, and that a read through this node has found nowhere.

/// Poll interval for the blobs that reads have missed.
const PERIOD: Duration = Duration::from_secs(10);

/// Keeps the list of lost blobs for the node's report. A blob leaves it when it is deleted, or is found again.
async fn watch(stores: &NodeBlobStores, source: BlobSource) {
    let BlobSource { store, is_referenced } = source;
    loop {
        sleep(PERIOD).await;
        for name in store.missed() {
            let is_lost = match (is_referenced(name).await, store.size(name).await) {
                (Ok(false), _) | (_, Ok(_)) => false,
                (Ok(true), Err(error)) if error.kind() == ErrorKind::NotFound => true,
                // The blob's state is unknown now, so it is checked again in the next round.
                (_, Err(_)) => continue,
            };
            if is_lost {
                stores.known.with(|it| it.lost.insert(name));
            } else {
                stores.known.with(|it| it.lost.remove(&name));
                store.forget_missed(name);
            }
        }
    }
}

// Removes bytes that nothing refers to: a worker after an hour, and a node whose disk is nearly full within seconds.

/// Storages whose blobs are removed at once by a node.
const AT_ONCE: u32 = 2;

/// Takes the place of [`GRACE`] on a nearly full disk. No command that names an abandoned blob stays in flight this
/// long; a download of a deleted file may break off.
const GRACE_WHEN_FULL: Duration = Duration::from_secs(15);

/// Shortest pause between two garbage collections on a nearly full disk.
const ROOM_PERIOD: Duration = Duration::from_secs(2);

/// The worker of [`COLLECT_QUEUE`].
pub(crate) fn worker(objects: ObjectClient) -> Worker {
    let run = move |job, _| {
        let objects = objects.clone();
        async move { collect(&objects, &job).await }
    };
    let mut worker = Worker::new(QueueId::system(COLLECT_QUEUE), run);
    worker.at_once = AT_ONCE;
    worker
}

async fn collect(objects: &ObjectClient, job: &Job) -> Result<(), Failure> {
    let CollectJob { storage } = job.read()?;
    loop {
        let blobs = garbage(objects, storage, GRACE).await?;
        if blobs.is_empty() {
            return Ok(());
        }
        objects.store().remove(names(storage, &blobs)).await?;
        forget_reads(objects, storage, blobs.clone()).await?;
        objects.call(storage, &RemovedBlobs { blobs }).await?;
    }
}

/// The blobs of a storage that nothing has referred to for this long, or a page of them.
async fn garbage(
    objects: &ObjectClient,
    storage: StorageId,
    grace: Duration,
) -> Result<Vec<BlobId>, Failure> {
    let micros = grace.as_micros().try_into().expect("an hour at most");
    let before = Time(objects.client().now().0.saturating_sub(micros));
    Ok(objects.ask(storage, &ListGarbage { before }).await?.blobs)
}

fn names(storage: StorageId, blobs: &[BlobId]) -> Vec<BlobName> {
    blobs.iter().map(|it| BlobName { owner: storage.0.0, blob: it.0 }).collect()
}

/// Collects early while the disk of this node is nearly full, for as long as the node runs.
async fn make_room(stores: &NodeBlobStores) {
    let mut forgotten = None;
    loop {
        let began = Instant::now();
        if let Err(failure) = collect_held(stores, &mut forgotten).await {
            tracing::warn!(?failure, "removing deleted blobs from a full disk failed; retrying");
        }
        sleep(ROOM_PERIOD.max(began.elapsed().min(GRACE_WHEN_FULL))).await;
    }
}

/// Blobs whose rows are being removed from their storage, and whose bytes are still there.
type ForgottenBlobs = Option<(StorageId, Vec<BlobId>)>;

/// Collects for the accounts that have copies here, until there is room.
async fn collect_held(
    stores: &NodeBlobStores,
    forgotten: &mut ForgottenBlobs,
) -> Result<(), Failure> {
    let (objects, client) = (&stores.objects, stores.client());
    remove_forgotten(objects, forgotten).await?;
    // A backup may still have to copy a blob that was deleted after its cut.
    let is_due = || {
        let lease = client.router().metadata().backups.and_then(|it| it.lease);
        client.node().disk().is_full() && lease.is_none_or(|(_, until)| until < client.now())
    };
    let (mut held, mut asked_at) = (pin!(stores.replicas.held()), BTreeMap::new());
    while is_due()
        && let Some(path) = held.try_next().await?
    {
        let Some(BlobName { owner, .. }) = BlobName::of(&path) else { continue };
        // An account with many blobs comes up again and again, so it does not wait for the end of a long list.
        if asked_at.get(&owner).is_some_and(|it: &Instant| it.elapsed() < GRACE_WHEN_FULL) {
            continue;
        }
        asked_at.insert(owner, Instant::now());
        let storage = StorageId(UserId(owner));
        while is_due() {
            let blobs = garbage(objects, storage, GRACE_WHEN_FULL).await?;
            if blobs.is_empty() {
                break;
            }
            *forgotten = Some((storage, blobs));
            remove_forgotten(objects, forgotten).await?;
        }
    }
    Ok(())
}

/// The rows go before the bytes here: an import refers to a blob again if its row is younger than half of [`GRACE`].
/// After a crash in between, the daily check removes the bytes.
async fn remove_forgotten(
    objects: &ObjectClient,
    forgotten: &mut ForgottenBlobs,
) -> Result<(), Failure> {
    let Some((storage, mut blobs)) = forgotten.clone() else { return Ok(()) };
    objects.call(storage, &RemovedBlobs { blobs: blobs.clone() }).await?;
    let known = objects.ask(storage, &AreKnown { blobs: blobs.clone() }).await?;
    let mut known = known.blobs.into_iter();
    blobs.retain(|_| known.next() == Some(BlobReferenceState::Unknown));
    objects.store().remove(names(storage, &blobs)).await?;
    forget_reads(objects, storage, blobs).await?;
    *forgotten = None;
    Ok(())
}
