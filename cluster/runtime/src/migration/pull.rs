//! Pull of a shard from the replicas of its source group. Any of them can answer any request.
//!
//! A page of rows is read after the records that come with it, so it may be newer than they are, and never older. Later
//! records make the copy consistent.

use std::io;
use std::time::Duration;

use bytes::Bytes;
use cluster::limits::SPLIT_STEP_BYTES;
use cluster::record::{Record, RowWrite};
use cluster::sharing::{GroupId, ShardCopyProgress, is_shared};
use cluster::slots::ShardId;
use cluster::transport::NodeId;
use entity::{Data, Release, data};
use raft::export::ShardReplica;

use crate::host::HostParts;

pub(crate) const SERVICE: &str = "shards.pull";

/// Timeout of a call, after which the next replica is tried.
const CALL_TIMEOUT: Duration = Duration::from_secs(2);

/// How long a replica keeps the entries that were not pulled.
const HOLD_TTL: Duration = Duration::from_mins(1);

/// Most reads of the log for one answer, each of about a MiB.
const READS_MAX: usize = 64;

/// Size of records at which a response is closed, in bytes.
const RECORDS_BYTES: usize = 1 << 20;

/// Request for the records and rows of a shard in one group, from the progress of the copy on.
#[data]
pub(super) struct ShardCopyRequest {
    pub(super) group: GroupId,
    pub(super) shard: ShardId,
    pub(super) epoch: u32,
    pub(super) progress: ShardCopyProgress,
}

/// The answer of a replica.
#[data(json)]
pub(super) enum ShardCopyResponse {
    Next {
        /// A sealed record with the writes to apply, and the activation and time that the shard has there.
        record: Vec<u8>,
        progress: ShardCopyProgress,
        /// Whether the replica has more records.
        is_behind: bool,
    },
    /// Its log does not reach back so far.
    Purged,
}

impl ShardCopyRequest {
    /// None if the node cannot answer now.
    pub(super) async fn from(&self, parts: &HostParts, node: NodeId) -> Option<ShardCopyResponse> {
        let answer =
            parts.rpc.call(node, SERVICE, self.encoded(Release::NEWEST), CALL_TIMEOUT).await;
        ShardCopyResponse::decode(&answer.ok()?).ok()
    }
}

/// Answers pulls, for as long as the node runs.
pub(crate) async fn serve(parts: &HostParts) {
    let answer = async |body: Bytes| {
        let ShardCopyRequest { group, shard, epoch, progress } =
            ShardCopyRequest::decode(&body).ok()?;
        let replica = ShardReplica { group: parts.router.group(group)?, shard, epoch };
        let until = replica.group.context().now() + HOLD_TTL;
        parts.log_holds.set(shard, SERVICE, progress.read.map_or(0, |it| it.index), until);
        let pulled = parts.offload.run(move || read(&replica, progress)).await.ok()?;
        let pulled =
            pulled.inspect_err(|error| tracing::debug!(shard = shard.0, %error, "a pull failed"));
        Some(pulled.ok()?.encoded(Release::NEWEST).to_vec())
    };
    parts.rpc.serve(SERVICE, async |body| answer(body).await.unwrap_or_default()).await;
}

fn read(
    replica: &ShardReplica,
    ShardCopyProgress { read, mut next }: ShardCopyProgress,
) -> io::Result<ShardCopyResponse> {
    let now = replica.position()?;
    let (mut end, mut writes, mut bytes) = (read.unwrap_or(now), Vec::new(), 0);
    // Most of a shared log may be of other shards.
    for _ in 0..READS_MAX {
        if end.index >= now.index || bytes > RECORDS_BYTES {
            break;
        }
        let Some((records, behind)) = replica.records(end)? else {
            return Ok(ShardCopyResponse::Purged);
        };
        (end, bytes) = (behind, bytes + records.iter().map(Record::bytes).sum::<usize>());
        writes.extend(
            records
                .into_iter()
                .flat_map(|it| it.writes)
                .filter(|_| !probe::mutant!(MigrationMissesWrites)),
        );
    }
    let is_behind = end.index < now.index;
    let mut fence = replica.group.head().fence;
    replica.read(end, |rows| {
        // Records take priority over rows, and the response has to fit into one message.
        if !is_behind && bytes <= RECORDS_BYTES {
            let page = rows.page(&mut next, probe::knob!(PartBytes, 2 * SPLIT_STEP_BYTES))?;
            writes.extend(page.into_iter().map(|(key, row)| RowWrite { key, value: Some(row) }));
        }
        if is_shared(replica.group.id()) {
            fence = rows.head()?.fence;
        }
        Ok(())
    })?;
    let record = Record { fence, time: end.time, writes }.encode();
    Ok(ShardCopyResponse::Next {
        record,
        progress: ShardCopyProgress { read: Some(end), next },
        is_behind,
    })
}
