//! Anti-entropy: each node compares its copies with those of the others, partition by partition. It makes missing and
//! damaged copies, and hands over those that belong elsewhere.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, ErrorKind};
use std::mem::take;
use std::time::Duration;

use cluster::transport::NodeId;
use futures::TryStreamExt;
use futures::future::{join, join_all, try_join_all};

use crate::replication::cluster::MembershipView;
use crate::replication::files::ReplicaDir;
use crate::replication::node::{
    EXAMPLES_MAX, PartitionSummary, QuorumUpload, ReplicaCensus, ReplicatedBlobStore,
};
use crate::replication::wire::{
    BlobMetadata, CopyName, ListedCopy, PARTITIONS, ReplicaRequest, ReplicaResponse, encode,
};

/// Poll interval for a reason to check the copies, and the first pause after a failure.
const PERIOD: Duration = Duration::from_millis(500);

/// Longest time between two passes. Then each node also verifies some of its copies.
const HOUR: Duration = Duration::from_hours(1);

/// Hours in which every copy is verified once: a month.
const SCRUB_HOURS: u64 = 30 * 24;

/// Longest pause after a pass. Shorter passes take a fifth of the time at most.
const REST_MAX: Duration = Duration::from_secs(10);

/// An upload to which nothing has come for this long is dropped.
const UPLOAD_TTL: Duration = Duration::from_hours(24);

/// The nodes that have a blob.
#[derive(Default)]
struct BlobHolders {
    sound: BTreeSet<NodeId>,
    damaged: BTreeSet<NodeId>,
}

/// One pass of the repair over all copies of this node.
struct RepairPass<'a> {
    replicas: &'a ReplicatedBlobStore,
    view: &'a MembershipView,
    /// The number of the hour, if this pass also verifies checksums.
    scrub_hour: Option<u64>,
    /// The last error.
    failure: Option<io::Error>,
}

impl ReplicatedBlobStore {
    /// Repairs for as long as the node runs: at its start, when nodes come, go or change their weights, when a write or a
    /// read has missed a copy, and every hour.
    pub async fn repair(self) {
        join(self.run_passes(), self.take_census()).await;
    }

    async fn run_passes(&self) {
        let (context, state) = (&self.0.context, &self.0.state);
        let (mut hour_at, mut retries) = (context.now() + HOUR, 0);
        let (mut retry_at, mut untold) = (None, BTreeSet::new());
        loop {
            context.tick(PERIOD).await;
            let (view, began) = (self.0.cluster.view(), context.now());
            let is_changed = state.with(|it| it.is_new(&view));
            // If this node was the last to learn of the change, the others have counted copies that it has since removed.
            if state.with(|it| {
                take(&mut it.is_due_everywhere) | (is_changed && take(&mut it.has_handed_over))
            }) {
                untold = view.up().collect();
            }
            untold = self.order_repair(view.up().filter(|it| untold.contains(it))).await;
            let is_late = began >= hour_at || retry_at.is_some_and(|it| began >= it);
            if !is_changed && !is_late && !state.with(|it| it.is_due) {
                continue;
            }
            state.with(|it| (it.is_due, it.begun, it.checked) = (false, Some(view.clone()), None));
            let hours = Duration::from_micros(self.0.cluster.now().0).as_secs() / HOUR.as_secs();
            let scrub_hour = (began >= hour_at).then(|| {
                hour_at = began + HOUR;
                hours
            });
            let failure =
                RepairPass { replicas: self, view: &view, scrub_hour, failure: None }.run().await;
            retries = if is_changed || failure.is_none() { 0 } else { retries + 1 };
            let backoff = entity::Backoff::new(PERIOD, HOUR).delay(retries);
            retry_at = failure.as_ref().map(|_| context.now() + backoff);
            state.with(|it| it.failure = failure.as_ref().map(ToString::to_string));
            match failure {
                Some(error) if backoff > REST_MAX => {
                    tracing::warn!(%error, "blob repair incomplete");
                }
                Some(error) => tracing::debug!(%error, "blob repair incomplete"),
                None => state.with(|it| it.checked = Some(view.clone())),
            }
            context.sleep(REST_MAX.min(4 * (context.now() - began))).await;
        }
    }

