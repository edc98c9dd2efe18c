//! Routes and metrics for operators: where blobs are, and their move to another store.

use std::sync::Arc;

use blobs::client::STORE_FAILED;
use blobs::switch::StoreSide;
use cluster::meta::api::{BlobStores, MoveError, SetBlobStores};
use entity::{Method, Permission, Problem, ProblemClass, Refusal, data};
use gateway::action::{Action, Nothing, change_meta};
use gateway::metrics::{add as register, as_float};
use gateway::part::Mount;
use gateway::problem::NOT_READY;
use prometheus::{Gauge, Registry};
use runtime::report::{BlobCopies, BlobReport};

use crate::stores::{NODES, NodeBlobStores};

const PATH: &str = "/v2/operator/blob-store/location";

/// The blobs cannot move there now.
const MOVE_REFUSED: ProblemClass = ProblemClass { status: 409, code: "blob_move_refused" };

/// A metric: its name, its help, and its value.
type Metric = (&'static str, &'static str, fn(&BlobCopies) -> u64);

const METRICS: [Metric; 4] = [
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
#[data]
#[derive(Copy)]
enum BlobLocation {
    /// On the disks of the nodes.
    Nodes,
    /// At the setting `place`: a shared folder, or S3.
    Place,
}

/// Moves all blobs.
#[data]
struct MoveBlobs {
    /// Where to.
    location: BlobLocation,
}

/// Where the blobs are.
#[data]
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
#[data]
struct NodeBlobs {
    /// Its name.
    name: String,
    /// None if it has not answered.
    report: Option<BlobReport>,
}

pub(crate) fn add(node: &mut Mount<'_>, stores: &Arc<NodeBlobStores>) {
    let summary = "Shows where blobs are kept, the copies on each node, and what has too few.";
    let show = Action {
        name: "ReadBlobLocation",
        method: Method::Get,
        path: PATH,
        summary,
        problems: &[],
    };
    node.action(&show, stores, |stores, _, Nothing {}| async move { stores.view().await });

    let summary = "Begins to move all blobs between the disks of the nodes and `place`, while the cluster serves.";
    let problems = &[&[MOVE_REFUSED, STORE_FAILED], MoveError::PROBLEMS].concat();
    let set = Action { name: "MoveBlobs", method: Method::Put, path: PATH, summary, problems };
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
        let roster = self.client().router().roster();
        let nodes = roster.nodes.iter();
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
        let before = self.client().router().roster().blob_stores;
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
