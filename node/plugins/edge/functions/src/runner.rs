//! The processes of each version on this node, and calls for requests and jobs.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use cluster::request::Trace;
use edge::functions::api::{
    BindingTarget, FunctionBinding, FunctionError, FunctionJob, FunctionSettings, LoadFunction,
    LoadedFunction, read_source,
};
use edge::upstreams::api::CatalogId;
use entity::sealing::{LOCKED, is_sealed};
use entity::{Caller, Problem, ProblemClass, Refusal, RequestContext};
use gateway::Gateway;
use gateway::driver::RequestScope;
use gateway::job_runner::Job;
use isolate::{Binding, Call, Host, IsolatePool, Script, ScriptFailure};
use outbound::WebClient;
use proxy::http_cache::Body;
use tasks::Shared;
use tokio::sync::oneshot;
use tokio::time::{Instant, sleep};

use crate::events::read_call;
use crate::host::host;
use crate::journal::CallJournal;
use crate::messages::{Outgoing, from_function, to_function};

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
    pub(crate) web: WebClient<Outgoing>,
    pub(crate) journal: CallJournal,
    /// By name and version, with the time of the last call.
    loaded: Shared<BTreeMap<(String, u32), Cached>>,
}

type Cached = (Arc<LoadedVersion>, Instant);

/// A version with its processes.
struct LoadedVersion {
    name: String,
    function: LoadedFunction,
    pool: IsolatePool,
    host: Host,
}

impl FunctionRunner {
    pub(crate) fn new(gateway: &Arc<Gateway>, web: WebClient<Outgoing>) -> Arc<Self> {
        let journal = CallJournal::new(&gateway.metrics);
        Arc::new(Self { gateway: Arc::clone(gateway), web, journal, loaded: Shared::default() })
    }

    /// Has `NAME` or `NAME:VERSION` answer a request. The call goes on behind its response, and without its client.
    pub(crate) async fn fetch(
        self: Arc<Self>,
        named: String,
        request: http::Request<Body>,
    ) -> Result<http::Response<Body>, Problem> {
        self.gateway.client.router().roster().check_not_paused()?;
        let (name, version) =
            named.split_once(':').map_or((&*named, None), |it| (it.0, it.1.parse().ok()));
        let loaded = self.load(name, version).await?;
        let loaded =
            loaded.ok_or_else(|| MISSING.because("The function of this route is gone."))?;
        let is_head = request.method() == http::Method::HEAD;
        let request = to_function(request).await.map_err(|why| FAILED.because(why))?;
        let (call, (sender, receiver)) = (Call::Fetch(request), oneshot::channel());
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

    pub(crate) async fn run_job(
        self: Arc<Self>,
        job: Job,
    ) -> Result<(), gateway::job_runner::Failure> {
        let Some(FunctionJob { function, cause, body }) =
            read_call(&self.gateway.client, &job).await?
        else {
            return Ok(());
        };
        let loaded = self.load(&function, None).await?;
        let gone =
            || gateway::job_runner::Failure::Permanent(format!("there is no function {function}"));
        let (id, at_ms) = (job.id.to_string(), job.id.0.time().0 / 1_000);
        let call = match body.map(|it| it.text().to_owned()) {
            Some(json) => Call::Queue { queue: cause, id, attempts: job.attempt, at_ms, json },
            None => Call::Scheduled { cron: cause, at_ms },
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
        let drive = RequestScope { caller, key: None, deadline, trace, is_counted: true };
        self.gateway.driver.run(&drive, operation).await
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
        call: Call,
        respond: impl FnOnce(isolate::Response) + Send,
    ) -> Result<(), ScriptFailure> {
        let (version, began) = (loaded.function.version.version, Instant::now());
        let mut record = CallJournal::begin(version, &call, self.gateway.client.now());
        let respond = |response: isolate::Response| {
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
        let answer =
            self.gateway.client.context().ask_recent_as_caller(CatalogId::ONLY, load).await?;
        let Ok(function) = answer else { return Ok(None) };
        if function.secrets.iter().any(|(_, value)| is_sealed(value)) {
            return Err(LOCKED
                .because("A secret of the function is locked; an operator has to set it again."));
        }
        let key = (name.to_owned(), function.version.version);
        let known = |all: &mut BTreeMap<_, Cached>, function: &LoadedFunction| {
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
            BindingTarget::Text(text) => Binding::Text(text.clone()),
            BindingTarget::Store(_) => Binding::Store,
            BindingTarget::Queue(_) | BindingTarget::Function(_) => Binding::Queue,
        };
        (name.clone(), binding)
    };
    let secrets = secrets.iter().map(|(name, value)| (name.clone(), Binding::Text(value.clone())));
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
