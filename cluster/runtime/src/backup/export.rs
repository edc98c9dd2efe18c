//! Export of shards: any replica serves a snapshot of its rows, and the records after a position. With `FoundationDB`
//! the node reads them itself. A snapshot may include later rows; replaying the records makes it consistent.

use std::io;
use std::time::Duration;

use bytes::Bytes;
use cluster::backup::LogPosition;
use cluster::record::{Record, RowWrite};
use cluster::sharing::epoch_and_index;
use cluster::slots::ShardId;
use cluster::transport::NodeId;
use entity::{Data, Release, Time, data};
use futures::future::join_all;
use raft::export::ShardReplica;
use tasks::Shared;

use crate::node::Node;

const SERVICE: &str = "backup.export";

/// Rows of a snapshot in one response, in bytes.
const ROWS_BYTES: usize = 256 * 1024;

/// Timeout of a call.
const CALL_TIMEOUT: Duration = Duration::from_secs(10);

#[data(json)]
enum ShardExportRequest {
    Open { shard: ShardId, target: String, hold: u32 },
    Rows { shard: ShardId, index: u64, part: u64 },
    Records { shard: ShardId, after: LogPosition },
    Hold { read: Vec<(ShardId, u64)>, target: String, hold: u32 },
}

#[data(json)]
enum ShardExportResponse {
    Read { records: Vec<Vec<u8>>, end: LogPosition },
    Purged,
    Failed(String),
}

/// Why a shard cannot be read.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum ExportError {
    /// No replica that answers has the log behind the position.
    Purged,
    /// No replica answers now.
    Unavailable(String),
}

impl From<fdb::port::FdbErrorCode> for ExportError {
    fn from(error: fdb::port::FdbErrorCode) -> Self {
        Self::Unavailable(error.to_string())
    }
}

/// Reads shards for one backup target.
pub struct ShardExporter {
    pub node: Node,
    /// Names the target. Each has its own holds on the log.
    pub target: String,
    /// For how many seconds replicas keep the entries that were not read.
    pub hold_seconds: u32,
}

/// A snapshot on some replica. A node has one at a time.
pub struct RemoteSnapshot {
    /// The log position of the snapshot.
    pub position: LogPosition,
    replica: NodeId,
    shard: ShardId,
    part: u64,
    /// The next key, in `FoundationDB`.
    from: Vec<u8>,
}

impl ShardExporter {
    /// Takes a snapshot of a shard.
    pub async fn snapshot(&self, shard: ShardId) -> Result<RemoteSnapshot, ExportError> {
        let at = |replica, position| RemoteSnapshot {
            position,
            replica,
            shard,
            part: 0,
            from: Vec::new(),
        };
        if let Some(fdb) = self.node.fdb() {
            let position = fdb.hold(shard, &self.target, 0, self.hold_until()).await?;
            return Ok(at(self.node.router().peers().me(), position));
        }
        let open = ShardExportRequest::Open {
            shard,
            target: self.target.clone(),
            hold: self.hold_seconds,
        };
        let mut failure = no_replica(shard);
        for replica in self.replicas(shard, u64::MAX) {
            match self.call(replica, &open).await {
                Ok((_, position)) => return Ok(at(replica, position)),
                Err(error) => failure = error,
            }
        }
        Err(failure)
    }

    /// The next rows of a snapshot, in the order of their keys; none at its end.
    ///
    /// # Errors
    ///
    /// [`ExportError::Unavailable`]; the snapshot is lost then.
    pub async fn rows(
        &self,
        of: &mut RemoteSnapshot,
    ) -> Result<Option<Vec<RowWrite>>, ExportError> {
        if let Some(fdb) = self.node.fdb() {
            let rows = fdb.rows_from(of.shard, of.from.clone()).await?;
            let Some((last, _)) = rows.last() else { return Ok(None) };
            of.from = [&last[..], &[0]].concat();
            return Ok(Some(
                rows.into_iter().map(|(key, row)| RowWrite { key, value: Some(row) }).collect(),
            ));
        }
        let rows =
            ShardExportRequest::Rows { shard: of.shard, index: of.position.index, part: of.part };
        of.part += 1;
        let read = self.call(of.replica, &rows).await?.0.pop();
        let read = read.map(|it| Record::decode(&it).map(|it| it.writes)).transpose();
        read.map_err(|error| ExportError::Unavailable(format!("{error:?}")))
    }

