//! Elasticsearch or `OpenSearch` as the engine: one index for the cluster, which has the checkpoints too.

use std::io;
use std::time::Duration;

use async_trait::async_trait;
use data_encoding::BASE64;
use entity::digest::{hex, sha256};
use reqwest::Method;
use runtime::client::Client;
use search::search::index::{Entry, Hits, IndexQuery, SearchSort, hit_id};
use search_view::port::{
    Checkpoints, IndexBatch, IndexChange, IndexEdit, SearchEngineIndex, ShardFilter, slot_of,
};
use serde_json::{Value, json};
use tasks::Shared;
use tokio::task::spawn_blocking;
use tokio::time::sleep;

use crate::bulk::{BulkActions, BulkWriter, RefreshPolicy};
use crate::connection::{Connection, Failure};
use crate::dsl;
use crate::settings::ExternalEngineSettings;

/// The end of the index's name. Raise it when the mapping changes, and move the alias.
const FORMAT: &str = "v1";

/// Timeout of queries and checks.
const READ_TIMEOUT: Duration = Duration::from_secs(5);

/// Timeout of writes. The sweep after a rebuild may remove millions of documents.
const WRITE_TIMEOUT: Duration = Duration::from_mins(5);

/// Pause before a lost index is made again. All nodes notice the loss meanwhile, and take no empty index for a whole one.
const RECREATION_PAUSE: Duration = Duration::from_secs(3);

/// More checkpoints than there can be shards.
const CHECKPOINTS_MAX: usize = 2_000;

pub(crate) struct ExternalIndex {
    engine: Connection,
    writer: BulkWriter,
    client: Client,
    /// Tells the index that was opened from one that was made in its place.
    uuid: Shared<Option<String>>,
    /// Whether the index was this cluster's when it was last read.
    is_own: Shared<bool>,
}

/// This cluster, as an index notes its owner.
struct IndexOwner {
    /// The name and the incarnation, which all new clusters of one name share.
    cluster: String,
    /// The random ids of the nodes' data folders. No other cluster has any of them.
    disks: Vec<Value>,
    /// That of this node, which it adds to the note when it has joined.
    own_disk: Option<Value>,
    /// Whether an index that names no owner can be this cluster's.
    may_adopt: bool,
}

impl ExternalIndex {
    pub(crate) fn new(settings: ExternalEngineSettings, client: Client) -> io::Result<Self> {
        let peers = client.router().peers();
        let engine = Connection::new(settings, peers.me().0 as usize)?;
        let writer = BulkWriter::new(peers.context().clone());
        Ok(Self { engine, writer, client, uuid: Shared::default(), is_own: Shared::default() })
    }

    async fn owner(&self) -> io::Result<IndexOwner> {
        let (mut rosters, me) = (self.client.router().rosters(), self.client.router().peers().me());
        let roster = rosters.wait_for(|it| it.cluster.incarnation > 0).await;
        let roster = roster.map_err(io::Error::other)?;
        let cluster = &roster.cluster;
        Ok(IndexOwner {
            cluster: format!("{}/{:x}", cluster.name, cluster.incarnation),
            disks: roster.nodes.values().map(|it| it.disk.to_string().into()).collect(),
            own_disk: roster.nodes.get(&me).map(|it| it.disk.to_string().into()),
            may_adopt: cluster.incarnation == 1,
        })
    }

    /// Reads the id of the index that has the alias, and refuses that of another cluster or program.
    async fn read_uuid(&self) -> io::Result<String> {
        let IndexOwner { cluster, disks, own_disk, may_adopt } = self.owner().await?;
        let answer = self.engine.send(Method::GET, "", String::new(), READ_TIMEOUT).await?;
        let only = answer.as_object().filter(|it| it.len() == 1).and_then(|it| it.iter().next());
        let Some((name, index)) = only.filter(|(name, it)| {
            **name != self.engine.settings.index
                && it["mappings"]["properties"]["is_checkpoint"].is_object()
        }) else {
            self.is_own.with(|it| *it = false);
            let why = "search_index_foreign: `index` in [search] must be unused, or the alias of one index of roost";
            return Err(io::Error::other(why));
        };
        let mut meta = index["mappings"]["_meta"].clone();
        let noted = meta["disks"].as_array();
        let is_own = (meta["cluster"] == cluster || (meta["cluster"].is_null() && may_adopt))
            && noted.is_none_or(|all| all.iter().any(|it| disks.contains(it)));
        self.is_own.with(|it| *it = is_own);
        if !is_own {
            return Err(io::Error::other(format!(
                "search_index_foreign: {name} belongs to another cluster. Set another `index` in [search], or delete \
                 it if that cluster is gone: see docs/disasters.md"
            )));
        }
        if own_disk.is_some_and(|own| noted.is_none_or(|all| !all.contains(&own))) {
            meta["cluster"] = cluster.into();
            meta["disks"] = disks.into();
            let body = json!({ "_meta": meta }).to_string();
            self.engine.send(Method::PUT, "/_mapping", body, READ_TIMEOUT).await?;
        }
        // A serverless engine may not show the id.
        let uuid = index["settings"]["index"].get("uuid").unwrap_or(&meta["created_at"]);
        Ok(format!("{name} {uuid}"))
    }

    async fn create(&self) -> io::Result<Value> {
        let (name, owner) = (format!("-{FORMAT}"), self.owner().await?);
        let mut body = dsl::index(&self.engine.settings.index, &owner.cluster);
        body["mappings"]["_meta"]["disks"] = owner.disks.into();
        body["mappings"]["_meta"]["created_at"] = self.client.now().0.into();
        let created = self.engine.send(Method::PUT, &name, body.to_string(), WRITE_TIMEOUT).await;
        if !matches!(created, Err(Failure { status: Some(400), .. })) {
            return Ok(created?);
        }
        // Elastic's serverless projects store only whole documents.
        body["mappings"].as_object_mut().expect("it has fields").remove("_source");
        Ok(self.engine.send(Method::PUT, &name, body.to_string(), WRITE_TIMEOUT).await?)
    }