    /// Requests a repair pass from nodes, and returns those that have not answered.
    async fn order_repair(&self, nodes: impl Iterator<Item = NodeId>) -> BTreeSet<NodeId> {
        let order =
            async |node| self.ask(node, &ReplicaRequest::Repair).await.is_err().then_some(node);
        join_all(nodes.map(order)).await.into_iter().flatten().collect()
    }

    /// Waits for as long as some bytes take at the rate of the repair.
    pub async fn pace(&self, bytes: u64) {
        let micros = bytes.saturating_mul(1_000_000) / self.0.repair_bytes_per_second.max(1);
        self.0.context.sleep(Duration::from_micros(micros)).await;
    }

    /// Gives a node a new copy, out of the sound blocks of all others.
    async fn copy(&self, name: &CopyName, to: NodeId) -> io::Result<()> {
        let blob = self.find(name.clone()).await?;
        let (facts, upload) =
            (blob.facts, QuorumUpload::new(self.clone(), name.clone(), vec![to], 1));
        let (mut chunks, mut from) = (blob.read(0..facts.size), 0);
        while let Some(chunk) = chunks.try_next().await? {
            let bytes = chunk.len() as u64;
            let (written, ()) = tokio::join!(upload.write(from, chunk.into()), self.pace(bytes));
            written?;
            from += bytes;
        }
        upload.finish(&[], facts).await
    }

    /// Removes the copy here, once all homes have confirmed theirs.
    async fn hand_over(
        &self,
        name: &CopyName,
        facts: BlobMetadata,
        homes: &[NodeId],
    ) -> io::Result<()> {
        self.0.state.with(|it| it.leaving.insert(name.clone()));
        let keep = encode(&ReplicaRequest::Keep { name: name.clone() }, &[]);
        let confirmed =
            try_join_all(homes.iter().map(|it| self.send(*it, keep.clone().into(), facts.size)));
        let removed = match confirmed.await {
            Ok(_) => self.remove(name.clone()).await,
            Err(_) if probe::mutant!(BlobRemovedEarly) => self.remove(name.clone()).await,
            Err(error) => Err(error),
        };
        self.0.state.with(|it| {
            it.leaving.remove(name);
            it.has_handed_over = true;
        });
        removed
    }

    async fn drop_stale_uploads(&self) -> io::Result<()> {
        let (now, uploads) = (self.0.context.now(), self.0.state.with(|it| it.uploads.clone()));
        for (upload, _) in uploads.into_iter().filter(|(_, it)| now - it.1 > UPLOAD_TTL) {
            self.abort(upload).await?;
        }
        Ok(())
    }
}

