//! Elasticsearch or `OpenSearch` as the engine: one index for the cluster, which has the checkpoints too.
//!
//! Like S3, the engine is reached by `reqwest`: `outbound` neither trusts the system's authorities nor reads a password in a URL.

use std::time::Duration;
use std::{fs, io};

use async_trait::async_trait;
use data_encoding::BASE64;
use entity::Time;
use entity::digest::{hex, sha256};
use reqwest::header::{AUTHORIZATION, CONTENT_TYPE};
use reqwest::{Certificate, Client, Method};
use runtime::router::Router;
use rustls::crypto::ring::default_provider;
use search::search::index::{Entry, Hits, IndexQuery, SearchSort, hit_id};
use search_view::port::{Batch, Change, Checkpoints, Edit, Index, ShardFilter, slot_of};
use serde_json::{Value, json};
use tasks::Shared;
use tokio::task::spawn_blocking;
use tokio::time::sleep;

use crate::dsl;
use crate::settings::External;

/// The end of the index's name. Raise it when documents or their analysis change, and move the alias.
const FORMAT: &str = "v1";

/// Timeout of queries and checks.
const READ_TIMEOUT: Duration = Duration::from_secs(5);

/// Timeout of writes. The sweep after a rebuild may remove millions of documents.
const WRITE_TIMEOUT: Duration = Duration::from_mins(5);

/// Pause before a lost index is made again. All nodes notice the loss meanwhile, and take no empty index for a whole one.
const RECREATION_PAUSE: Duration = Duration::from_secs(3);

/// Most characters of an engine's error that are passed on.
const ERROR_CHARS_MAX: usize = 300;

/// More checkpoints than there can be shards.
const CHECKPOINTS_MAX: usize = 2_000;

/// The first release that notes in an index which cluster it belongs to.
const OWNED_SINCE: u16 = 4;

pub(crate) struct ExternalIndex {
    client: Client,
    settings: External,
    router: Router,
    /// Tells the index that was opened from one that was made in its place.
    uuid: Shared<Option<String>>,
}

impl ExternalIndex {
    pub(crate) fn new(settings: External, router: Router) -> io::Result<Self> {
        // An error says that the process has one already.
        default_provider().install_default().ok();
        let mut client = Client::builder().no_proxy().connect_timeout(READ_TIMEOUT);
        if let Some(file) = &settings.ca_file {
            client = client.tls_certs_only(
                Certificate::from_pem_bundle(&fs::read(file)?).map_err(io::Error::other)?,
            );
        }
        Ok(Self {
            client: client.build().map_err(io::Error::other)?,
            settings,
            router,
            uuid: Shared::default(),
        })
    }

    /// Sends a request to what follows the name of the index. A 404 is [`io::ErrorKind::NotFound`].
    async fn send(
        &self,
        method: Method,
        rest: &str,
        body: String,
        timeout: Duration,
    ) -> io::Result<Value> {
        let External { url, index, api_key, .. } = &self.settings;
        let url = format!("{}/{index}{rest}", url.as_str().trim_end_matches('/'));
        let form =
            if rest.starts_with("/_bulk") { "application/x-ndjson" } else { "application/json" };
        let mut request =
            self.client.request(method, url).timeout(timeout).header(CONTENT_TYPE, form);
        if let Some(key) = api_key {
            request = request.header(AUTHORIZATION, format!("ApiKey {key}"));
        }
        let response = request.body(body).send().await.map_err(unreachable)?;
        let (status, body) = (response.status(), response.bytes().await.map_err(unreachable)?);
        let answer = serde_json::from_slice::<Value>(&body);
        if status.is_success() {
            return Ok(answer?);
        }
        let kind = if status == 404 { io::ErrorKind::NotFound } else { io::ErrorKind::Other };
        Err(io::Error::new(kind, refusal(status.as_u16(), &answer.unwrap_or_default())))
    }

    /// The identity of this cluster, and whether an index that names none can be its own.
    async fn identity(&self) -> io::Result<(String, bool)> {
        let mut rosters = self.router.rosters();
        let roster = rosters.wait_for(|it| it.cluster.incarnation > 0).await;
        let cluster = roster.map_err(io::Error::other)?.cluster.clone();
        let may_adopt = cluster.incarnation == 1 || cluster.release < OWNED_SINCE;
        Ok((format!("{}/{:x}", cluster.name, cluster.incarnation), may_adopt))
    }

    /// Reads the id of the index, and refuses the index of another cluster.
    async fn read_uuid(&self) -> io::Result<String> {
        let (identity, may_adopt) = self.identity().await?;
        let path = "?filter_path=**.index.uuid,**.mappings._meta";
        let answer = self.send(Method::GET, path, String::new(), READ_TIMEOUT).await?;
        let name = format!("{}-{FORMAT}", self.settings.index);
        let uuid = answer[&name]["settings"]["index"]["uuid"].as_str().ok_or_else(|| {
            io::Error::other(format!("`index` is not the alias of {name}; name another one"))
        })?;
        let owner = &answer[&name]["mappings"]["_meta"]["cluster"];
        if owner.is_null() && may_adopt {
            let body = json!({ "_meta": { "cluster": identity } }).to_string();
            self.send(Method::PUT, "/_mapping", body, READ_TIMEOUT).await?;
        } else if *owner != identity {
            return Err(io::Error::other(format!(
                "search_index_foreign: {name} belongs to another cluster. Set another `index` in [search], or delete \
                 it if that cluster is gone: see docs/disasters.md"
            )));
        }
        Ok(uuid.to_owned())
    }

