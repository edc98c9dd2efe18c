//! Census: a node that starts without its folder of copies is not ready until every blob has all its copies.
//!
//! It counts all blobs, not only its own: it has a new number, so some copies of the disk that it replaces belong to other
//! nodes now. A copy counts wherever it is, so a node that is merely added does not wait for those that move to it.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, ErrorKind};
use std::time::Duration;

use cluster::transport::NodeId;
use futures::future::try_join_all;

use crate::replication::cluster::MembershipView;
use crate::replication::files::ReplicaDir;
use crate::replication::name::Name;
use crate::replication::node::Replicas;
use crate::replication::repair::REST_MAX;
use crate::replication::wire::{Request, Response};

/// Shortest pause between two rounds.
const REST_MIN: Duration = Duration::from_millis(100);

/// A census that is under way.
#[derive(Default)]
pub(crate) struct Census {
    /// The partitions whose blobs have had all their copies.
    complete: BTreeSet<u16>,
    /// What the last round has found.
    shortage: Option<String>,
}

impl Replicas {
    /// Why blobs could be lost with one more disk, as long as the census of this node has not ended.
    pub fn shortage(&self) -> Option<String> {
        let counting = || "this node is counting their copies".to_owned();
        self.0.state.with(|it| Some(it.census.as_ref()?.shortage.clone().unwrap_or_else(counting)))
    }

    /// Counts until no copy is missing, whenever a census is due.
    pub(crate) async fn take_census(&self) {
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
                    it.census = census.map(|it| Census { shortage: why, ..it });
                });
            }
            context.tick((4 * (context.now() - began)).clamp(REST_MIN, REST_MAX)).await;
        }
    }

    /// Counts the blobs that have too few sound copies, and has their holders repair them.
    async fn count_short(&self) -> io::Result<usize> {
        let view = self.0.cluster.view();
        if !view.roster.nodes.contains_key(&view.me) {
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
        // They may be pausing after a failure. One that does not answer is told after the next round.
        self.order_repair(senders.into_iter()).await;
        Ok(count)
    }

    /// The holders of each blob with too few copies. A blob without a sound copy is left out: it may never get one.
    async fn holders_of_short(
        &self,
        view: &MembershipView,
        partition: u16,
    ) -> io::Result<Vec<Vec<NodeId>>> {
        let mut holders: BTreeMap<Name, Vec<NodeId>> = BTreeMap::new();
        let request = Request::List { partition };
        let responses = try_join_all(view.nodes().map(|it| self.ask(it, &request))).await?;
        for (node, response) in view.nodes().zip(responses) {
            let Response::Copies(copies) = response else {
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