impl RepairPass<'_> {
    /// Returns what has failed last, if anything has.
    async fn run(mut self) -> Option<io::Error> {
        let replicas = self.replicas;
        self.note(replicas.drop_stale_uploads().await);
        if self.note(replicas.disk(ReplicaDir::create).await) == Some(true) {
            replicas.0.state.with(|it| it.census = Some(ReplicaCensus::default()));
        }
        let found = replicas.disk(ReplicaDir::partitions).await;
        let mut partitions = BTreeSet::from_iter(self.note(found).unwrap_or_default());
        // Partitions whose folders have vanished are counted again too.
        replicas.0.state.with(|state| {
            partitions.extend(state.tallies.iter().filter(|it| it.1.count > 0).map(|it| *it.0));
        });
        for partition in partitions {
            if !self.view.is_like(&replicas.0.cluster.view()) {
                return Some(io::Error::other("the nodes have changed"));
            }
            let checked = self.check_partition(partition).await;
            self.note(checked);
        }
        self.failure
    }

    fn note<T>(&mut self, result: io::Result<T>) -> Option<T> {
        result.map_err(|error| self.failure = Some(error)).ok()
    }

    async fn check_partition(&mut self, partition: u16) -> io::Result<()> {
        let (replicas, view) = (self.replicas, self.view);
        let locked = replicas.lock(partition).await;
        let mine = replicas.list_here(partition).await?;
        let mut tally = PartitionSummary::default();
        for copy in &mine {
            tally.add(copy.facts.size);
        }
        replicas.0.state.with(|state| {
            let known = state.tallies.entry(partition).or_default();
            (known.count, known.bytes) = (tally.count, tally.bytes);
        });
        drop(locked);
        let nodes: Vec<_> = view.up().filter(|_| !mine.is_empty()).collect();
        let list = ReplicaRequest::List { partition };
        let lists = join_all(nodes.iter().map(|it| replicas.ask(*it, &list))).await;
        let mut holders: BTreeMap<CopyName, BlobHolders> = BTreeMap::new();
        let mut answered = BTreeSet::new();
        for (node, list) in nodes.into_iter().zip(lists) {
            let Some(ReplicaResponse::Copies(copies)) = self.note(list) else { continue };
            answered.insert(node);
            for copy in copies {
                let BlobHolders { sound, damaged } = holders.entry(copy.name).or_default();
                if copy.is_damaged { damaged } else { sound }.insert(node);
            }
        }
        let homes = view.homes(partition);
        for copy in mine {
            let holders = holders.remove(&copy.name).unwrap_or_default();
            if self.check_copy(&copy, holders, &homes, &answered).await {
                tally.under_replicated += 1;
                tally.examples.extend((tally.examples.len() < EXAMPLES_MAX).then_some(copy.name));
            }
        }
        replicas.0.state.with(|state| {
            let known = state.tallies.entry(partition).or_default();
            (known.under_replicated, known.examples) = (tally.under_replicated, tally.examples);
        });
        Ok(())
    }

    /// Does this node's part for a blob. Returns whether it counts as under-replicated.
    async fn check_copy(
        &mut self,
        copy: &ListedCopy,
        BlobHolders { mut sound, damaged }: BlobHolders,
        homes: &[NodeId],
        answered: &BTreeSet<NodeId>,
    ) -> bool {
        let (replicas, me, name) = (self.replicas, self.view.me, &copy.name);
        let turn = u64::from(name.hash() / u32::from(PARTITIONS));
        if self.scrub_hour.is_some_and(|it| (turn + it).is_multiple_of(SCRUB_HOURS)) {
            self.note(tokio::join!(replicas.verify(name), replicas.pace(copy.facts.size)).0);
        }
        if !copy.is_damaged && !sound.contains(&me) {
            // The copy was deleted since it was listed.
            return false;
        }
        // One node sends: the one whose copy has to go, or else any that has a sound one.
        let is_home = homes.contains(&me);
        let chosen = || sound.iter().nth(usize::from(name.partition()) % sound.len().max(1));
        let leaving = sound.iter().find(|it| !homes.contains(it));
        let sender = *leaving.or_else(chosen).or(damaged.first()).unwrap_or(&me);
        let lacking: Vec<_> =
            homes.iter().filter(|it| answered.contains(it) && !sound.contains(it)).collect();
        for home in lacking {
            if sender != me {
                // The sender has no other trigger for a repair if the copy was lost without a change of the nodes.
                let asked = replicas.ask(sender, &ReplicaRequest::Repair).await;
                let waiting = format!("{}: node {} has yet to send a copy", name.path(), sender.0);
                self.failure = Some(asked.err().unwrap_or_else(|| io::Error::other(waiting)));
                break;
            }
            let named = |error| io::Error::other(format!("{}: {error}", name.path()));
            let copied = replicas.copy(name, *home).await.map_err(named);
            sound.extend(self.note(copied).map(|()| *home));
        }
        let copies = self.view.metadata.copies();
        if !is_home && homes.len() >= copies.max(1) && homes.iter().all(|it| sound.contains(it)) {
            self.note(replicas.hand_over(name, copy.facts, homes).await);
        }
        sender == me && sound.len() < copies
    }
}

