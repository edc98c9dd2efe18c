//! Elasticsearch or `OpenSearch` as the engine: one index for the cluster, which has the checkpoints too.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;
use std::{io, mem};

use async_trait::async_trait;
use data_encoding::BASE64;
use entity::digest::{hex, sha256};
use entity::{Backoff, Time};
use reqwest::Method;
use runtime::client::Client;
use search::search::index::{
    BASE_SCORE, EntryMatcher, FACET_VALUES_MAX, FACETS, FRESHNESS_BOOST, FRESHNESS_HALF_LIFE,
    HitPosition, IndexEntry, IndexHits, IndexQuery, SearchSort, hit_id,
};
use search_view::port::{
    IndexBatch, IndexChange, IndexCheckpoints, IndexEdit, SearchEngineIndex, ShardFilter, hit,
    slot_of,
};
use serde_json::{Map, Value, json};
use tasks::{NodeContext, Shared};
use tokio::task::spawn_blocking;
use tokio::time::sleep;

use crate::connection::{EngineConnection, EngineFailure};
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
    engine: EngineConnection,
    writer: BulkWriter,
    client: Client,
    /// Distinguishes the opened index from one that has replaced it.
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
    /// This node's disk, which it adds to the note when it has joined.
    own_disk: Option<Value>,
    /// Whether an index that names no owner can be this cluster's.
    may_adopt: bool,
}

impl ExternalIndex {
    pub(crate) fn new(settings: ExternalEngineSettings, client: Client) -> io::Result<Self> {
        let peers = client.router().peers();
        let engine = EngineConnection::new(settings, peers.me().0 as usize)?;
        let writer = BulkWriter::new(peers.context().clone());
        Ok(Self { engine, writer, client, uuid: Shared::default(), is_own: Shared::default() })
    }

