//! Runs functions: loads their versions, answers their host calls, and keeps a journal of their calls.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::future::ready;
use std::sync::Arc;
use std::time::Duration;

use base::accounts::api::UserId;
use base::erasure::{TextSource, sources_of, user_of};
use base::jobs::api::{Enqueue, JobId, NewJob, Start};
use base::outcome::poll;
use base::page::PageLimit;
use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use bytes::Bytes;
use cluster::request::Trace;
use edge::functions::api::{
    BindingTarget, CHECK_URL, FORGET_CALLS, FUNCTIONS_MAX, FunctionBinding, FunctionError,
    FunctionJob, FunctionSettings, LoadFunction, LoadedFunction, calls_queue, read_source,
};
use edge::json::AnyJson;
use edge::upstreams::api::UpstreamCatalogId;
use entity::sealing::{LOCKED, is_sealed};
use entity::{
    Caller, Method, Operation, Permission, Problem, ProblemClass, Refusal, RequestContext, Time,
};
use futures::FutureExt;
use futures::future::{join, try_join_all};
use gateway::Gateway;
use gateway::action::{ActionSpec, EmptyBody};
use gateway::driver::RequestScope;
use gateway::job_runner::{Failure, Job};
use gateway::metrics::Metrics;
use gateway::part::Mount;
use isolate::{
    BODY_BYTES_MAX, ConsoleLine, EnvBinding, HostCall, HostReply, IsolateHost, IsolatePool,
    KvListEntry, METADATA_BYTES_MAX, Script, ScriptCall, ScriptFailure,
};
use outbound::WebClient;
use prometheus::{HistogramOpts, HistogramVec};
use proxy::http_cache::CacheBody;
use resp::request::RespCall;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use stores::stores::api::{
    BatchError, BatchUnit, Binary, CATALOG, CHANGE_BYTES_MAX, ChunkedBytes, FindStore, KeyEntry,
    KeyError, Read, ReadChunk, Run, Stage, StoreBatch, StoreName, StorePartitionId, UnitMode,
    UnitOutcome,
};
use stores::stores::http::operations::{DeleteEntry, GetKey, ListEntries, PutKey};
use tasks::Shared;
use tokio::sync::oneshot;
use tokio::time::{Instant, sleep};

use crate::events::read_call;
use crate::messages::{OutgoingBody, from_function, from_web, to_function, to_web};

/// The program of this process, also after an upgrade has replaced its file.
const PROGRAM: &str = "/proc/self/exe";

/// After this time without a call a process ends, and after twice that the node forgets the code.
const IDLE_MAX: Duration = Duration::from_mins(1);

const FAILED: ProblemClass = ProblemClass { status: 500, code: "function_failed" };
const LIMIT: ProblemClass = ProblemClass { status: 500, code: "function_limit" };
const MISSING: ProblemClass = ProblemClass { status: 502, code: "function_unknown" };
const BUSY: ProblemClass = ProblemClass { status: 503, code: "function_busy" };

/// The functions of a node.
pub(crate) struct FunctionRunner {
    pub(crate) gateway: Arc<Gateway>,
    pub(crate) web: WebClient<OutgoingBody>,
    pub(crate) journal: CallJournal,
    /// Loaded versions by name and version, with the time of their last call.
    loaded: Shared<BTreeMap<(String, u32), CachedVersion>>,
}

type CachedVersion = (Arc<LoadedVersion>, Instant);

/// A version with its processes.
struct LoadedVersion {
    name: String,
    function: LoadedFunction,
    pool: IsolatePool,
    host: IsolateHost,
}

impl FunctionRunner {
    pub(crate) fn new(gateway: &Arc<Gateway>, web: WebClient<OutgoingBody>) -> Arc<Self> {
        let journal = CallJournal::new(&gateway.metrics);
        Arc::new(Self { gateway: Arc::clone(gateway), web, journal, loaded: Shared::default() })
    }

