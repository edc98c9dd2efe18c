//! Several stores with real folders on a simulated network: messages are late or lost, nodes restart, lose disks and
//! blocks, and learn of new weights at different times. No acknowledged blob may lose its last copy.
#![expect(clippy::unwrap_used, reason = "a test")]

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use std::{fs, io};

use blob_store::replication::cluster::{BlobCluster, MembershipView};
use blob_store::replication::{BlobReplicasConfig, ReplicatedBlobStore};
use bytes::Bytes;
use cluster::meta::api::NodeDrain;
use cluster::meta::{ClusterMetadata, NodeRecord};
use cluster::transport::NodeId;
use entity::Time;
use futures::future::BoxFuture;
use futures::{StreamExt, TryStreamExt};
use object_store::path::Path;
use object_store::{Error, ObjectStore, ObjectStoreExt};
use probe::{Mutant, ProbeConfig, assert_kills};
use tasks::{BlockingPool, ClockDrift, NodeContext, Shared};
use testkit::by_day_or_night;
use tokio::time::{sleep, timeout};

const SECOND: Duration = Duration::from_secs(1);

/// Seeds by day.
const SEEDS: u64 = 16;

/// Seeds at night. They are clean, and each mutant is detected by one of them.
const SEEDS_AT_NIGHT: u64 = 500;

struct World {
    folder: PathBuf,
    chance: NodeContext,
    state: Shared<State>,
}

#[derive(Default)]
struct State {
    running: BTreeMap<u32, (ReplicatedBlobStore, NodeContext)>,
    /// Each node's view of the cluster metadata.
    metadata_updates: BTreeMap<u32, Arc<ClusterMetadata>>,
    full: BTreeSet<u32>,
    zones: BTreeMap<u32, String>,
    /// Lost messages, per hundred.
    lost: u64,
}

struct Port(Arc<World>, u32);

impl BlobCluster for Port {
    fn view(&self) -> MembershipView {
        self.0.state.with(|state| {
            let metadata = Arc::clone(&state.metadata_updates[&self.1]);
            let down = metadata.nodes.keys().filter(|it| !state.running.contains_key(&it.0));
            MembershipView {
                me: NodeId(self.1),
                down: down.copied().collect(),
                metadata,
                gone: BTreeSet::new(),
            }
        })
    }

    fn now(&self) -> Time {
        Time(1 << 50)
    }

    fn is_full(&self) -> bool {
        self.0.state.with(|it| it.full.contains(&self.1))
    }

    fn call(&self, node: NodeId, request: Bytes, limit: Duration) -> BoxFuture<'_, Option<Bytes>> {
        let world = &self.0;
        let travel = async move || {
            if node.0 != self.1 {
                sleep(Duration::from_millis(world.draw(400))).await;
                if world.draw(100) < world.state.with(|it| it.lost) {
                    sleep(limit).await;
                }
            }
        };
        let call = async move {
            travel().await;
            let (replicas, _) = world.state.with(|it| it.running.get(&node.0).cloned())?;
            let response = replicas.answer(request).await;
            travel().await;
            Some(response.into())
        };
        Box::pin(async move { timeout(limit, call).await.ok().flatten() })
    }
}

impl World {
    fn new(name: &str, seed: u64, copies: u8, weights: &[u32]) -> Arc<Self> {
        let folder = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join("replicas").join(name);
        // Removes leftovers of an earlier run.
        fs::remove_dir_all(&folder).ok();
        let chance = NodeContext::new(seed, ClockDrift::default());
        let world = Arc::new(Self { folder, chance, state: Shared::default() });
        for node in (1..).take(weights.len()) {
            world.tell(node, copies, weights);
            world.start(node);
        }
        world
    }

    fn draw(&self, below: u64) -> u64 {
        self.chance.seed() % below
    }

    fn tell(&self, node: u32, copies: u8, weights: &[u32]) {
        let mut metadata = ClusterMetadata::default();
        let release = entity::Release::NEWEST.0;
        (metadata.cluster.copies, metadata.cluster.release) = (copies, release);
        for (number, &weight) in (1..).zip(weights) {
            let (name, address) = Default::default();
            let zone = self.state.with(|it| it.zones.get(&number).cloned()).unwrap_or_default();
            let record = NodeRecord { name, disk: 0, zone, weight, address, release };
            metadata.nodes.insert(NodeId(number), record);
        }
        self.state.with(|it| it.metadata_updates.insert(node, Arc::new(metadata)));
    }