    /// Writes documents. A version conflict says that a later leader was first.
    async fn bulk(&self, lines: String) -> io::Result<()> {
        if lines.is_empty() {
            return Ok(());
        }
        let path = "/_bulk?require_alias=true&refresh=true&filter_path=errors,items.*.status,items.*.error";
        let answer = self.send(Method::POST, path, lines, WRITE_TIMEOUT).await?;
        let items = answer["items"].as_array().into_iter().flatten().filter_map(Value::as_object);
        let failed = items
            .flat_map(|it| it.values())
            .find(|it| it["error"].is_object() && it["status"] != 409);
        failed.map_or(Ok(()), |it| Err(io::Error::other(refusal(&it["status"], it))))
    }

    async fn query(&self, body: &Value) -> io::Result<Value> {
        let path = "/_search?allow_partial_search_results=false";
        self.send(Method::POST, path, body.to_string(), READ_TIMEOUT).await
    }
}

#[async_trait]
impl Index for ExternalIndex {
    fn is_shared(&self) -> bool {
        true
    }

    async fn open(&self) -> io::Result<Checkpoints> {
        let uuid = match self.read_uuid().await {
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                if self.uuid.with(|it| it.is_some()) {
                    sleep(RECREATION_PAUSE).await;
                }
                let (name, (identity, _)) = (format!("-{FORMAT}"), self.identity().await?);
                let body = dsl::index(&self.settings.index, &identity).to_string();
                let created = self.send(Method::PUT, &name, body, WRITE_TIMEOUT).await;
                // Another node may have been first.
                self.read_uuid().await.map_err(|error| created.err().unwrap_or(error))?
            }
            read => read?,
        };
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

    async fn write(&self, batch: Batch) -> io::Result<()> {
        self.check().await?;
        let Batch { changes, checkpoints } = batch;
        let (lines, sweeps) = spawn_blocking(|| bulk_lines(changes)).await?;
        self.bulk(lines).await?;
        for sweep in sweeps {
            let path = "/_delete_by_query?conflicts=proceed&refresh=true";
            self.send(Method::POST, path, sweep.to_string(), WRITE_TIMEOUT).await?;
        }
        let mut lines = String::new();
        for (shard, checkpoint) in checkpoints.into_iter().filter_map(|it| Some((it.0, it.1?))) {
            let (id, stamp) = (format!("checkpoint.{}", shard.0), checkpoint.position.time);
            add_action(
                &id,
                stamp,
                Some(json!({ "is_checkpoint": true, "checkpoint": (shard, checkpoint) })),
                &mut lines,
            );
        }
        self.bulk(lines).await
    }

    async fn search(&self, mut query: IndexQuery, shards: Vec<ShardFilter>) -> io::Result<Hits> {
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
}

/// The body of a bulk request, and the queries of the sweeps behind it.
fn bulk_lines(changes: Vec<Change>) -> (String, Vec<Value>) {
    let (mut lines, mut sweeps) = (String::new(), Vec::new());
    for Change { shard, stamp, edit } in changes {
        let id = |key: &[u8]| format!("{}.{}", shard.0, hex(&sha256(key)[..16]));
        match edit {
            Edit::Put(key, document) => {
                let entry = Entry::of(&document);
                let (tokens, keywords) = dsl::fields(entry.is_private);
                let source = json!({
                    "key": BASE64.encode(&key), "id": hit_id(&key), "at": entry.at.0,
                    "shard": shard.0, "slot": slot_of(&key), "stamp": stamp.0,
                    tokens: entry.tokens.join(" "), keywords: entry.keywords, "facets": entry.facets().collect::<Vec<_>>(),
                });
                add_action(&id(&key), stamp, Some(source), &mut lines);
            }
            Edit::Remove(key) => add_action(&id(&key), stamp, None, &mut lines),
            Edit::Sweep => sweeps.push(json!({ "query": { "bool": { "filter": [
                { "term": { "shard": shard.0 } }, { "range": { "stamp": { "lt": stamp.0 } } },
            ] } } })),
        }
    }
    (lines, sweeps)
}

fn add_action(id: &str, stamp: Time, source: Option<Value>, to: &mut String) {
    let action = if source.is_some() { "index" } else { "delete" };
    let head = json!({ action: { "_id": id, "version": stamp.0, "version_type": "external_gte" } });
    for line in [head].into_iter().chain(source) {
        to.push_str(&line.to_string());
        to.push('\n');
    }
}

/// The type of an engine's error. Its reason may quote a user's text.
fn refusal(status: impl std::fmt::Display, answer: &Value) -> String {
    let kind =
        answer["error"]["type"].as_str().unwrap_or("no error of Elasticsearch or OpenSearch");
    format!(
        "the engine answers {status}: {}",
        kind.chars().take(ERROR_CHARS_MAX).collect::<String>()
    )
}

/// An error of the connection with its causes, and without the address, which may have a password.
fn unreachable(error: reqwest::Error) -> io::Error {
    let error = error.without_url();
    let causes = std::iter::successors(Some::<&dyn std::error::Error>(&error), |it| it.source());
    io::Error::other(causes.map(ToString::to_string).collect::<Vec<_>>().join(": "))
}
