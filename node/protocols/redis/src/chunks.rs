//! Calls and replies that are too long for a command: they travel as chunks of their partition. Each step has a deadline
//! of its own, so a slow network does not make a long value impossible.

use std::collections::{BTreeMap, BTreeSet};

use futures::{StreamExt, TryStreamExt, stream};
use keys::stores::api::{Binary, Blob, PartitionId, ReadChunk, Stage};
use tokio::time::Instant;

use crate::errors::{Error, OUTCOME_UNKNOWN};
use crate::store::{Backend, DEADLINE, run_until};

/// Chunks that are written at once. The small records of all other clients stand behind them in the log.
const WRITTEN_AT_ONCE: usize = 4;

/// Chunks that are read in one message.
const AT_ONCE: usize = 16;

impl Backend {
    /// Stores the chunks of some calls, and yields the blob that names them.
    pub(crate) async fn stage(&self, partition: PartitionId, calls: &[u8]) -> Result<Blob, Error> {
        let mut chunks = Vec::new();
        let mut blob = Blob::of_calls(calls, &mut |bytes| {
            chunks.push(Stage(Binary(bytes.to_vec())));
            Some(chunks.len() as u64 - 1)
        });
        let stage = async |chunk: Stage| {
            run_until(&self.pass, Instant::now() + DEADLINE, move |cx| {
                Ok(cx.call(&partition, &chunk)??)
            })
            .await
        };
        let staging: Vec<_> = chunks.into_iter().map(stage).collect();
        let ids: Vec<u64> = stream::iter(staging).buffered(WRITTEN_AT_ONCE).try_collect().await?;
        for chunk in &mut blob.chunks {
            chunk.id = ids[usize::try_from(chunk.id).expect("an index")];
        }
        Ok(blob)
    }

    /// Appends the bytes of a blob. It fails when a volatile partition has lost them; the command has run then.
    pub(crate) async fn fetch(
        &self,
        partition: PartitionId,
        blob: &Blob,
        to: &mut Vec<u8>,
    ) -> Result<(), Error> {
        let ids = Vec::from_iter(blob.chunks.iter().map(|it| it.id).collect::<BTreeSet<_>>());
        let mut chunks = BTreeMap::new();
        for ids in ids.chunks(AT_ONCE) {
            let read = run_until(&self.pass, Instant::now() + DEADLINE, |cx| {
                cx.ask_many(ids.iter().map(|it| (partition, ReadChunk(*it))))
            });
            for (id, chunk) in ids.iter().zip(read.await.or(Err(OUTCOME_UNKNOWN))?) {
                chunks.insert(*id, chunk.or(Err(OUTCOME_UNKNOWN))?.0);
            }
        }
        blob.assemble(to, |id| chunks.get(&id).cloned()).expect("all have been read");
        Ok(())
    }
}