// Census: a node that starts without its folder of copies is not ready until every blob has all its copies.
//
// It counts all blobs, not only its own: it has a new number, so some copies of the disk that it replaces belong to other
// nodes now. A copy counts wherever it is, so a node that is merely added does not wait for those that move to it.

/// Shortest pause between two rounds.
const REST_MIN: Duration = Duration::from_millis(100);

impl ReplicatedBlobStore {
    /// Why blobs could be lost with one more disk, as long as the census of this node has not ended.
    pub fn shortage(&self) -> Option<String> {
        let counting = || "this node is counting their copies".to_owned();
        self.0.state.with(|it| Some(it.census.as_ref()?.shortage.clone().unwrap_or_else(counting)))
    }

    /// Counts until no copy is missing, whenever a census is due.
    async fn take_census(&self) {
        let (context, state) = (&self.0.context, &self.0.state);
        loop {
            let began = context.now();
            if state.with(|it| it.census.is_some()) {
                let why = match self.count_short().await {
                    Ok(0) => self.disk(ReplicaDir::end_census).await.err().map(|it| it.to_string()),
                    Ok(count) => Some(format!("{count} have too few copies")),
                    Err(error) => Some(error.to_string()),
                };
                state.with(|it| {
                    let census = it.census.take().filter(|_| why.is_some());
                    it.census = census.map(|it| ReplicaCensus { shortage: why, ..it });
                });
            }
            context.tick((4 * (context.now() - began)).clamp(REST_MIN, REST_MAX)).await;
        }
    }

    /// Counts the blobs that have too few sound copies, and has their holders repair them.
    async fn count_short(&self) -> io::Result<usize> {
        let view = self.0.cluster.view();
        if !view.metadata.nodes.contains_key(&view.me) {
            return Err(io::Error::other("this node does not know the others yet"));
        }
        // A node that is cut off would find nothing to count.
        if let Some(node) = view.nodes().find(|it| view.down.contains(it)) {
            return Err(io::Error::other(format!("node {} is down, and may have copies", node.0)));
        }
        if (1..view.quorum()).contains(&view.nodes().count()) {
            return Err(io::Error::other("most nodes are down"));
        }
        let partitions = self.partitions().await?;
        let complete = self.0.state.with(|it| Some(it.census.as_ref()?.complete.clone()));
        let (mut count, mut senders) = (0, BTreeSet::new());
        for partition in &partitions - &complete.unwrap_or_default() {
            let short = self.holders_of_short(&view, partition).await?;
            if short.is_empty() {
                self.0.state.with(|it| it.census.as_mut().map(|it| it.complete.insert(partition)));
            }
            count += short.len();
            senders.extend(short.into_iter().flatten());
        }
        // The holders may be backing off after a failure. One that does not answer is retried after the next round.
        self.order_repair(senders.into_iter()).await;
        Ok(count)
    }

    /// The holders of each blob with too few copies. A blob without a sound copy is left out: it may never get one.
    async fn holders_of_short(
        &self,
        view: &MembershipView,
        partition: u16,
    ) -> io::Result<Vec<Vec<NodeId>>> {
        let mut holders: BTreeMap<CopyName, Vec<NodeId>> = BTreeMap::new();
        let request = ReplicaRequest::List { partition };
        let responses = try_join_all(view.nodes().map(|it| self.ask(it, &request))).await?;
        for (node, response) in view.nodes().zip(responses) {
            let ReplicaResponse::Copies(copies) = response else {
                return Err(ErrorKind::InvalidData.into());
            };
            for copy in copies.into_iter().filter(|it| !it.is_damaged) {
                holders.entry(copy.name).or_default().push(node);
            }
        }
        let needed = view.homes(partition).len();
        Ok(holders.into_values().filter(|it| it.len() < needed).collect())
    }
}