    /// The next sealed records of a shard, and the position behind them. It is the same one if no replica has more yet.
    pub async fn records(
        &self,
        shard: ShardId,
        after: LogPosition,
    ) -> Result<(Vec<Bytes>, LogPosition), ExportError> {
        if let Some(fdb) = self.node.fdb() {
            return fdb.records(shard, after).await?.ok_or(ExportError::Purged);
        }
        let mut best = Err(no_replica(shard));
        for replica in self.replicas(shard, after.index) {
            match (self.call(replica, &ShardExportRequest::Records { shard, after }).await, &best) {
                (Ok(read), _) if read.1 != after => return Ok(read),
                // A partitioned replica has no newer records, and must not hide that the others have purged them.
                (Err(ExportError::Unavailable(_)), Ok(_)) | (_, Err(ExportError::Purged)) => {}
                (answer, _) => best = answer,
            }
        }
        best
    }

    /// Makes all reachable replicas retain their logs after these entries.
    pub async fn hold(&self, read: Vec<(ShardId, u64)>) {
        if let Some(fdb) = self.node.fdb() {
            // If a hold expires without renewal, the next read reports that.
            join_all(read.iter().map(|it| fdb.hold(it.0, &self.target, it.1, self.hold_until())))
                .await;
            return;
        }
        let hold =
            ShardExportRequest::Hold { read, target: self.target.clone(), hold: self.hold_seconds };
        let nodes: Vec<_> = self.node.router().metadata().nodes.keys().copied().collect();
        // One replica with the entries is enough; if there is none, the next read reports that.
        join_all(nodes.into_iter().map(|node| self.call(node, &hold))).await;
    }

    fn hold_until(&self) -> Time {
        Time(self.node.now().0 + u64::from(self.hold_seconds) * 1_000_000)
    }

    /// The nodes with the log behind an index. This node first, then followers: the leader has most to do.
    fn replicas(&self, shard: ShardId, index: u64) -> Vec<NodeId> {
        let (router, me) = (self.node.router(), self.node.router().peers().me());
        let home = router.metadata().home(shard);
        let former = home.former.filter(|_| epoch_and_index(index).0 < home.epoch);
        let members = router.metadata().group_members(former.map_or(home.group, |it| it.0));
        let mut nodes: Vec<_> = members.iter().rev().map(|it| NodeId(it.node)).collect();
        nodes.sort_by_key(|it| *it != me);
        nodes
    }

    async fn call(
        &self,
        node: NodeId,
        request: &ShardExportRequest,
    ) -> Result<(Vec<Bytes>, LogPosition), ExportError> {
        let body = request.encoded(Release::NEWEST);
        let response = self.node.rpc().call(node, SERVICE, body, CALL_TIMEOUT).await;
        let why = match response.ok().and_then(|it| ShardExportResponse::decode(&it).ok()) {
            Some(ShardExportResponse::Read { records, end }) => {
                return Ok((records.into_iter().map(Bytes::from).collect(), end));
            }
            Some(ShardExportResponse::Purged) => return Err(ExportError::Purged),
            Some(ShardExportResponse::Failed(why)) => why,
            None => "no answer".to_owned(),
        };
        Err(ExportError::Unavailable(format!("node {}: {why}", node.0)))
    }
}

fn no_replica(shard: ShardId) -> ExportError {
    ExportError::Unavailable(format!("shard {} has no replica", shard.0))
}