    async fn owner(&self) -> io::Result<IndexOwner> {
        let (mut metadata_updates, me) =
            (self.client.router().metadata_updates(), self.client.router().peers().me());
        let metadata = metadata_updates.wait_for(|it| it.cluster.incarnation > 0).await;
        let metadata = metadata.map_err(io::Error::other)?;
        let cluster = &metadata.cluster;
        Ok(IndexOwner {
            cluster: format!("{}/{:x}", cluster.name, cluster.incarnation),
            disks: metadata.nodes.values().map(|it| it.disk.to_string().into()).collect(),
            own_disk: metadata.nodes.get(&me).map(|it| it.disk.to_string().into()),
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
        let mut body = index(&self.engine.settings.index, &owner.cluster);
        body["mappings"]["_meta"]["disks"] = owner.disks.into();
        body["mappings"]["_meta"]["created_at"] = self.client.now().0.into();
        let created = self.engine.send(Method::PUT, &name, body.to_string(), WRITE_TIMEOUT).await;
        if !matches!(created, Err(EngineFailure { status: Some(400), .. })) {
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

    async fn open(&self) -> io::Result<IndexCheckpoints> {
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

    async fn search(
        &self,
        mut query: IndexQuery,
        shards: Vec<ShardFilter>,
    ) -> io::Result<IndexHits> {
        if !self.is_own.with(|it| *it) {
            self.read_uuid().await?;
        }
        // The engine's scores change with every document, so a page continues behind what its last hit scores now.
        if let Some(after) =
            query.after.filter(|_| query.sort == SearchSort::Relevance && !query.is_private)
        {
            let first = IndexQuery { after: None, limit: 1, has_facets: false, ..query.clone() };
            let mut body = search(&first, &shards);
            body["query"] = json!({ "bool": { "must": body["query"].take(), "filter": { "term": { "id": after.id } } } });
            query.after = Some(
                hits(&first, &self.query(&body).await?)?.hits.pop().map_or(after, |it| it.place),
            );
        }
        hits(&query, &self.query(&search(&query, &shards)).await?)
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
                let entry = IndexEntry::of(&document);
                let (tokens, keywords) = fields(entry.is_private);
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

// Bulk writes to an external engine. A request that is too large is split, and only the refused actions are repeated.

/// Most bytes of a request with several actions: half the limit of Amazon's small instances.
const REQUEST_BYTES_MAX: usize = 5 << 20;

/// An engine has to take requests of this size. A larger document that it refuses is left out.
const REQUEST_BYTES_MIN: usize = 512 << 10;

/// Timeout of one request.
const TIMEOUT: Duration = Duration::from_mins(2);

/// After this many requests in a row without progress the write fails, so that operators see why.
const ATTEMPTS_MAX: u32 = 3;

/// First and longest pause after a refusal.
const BACKOFF: Backoff = Backoff::new(Duration::from_millis(200), Duration::from_secs(30));

/// Longest `Retry-After` that is followed. The holds on the logs are not renewed during a write.
const RETRY_AFTER_MAX: Duration = Duration::from_mins(2);

/// The last action for each document, so that they can be repeated in any order.
#[derive(Default)]
pub(crate) struct BulkActions(BTreeMap<String, BulkAction>);

struct BulkAction {
    id: String,
    stamp: Time,
    lines: String,
}

/// When queries see a write.
#[derive(Clone, Copy, Eq, PartialEq)]
pub(crate) enum RefreshPolicy {
    Now,
    Later,
}

/// The writer of one node. Its back-off continues from one failed write to the next.
pub(crate) struct BulkWriter {
    context: NodeContext,
    failures: Shared<u32>,
    pause: Shared<Duration>,
    /// Documents that were left out.
    pub refused: Shared<u64>,
}

impl BulkActions {
    /// Writes a document, or removes it if there is no source.
    pub(crate) fn add(&mut self, id: String, stamp: Time, source: Option<Value>) {
        self.0.insert(id.clone(), BulkAction::new(id, stamp, source));
    }
}

impl BulkAction {
    fn new(id: String, stamp: Time, source: Option<Value>) -> Self {
        let verb = if source.is_some() { "index" } else { "delete" };
        let head =
            json!({ verb: { "_id": id, "version": stamp.0, "version_type": "external_gte" } });
        let lines = source.map_or_else(|| format!("{head}\n"), |it| format!("{head}\n{it}\n"));
        Self { id, stamp, lines }
    }
}

impl BulkWriter {
    pub(crate) fn new(context: NodeContext) -> Self {
        let (failures, pause, refused) = Default::default();
        Self { context, failures, pause, refused }
    }

    pub(crate) async fn write(
        &self,
        engine: &EngineConnection,
        actions: BulkActions,
        refresh: RefreshPolicy,
    ) -> io::Result<()> {
        let path = format!(
            "/_bulk?require_alias=true&refresh={}&filter_path=items.*.status,items.*.error.type",
            refresh == RefreshPolicy::Now
        );
        let mut waiting: VecDeque<_> = actions.0.into_values().collect();
        let (mut bytes_max, mut attempts) = (REQUEST_BYTES_MAX, 0);
        while !waiting.is_empty() {
            sleep(self.pause.with(mem::take)).await;
            let (count, body) = first_lines(&waiting, bytes_max);
            let (before, bytes) = (waiting.len(), body.len());
            let failure = match engine.send(Method::POST, &path, body, TIMEOUT).await {
                Ok(answer) => remove_done(&mut waiting, count, &answer)?,
                Err(failure) => match (failure.status, count, bytes > REQUEST_BYTES_MIN) {
                    // A proxy may close the connection before its 413 is read.
                    (Some(413), 2.., _) | (None, 2.., true) => {
                        bytes_max = bytes / 2;
                        continue;
                    }
                    (Some(413), _, true) => {
                        let id = mem::take(&mut waiting[0].id);
                        tracing::warn!(
                            id,
                            bytes,
                            "document exceeds the search engine's request limit; not indexed"
                        );
                        self.refused.with(|it| *it += 1);
                        // Its former text and audience must not be found.
                        waiting[0] = BulkAction::new(id, waiting[0].stamp, None);
                        continue;
                    }
                    (None | Some(404), ..) => return Err(failure.into()),
                    (Some(_), ..) => {
                        // An engine that is short of memory takes smaller requests.
                        bytes_max = bytes_max.min(REQUEST_BYTES_MIN);
                        Some(failure)
                    }
                },
            };
            attempts = if waiting.len() < before { 0 } else { attempts + 1 };
            if let Some(failure) = failure {
                let retries = self.failures.with(|it| *it);
                self.failures.with(|it| *it += u32::from(attempts > 0));
                let pause = BACKOFF.jittered(retries, self.context.seed());
                self.pause.with(|it| *it = failure.retry_after.clamp(pause, RETRY_AFTER_MAX));
                if attempts == ATTEMPTS_MAX || failure.status == Some(404) {
                    return Err(failure.into());
                }
            } else if waiting.is_empty() {
                self.failures.with(|it| *it = 0);
            }
        }
        Ok(())
    }
}

/// The number of leading actions that fit into a request, at least one, and its body.
fn first_lines(actions: &VecDeque<BulkAction>, bytes_max: usize) -> (usize, String) {
    let mut body = String::new();
    for (count, action) in actions.iter().enumerate() {
        if count > 0 && body.len() + action.lines.len() > bytes_max {
            return (count, body);
        }
        body.push_str(&action.lines);
    }
    (actions.len(), body)
}

/// Removes the first actions, and queues the refused ones again. A version conflict means that a later leader has
/// written first.
fn remove_done(
    waiting: &mut VecDeque<BulkAction>,
    count: usize,
    answer: &Value,
) -> io::Result<Option<EngineFailure>> {
    let malformed = || io::Error::other("the engine's answer to a bulk request is malformed");
    let mut failure = None;
    for item in answer["items"].as_array().filter(|it| it.len() == count).ok_or_else(malformed)? {
        let result = item.get("index").unwrap_or(&item["delete"]);
        let status = result["status"].as_u64().and_then(|it| u16::try_from(it).ok());
        let (status, action) = (status.ok_or_else(malformed)?, waiting.pop_front());
        if result["error"].is_object() && status != 409 {
            failure = Some(EngineFailure::refusal(status, result));
            waiting.extend(action);
        }
    }
    Ok(failure)
}

// Mapping and query language of Elasticsearch, as far as `OpenSearch` has them too. No plug-in is needed.

/// The score of each token in a private entry. BM25 would leak how often others write it.
const PRIVATE_TOKEN_SCORE: f32 = 2.0;

/// The fields of tokens and keywords.
pub(crate) fn fields(is_private: bool) -> (&'static str, &'static str) {
    if is_private {
        ("private_tokens", "private_keywords")
    } else {
        ("public_tokens", "public_keywords")
    }
}

/// The body that creates the index. Shards and replicas are left to the engine's templates.
pub(crate) fn index(alias: &str, cluster: &str) -> Value {
    let tokens = json!({ "type": "text", "analyzer": "whitespace" });
    let (keywords, number) =
        (json!({ "type": "keyword", "doc_values": false }), json!({ "type": "long" }));
    json!({
        "aliases": { alias: {} },
        "mappings": {
            "_meta": { "cluster": cluster },
            "dynamic": false,
            "_source": { "includes": ["key", "checkpoint"] },
            "properties": {
                "public_tokens": tokens, "private_tokens": tokens,
                "public_keywords": keywords, "private_keywords": keywords,
                "facets": { "type": "keyword", "index": false },
                "id": number, "at": number, "shard": { "type": "keyword" }, "slot": number, "stamp": number,
                "is_checkpoint": { "type": "boolean" },
            },
        },
    })
}

/// The body of a search.
pub(crate) fn search(query: &IndexQuery, shards: &[ShardFilter]) -> Value {
    let (field, order) = match query.sort {
        SearchSort::Relevance => ("_score", "desc"),
        SearchSort::Newest => ("at", "desc"),
        SearchSort::Oldest => ("at", "asc"),
    };
    let mut body = json!({
        "size": query.limit, "track_total_hits": true, "_source": ["key"],
        "sort": [{ field: order }, { "id": "desc" }], "query": scored(query, filter(query, shards)),
    });
    if let Some(HitPosition { rank, id }) = query.after {
        // A client may have made up its cursor.
        let score = Some(f32::from_bits(u32::try_from(rank >> 32).expect("it is a half")))
            .filter(|it| it.is_finite());
        let value = match query.sort {
            SearchSort::Relevance => json!(score.unwrap_or(0.0)),
            SearchSort::Newest | SearchSort::Oldest => {
                json!(query.rank(0.0, Time(rank).min(Time::MAX)))
            }
        };
        body["search_after"] = json!([value, id.min(i64::MAX.cast_unsigned())]);
    }
    if query.has_facets {
        let terms = |it| json!({ "terms": { "field": "facets", "include": format!("{it}.*"), "size": FACET_VALUES_MAX } });
        body["aggs"] =
            FACETS.iter().map(|it| (it.replace(':', ""), terms(it))).collect::<Map<_, _>>().into();
    }
    body
}

fn filter(query: &IndexQuery, shards: &[ShardFilter]) -> Value {
    let all = |matchers: &[EntryMatcher]| {
        matchers.iter().map(|it| matcher(it, query.is_private)).collect::<Vec<_>>()
    };
    let dates = json!({ "gte": query.since.map(|it| it.0), "lt": query.until.map(|it| it.0) });
    let mut required: Vec<_> =
        query.required.iter().map(|it| json!({ "bool": { "should": all(&it.0) } })).collect();
    required.push(
        json!({ "terms": { "shard": shards.iter().map(|it| it.shard.0).collect::<Vec<_>>() } }),
    );
    required.extend(query.since.or(query.until).map(|_| json!({ "range": { "at": dates } })));
    let mut excluded = all(&query.excluded);
    excluded
        .extend((!query.dropped.is_empty()).then(|| json!({ "terms": { "id": query.dropped } })));
    excluded.extend(shards.iter().filter(|it| it.slots_end.is_some()).map(|it| {
        json!({ "bool": { "filter": [
            { "term": { "shard": it.shard.0 } }, { "range": { "slot": { "gte": it.slots_end } } },
        ] } })
    }));
    json!({ "bool": { "filter": required, "must_not": excluded } })
}

fn scored(query: &IndexQuery, filter: Value) -> Value {
    if query.sort != SearchSort::Relevance {
        return filter;
    }
    let constant = |filter: Value, score: f32| json!({ "constant_score": { "filter": filter, "boost": score } });
    let tokens =
        query.scored.iter().map(|it| json!({ "term": { fields(query.is_private).0: it } }));
    let tokens =
        tokens.map(|it| if query.is_private { constant(it, PRIVATE_TOKEN_SCORE) } else { it });
    let boosted =
        query.boosted.iter().map(|it| constant(matcher(&it.0, query.is_private), it.1.into()));
    let age = json!({ "origin": query.now.unwrap_or_default().0, "scale": FRESHNESS_HALF_LIFE.as_secs() * 1_000_000 });
    json!({ "function_score": {
        "query": { "bool": { "must": constant(filter, BASE_SCORE), "should": tokens.chain(boosted).collect::<Vec<_>>() } },
        "functions": [{ "weight": 1 }, { "exp": { "at": age }, "weight": FRESHNESS_BOOST }],
        "score_mode": "sum",
    } })
}

fn matcher(condition: &EntryMatcher, is_private: bool) -> Value {
    let (tokens, keywords) = fields(is_private);
    match condition {
        EntryMatcher::Phrase(terms) => {
            let needed: Vec<_> = terms.iter().filter(|it| !it.is_implied).collect();
            if let [one] = needed[..] {
                return json!({ "term": { tokens: one.text } });
            }
            json!({ "match_phrase": { tokens: terms.iter().map(|it| &*it.text).collect::<Vec<_>>().join(" ") } })
        }
        EntryMatcher::Phrases(all) => {
            let all = all.iter().map(|it| matcher(&EntryMatcher::Phrase(it.clone()), is_private));
            json!({ "bool": { "filter": all.collect::<Vec<_>>() } })
        }
        EntryMatcher::Near(pair, slop) => {
            json!({ "match_phrase": { tokens: { "query": pair.join(" "), "slop": slop } } })
        }
        EntryMatcher::Keywords(any) => json!({ "terms": { keywords: any } }),
        EntryMatcher::Prefix(prefix) => json!({ "prefix": { keywords: prefix } }),
        EntryMatcher::Fuzzy(word, edits) => {
            json!({ "fuzzy": { keywords: { "value": word, "fuzziness": edits, "rewrite": "constant_score" } } })
        }
        EntryMatcher::FuzzyPrefix(word) => {
            json!({ "bool": { "should": fuzzy_prefixes(word, keywords) } })
        }
    }
}

/// Patterns for each letter that is wrong, missing, one too many, or swapped with the next. The engine has no such query.
fn fuzzy_prefixes(word: &str, field: &str) -> Vec<Value> {
    let letters: Vec<char> = word.chars().collect();
    let first = letters.iter().rposition(|it| *it == ':').map_or(0, |it| it + 1);
    let patterns = (first..letters.len()).take(FUZZY_LETTERS_MAX).flat_map(|at| {
        let (before, it) = (String::from_iter(&letters[..at]), letters[at]);
        let behind = |skipped| letters.iter().skip(at + skipped).collect::<String>();
        let swapped = letters.get(at + 1).map(|next| format!("{next}{it}{}", behind(2)));
        let rests = [format!("?{}", behind(1)), format!("?{}", behind(0)), behind(1)];
        rests.into_iter().chain(swapped).map(move |rest| format!("{before}{rest}*"))
    });
    patterns.map(|it| json!({ "wildcard": { field: it } })).collect()
}

/// Typing errors are looked for in this many letters of a prefix. Each makes four clauses.
const FUZZY_LETTERS_MAX: usize = 24;

/// Reads the answer to a search.
pub(crate) fn hits(query: &IndexQuery, answer: &Value) -> io::Result<IndexHits> {
    let malformed = || io::Error::other("the engine's answer is malformed");
    let read = |it: &Value| {
        let rank = match query.sort {
            SearchSort::Relevance => {
                u64::from(serde_json::from_value::<f32>(it["sort"][0].clone()).ok()?.to_bits())
                    << 32
            }
            SearchSort::Newest | SearchSort::Oldest => {
                query.rank(0.0, Time(it["sort"][0].as_u64()?))
            }
        };
        let key = BASE64.decode(it["_source"]["key"].as_str()?.as_bytes()).ok()?;
        hit(&key, HitPosition { rank, id: it["sort"][1].as_u64()? }).ok()
    };
    let hits = answer["hits"]["hits"].as_array().and_then(|all| all.iter().map(read).collect());
    let facets = answer["aggregations"].as_object().into_iter().flat_map(Map::values);
    let buckets = facets.filter_map(|it| it["buckets"].as_array()).flatten();
    let facets =
        buckets.map(|it| Some((it["key"].as_str()?.to_owned(), it["doc_count"].as_u64()?)));
    Ok(IndexHits {
        hits: hits.ok_or_else(malformed)?,
        total: answer["hits"]["total"]["value"].as_u64().ok_or_else(malformed)?,
        facets: facets.collect::<Option<_>>().ok_or_else(malformed)?,
        ..IndexHits::default()
    })
}