    fn start(self: &Arc<Self>, node: u32) {
        self.kill(node);
        let context = NodeContext::new(self.draw(u64::MAX), ClockDrift::default());
        let setup = BlobReplicasConfig {
            folder: self.folder.join(node.to_string()),
            cluster: Box::new(Port(Arc::clone(self), node)),
            context: context.clone(),
            offload: BlockingPool::inline(),
            repair_bytes_per_second: 1 << 20,
        };
        let replicas = ReplicatedBlobStore::open(setup).unwrap();
        context.spawn(replicas.clone().repair());
        self.state.with(|it| it.running.insert(node, (replicas, context)));
    }

    fn kill(&self, node: u32) {
        if let Some((_, context)) = self.state.with(|it| it.running.remove(&node)) {
            context.end();
        }
    }

    /// Starts a node with an empty disk.
    fn wipe(self: &Arc<Self>, node: u32) {
        self.kill(node);
        fs::remove_dir_all(self.folder.join(node.to_string())).unwrap();
        self.start(node);
    }

    async fn wait_until_ready(&self, node: u32) {
        let ready = async {
            while self.store(node).shortage().is_some() {
                sleep(SECOND / 100).await;
            }
        };
        timeout(300 * SECOND, ready).await.unwrap();
    }

    fn store(&self, node: u32) -> ReplicatedBlobStore {
        self.state.with(|it| it.running[&node].0.clone())
    }

    /// The file of each node that has a copy of a blob.
    fn copies(&self, blob: u64) -> BTreeMap<u32, PathBuf> {
        let name = format!("blobs.{blob}");
        let partition = format!("{:03x}", crc32c::crc32c(name.as_bytes()) % 1_024);
        let file = |node: u32| self.folder.join(node.to_string()).join(&partition).join(&name);
        (1..=5).map(|it| (it, file(it))).filter(|it| it.1.exists()).collect()
    }

    async fn put(&self, node: u32, blob: u64, bytes: usize) -> Result<(), Error> {
        self.store(node).put(&path(blob), content(blob, bytes).into()).await.map(drop)
    }

    async fn get(&self, node: u32, blob: u64) -> Result<Bytes, Error> {
        self.store(node).get(&path(blob)).await?.bytes().await
    }

    /// Gives node 2 the copy of node 1.
    fn duplicate(&self, blob: u64) {
        let original = self.copies(blob)[&1].clone();
        let twin =
            self.folder.join("2").join(original.strip_prefix(self.folder.join("1")).unwrap());
        fs::create_dir_all(twin.parent().unwrap()).unwrap();
        fs::copy(original, twin).unwrap();
    }

    fn flip(&self, node: u32, blob: u64, at: usize) {
        let file = &self.copies(blob)[&node];
        let mut bytes = fs::read(file).unwrap();
        bytes[at] ^= 1;
        fs::write(file, bytes).unwrap();
    }
}

fn path(blob: u64) -> Path {
    Path::from(format!("blobs/{blob}"))
}

fn content(blob: u64, bytes: usize) -> Vec<u8> {
    let words = (blob..).map(|it| it.wrapping_mul(0x9e37_79b9_7f4a_7c15).to_le_bytes());
    let mut content = words.take(bytes.div_ceil(8)).collect::<Vec<_>>().concat();
    content.truncate(bytes);
    content
}

#[tokio::test(start_paused = true)]
async fn every_size_and_range_comes_back_from_any_node() {
    let world = World::new("sizes", 1, 3, &[100; 4]);
    for (blob, bytes) in (0..).zip([0, 1, 65_535, 65_536, 65_537, 1 << 20, (2 << 20) + 5]) {
        world.put(1, blob, bytes).await.unwrap();
        let expected = content(blob, bytes);
        assert!(world.get(4, blob).await.unwrap() == expected, "{bytes}");
        if bytes > 2 {
            let range = bytes as u64 / 3..bytes as u64 - 1;
            let read = world.store(2).get_range(&path(blob), range).await.unwrap();
            assert!(read == expected[bytes / 3..bytes - 1], "{bytes}");
        }
    }
    let listed: Vec<_> = world.store(3).list(None).try_collect().await.unwrap();
    assert_eq!((listed.len(), listed.iter().map(|it| it.size).max()), (7, Some((2 << 20) + 5)));
    world.store(2).delete(&path(1)).await.unwrap();
    assert!(matches!(world.get(1, 1).await, Err(Error::NotFound { .. })));
}

