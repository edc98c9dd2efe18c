//! Calls and replies that are too long for a command: they travel as chunks of their partition. Each step has a deadline
//! of its own, so a slow network does not make a long value impossible.

use futures::{StreamExt, TryStreamExt, stream};
use stores::stores::api::{Binary, Blob, PartitionId, ReadChunk, Stage};
use tokio::time::{Instant, sleep};

use crate::errors::{Error, OUTCOME_UNKNOWN, TRY_AGAIN};
use crate::lane::RETRY_PAUSE;
use crate::store::{DEADLINE, StoreBackend, run_until};

/// Chunks that are written at once. The small records of all other clients stand behind them in the log.
const WRITTEN_AT_ONCE: usize = 4;

/// Chunks that are read in one message.
const AT_ONCE: usize = 16;

impl StoreBackend {
    /// Stores the chunks of some calls, and yields the blob that names them.
    pub(crate) async fn stage(&self, partition: PartitionId, calls: &[u8]) -> Result<Blob, Error> {
        let mut chunks = Vec::new();
        let mut blob = Blob::of_calls(calls, &mut |bytes| {
            chunks.push(Stage(Binary(bytes.to_vec())));
            Some(chunks.len() as u64 - 1)
        });
        let staging: Vec<_> =
            chunks.into_iter().map(|it| self.stage_chunk(partition, it)).collect();
        let ids: Vec<u64> = stream::iter(staging).buffered(WRITTEN_AT_ONCE).try_collect().await?;
        for chunk in &mut blob.chunks {
            chunk.id = ids[usize::try_from(chunk.id).expect("an index")];
        }
        Ok(blob)
    }

    /// Tries until its deadline: a shard takes no commands while it writes a large one to its tables.
    async fn stage_chunk(&self, partition: PartitionId, chunk: Stage) -> Result<u64, Error> {
        let deadline = Instant::now() + DEADLINE;
        loop {
            let staged =
                run_until(&self.pass, deadline, |cx| Ok(cx.call(&partition, &chunk)??)).await;
            match staged {
                Err(error) if error == TRY_AGAIN && Instant::now() < deadline => {
                    sleep(RETRY_PAUSE).await;
                }
                staged => return staged,
            }
        }
    }

    /// Appends the bytes of a blob. It fails when a volatile partition has lost them; the command has run then.
    pub(crate) async fn fetch(
        &self,
        partition: PartitionId,
        blob: &Blob,
        to: &mut Vec<u8>,
    ) -> Result<(), Error> {
        let (start, mut pieces) = (to.len(), blob.pieces().collect::<Vec<_>>().into_iter());
        to.reserve(blob.bytes());
        for chunks in blob.chunks.chunks(AT_ONCE) {
            let read = run_until(&self.pass, Instant::now() + DEADLINE, |cx| {
                let read = cx.ask_many(chunks.iter().map(|it| (partition, ReadChunk(it.id))))?;
                Ok(read.into_iter().collect::<Result<Vec<_>, _>>()?)
            });
            let Ok(read) = read.await else {
                to.truncate(start);
                return Err(OUTCOME_UNKNOWN.to_owned());
            };
            for (Binary(chunk), (inline, _)) in read.iter().zip(&mut pieces) {
                to.extend_from_slice(inline);
                to.extend_from_slice(chunk);
            }
        }
        pieces.for_each(|(inline, _)| to.extend_from_slice(inline));
        Ok(())
    }
}
