//! The pool of processes of one script.

use std::path::PathBuf;
use std::time::Duration;

use tasks::Shared;
use tokio::sync::{Semaphore, SemaphorePermit};
use tokio::time::{Instant, timeout};

use crate::api::{Call, Failure, Handlers, Host, LogLine, Response, Script};
use crate::limits::{BODY_BYTES_MAX, WAITING_CALLS_MAX};
use crate::process::{Log, Process};

/// The processes of one script, each running one call at a time. They start on demand, and die with the pool.
pub struct Pool {
    program: PathBuf,
    script: Script,
    /// One permit for each call that may run.
    running: Semaphore,
    /// One permit for each call that may wait.
    waiting: Semaphore,
    /// Processes with the end of their last call, latest last. That one is reused first, so the others age.
    idle: Shared<Vec<(Process, Instant)>>,
}

impl Pool {
    /// Makes a pool without processes. `program` must call [`serve`](crate::serve).
    pub fn new(program: PathBuf, script: Script) -> Self {
        let running = Semaphore::new(script.processes_max.min(Semaphore::MAX_PERMITS));
        let waiting = Semaphore::new(WAITING_CALLS_MAX);
        Self { program, script, running, waiting, idle: Shared::default() }
    }

    /// Loads the script, and keeps the process for a call.
    ///
    /// # Errors
    ///
    /// On a syntax error, an exception or an exceeded limit at the top level, or a missing default export.
    pub async fn check(&self) -> Result<Handlers, Failure> {
        let _permit = self.admit().await?;
        let mut log = Log::default();
        let loading = timeout(self.script.wall_max, self.take(&mut log));
        let process = loading.await.or(Err(Failure::Timeout))??;
        let handlers = process.handlers;
        self.release(process);
        Ok(handlers)
    }

    /// Runs one call to its end, including `ctx.waitUntil`. Dropping the future kills the process.
    ///
    /// `respond` is called as soon as a [`Call::Fetch`] has its response; the call can still fail after that. A fetch that
    /// succeeds has responded.
    pub async fn call(
        &self,
        call: Call,
        host: Host,
        respond: impl FnOnce(Response) + Send,
    ) -> (Result<(), Failure>, Vec<LogLine>) {
        if matches!(&call, Call::Fetch(request) if request.body.len() > BODY_BYTES_MAX) {
            let message = format!("the request body is larger than {BODY_BYTES_MAX} bytes");
            return (Err(Failure::Exception(message)), Vec::new());
        }
        let _permit = match self.admit().await {
            Ok(permit) => permit,
            Err(failure) => return (Err(failure), Vec::new()),
        };
        let mut log = Log::default();
        let running = timeout(self.script.wall_max, async {
            let mut process = self.take(&mut log).await?;
            let result = process.call(&self.script, call, host, respond, &mut log).await?;
            self.release(process);
            result.map_err(Failure::Exception)
        });
        (running.await.unwrap_or(Err(Failure::Timeout)), log.into_lines())
    }

    /// Ends processes that have been unused for `idle`.
    pub fn trim(&self, idle: Duration) {
        self.idle.with(|all| all.retain(|(_, since)| since.elapsed() < idle));
    }

    async fn admit(&self) -> Result<SemaphorePermit<'_>, Failure> {
        let _waiting = self.waiting.try_acquire().or(Err(Failure::Busy))?;
        let permit = timeout(self.script.wall_max, self.running.acquire()).await;
        permit.ok().and_then(Result::ok).ok_or(Failure::Busy)
    }

    async fn take(&self, log: &mut Log) -> Result<Process, Failure> {
        while let Some((mut process, _)) = self.idle.with(Vec::pop) {
            if process.is_alive() {
                return Ok(process);
            }
        }
        Process::start(&self.program, &self.script, log).await
    }

    fn release(&self, mut process: Process) {
        if process.reset() {
            self.idle.with(|all| all.push((process, Instant::now())));
        }
    }
}
