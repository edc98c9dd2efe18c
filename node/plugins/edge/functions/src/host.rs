//! Host calls of a function: requests to allowed hosts, and the stores and queues that are bound to it.

use std::sync::Arc;

use base::jobs::api::{Enqueue, JobId, NewJob, Start};
use base::outcome::poll;
use base::page::PageLimit;
use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use edge::functions::api::{BindingTarget, FunctionJob, FunctionSettings, calls_queue};
use edge::json::AnyJson;
use entity::{Operation, Problem, Refusal, RequestContext};
use futures::FutureExt;
use futures::future::try_join_all;
use isolate::{BODY_BYTES_MAX, Host, HostCall, HostReply, ListedKey, METADATA_BYTES_MAX};
use resp::request::Call as RedisCall;
use stores::stores::api::{
    Batch, BatchError, Binary, Blob, CATALOG, CHANGE_BYTES_MAX, FindStore, KeyEntry, KeyError,
    Mode, Outcome, PartitionId, Read, ReadChunk, Run, Stage, StoreName, Unit,
};
use stores::stores::http::operations::{DeleteEntry, GetKey, ListEntries, PutKey};

use crate::messages::{from_web, to_web};
use crate::runner::FunctionRunner;

/// The node, as one version sees it.
struct FunctionHost {
    runner: Arc<FunctionRunner>,
    function: String,
    settings: FunctionSettings,
}

type Answer = Result<HostReply, String>;

pub(crate) fn host(
    runner: &Arc<FunctionRunner>,
    function: &str,
    settings: &FunctionSettings,
) -> Host {
    let (runner, function) = (Arc::clone(runner), function.to_owned());
    let bound = Arc::new(FunctionHost { runner, function, settings: settings.clone() });
    Arc::new(move |call| Arc::clone(&bound).answer(call).boxed())
}

impl FunctionHost {
    async fn answer(self: Arc<Self>, call: HostCall) -> Answer {
        match call {
            HostCall::Fetch(request) => return self.fetch(request).await,
            HostCall::Get { binding, key } => return self.store(&binding)?.get(key).await,
            HostCall::List { binding, prefix, cursor, limit } => {
                return self.store(&binding)?.list(prefix, cursor, limit).await;
            }
            HostCall::Put { binding, key, value, metadata, ttl_seconds } => {
                self.store(&binding)?.put(key, value, metadata, ttl_seconds).await?;
            }
            HostCall::Delete { binding, key } => self.store(&binding)?.delete(key).await?,
            HostCall::Send { binding, json, delay_seconds } => {
                self.send(&binding, json, delay_seconds).await?;
            }
        }
        Ok(HostReply::Done)
    }

    async fn fetch(&self, request: isolate::Request) -> Answer {
        let request = to_web(request)?;
        let host = request.uri().host().unwrap_or_default().trim_end_matches('.').to_lowercase();
        if !self.settings.allows(&host) {
            return Err(format!("{host} is not among the allowed_hosts of this function"));
        }
        let response = self.runner.web.send(request).await.map_err(|it| format!("{host}: {it}"))?;
        from_web(response).await.map(HostReply::Response)
    }

    async fn send(&self, binding: &str, json: String, delay_seconds: u64) -> Result<(), String> {
        let id = JobId(self.runner.gateway.driver.ports.id());
        let (queue, mut job) = match self.target(binding) {
            Some(BindingTarget::Queue(queue)) => (queue.clone(), NewJob::of_text(id, json)),
            Some(BindingTarget::Function(function)) => {
                let body: Option<AnyJson> =
                    serde_json::from_str(&json).map_err(|it| it.to_string())?;
                if body.is_none() {
                    return Err("a message to a function cannot be null".to_owned());
                }
                let (function, cause) = (function.clone(), self.function.clone());
                (calls_queue(), NewJob::new(id, &FunctionJob { function, cause, body }))
            }
            _ => return Err(format!("{binding} is no queue")),
        };
        if delay_seconds > 0 {
            job.start = Start::After(delay_seconds.try_into().or(Err("the delay is too long"))?);
        }
        job.check().map_err(|it| it.problem().detail)?;
        let (partition, enqueue) = (job.partition(&queue), Enqueue { jobs: vec![job] });
        let sent = self.runner.operate(async |cx| cx.call(&partition, &enqueue).await).await;
        sent.map(drop).map_err(|it| it.detail)
    }

    fn store(&self, binding: &str) -> Result<KvNamespace<'_>, String> {
        match self.target(binding) {
            Some(BindingTarget::Store(name)) => {
                let store = name.parse().or(Err(format!("there is no store {name}")))?;
                Ok(KvNamespace { runner: &self.runner, store })
            }
            _ => Err(format!("{binding} is no store")),
        }
    }

    fn target(&self, binding: &str) -> Option<&BindingTarget> {
        self.settings.bindings.iter().find(|it| it.name == binding).map(|it| &it.to)
    }
}