    async fn query(&self, body: &Value) -> io::Result<Value> {
        let path = "/_search?allow_partial_search_results=false";
        Ok(self.engine.send(Method::POST, path, body.to_string(), READ_TIMEOUT).await?)
    }
}

#[async_trait]
impl SearchEngineIndex for ExternalIndex {
    fn is_shared(&self) -> bool {
        true
    }

    async fn open(&self) -> io::Result<Checkpoints> {
        let uuid = match self.read_uuid().await {
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                if self.uuid.with(|it| it.is_some()) {
                    sleep(RECREATION_PAUSE).await;
                }
                let created = self.create().await;
                // Another node may have been first.
                self.read_uuid().await.map_err(|error| created.err().unwrap_or(error))?
            }
            read => read?,
        };
        // Checkpoints are written without a refresh. If this one is refused, an older checkpoint only repeats work.
        self.engine.send(Method::POST, "/_refresh", String::new(), READ_TIMEOUT).await.ok();
        let all =
            json!({ "size": CHECKPOINTS_MAX, "query": { "term": { "is_checkpoint": true } } });
        let mut found = self.query(&all).await?;
        let hits = found["hits"]["hits"].as_array_mut().into_iter().flatten();
        let checkpoints = hits.map(|it| serde_json::from_value(it["_source"]["checkpoint"].take()));
        let checkpoints = checkpoints.collect::<Result<Vec<_>, _>>()?;
        // The followers of this node still have the checkpoints of the index before.
        if self.uuid.with(|it| it.replace(uuid.clone())).is_some_and(|it| it != uuid) {
            return Err(io::Error::other("the index was replaced"));
        }
        Ok(checkpoints.into_iter().collect())
    }

    async fn check(&self) -> io::Result<()> {
        let uuid = Some(self.read_uuid().await?);
        if self.uuid.with(|it| *it == uuid) {
            Ok(())
        } else {
            Err(io::Error::other("the index was replaced"))
        }
    }

    async fn write(&self, batch: IndexBatch) -> io::Result<()> {
        self.check().await?;
        let IndexBatch { changes, checkpoints } = batch;
        let (documents, sweeps) = spawn_blocking(|| bulk_actions(changes)).await?;
        self.writer.write(&self.engine, documents, RefreshPolicy::Now).await?;
        for sweep in sweeps {
            let path = "/_delete_by_query?conflicts=proceed&refresh=true";
            self.engine.send(Method::POST, path, sweep.to_string(), WRITE_TIMEOUT).await?;
        }
        let mut actions = BulkActions::default();
        for (shard, checkpoint) in checkpoints.into_iter().filter_map(|it| Some((it.0, it.1?))) {
            let (id, stamp) = (format!("checkpoint.{}", shard.0), checkpoint.position.time);
            actions.add(
                id,
                stamp,
                Some(json!({ "is_checkpoint": true, "checkpoint": (shard, checkpoint) })),
            );
        }
        self.writer.write(&self.engine, actions, RefreshPolicy::Later).await
    }

    async fn search(&self, mut query: IndexQuery, shards: Vec<ShardFilter>) -> io::Result<Hits> {
        if !self.is_own.with(|it| *it) {
            self.read_uuid().await?;
        }
        // The engine's scores change with every document, so a page goes on behind what its last hit scores now.
        if let Some(after) =
            query.after.filter(|_| query.sort == SearchSort::Relevance && !query.is_private)
        {
            let first = IndexQuery { after: None, limit: 1, has_facets: false, ..query.clone() };
            let mut body = dsl::search(&first, &shards);
            body["query"] = json!({ "bool": { "must": body["query"].take(), "filter": { "term": { "id": after.id } } } });
            query.after = Some(
                dsl::hits(&first, &self.query(&body).await?)?
                    .hits
                    .pop()
                    .map_or(after, |it| it.place),
            );
        }
        dsl::hits(&query, &self.query(&dsl::search(&query, &shards)).await?)
    }

    fn refused_count(&self) -> u64 {
        self.writer.refused.with(|it| *it)
    }
}

/// The actions for some changes, and the queries of the sweeps behind them.
fn bulk_actions(changes: Vec<IndexChange>) -> (BulkActions, Vec<Value>) {
    let (mut actions, mut sweeps) = (BulkActions::default(), Vec::new());
    for IndexChange { shard, stamp, edit } in changes {
        let id = |key: &[u8]| format!("{}.{}", shard.0, hex(&sha256(key)[..16]));
        match edit {
            IndexEdit::Put(key, document) => {
                let entry = Entry::of(&document);
                let (tokens, keywords) = dsl::fields(entry.is_private);
                let source = json!({
                    "key": BASE64.encode(&key), "id": hit_id(&key), "at": entry.at.0,
                    "shard": shard.0, "slot": slot_of(&key), "stamp": stamp.0,
                    tokens: entry.tokens.join(" "), keywords: entry.keywords, "facets": entry.facets().collect::<Vec<_>>(),
                });
                actions.add(id(&key), stamp, Some(source));
            }
            IndexEdit::Remove(key) => actions.add(id(&key), stamp, None),
            IndexEdit::Sweep => sweeps.push(json!({ "query": { "bool": { "filter": [
                { "term": { "shard": shard.0 } }, { "range": { "stamp": { "lt": stamp.0 } } },
            ] } } })),
        }
    }
    (actions, sweeps)
}
