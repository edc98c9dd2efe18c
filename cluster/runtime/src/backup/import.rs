//! Import of rows into a shard that has no executor yet. They are committed as records, so any replica may fail.
//!
//! The importer claims the shard like an executor, and its fence stops calls that arrive late.

use std::mem::take;
use std::time::Duration;

use bytes::Bytes;
use cluster::ledger::LedgerCompletion;
use cluster::meta::backups::RestoreStage;
use cluster::record::{Fence, Record, RowWrite};
use cluster::slots::ShardId;
use cluster::transport::NodeId;
use entity::limits::EFFECTS_BYTES_MAX;
use entity::{Data, Release, Time, data};
use tokio::time::timeout;

use crate::node::Node;

const SERVICE: &str = "backup.import";

/// Timeout of a call.
const CALL_TIMEOUT: Duration = Duration::from_secs(30);

/// Timeout of a commit. One that is under way when its leader ends gets no answer.
const COMMIT_TIMEOUT: Duration = Duration::from_secs(10);

/// Pause before a record is tried again.
const RETRY_PAUSE: Duration = Duration::from_millis(100);

/// Bytes of writes that are gathered for one record.
const BATCH_BYTES: usize = EFFECTS_BYTES_MAX;

/// Commits a sealed record, or else claims the shard.
#[data(json)]
struct ShardImportRequest {
    shard: ShardId,
    record: Option<Vec<u8>>,
}

/// The fence and the time of the shard after a request that has succeeded.
#[data(json)]
struct ShardImportResponse(Option<(Fence, Time)>);

/// Writes imported rows into one shard.
pub struct ShardImporter<'a> {
    node: &'a Node,
    shard: ShardId,
    /// Lower bound for the times of the imported records, and of all later records of the shard.
    after: Time,
    /// The leader, and the fence and time of the last record.
    claim: Option<(NodeId, Fence, Time)>,
    batch: Vec<RowWrite>,
    batch_bytes: usize,
}

impl<'a> ShardImporter<'a> {
    /// Begins to import the rows that a shard had at a time.
    pub fn new(node: &'a Node, shard: ShardId, after: Time) -> Self {
        Self { node, shard, after, claim: None, batch: Vec::new(), batch_bytes: 0 }
    }

    /// Adds the next write.
    pub async fn write(&mut self, write: RowWrite) {
        if self.batch_bytes + write.bytes() > BATCH_BYTES {
            self.flush().await;
        }
        self.batch_bytes += write.bytes();
        self.batch.push(write);
    }

    /// Commits the added writes. Waits for as long as the shard has no quorum. Committing a write twice does no harm.
    pub async fn flush(&mut self) {
        while self.attempt().await.is_none() {
            self.node.router().peers().context().sleep(RETRY_PAUSE).await;
        }
        self.batch.clear();
        self.batch_bytes = 0;
    }

    async fn attempt(&mut self) -> Option<()> {
        let (leader, fence, time) = match self.claim.take() {
            Some(claim) => claim,
            None => self.claim().await?,
        };
        let fence = Fence { sequence: fence.sequence + 1, ..fence };
        let time = Time(time.max(self.after).0 + 1);
        let record = Record { fence, time, writes: take(&mut self.batch) };
        let sealed = record.encode();
        self.batch = record.writes;
        self.call(leader, Some(sealed)).await?;
        self.claim = Some((leader, fence, time));
        Some(())
    }

    async fn claim(&self) -> Option<(NodeId, Fence, Time)> {
        for node in
            self.node.router().metadata().members(self.shard).iter().map(|it| NodeId(it.node))
        {
            if let Some((fence, time)) = self.call(node, None).await {
                return Some((node, fence, time));
            }
        }
        None
    }

    async fn call(&self, node: NodeId, record: Option<Vec<u8>>) -> Option<(Fence, Time)> {
        let body = ShardImportRequest { shard: self.shard, record }.encoded(Release::NEWEST);
        let response = self.node.rpc().call(node, SERVICE, body, CALL_TIMEOUT).await.ok()?;
        ShardImportResponse::decode(&response).ok()?.0
    }
}

/// Answers the calls of [`ShardImporter`].
pub async fn serve(node: &Node) {
    let answer = async |body| {
        ShardImportResponse(respond(node, body).await).encoded(Release::NEWEST).to_vec()
    };
    node.rpc().serve(SERVICE, answer).await;
}

async fn respond(node: &Node, body: Bytes) -> Option<(Fence, Time)> {
    let ShardImportRequest { shard, record } = ShardImportRequest::decode(&body).ok()?;
    let is_open = node.router().metadata().restore == RestoreStage::Rows;
    let group = node.router().hosted(shard)?.group.filter(|_| is_open)?;
    if let Some(fdb) = node.fdb() {
        let Some(record) = record else {
            let claimed = fdb.claim(shard, group.context().seed()).await.ok()?;
            return Some((claimed.fence, claimed.time));
        };
        let record = Record::decode(&record.into()).ok()?;
        let (fence, time) = (record.fence, record.time);
        let ends = fdb.commit(shard, &[record]).await;
        return (ends == [LedgerCompletion::Committed { fence }]).then_some((fence, time));
    }
    let ledgers =
        node.router().with_group(group.id(), |it| Some(it.led.as_ref()?.ledgers.clone()))??;
    let mut ledger = ledgers.open(shard, 0);
    let done = async {
        let Some(record) = record else { return ledger.claim().await };
        ledger.commit(Record::decode(&record.into()).ok()?).await
    };
    timeout(group.context().true_time(COMMIT_TIMEOUT), done).await.ok()?
}