/// The snapshot that this node has open.
struct OpenExportSnapshot {
    position: LogPosition,
    epoch: u32,
    /// The request for its next rows, and their first key.
    next: (ShardId, u64, u64),
    from: Vec<u8>,
}

/// Answers the calls of [`ShardExporter`], for as long as the node runs.
pub async fn serve(node: &Node) {
    let open = Shared::<Option<OpenExportSnapshot>>::default();
    let answer = async |body: Bytes| {
        let request = ShardExportRequest::decode(&body).map_err(io::Error::other);
        let response = async { respond(node, &open, request?).await }.await;
        let response =
            response.unwrap_or_else(|error| ShardExportResponse::Failed(error.to_string()));
        response.encoded(Release::NEWEST).to_vec()
    };
    node.rpc().serve(SERVICE, answer).await;
}

async fn respond(
    node: &Node,
    open: &Shared<Option<OpenExportSnapshot>>,
    request: ShardExportRequest,
) -> io::Result<ShardExportResponse> {
    let now = node.router().peers().context().now();
    let keep = |shard, target: &str, read, seconds: u32| {
        node.log_holds().set(shard, target, read, now + Duration::from_secs(seconds.into()));
    };
    let (mut records, mut end) = (Vec::new(), LogPosition::default());
    match request {
        ShardExportRequest::Open { shard, target, hold } => {
            let epoch = node.router().metadata().home(shard).epoch;
            end = on_disk(node, shard, epoch, ShardReplica::position).await?;
            keep(shard, &target, end.index, hold);
            open.with(|it| {
                it.replace(OpenExportSnapshot {
                    position: end,
                    epoch,
                    next: (shard, end.index, 0),
                    from: Vec::new(),
                })
            });
        }
        ShardExportRequest::Rows { shard, index, part } => {
            let view = open.with(|it| it.take_if(|view| view.next == (shard, index, part)));
            let OpenExportSnapshot { position, epoch, mut from, .. } =
                view.ok_or_else(|| io::Error::other("the snapshot is gone"))?;
            let read = move |it: &ShardReplica| {
                Ok((it.read(position, |rows| rows.page(&mut from, ROWS_BYTES))?, from))
            };
            let (chunk, from) = on_disk(node, shard, epoch, read).await?;
            if !chunk.is_empty() {
                open.with(|it| {
                    it.replace(OpenExportSnapshot {
                        position,
                        epoch,
                        next: (shard, index, part + 1),
                        from,
                    })
                });
                let writes =
                    chunk.into_iter().map(|(key, value)| RowWrite { key, value: Some(value) });
                records.push(
                    Record { fence: end.fence, time: Time(0), writes: writes.collect() }.encode(),
                );
            }
        }
        ShardExportRequest::Records { shard, after } => {
            let (home, (epoch, _)) =
                (node.router().metadata().home(shard), epoch_and_index(after.index));
            if epoch + u32::from(home.former.is_some()) < home.epoch {
                return Ok(ShardExportResponse::Purged);
            }
            let Some(read) = on_disk(node, shard, epoch, move |it| it.records(after)).await? else {
                return Ok(ShardExportResponse::Purged);
            };
            (records, end) = (read.0.iter().map(Record::encode).collect(), read.1);
        }
        ShardExportRequest::Hold { read, target, hold } => {
            for (shard, read) in read {
                keep(shard, &target, read, hold);
            }
        }
    }
    Ok(ShardExportResponse::Read { records, end })
}

/// Reads this node's replica of a shard, on a thread that may wait for the disk.
async fn on_disk<T: Send + 'static>(
    node: &Node,
    shard: ShardId,
    epoch: u32,
    read: impl FnOnce(&ShardReplica) -> io::Result<T> + Send + 'static,
) -> io::Result<T> {
    let replica = node.router().replicas(shard).find(|it| it.epoch == epoch);
    let replica =
        replica.ok_or_else(|| io::Error::other(format!("no replica of shard {}", shard.0)))?;
    node.parts().offload.run(move || read(&replica)).await?
}