    /// Calls `NAME` or `NAME:VERSION` with a request. The call continues after its response, and if its client disconnects.
    pub(crate) async fn fetch(
        self: Arc<Self>,
        named: String,
        request: http::Request<CacheBody>,
    ) -> Result<http::Response<CacheBody>, Problem> {
        self.gateway.client.router().metadata().check_not_paused()?;
        let (name, version) =
            named.split_once(':').map_or((&*named, None), |it| (it.0, it.1.parse().ok()));
        let loaded = self.load(name, version).await?;
        let loaded =
            loaded.ok_or_else(|| MISSING.because("The function of this route is gone."))?;
        let is_head = request.method() == http::Method::HEAD;
        let request = to_function(request).await.map_err(|why| FAILED.because(why))?;
        let (call, (sender, receiver)) = (ScriptCall::Fetch(request), oneshot::channel());
        let supervisor = self.gateway.client.supervisor().clone();
        supervisor.spawn("functions", async move {
            let mut sender = Some(sender);
            // A client that has gone needs no response.
            let mut respond = |it| drop(sender.take().map(|sender| sender.send(it)));
            let result = self.call(&loaded, call, |it| respond(Ok(it))).await;
            if let Err(failure) = result {
                respond(Err(failure));
            }
        });
        // The reason is in the log: an exception may show what only the function should see.
        let failed =
            || FAILED.because("The function has failed; it may have had some of its effects.");
        match receiver.await.map_err(|_ended| failed())? {
            Ok(response) => from_function(response, is_head).map_err(|why| FAILED.because(why)),
            Err(ScriptFailure::Busy) => Err(BUSY.because("The function is busy. Try again later.")),
            Err(ScriptFailure::Exception(_) | ScriptFailure::Crashed(_)) => Err(failed()),
            Err(
                limit @ (ScriptFailure::Cpu
                | ScriptFailure::Memory
                | ScriptFailure::Streams
                | ScriptFailure::Timeout),
            ) => Err(LIMIT.because(format!("The call was ended: {limit}."))),
        }
    }

    pub(crate) async fn run_job(self: Arc<Self>, job: Job) -> Result<(), Failure> {
        let Some(FunctionJob { function, cause, body }) =
            read_call(&self.gateway.client, &job).await?
        else {
            return Ok(());
        };
        let loaded = self.load(&function, None).await?;
        let gone = || Failure::Permanent(format!("there is no function {function}"));
        let (id, at_ms) = (job.id.to_string(), job.id.0.time().0 / 1_000);
        let call = match body.map(|it| it.text().to_owned()) {
            Some(json) => {
                ScriptCall::Queue { queue: cause, id, attempts: job.attempt, at_ms, json }
            }
            None => ScriptCall::Scheduled { cron: cause, at_ms },
        };
        Ok(self.call(&*loaded.ok_or_else(gone)?, call, drop).await?)
    }

    /// Runs an operation for a function, which is the operator's.
    pub(crate) async fn operate<
        T: Send + 'static,
        F: Future<Output = Result<T, Problem>> + Send,
    >(
        &self,
        operation: impl Fn(RequestContext) -> F + Send + Sync,
    ) -> Result<T, Problem> {
        let deadline = Instant::now() + self.gateway.request_timeout;
        let (caller, trace) = (Caller::Operator, Trace::default());
        let scope = RequestScope { caller, key: None, deadline, trace, is_counted: true };
        self.gateway.driver.run(&scope, operation).await
    }

    /// Ends idle processes, until the node ends.
    pub(crate) async fn trim(self: Arc<Self>) {
        loop {
            sleep(IDLE_MAX / 4).await;
            self.loaded.with(|all| {
                all.retain(|_, (_, called_at)| called_at.elapsed() < 2 * IDLE_MAX);
                for (loaded, _) in all.values() {
                    loaded.pool.trim(IDLE_MAX);
                }
            });
        }
    }

