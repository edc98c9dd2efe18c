//! Quorum writes: a blob streams to several nodes at once, and is written when a majority of them has synced it.

use std::future::ready;
use std::io::{self, ErrorKind};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cluster::transport::NodeId;
use futures::future::join_all;
use futures::stream::{FuturesUnordered, StreamExt, TryStreamExt};
use object_store::PutPayload;
use tasks::Shared;
use tokio::runtime::Handle;
use tokio::sync::oneshot;

use crate::replication::cluster::quorum;
use crate::replication::name::Name;
use crate::replication::node::Replicas;
use crate::replication::wire::{Facts, Request, encode};

/// Bytes of a chunk that is written. The threads of consensus copy and encrypt each without a pause.
pub(crate) const WRITE_BYTES: usize = 256 << 10;

/// A write has one chunk on its way, and one more for each such time that the quickest chunk has taken. Between near nodes
/// further ones would only wait in front of other work.
const DISTANCE: Duration = Duration::from_millis(5);

/// Most chunks of one write that are on their way at once.
const CHUNKS_AHEAD_MAX: u128 = 8;

/// A blob on its way to some nodes. If it is dropped unfinished, they drop what they have of it.
#[derive(Debug)]
pub(crate) struct QuorumUpload {
    replicas: Replicas,
    id: u64,
    name: Name,
    /// How many copies it is to make. A majority of them is its quorum.
    copies: usize,
    /// The nodes that have taken all of it so far, and have not synced it.
    targets: Shared<Vec<NodeId>>,
    /// The nodes that have failed.
    failed: Shared<Vec<NodeId>>,
    /// The least time that a chunk has taken.
    quickest: Shared<Option<Duration>>,
}

impl QuorumUpload {
    pub(crate) fn new(
        replicas: Replicas,
        name: Name,
        targets: Vec<NodeId>,
        copies: usize,
    ) -> Arc<Self> {
        let (id, targets, failed) =
            (replicas.0.context.seed(), Shared::new(targets), Shared::default());
        Arc::new(Self { replicas, id, name, copies, targets, failed, quickest: Shared::default() })
    }

    /// Sends bytes that begin at a block. A node that fails gets no more.
    pub(crate) async fn write(&self, mut from: u64, payload: PutPayload) -> io::Result<()> {
        let mut sending = FuturesUnordered::new();
        for chunk in chunks(payload) {
            sending.push(self.send_to_all(self.request(from, &chunk, None)));
            from += chunk.len() as u64;
            while sending.len() as u128 >= self.chunks_ahead() {
                sending.try_next().await?;
            }
        }
        sending.try_collect().await
    }

    fn chunks_ahead(&self) -> u128 {
        let quickest = self.quickest.with(|it| it.unwrap_or_default());
        CHUNKS_AHEAD_MAX.min(1 + quickest.as_micros() / DISTANCE.as_micros())
    }

    async fn send_to_all(&self, request: Bytes) -> io::Result<()> {
        let (began, targets) = (self.replicas.0.context.now(), self.targets.with(|it| it.clone()));
        let sent = join_all(targets.into_iter().map(|it| self.send(it, request.clone(), 0))).await;
        let took = self.replicas.0.context.now() - began;
        self.quickest.with(|it| *it = Some(it.map_or(took, |it| it.min(took))));
        self.check(sent.into_iter().find_map(Result::err))
    }

    /// Sends the last chunk, and waits for a quorum. Slower nodes finish afterwards.
    pub(crate) async fn finish(self: Arc<Self>, last: &[u8], facts: Facts) -> io::Result<()> {
        self.check(None)?;
        let request = self.request(facts.size - last.len() as u64, last, Some(facts));
        let (acknowledge, acknowledged) = oneshot::channel();
        self.replicas.0.context.clone().spawn(async move {
            let targets = self.targets.with(|it| it.clone()).into_iter();
            let commit = async |node| {
                self.send(node, request.clone(), facts.size).await?;
                self.targets.with(|targets| targets.retain(|it| *it != node));
                Ok(())
            };
            let mut commits: FuturesUnordered<_> = targets.map(commit).collect();
            let (mut synced, mut failure) = (0, None);
            let needed = if probe::mutant!(BlobAckEarly) { 1 } else { quorum(self.copies) };
            while synced < needed
                && let Some(commit) = commits.next().await
            {
                synced += usize::from(commit.is_ok());
                failure = commit.err().or(failure);
            }
            let outcome = if synced < needed { Err(self.too_few(failure)) } else { Ok(()) };
            // The caller may have gone.
            acknowledge.send(outcome).ok();
            synced += commits.filter(|it| ready(it.is_ok())).count().await;
            if (1..self.copies).contains(&synced) {
                self.replicas.call_for_repair();
            }
        });
        acknowledged.await.map_err(|_dropped| io::Error::other("the node is shutting down"))?
    }

    fn request(&self, from: u64, chunk: &[u8], facts: Option<Facts>) -> Bytes {
        encode(&Request::Write { upload: self.id, name: self.name.clone(), from, facts }, chunk)
            .into()
    }

    async fn send(&self, node: NodeId, request: Bytes, synced_bytes: u64) -> io::Result<()> {
        let sent = self.replicas.send_chunk(node, request, synced_bytes).await;
        if let Err(error) = &sent {
            tracing::debug!(blob = %self.name.path(), %error, "writing a blob copy failed");
            self.targets.with(|targets| targets.retain(|it| *it != node));
            self.failed.with(|it| it.push(node));
        }
        sent.map(drop)
    }

    fn check(&self, failure: Option<io::Error>) -> io::Result<()> {
        if self.targets.with(|it| it.len()) < quorum(self.copies) {
            Err(self.too_few(failure))
        } else {
            Ok(())
        }
    }

    fn too_few(&self, failure: Option<io::Error>) -> io::Error {
        let why =
            failure.map_or_else(|| "the others are down or full".to_owned(), |it| it.to_string());
        let failed = self.failed.with(|it| it.clone());
        let is_full =
            self.replicas.0.state.with(|it| failed.iter().any(|node| it.full.contains_key(node)));
        let kind = if is_full { ErrorKind::StorageFull } else { ErrorKind::Other };
        io::Error::new(
            kind,
            format!("fewer than {} nodes take a copy ({why})", quorum(self.copies)),
        )
    }
}

/// Cuts a payload into chunks as they are needed. Copying a whole part at once would hold up the thread.
fn chunks(payload: PutPayload) -> impl Iterator<Item = Vec<u8>> {
    let (mut pieces, mut piece) = (payload.into_iter(), Bytes::new());
    std::iter::from_fn(move || {
        let mut chunk = Vec::new();
        while chunk.len() < WRITE_BYTES {
            if piece.is_empty() {
                let Some(next) = pieces.next() else { break };
                piece = next;
            }
            chunk.reserve_exact(WRITE_BYTES - chunk.len());
            chunk.extend_from_slice(&piece.split_to(piece.len().min(WRITE_BYTES - chunk.len())));
        }
        (!chunk.is_empty()).then_some(chunk)
    })
}

impl Drop for QuorumUpload {
    fn drop(&mut self) {
        let nodes = [&self.targets, &self.failed].map(|it| it.with(std::mem::take)).concat();
        if nodes.is_empty() || Handle::try_current().is_err() {
            return;
        }
        let (replicas, abort) = (self.replicas.clone(), Request::Abort { upload: self.id });
        // A node that does not hear this drops its bytes after a day, or at its next start.
        self.replicas.0.context.spawn(async move {
            join_all(nodes.into_iter().map(|it| replicas.ask(it, &abort))).await
        });
    }
}
