//! Reads: each chunk comes from the nearest node that has it undamaged.

use std::io::{self, ErrorKind};
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cluster::transport::NodeId;
use futures::stream::{self, BoxStream, StreamExt};

use crate::replication::files::BLOCK_BYTES;
use crate::replication::name::Name;
use crate::replication::node::Replicas;
use crate::replication::wire::{CHUNK_BYTES, Facts, Request, Response, encode};

/// Chunks of one read that are asked for at once.
const CHUNKS_AHEAD: usize = 2;

/// Age up to which the last copy of a new blob may still be on its way.
const YOUNG: Duration = Duration::from_mins(1);

/// A blob that was found.
pub(crate) struct BlobDownload {
    replicas: Replicas,
    name: Name,
    pub(crate) facts: Facts,
    /// The node that had it.
    holder: NodeId,
}

impl Replicas {
    /// Finds a blob. It is `NotFound` only if so many nodes lack it that it cannot have been written.
    pub(crate) async fn find(&self, name: Name) -> io::Result<BlobDownload> {
        let (holder, facts, _) = self.read_any(&name, 0..0, None).await?;
        Ok(BlobDownload { replicas: self.clone(), name, facts, holder })
    }

    async fn read_any(
        &self,
        name: &Name,
        range: Range<u64>,
        first: Option<NodeId>,
    ) -> io::Result<(NodeId, Facts, Bytes)> {
        let view = self.0.cluster.view();
        let (mut sources, homes) = (view.sources(name.partition()), view.homes(name.partition()));
        sources.sort_by_key(|it| Some(*it) != first);
        let request = Request::Read { name: name.clone(), from: range.start, to: range.end };
        let (request, once) = (Bytes::from(encode(&request, &[])), sources.len());
        // A copy that was handed over meanwhile is with a home that was asked before.
        if once > homes.len() {
            sources.extend(&homes);
        }
        let (mut failures, mut is_short) = (Vec::new(), false);
        for (turn, node) in sources.into_iter().enumerate() {
            match self.send_chunk(node, request.clone(), 0).await {
                Ok((Response::Found(facts), bytes))
                    if bytes.len() as u64 == range.end - range.start =>
                {
                    if is_short && self.0.cluster.now().since(facts.written_at) > YOUNG {
                        self.call_for_repair();
                    }
                    return Ok((node, facts, bytes));
                }
                Ok(_) => is_short |= homes.contains(&node),
                Err(error) => failures.extend((turn < once).then_some(error)),
            }
        }
        let is_absent = failures.len() < view.quorum() && first.is_none();
        Err(match failures.pop() {
            Some(failure) if !is_absent => {
                io::Error::other(format!("no sound copy is within reach ({failure})"))
            }
            Some(_) | None => io::Error::new(ErrorKind::NotFound, "no node has a copy"),
        })
    }
}

impl BlobDownload {
    /// Reads a range of it, in chunks of [`CHUNK_BYTES`].
    pub(crate) fn read(self, range: Range<u64>) -> BoxStream<'static, io::Result<Bytes>> {
        let (blob, end) = (Arc::new(self), range.end);
        let read = move |from: u64| {
            let (blob, range) = (Arc::clone(&blob), from..end.min(from + CHUNK_BYTES as u64));
            let context = blob.replicas.0.context.clone();
            // A task of its own: while a slow client does not poll the stream, it must not take up room for other chunks.
            let read = context.spawn(async move { blob.chunk(range).await });
            async move { read.await.map_err(io::Error::other)? }
        };
        stream::iter(range.step_by(CHUNK_BYTES)).map(read).buffered(CHUNKS_AHEAD).boxed()
    }

    async fn chunk(&self, range: Range<u64>) -> io::Result<Bytes> {
        let read = |range| self.replicas.read_any(&self.name, range, Some(self.holder));
        match read(range.clone()).await {
            Err(error) if error.kind() != ErrorKind::NotFound => {}
            whole => return Ok(whole?.2),
        }
        // Each copy may be damaged in another block.
        let (mut bytes, mut from) = (Vec::new(), range.start);
        while from < range.end {
            let to = range.end.min((from + 1).next_multiple_of(BLOCK_BYTES as u64));
            bytes.extend_from_slice(&read(from..to).await?.2);
            from = to;
        }
        Ok(bytes.into())
    }
}