    async fn call(
        &self,
        loaded: &LoadedVersion,
        call: ScriptCall,
        respond: impl FnOnce(isolate::ScriptHttpResponse) + Send,
    ) -> Result<(), ScriptFailure> {
        let (version, began) = (loaded.function.version.version, Instant::now());
        let mut record = CallJournal::begin(version, &call, self.gateway.client.now());
        let respond = |response: isolate::ScriptHttpResponse| {
            record.status = Some(response.status);
            respond(response);
        };
        let (result, lines) = loaded.pool.call(call, Arc::clone(&loaded.host), respond).await;
        self.journal.end(&loaded.name, record, began.elapsed(), &result, lines);
        result
    }

    /// Finds a version, from the cache of the node. Other secrets mean other processes.
    async fn load(
        self: &Arc<Self>,
        name: &str,
        version: Option<u32>,
    ) -> Result<Option<Arc<LoadedVersion>>, Problem> {
        let load = LoadFunction { name: name.to_owned(), version };
        let answer = self
            .gateway
            .client
            .context()
            .ask_recent_as_caller(UpstreamCatalogId::ONLY, load)
            .await?;
        let Ok(function) = answer else { return Ok(None) };
        if function.secrets.iter().any(|(_, value)| is_sealed(value)) {
            return Err(LOCKED
                .because("A secret of the function is locked; an operator has to set it again."));
        }
        let key = (name.to_owned(), function.version.version);
        let known = |all: &mut BTreeMap<_, CachedVersion>, function: &LoadedFunction| {
            let (loaded, called_at) = all.get_mut(&key).filter(|it| it.0.function == *function)?;
            *called_at = Instant::now();
            Some(Arc::clone(loaded))
        };
        if let Some(loaded) = self.loaded.with(|all| known(all, &function)) {
            return Ok(Some(loaded));
        }

        let read = self.operate(async |cx| read_source(&function.version, &cx).await);
        let source = match read.await {
            Err(problem) if problem.class == FunctionError::Unknown.problem().class => {
                return Ok(None);
            }
            source => source?,
        };
        Ok(Some(self.loaded.with(|all| {
            known(all, &function).unwrap_or_else(|| {
                let settings = &function.version.settings;
                let (pool, host) =
                    (pool(source, settings, &function.secrets), host(self, name, settings));
                let loaded =
                    Arc::new(LoadedVersion { name: name.to_owned(), function, pool, host });
                all.insert(key.clone(), (Arc::clone(&loaded), Instant::now()));
                loaded
            })
        })))
    }
}

/// The processes for some code. A secret comes before a binding of its name.
pub(crate) fn pool(
    source: String,
    settings: &FunctionSettings,
    secrets: &[(String, String)],
) -> IsolatePool {
    let bind = |FunctionBinding { name, to }: &FunctionBinding| {
        let binding = match to {
            BindingTarget::Text(text) => EnvBinding::Text(text.clone()),
            BindingTarget::Store(_) => EnvBinding::Store,
            BindingTarget::Queue(_) | BindingTarget::Function(_) => EnvBinding::Queue,
        };
        (name.clone(), binding)
    };
    let secrets =
        secrets.iter().map(|(name, value)| (name.clone(), EnvBinding::Text(value.clone())));
    let bindings: BTreeMap<_, _> = settings.bindings.iter().map(bind).chain(secrets).collect();
    let script = Script {
        source,
        bindings: bindings.into_iter().collect(),
        memory_bytes: (settings.memory_mib as usize) << 20,
        cpu_max: Duration::from_millis(settings.cpu_ms.into()),
        wall_max: Duration::from_secs(settings.timeout_seconds.into()),
        processes_max: settings.concurrency as usize,
    };
    IsolatePool::new(PROGRAM.into(), script)
}

/// Serves the host calls of one version: requests to allowed hosts, and its bound stores and queues.
struct FunctionHost {
    runner: Arc<FunctionRunner>,
    function: String,
    settings: FunctionSettings,
}

type HostResult = Result<HostReply, String>;

pub(crate) fn host(
    runner: &Arc<FunctionRunner>,
    function: &str,
    settings: &FunctionSettings,
) -> IsolateHost {
    let (runner, function) = (Arc::clone(runner), function.to_owned());
    let bound = Arc::new(FunctionHost { runner, function, settings: settings.clone() });
    Arc::new(move |call| Arc::clone(&bound).answer(call).boxed())
}