#[test]
fn a_write_needs_a_majority_and_a_restart_in_the_middle_leaves_no_holes() {
    assert_kills(Mutant::BlobAckEarly, write_while_nodes_fail);
}

#[tokio::main(flavor = "current_thread", start_paused = true)]
async fn write_while_nodes_fail() {
    let world = World::new("majority", 1, 3, &[100; 3]);
    let expected = content(1, 1 << 17);
    let mut upload = world.store(1).put_multipart(&path(1)).await.unwrap();
    upload.put_part(expected[..1 << 16].to_vec().into()).await.unwrap();
    world.start(2);
    upload.put_part(expected[1 << 16..].to_vec().into()).await.unwrap();
    upload.complete().await.unwrap();
    sleep(20 * SECOND).await;
    world.kill(1);
    world.kill(3);
    assert!(world.get(2, 1).await.unwrap() == expected);

    assert!(matches!(world.get(2, 2).await, Err(Error::Generic { .. })), "the others may have it");
    assert!(world.put(2, 2, 9).await.is_err());
    world.start(1);
    world.state.with(|it| it.full.insert(1));
    let Err(Error::Generic { source, .. }) = world.put(2, 3, 9).await else {
        panic!("it is taken")
    };
    assert!(source.to_string().contains("nearly full"));
    assert_eq!(source.downcast::<io::Error>().unwrap().kind(), io::ErrorKind::StorageFull);
    world.state.with(|it| it.full.clear());
    world.put(2, 4, 9).await.unwrap();
    sleep(30 * SECOND).await;
    let reports = [1, 2].map(|it| world.store(it).report().examples).concat();
    assert!(reports.contains(&"blobs/4".to_owned()), "{reports:?}");
}

#[test]
fn damage_on_one_node_then_on_two_then_on_all_is_repaired() {
    assert_kills(Mutant::BlobUnverified, read_damaged_copies);
}

#[tokio::main(flavor = "current_thread", start_paused = true)]
async fn read_damaged_copies() {
    let world = World::new("damage", 1, 3, &[100; 3]);
    let bytes = 3 << 20;
    world.put(1, 1, bytes).await.unwrap();
    sleep(5 * SECOND).await;
    let sound = fs::read(&world.copies(1)[&3]).unwrap();
    let places: [&[usize]; 4] = [&[7], &[9, 9], &[sound.len() - 1], &[7, 70_000, 140_000]];
    for places in places {
        (1..).zip(places).for_each(|(node, at)| world.flip(node, 1, *at));
        for node in 1..=3 {
            assert!(world.get(node, 1).await.unwrap() == content(1, bytes), "{places:?}");
        }
        sleep(60 * SECOND).await;
        assert!(world.copies(1).values().all(|it| fs::read(it).unwrap() == sound), "{places:?}");
    }
    (1..=3).for_each(|node| world.flip(node, 1, 7));
    assert!(world.get(1, 1).await.is_err());
    sleep(30 * SECOND).await;
    assert_eq!((world.copies(1).len(), world.store(1).report().damaged), (3, 1));
    let reports = [1, 2, 3].map(|it| world.store(it).report());
    assert_eq!(reports.iter().map(|it| it.under_replicated).sum::<u64>(), 1);
    assert!(reports.iter().all(|it| it.failure.as_ref().unwrap().starts_with("blobs/1: ")));
}