// A store as a namespace of Workers KV.
//
// A value is a string of the store. Metadata is a first line of that string, so both change and expire together. Values
// that are too long for the operations of the HTTP API go by Redis commands, in chunks.

/// The prefix of the metadata line. It is not UTF-8, and its digits are random, so no older value
/// and no other client's value starts with it.
const MARK: &[u8] = b"\xffmetadata:9c41e7b05d2a86f3 ";

/// Longest line with metadata.
const LINE_BYTES_MAX: usize = MARK.len() + METADATA_BYTES_MAX + 1;

/// Chunks that are written or read at once.
const CHUNKS_AT_ONCE: usize = 4;

pub(crate) struct KvNamespace<'a> {
    pub(crate) runner: &'a FunctionRunner,
    pub(crate) store: StoreName,
}

impl KvNamespace<'_> {
    pub(crate) async fn get(&self, key: String) -> Result<HostReply, String> {
        let get = GetKey { store: self.store.clone(), key, api_key: None };
        let stored = match self.runner.operate(async |cx| get.run(&cx).await).await {
            Ok(entry) => value_of(entry),
            Err(problem) if problem.class == KeyError::Unknown.problem().class => None,
            Err(problem) if problem.class == KeyError::EntrySize.problem().class => {
                let call = RedisCall::of(&["GET", get.key.as_str()]);
                string_of(self.command(&get.key, call).await?)?
            }
            Err(problem) => return Err(problem.detail),
        };
        Ok(HostReply::Value(stored.map(split_metadata)))
    }

    async fn put(
        &self,
        key: String,
        mut value: Vec<u8>,
        metadata: Option<String>,
        ttl_seconds: Option<u64>,
    ) -> Result<(), String> {
        if metadata.is_some() || value.starts_with(MARK) {
            value = [MARK, metadata.unwrap_or_default().as_bytes(), b"\n", &value].concat();
        }
        if key.len() + value.len() > CHANGE_BYTES_MAX {
            let ttl = ttl_seconds.map(|it| it.to_string());
            let mut words = vec![b"SET".as_slice(), key.as_bytes(), &value];
            if let Some(ttl) = &ttl {
                words.extend([b"EX".as_slice(), ttl.as_bytes()]);
            }
            return string_of(self.command(&key, RedisCall::of(&words)).await?).map(drop);
        }
        let put = PutKey {
            store: self.store.clone(),
            key,
            value: None,
            value_base64: Some(BASE64_STANDARD.encode(value)),
            ttl_ms: ttl_seconds.map(|it| it.saturating_mul(1_000)),
            if_version: None,
            api_key: None,
        };
        self.run(async |cx| put.run(&cx).await).await.map(drop)
    }

    async fn delete(&self, key: String) -> Result<(), String> {
        let delete =
            DeleteEntry { store: self.store.clone(), key, if_version: None, api_key: None };
        self.run(async |cx| delete.run(&cx).await).await
    }

    /// Fills the page from the shorter pages of the store: much code never looks at the cursor.
    pub(crate) async fn list(
        &self,
        prefix: String,
        cursor: Option<String>,
        mut room: u32,
    ) -> Result<HostReply, String> {
        let cursor = cursor.map(TryInto::try_into).transpose().or(Err("the cursor is invalid"))?;
        let (store, mut keys) = (self.store.clone(), Vec::new());
        let mut list = ListEntries { store, prefix, limit: PageLimit::MAX, cursor, api_key: None };
        loop {
            list.limit = room.try_into().unwrap_or(PageLimit::MAX);
            let page = self.run(async |cx| list.run(&cx).await).await?;
            for entry in page.entries {
                keys.push(self.listed(entry).await?);
                room = room.saturating_sub(1);
            }
            if room == 0 || page.next.is_none() {
                return Ok(HostReply::Keys { keys, cursor: page.next.map(Into::into) });
            }
            list.cursor = page.next;
        }
    }

    async fn listed(&self, entry: KeyEntry) -> Result<ListedKey, String> {
        let (name, expiration) = (entry.key.clone(), entry.expires_at.map(|it| it.0 / 1_000_000));
        let mut start = value_of(entry);
        if start.is_none() {
            let call = RedisCall::of(&[
                "GETRANGE",
                name.as_str(),
                "0",
                LINE_BYTES_MAX.to_string().as_str(),
            ]);
            // A key of another type is listed without metadata.
            start = string_of(self.command(&name, call).await?).ok().flatten();
        }
        Ok(ListedKey { name, expiration, metadata: start.and_then(|it| split_metadata(it).1) })
    }

    /// Runs a Redis command on the partition of a key, and returns its reply in RESP2. Its query adds no hit:
    /// [`GetKey`] has counted that.
    async fn command(&self, key: &str, call: RedisCall) -> Result<Vec<u8>, String> {
        let store =
            self.run(async |cx| cx.ask(&CATALOG, &FindStore(self.store.clone())).await).await?;
        let partition = store.first().of_key(key.as_bytes());
        let is_read_only = call.words()[0] != b"SET";
        let calls = self.stage(partition, call).await?;
        let unit = Unit { calls, mode: Mode::Single, database: 0, is_resp3: false, is_read_only };
        let batch =
            Batch { units: vec![unit], budget: store.partition_budget(), seed: 0, sender: 0 };
        let (read, run) = (Read { batch: batch.clone(), skip_bytes: 0 }, Run(batch));
        let attempt = async |cx: &RequestContext| -> Result<_, Problem> {
            let mut ran = if is_read_only {
                cx.try_ask(&partition, &read).await?
            } else {
                Err(BatchError::Writes)
            };
            if ran == Err(BatchError::Writes) {
                ran = cx.try_call(&partition, &run).await?;
            }
            if matches!(ran, Err(BatchError::Locked { .. })) {
                return Ok(None);
            }
            Ok(ran?.outcomes.pop())
        };
        let Some(Outcome::Reply(reply)) =
            self.run(async |cx| poll(&cx, || attempt(&cx)).await).await?
        else {
            return Err(KeyError::Locked.problem().detail);
        };
        self.assemble(partition, &reply).await
    }

    async fn stage(&self, partition: PartitionId, call: RedisCall) -> Result<Blob, String> {
        let mut chunks = Vec::new();
        let mut blob = Blob::of_calls(&call.into_bytes(), &mut |bytes| {
            chunks.push(Stage(Binary(bytes.to_vec())));
            Some(chunks.len() as u64 - 1)
        });
        let mut ids = Vec::new();
        for some in chunks.chunks(CHUNKS_AT_ONCE) {
            let mut staging = Vec::new();
            for chunk in some {
                staging.push(self.run(async |cx| cx.call(&partition, chunk).await));
            }
            ids.extend(try_join_all(staging).await?);
        }
        for chunk in &mut blob.chunks {
            chunk.id = ids[usize::try_from(chunk.id).expect("an index")];
        }
        Ok(blob)
    }

    async fn assemble(&self, partition: PartitionId, blob: &Blob) -> Result<Vec<u8>, String> {
        if blob.bytes() > BODY_BYTES_MAX + 2 * LINE_BYTES_MAX {
            return Err(format!("the value is larger than {BODY_BYTES_MAX} bytes"));
        }
        let mut chunks = Vec::new();
        for some in blob.chunks.chunks(CHUNKS_AT_ONCE) {
            let read = self.run(async |cx| {
                cx.ask_many(some.iter().map(|it| (partition, ReadChunk(it.id)))).await
            });
            chunks.extend(read.await?);
        }
        let (mut bytes, mut chunks) = (Vec::new(), chunks.into_iter());
        blob.assemble(&mut bytes, |_| Some(chunks.next()?.ok()?.0))
            .ok_or("the value has changed while it was read")?;
        Ok(bytes)
    }

    async fn run<T: Send + 'static, F: Future<Output = Result<T, Problem>> + Send>(
        &self,
        operation: impl Fn(RequestContext) -> F + Send + Sync,
    ) -> Result<T, String> {
        self.runner.operate(operation).await.map_err(|it| it.detail)
    }
}

fn value_of(entry: KeyEntry) -> Option<Vec<u8>> {
    let binary = entry.value_base64.and_then(|it| BASE64_STANDARD.decode(it).ok());
    entry.value.map(String::into_bytes).or(binary)
}

/// Returns the bulk string of a reply, if it is one, or its error.
fn string_of(mut reply: Vec<u8>) -> Result<Option<Vec<u8>>, String> {
    reply.truncate(reply.len().saturating_sub(b"\r\n".len()));
    if let Some(error) = reply.strip_prefix(b"-") {
        return Err(String::from_utf8_lossy(error).into_owned());
    }
    Ok(line_end(&reply).map(|end| reply.split_off(end + 1)))
}

fn split_metadata(mut stored: Vec<u8>) -> (Vec<u8>, Option<String>) {
    let Some(length) = stored.strip_prefix(MARK).and_then(line_end) else { return (stored, None) };
    let value = stored.split_off(MARK.len() + length + 1);
    (value, (length > 0).then(|| String::from_utf8_lossy(&stored[MARK.len()..]).into_owned()))
}

fn line_end(bytes: &[u8]) -> Option<usize> {
    bytes.iter().position(|it| *it == b'\n')
}