impl FunctionHost {
    async fn answer(self: Arc<Self>, call: HostCall) -> HostResult {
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

    async fn fetch(&self, request: isolate::ScriptHttpRequest) -> HostResult {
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
                let call = RespCall::of(&["GET", get.key.as_str()]);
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
            return string_of(self.command(&key, RespCall::of(&words)).await?).map(drop);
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

    /// Fills the page from the shorter pages of the store: much code never reads the cursor.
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

    async fn listed(&self, entry: KeyEntry) -> Result<KvListEntry, String> {
        let (name, expiration) = (entry.key.clone(), entry.expires_at.map(|it| it.0 / 1_000_000));
        let mut start = value_of(entry);
        if start.is_none() {
            let call = RespCall::of(&[
                "GETRANGE",
                name.as_str(),
                "0",
                LINE_BYTES_MAX.to_string().as_str(),
            ]);
            // A key of another type is listed without metadata.
            start = string_of(self.command(&name, call).await?).ok().flatten();
        }
        Ok(KvListEntry { name, expiration, metadata: start.and_then(|it| split_metadata(it).1) })
    }

    /// Runs a Redis command on the partition of a key, and returns its reply in RESP2. Its query adds no hit:
    /// [`GetKey`] has counted that.
    async fn command(&self, key: &str, call: RespCall) -> Result<Vec<u8>, String> {
        let store =
            self.run(async |cx| cx.ask(&CATALOG, &FindStore(self.store.clone())).await).await?;
        let partition = store.first().of_key(key.as_bytes());
        let is_read_only = call.words()[0] != b"SET";
        let calls = self.stage(partition, call).await?;
        let unit =
            BatchUnit { calls, mode: UnitMode::Single, database: 0, is_resp3: false, is_read_only };
        let batch =
            StoreBatch { units: vec![unit], budget: store.partition_budget(), seed: 0, sender: 0 };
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
        let Some(UnitOutcome::Reply(reply)) =
            self.run(async |cx| poll(&cx, || attempt(&cx)).await).await?
        else {
            return Err(KeyError::Locked.problem().detail);
        };
        self.assemble(partition, &reply).await
    }

    async fn stage(
        &self,
        partition: StorePartitionId,
        call: RespCall,
    ) -> Result<ChunkedBytes, String> {
        let mut chunks = Vec::new();
        let mut blob = ChunkedBytes::of_calls(&call.into_bytes(), &mut |bytes| {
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

    async fn assemble(
        &self,
        partition: StorePartitionId,
        blob: &ChunkedBytes,
    ) -> Result<Vec<u8>, String> {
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

// Log and metrics of calls. Each node keeps the latest calls of each function in memory.
//
// Nothing can be erased from the log of a node, so it gets no output of a call that had the data of a user.

/// Calls of a function that a node keeps, and that a list has.
const CALLS_MAX: usize = 50;

/// Output of a call that is kept, in bytes.
const KEPT_BYTES_MAX: usize = 4_096;

/// Longest trigger, in bytes.
const TRIGGER_BYTES_MAX: usize = 200;

/// The service through which nodes read each other's calls.
const SERVICE: &str = "functions.calls";

/// Timeout for each node's calls. It is short, because operators list calls above all while a node is down.
const ANSWER_MAX: Duration = Duration::from_secs(1);

/// The calls of a node.
pub(crate) struct CallJournal {
    latest: Shared<BTreeMap<String, VecDeque<FunctionCall>>>,
    seconds: HistogramVec,
}

/// A call that has ended.
#[derive(Clone, Deserialize, JsonSchema, Serialize)]
pub(crate) struct FunctionCall {
    /// When it began.
    // Nodes send it to each other as `at`, as those of the previous release do: see `CallJournal::encoded`.
    #[serde(alias = "at")]
    created_at: Time,
    version: u32,
    /// Method and URL without the query, the name of the event or sender, or the rule of the schedule.
    trigger: String,
    /// That of its response.
    pub(crate) status: Option<u16>,
    /// How long it took, with `waitUntil`.
    micros: u64,
    /// Why it has failed.
    error: Option<String>,
    /// The start of its output, each line with its level.
    log: Vec<String>,
    #[serde(skip)]
    input: CallInputKind,
}

/// The kind of user data that a call received.
#[derive(Clone, Default)]
enum CallInputKind {
    /// It ran on a schedule, or for a request without an account.
    #[default]
    Impersonal,
    /// An event, or the request of an account.
    Of(Vec<TextSource>),
    /// A draft, or a message of a function. It may have any text, so every deletion counts.
    Unknown,
}

impl CallInputKind {
    fn of(call: &ScriptCall) -> Self {
        match call {
            ScriptCall::Scheduled { .. } => Self::Impersonal,
            ScriptCall::Fetch(request) if request.url == CHECK_URL => Self::Unknown,
            ScriptCall::Fetch(request) => {
                let header = request.headers.iter().find(|it| it.0 == "roost-user");
                let user = header.and_then(|it| it.1.parse::<UserId>().ok());
                user.map_or(Self::Impersonal, |it| Self::Of(vec![TextSource::Account(it)]))
            }
            // Events have a dot in their names, and functions have none.
            ScriptCall::Queue { queue, json, .. } if queue.contains('.') => {
                let account = user_of(json).map(TextSource::Account);
                Self::Of(sources_of(json).into_iter().chain(account).collect())
            }
            ScriptCall::Queue { .. } => Self::Unknown,
        }
    }

    fn may_have(&self, deleted: &BTreeSet<TextSource>) -> bool {
        match self {
            Self::Impersonal => false,
            Self::Of(sources) => sources.iter().any(|it| deleted.contains(it)),
            Self::Unknown => true,
        }
    }
}

/// The latest calls of a function.
#[derive(JsonSchema, Serialize)]
struct FunctionCalls {
    /// Newest first.
    calls: Vec<FunctionCall>,
    /// Nodes that have not answered.
    silent_nodes: u32,
}

impl CallJournal {
    pub(crate) fn new(metrics: &Metrics) -> Self {
        let opts = HistogramOpts::new("roost_function_seconds", "Calls of functions by outcome.");
        let seconds = HistogramVec::new(opts, &["function", "outcome"]).expect("sound names");
        metrics.add(seconds.clone());
        Self { latest: Shared::default(), seconds }
    }

    fn begin(version: u32, call: &ScriptCall, created_at: Time) -> FunctionCall {
        let mut trigger = match call {
            ScriptCall::Fetch(it) => {
                format!("{} {}", it.method, it.url.split('?').next().unwrap_or_default())
            }
            ScriptCall::Scheduled { cron, .. } => format!("scheduled {cron}"),
            ScriptCall::Queue { queue, .. } => format!("queue {queue}"),
        };
        trigger.truncate(trigger.floor_char_boundary(TRIGGER_BYTES_MAX));
        let (log, input) = (Vec::new(), CallInputKind::of(call));
        FunctionCall {
            created_at,
            version,
            trigger,
            status: None,
            micros: 0,
            error: None,
            log,
            input,
        }
    }

    pub(crate) fn end(
        &self,
        function: &str,
        mut call: FunctionCall,
        took: Duration,
        result: &Result<(), ScriptFailure>,
        lines: Vec<ConsoleLine>,
    ) {
        let (trigger, mut room) = (&call.trigger, KEPT_BYTES_MAX);
        let is_logged = matches!(call.input, CallInputKind::Impersonal);
        for ConsoleLine { level, text } in lines {
            if is_logged {
                tracing::info!(function, trigger, level, text, "function output");
            }
            if room > 0 {
                let line = format!("{level}: {}", &text[..text.floor_char_boundary(room)]);
                room = room.saturating_sub(line.len());
                call.log.push(line);
            }
        }
        let outcome = match result {
            Ok(()) => "ok",
            Err(ScriptFailure::Exception(_)) => "exception",
            Err(
                ScriptFailure::Cpu
                | ScriptFailure::Memory
                | ScriptFailure::Streams
                | ScriptFailure::Timeout,
            ) => "limit",
            Err(ScriptFailure::Busy) => "busy",
            Err(ScriptFailure::Crashed(_)) => "crash",
        };
        call.error = result.as_ref().err().map(ToString::to_string);
        match &call.error {
            Some(error) if is_logged => tracing::warn!(function, trigger, error, "function failed"),
            Some(_) => {
                tracing::warn!(function, outcome, "function failed; its calls have the error");
            }
            None => {}
        }
        self.seconds.with_label_values(&[function, outcome]).observe(took.as_secs_f64());
        call.micros = took.as_micros().try_into().unwrap_or(u64::MAX);
        self.latest.with(|all| {
            // Evicts the least recently called function, so that deleted ones do not accumulate.
            if all.len() > FUNCTIONS_MAX {
                let oldest = all.iter().min_by_key(|it| it.1.front().map(|it| it.created_at));
                all.remove(&oldest.map_or_default(|it| it.0.clone()));
            }
            let calls = all.entry(function.to_owned()).or_default();
            calls.truncate(CALLS_MAX - 1);
            calls.push_front(call);
        });
    }

    /// Forgets the calls that may have printed what was deleted.
    fn forget(&self, json: &[u8]) {
        let deleted = serde_json::from_slice(json).expect("another node has encoded it");
        self.latest.with(|all| {
            for calls in all.values_mut() {
                calls.retain(|it| !it.input.may_have(&deleted));
            }
        });
    }

    /// The calls for another node. Between nodes the time is `at`, the only name that the previous release reads.
    fn encoded(&self, function: &[u8]) -> Vec<u8> {
        let calls = self.latest.with(|it| it.get(&*String::from_utf8_lossy(function)).cloned());
        let json = serde_json::to_string(&calls.unwrap_or_default()).expect("it is plain data");
        // Within a text, quotes are escaped.
        json.replace(r#"{"created_at":"#, r#"{"at":"#).into_bytes()
    }
}

/// Adds the route with the calls of all nodes.
pub(crate) fn show_calls(node: &mut Mount<'_>, runner: &Arc<FunctionRunner>) {
    let action = ActionSpec {
        name: "ListFunctionCalls",
        method: Method::Get,
        path: "/v2/operator/functions/{name}/calls",
        summary: "Asks all nodes for the latest 50 calls of a function, with their output.",
        problems: &[],
    };
    node.permit(Permission::of("functions"), &[action.name]);
    node.action(&action, runner, |runner, name, EmptyBody {}| gather(runner, name));
    let runner = Arc::clone(runner);
    node.gateway.client.supervisor().keep(SERVICE, move || {
        let runner = Arc::clone(&runner);
        async move {
            let answer = |name: Bytes| ready(runner.journal.encoded(&name));
            let forget = |json: Bytes| {
                runner.journal.forget(&json);
                ready(Vec::new())
            };
            let rpc = runner.gateway.client.node().rpc();
            join(rpc.serve(SERVICE, answer), rpc.serve(FORGET_CALLS, forget)).await;
        }
    });
}

async fn gather(runner: Arc<FunctionRunner>, name: String) -> Result<FunctionCalls, Problem> {
    let (client, name) = (&runner.gateway.client, Bytes::from(name));
    let mut all = FunctionCalls { calls: Vec::new(), silent_nodes: 0 };
    for answer in
        client.node().rpc().ask_all(SERVICE, |_| name.clone(), ANSWER_MAX).await.into_values()
    {
        match answer.and_then(|it| serde_json::from_slice::<Vec<_>>(&it).ok()) {
            Some(calls) => all.calls.extend(calls),
            None => all.silent_nodes += 1,
        }
    }
    all.calls.sort_by_key(|it| std::cmp::Reverse(it.created_at));
    all.calls.truncate(CALLS_MAX);
    Ok(all)
}