#[tokio::test(start_paused = true)]
async fn a_node_with_a_new_disk_is_ready_when_all_blobs_have_their_copies() {
    let world = World::new("replaced", 1, 3, &[100; 3]);
    for blob in 0..12 {
        world.put(1, blob, 9).await.unwrap();
    }
    sleep(30 * SECOND).await;
    world.start(1);
    assert_eq!(world.store(1).shortage(), None, "a restart waits for nothing");
    // The census does not wait for a blob that is lost permanently.
    (1..=3).for_each(|node| world.flip(node, 0, 3));
    for node in 1..=3 {
        world.state.with(|it| it.full.insert(node));
        world.wipe(node);
        sleep(60 * SECOND).await;
        assert!(world.store(node).shortage().unwrap().contains("have too few copies"));
        world.state.with(|it| it.full.clear());
        world.start(node);
        world.wait_until_ready(node).await;
        assert!((1..12).all(|it| world.copies(it).len() == 3), "node {node}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_node_with_a_new_disk_is_not_ready_while_it_reaches_no_other() {
    let world = World::new("cut-off", 1, 3, &[100; 3]);
    world.put(1, 0, 9).await.unwrap();
    sleep(30 * SECOND).await;
    (2..=3).for_each(|node| world.kill(node));
    world.wipe(1);
    sleep(60 * SECOND).await;
    assert!(world.store(1).shortage().is_some());
    (2..=3).for_each(|node| world.start(node));
    world.wait_until_ready(1).await;
    assert_eq!(world.copies(0).len(), 3);
}

#[tokio::test(start_paused = true)]
async fn a_new_node_waits_for_missing_copies_on_any_node_but_not_for_moves() {
    let world = World::new("added", 1, 3, &[100; 4]);
    for blob in 0..12 {
        world.put(1, blob, 9).await.unwrap();
    }
    sleep(30 * SECOND).await;
    world.state.with(|it| it.full.insert(5));
    (1..=5).for_each(|node| world.tell(node, 3, &[100; 5]));
    world.start(5);
    world.wait_until_ready(5).await;
    assert_eq!(world.store(5).held().count().await, 0);

    // It replaces the fourth, whose copies belong to all others now.
    world.state.with(|it| it.full.clear());
    world.kill(4);
    fs::remove_dir_all(world.folder.join("4")).unwrap();
    (1..=5).for_each(|node| world.tell(node, 3, &without(4, 5)));
    world.wipe(5);
    sleep(60 * SECOND).await;
    assert!(world.store(5).shortage().is_some(), "nobody knows yet that the disk is lost");
    // The meta group forgets a replaced node once it holds no shard.
    let forget = |it: &mut Arc<ClusterMetadata>| drop(Arc::make_mut(it).nodes.remove(&NodeId(4)));
    world.state.with(|it| it.metadata_updates.values_mut().for_each(forget));
    world.wait_until_ready(5).await;
    assert!((0..12).all(|it| world.copies(it).len() >= 3));
    assert!(world.store(5).held().count().await > 0);
}

#[tokio::test(start_paused = true)]
async fn another_node_stands_in_for_a_full_one_until_it_has_room() {
    let world = World::new("full", 1, 1, &[100; 2]);
    world.state.with(|it| it.full.insert(2));
    for blob in 0..9 {
        world.put(1, blob, 9).await.unwrap();
    }
    world.state.with(|it| it.full.clear());
    sleep(60 * SECOND).await;
    let counts = [1, 2].map(|it| world.store(it).report().count);
    assert!(counts[1] > 0 && counts[0] + counts[1] == 9, "{counts:?}");
}

#[tokio::test(start_paused = true)]
async fn copies_are_in_different_zones_and_outlast_one() {
    let world = World::new("zones", 1, 3, &[100; 5]);
    let zones: BTreeMap<_, _> = (1..).zip(["x", "x", "y", "y", "z"].map(str::to_owned)).collect();
    let is_spread = |blob| world.copies(blob).keys().map(|it| &zones[it]).eq(["x", "y", "z"]);
    for blob in 0..8 {
        world.put(1, blob, 9).await.unwrap();
    }
    sleep(5 * SECOND).await;
    assert!(!(0..8).all(is_spread), "there are no zones yet");
    world.state.with(|it| it.zones.clone_from(&zones));
    (1..=5).for_each(|node| world.tell(node, 3, &[100; 5]));
    sleep(120 * SECOND).await;
    assert!((0..8).all(is_spread));

    (1..=2).for_each(|node| world.kill(node));
    for blob in 0..8 {
        assert_eq!(world.get(5, blob).await.unwrap(), content(blob, 9));
        world.put(3, 8 + blob, 9).await.unwrap();
    }
    (1..=2).for_each(|node| world.start(node));
    sleep(120 * SECOND).await;
    assert!((0..16).all(is_spread), "stand-ins have handed over");
}

#[tokio::test(start_paused = true)]
async fn a_copy_that_was_handed_over_by_an_outdated_metadata_comes_back() {
    let world = World::new("outdated", 1, 3, &[100; 3]);
    world.put(1, 1, 9).await.unwrap();
    sleep(20 * SECOND).await;
    // The third node learns of a drain that the others know to be over.
    world.tell(3, 2, &[100, 100, 0]);
    sleep(20 * SECOND).await;
    assert_eq!(world.copies(1).len(), 2);
    world.tell(3, 3, &[100; 3]);
    sleep(20 * SECOND).await;
    assert_eq!(world.copies(1).len(), 3);
}

#[tokio::test(start_paused = true)]
async fn a_copy_that_was_written_between_two_drains_is_handed_over() {
    let world = World::new("between", 1, 1, &[0, 100]);
    // The repair polls twice a second, so it never sees the next weights.
    sleep(20 * SECOND + SECOND / 4).await;
    world.tell(1, 1, &[100, 0]);
    world.put(1, 1, 9).await.unwrap();
    world.tell(1, 1, &[0, 100]);
    sleep(20 * SECOND).await;
    assert_eq!(world.copies(1).into_keys().collect::<Vec<_>>(), [2]);
}

#[tokio::test(start_paused = true)]
async fn a_node_that_is_down_is_not_waited_for_once_its_drain_is_complete() {
    let world = World::new("drained", 1, 1, &[100, 0]);
    world.put(1, 1, 9).await.unwrap();
    world.kill(2);
    for is_complete in [false, true] {
        world.state.with(|state| {
            let metadata = Arc::make_mut(state.metadata_updates.get_mut(&1).unwrap());
            metadata.drains.insert(NodeId(2), NodeDrain { is_complete });
        });
        let listed = world.store(1).list(None).map_ok(|it| it.location).try_collect().await;
        assert_eq!(listed.ok(), is_complete.then(|| vec![path(1)]));
        assert_eq!(matches!(world.get(1, 2).await, Err(Error::NotFound { .. })), is_complete);
    }
}

#[test]
fn no_copy_goes_before_its_successor_is_sound() {
    assert_kills(Mutant::BlobRemovedEarly, hand_over_to_a_damaged_copy);
}

#[tokio::main(flavor = "current_thread", start_paused = true)]
async fn hand_over_to_a_damaged_copy() {
    let world = World::new("successor", 1, 1, &[100, 0]);
    world.put(1, 1, 9).await.unwrap();
    world.duplicate(1);
    world.flip(2, 1, 3);
    (1..=2).for_each(|node| world.tell(node, 1, &[0, 100]));
    sleep(60 * SECOND).await;
    assert_eq!(world.copies(1).into_keys().collect::<Vec<_>>(), [2]);
    assert_eq!(world.get(2, 1).await.unwrap(), content(1, 9));
}

#[tokio::test(start_paused = true)]
async fn two_nodes_that_hand_a_blob_to_each_other_keep_a_copy() {
    for seed in 0..100 {
        let world = World::new("crossing", seed, 1, &[100, 0]);
        world.put(1, 1, 9).await.unwrap();
        world.duplicate(1);
        // Each node believes that the copy belongs to the other, and then, with its request in flight, to itself.
        for weights in [[0, 100], [100, 0]] {
            world.tell(1, 1, &weights);
            world.tell(2, 1, &[weights[1], weights[0]]);
            sleep(Duration::from_millis(700 + 4 * seed)).await;
        }
        assert!(!world.copies(1).is_empty(), "seed {seed}");
        (1..=2).for_each(|it| world.kill(it));
    }
}

/// A violation that a seed can find.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
enum Wrong {
    /// A write was acknowledged that no majority has.
    NoMajority,
    /// A blob has fewer copies than it was written with.
    CopyLost,
    /// A read has returned other bytes than were written.
    OtherBytes,
    /// After the faults a blob cannot be read, or is not where it belongs.
    Unsettled,
}

fn check(holds: bool, otherwise: Wrong) -> Result<(), Wrong> {
    holds.then_some(()).ok_or(otherwise)
}

/// The weights while a node is drained.
fn without(drained: u32, nodes: u32) -> Vec<u32> {
    (1..=nodes).map(|it| 100 * u32::from(it != drained)).collect()
}

/// Runs faults for some minutes. Then all nodes learn the same weights, and every blob has to be where it belongs.
async fn run(name: &str, seed: u64) -> Result<(), Wrong> {
    let (copies, nodes) = if seed.is_multiple_of(2) { (1, 2) } else { (3, 5) };
    let world = World::new(name, seed, copies, &vec![100; nodes as usize]);
    world.state.with(|it| it.lost = seed % 5);
    let ran = match world.suffer(copies, nodes).await {
        Ok(blobs) => world.settle(copies, nodes, blobs).await,
        Err(wrong) => Err(wrong),
    };
    (1..=nodes).for_each(|it| world.kill(it));
    ran
}

impl World {
    fn runs(&self, node: u32) -> bool {
        self.state.with(|it| it.running.contains_key(&node))
    }

    /// Writes and reads under faults. Returns the blobs that were acknowledged.
    async fn suffer(self: &Arc<Self>, copies: u8, nodes: u32) -> Result<Vec<u64>, Wrong> {
        let any = || u32::try_from(self.draw(nodes.into())).unwrap() + 1;
        let (mut written, mut damaged) = (BTreeMap::new(), BTreeSet::new());
        for step in 0..140 {
            let (node, last) = (any(), written.keys().next_back().copied());
            match (self.draw(14), last) {
                (0, _) => self.kill(node),
                (1..=3, _) => self.start(node),
                (4, _) if self.runs(node) => {
                    if self.put(node, step, 99).await.is_ok() {
                        written.insert(step, self.copies(step).len().min(usize::from(copies)));
                        check(written[&step] > usize::from(copies / 2), Wrong::NoMajority)?;
                    }
                }
                (5 | 6, Some(blob)) if self.runs(node) => {
                    if copies > 1 && self.copies(blob).contains_key(&node) && damaged.insert(blob) {
                        self.flip(node, blob, 7);
                    }
                    let read = self.get(node, blob).await.ok();
                    check(read.is_none_or(|it| it == content(blob, 99)), Wrong::OtherBytes)?;
                }
                _ => self.tell(node, copies, &without(any(), nodes)),
            }
            sleep(Duration::from_millis(self.draw(1_500))).await;
            check(written.iter().all(|it| self.copies(*it.0).len() >= *it.1), Wrong::CopyLost)?;
        }
        Ok(written.into_keys().collect())
    }

    /// Ends the faults, and drains node 1.
    async fn settle(
        self: &Arc<Self>,
        copies: u8,
        nodes: u32,
        blobs: Vec<u64>,
    ) -> Result<(), Wrong> {
        self.state.with(|it| it.lost = 0);
        for node in 1..=nodes {
            self.tell(node, copies, &without(1, nodes));
            if !self.runs(node) {
                self.start(node);
            }
        }
        sleep(300 * SECOND).await;
        let reports = (1..=nodes).map(|it| self.store(it).report()).collect::<Vec<_>>();
        let is_well = reports.iter().all(|it| it.is_checked && it.under_replicated == 0);
        check(is_well && reports[0].count == 0, Wrong::Unsettled)?;
        for blob in blobs {
            let read = self.get(1, blob).await.or(Err(Wrong::Unsettled))?;
            check(read == content(blob, 99), Wrong::OtherBytes)?;
            check(self.copies(blob).len() == usize::from(copies), Wrong::Unsettled)?;
        }
        Ok(())
    }
}

#[tokio::test(start_paused = true)]
async fn no_blob_loses_a_copy_whatever_the_nodes_believe() {
    for seed in 0..by_day_or_night(SEEDS, SEEDS_AT_NIGHT) {
        assert_eq!(run("faults", seed).await, Ok(()), "seed {seed}");
    }
}

#[tokio::test(start_paused = true)]
async fn the_simulation_detects_every_mutant() {
    'mutants: for (mutant, expected) in [
        (Mutant::BlobAckEarly, Wrong::NoMajority),
        (Mutant::BlobRemovedEarly, Wrong::CopyLost),
        (Mutant::BlobUnverified, Wrong::OtherBytes),
    ] {
        let _in_force = ProbeConfig { mutant: Some(mutant), ..ProbeConfig::default() }.enforce();
        for seed in 0..SEEDS_AT_NIGHT {
            if run("mutants", seed).await == Err(expected) {
                continue 'mutants;
            }
        }
        panic!("{mutant:?} survives");
    }
}
