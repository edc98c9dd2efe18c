//! The pool of processes of one script.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use tasks::Shared;
use tokio::sync::{Semaphore, SemaphorePermit};
use tokio::time::{Instant, timeout};

use crate::api::{
    ConsoleLine, ExportedHandlers, IsolateHost, Script, ScriptBody, ScriptCall, ScriptFailure,
    ScriptHttpResponse,
};
use crate::limits::{BACKGROUND_CALLS_PER_PLACE, WAITING_CALLS_MAX};
use crate::permit::CallProgress;
use crate::process::{CallLog, CallStreams, IsolateProcess};
use crate::wire::BodyTransfer;

/// The processes of one script, each running one call at a time. They start on demand, and die with the pool.
pub struct IsolatePool {
    program: PathBuf,
    script: Script,
    /// One permit for each call that may run.
    running: Semaphore,
    /// One permit for each call that may stream or run `waitUntil` besides those.
    background: Semaphore,
    /// One permit for each call whose client sets its pace. All fit in the background, so slow clients block no other call.
    streaming: Semaphore,
    /// One permit for each call that may wait.
    waiting: Semaphore,
    /// Idle processes with the end of their last call, latest last. The latest is reused first, so the others expire.
    idle: Shared<Vec<(IsolateProcess, Instant)>>,
}

impl IsolatePool {
    /// Makes a pool without processes. `program` must call [`serve`](crate::serve).
    pub fn new(program: PathBuf, script: Script) -> Self {
        let running = Semaphore::new(script.processes_max.min(Semaphore::MAX_PERMITS));
        let background = script.processes_max.saturating_mul(BACKGROUND_CALLS_PER_PLACE);
        let [background, streaming] =
            [background.min(Semaphore::MAX_PERMITS); 2].map(Semaphore::new);
        let waiting = Semaphore::new(WAITING_CALLS_MAX);
        Self { program, script, running, background, streaming, waiting, idle: Shared::default() }
    }

    /// Loads the script, and keeps the process for a call.
    ///
    /// # Errors
    ///
    /// On a syntax error, an exception or an exceeded limit at the top level, or a missing default export.
    pub async fn check(&self) -> Result<ExportedHandlers, ScriptFailure> {
        let _permit = self.admit(0).await?;
        let mut log = CallLog::default();
        let loading = timeout(self.script.wall_max, self.take(&mut log));
        let process = loading.await.or(Err(ScriptFailure::Timeout))??;
        let handlers = process.handlers;
        self.release(process);
        Ok(handlers)
    }

    /// Runs one call to its end, including `ctx.waitUntil`. Dropping the future kills the process.
    ///
    /// `respond` is called as soon as a [`ScriptCall::Fetch`] has its response; the call can still fail after that. A fetch that
    /// succeeds has responded. A streamed body has to be read or dropped while the call runs.
    pub async fn call(
        &self,
        call: ScriptCall,
        host: IsolateHost,
        respond: impl FnOnce(ScriptHttpResponse) + Send,
    ) -> (Result<(), ScriptFailure>, Vec<ConsoleLine>) {
        let uploads =
            matches!(&call, ScriptCall::Fetch(it) if matches!(it.body, ScriptBody::Stream { .. }));
        let [mut stream, place] = match self.admit(uploads.into()).await {
            Ok(permits) => permits,
            Err(failure) => return (Err(failure), Vec::new()),
        };
        let mut log = CallLog::default();
        let respond = matches!(call, ScriptCall::Fetch(_)).then_some(|response, content| {
            // A stream is refused before its head, so that no response is cut off for lack of room.
            if matches!(content, BodyTransfer::Written(..)) && !uploads {
                stream.merge(self.streaming.try_acquire().or(Err(ScriptFailure::Streams))?);
            }
            respond(response);
            Ok(())
        });
        let progress = CallProgress::new();
        let running = async {
            let mut process = self.take(&mut log).await?;
            let streams = process.begin(call, CallStreams::new(Arc::clone(&progress)));
            let result = process.finish(&self.script, streams, host, respond, &mut log).await?;
            self.release(process);
            result.map_err(ScriptFailure::Exception)
        };
        let result = tokio::select! {
            // The limits come first, since a busy stream uses up the task's budget of polls.
            biased;
            () = progress.stalled(self.script.wall_max) => Err(ScriptFailure::Timeout),
            never = progress.hold(place, &self.background) => match never {},
            result = running => result,
        };
        (result, log.into_lines())
    }

    /// Ends processes that have been unused for `idle`.
    pub fn trim(&self, idle: Duration) {
        self.idle.with(|all| all.retain(|(_, since)| since.elapsed() < idle));
    }

    /// Waits for room for the streams of a request, and then for a place.
    async fn admit(&self, stream_count: u32) -> Result<[SemaphorePermit<'_>; 2], ScriptFailure> {
        let _waiting = self.waiting.try_acquire().or(Err(ScriptFailure::Busy))?;
        let permits = async {
            let streams = self.streaming.acquire_many(stream_count).await.ok()?;
            Some([streams, self.running.acquire().await.ok()?])
        };
        timeout(self.script.wall_max, permits).await.ok().flatten().ok_or(ScriptFailure::Busy)
    }

    async fn take(&self, log: &mut CallLog) -> Result<IsolateProcess, ScriptFailure> {
        while let Some((mut process, _)) = self.idle.with(Vec::pop) {
            if process.is_alive() {
                return Ok(process);
            }
        }
        IsolateProcess::start(&self.program, &self.script, log).await
    }

    fn release(&self, mut process: IsolateProcess) {
        if process.reset() {
            self.idle.with(|all| all.push((process, Instant::now())));
        }
    }
}
