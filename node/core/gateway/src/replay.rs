//! `Idempotency-Key` for writes that are not entity commands: the first reply is stored, and retries get it.
//!
//! An attempt uses two request ids of the key: with the first it claims its turn, and with the second it stores its
//! reply. An empty reply means that it had no effect, and passes the turn to the next attempt.

use std::sync::Arc;
use std::time::Duration;

use axum::http::Method;
use cluster::request::{ShardFailure, ShardResponse};
use entity::operation::StepRequest;
use entity::registry::EncodedOutcome;
use entity::{Caller, Data, Problem};
use tokio::time::{Instant, timeout};

use crate::Gateway;
use crate::adapter::AdapterRequest;
use crate::admission::Pass;
use crate::idempotency::{
    IdempotencyKey, fingerprint, is_final, read_refusal, sent_key, write_refusal,
};
use crate::idempotency_entity::{Keep, keep, keep_always, recall};
use crate::problem::{INTERNAL, NOT_READY, OUTCOME_UNKNOWN, ProblemEffect};

/// Most attempts under one key.
const ATTEMPTS_MAX: usize = 32;

/// Longest wait of a repeatable write for the shard of its key: longer than a typical leader election.
const WAIT_MAX: Duration = Duration::from_secs(2);

/// A write that may be a retry.
#[derive(Debug)]
pub struct RetriableWrite {
    gateway: Arc<Gateway>,
    caller: Caller,
    key: Option<IdempotencyKey>,
    /// Whether it sets a state, as `PUT` and `DELETE` do. It then runs in case of doubt: operators repair a cluster with
    /// such requests, while the shard of the key may be down.
    is_repeatable: bool,
    /// Whether all nodes read kept refusals, and keep replies on a full disk.
    is_finalized: bool,
}

enum ReplayLock {
    /// This attempt runs, and stores its reply under the request id with this number.
    Ours(usize),
    Replied(String),
}

impl RetriableWrite {
    /// Reads the key of a request. `body` is its body, or a digest of that.
    ///
    /// # Errors
    ///
    /// The key is refused, or the node does not know the cluster yet.
    pub async fn of(request: &AdapterRequest, pass: &Pass, body: &[u8]) -> Result<Self, Problem> {
        let AdapterRequest { gateway, head, .. } = request;
        let (caller, mut key, mut is_finalized) = (pass.caller().clone(), None, false);
        let unknown = || {
            NOT_READY.because(
                "This node has not reached the cluster yet, so it cannot look up the Idempotency-Key. Nothing \
                 happened; try again, or ask another node.",
            )
        };
        if let Some(sent) = sent_key(&head.headers)? {
            let deadline = Instant::now() + WAIT_MAX;
            is_finalized = gateway.driver.is_upgraded(deadline).await.ok_or_else(unknown)?;
            let fingerprint = fingerprint(&head.method, &head.uri, body);
            key = Some(sent.of(&gateway.driver, &caller, fingerprint).await?.held_by(pass));
        }
        let is_repeatable = head.method == Method::PUT || head.method == Method::DELETE;
        Ok(Self { gateway: Arc::clone(gateway), caller, key, is_repeatable, is_finalized })
    }

    /// Runs a write that returns JSON, unless an earlier attempt has.
    ///
    /// # Errors
    ///
    /// The write fails, the key is that of another request, or the outcome of an earlier attempt is unknown.
    pub async fn once(
        self,
        write: impl Future<Output = Result<String, Problem>>,
    ) -> Result<String, Problem> {
        let Some(key) = &self.key else { return write.await };
        let name = match self.turn(key).await {
            Ok(ReplayLock::Ours(name)) => name,
            Ok(ReplayLock::Replied(reply)) => return read_refusal(&reply).map_or(Ok(reply), Err),
            Err(it) if self.is_repeatable && it.class.status >= 500 => return write.await,
            // A full disk must not prevent a backup, also in a cluster of release 4.
            Err(it) if it.class == ShardFailure::StorageFull.class() => return write.await,
            Err(problem) => return Err(problem),
        };
        let result = write.await;
        let reply = match &result {
            Ok(reply) => reply.clone(),
            Err(problem) if self.is_finalized && is_final(problem.class) => write_refusal(problem),
            Err(problem) if ProblemEffect::of(problem.class) == ProblemEffect::None => {
                String::new()
            }
            Err(_) => return result,
        };
        if let Err(problem) = self.send(key, name, self.keep(key, &reply)).await {
            tracing::info!(code = problem.class.code, "the reply is not kept for repeats");
        }
        result
    }

    async fn turn(&self, key: &IdempotencyKey) -> Result<ReplayLock, Problem> {
        let attempt = self.gateway.driver.ports.id().to_string();
        for name in (1..).step_by(2).take(ATTEMPTS_MAX) {
            if self.send(key, name, self.keep(key, &attempt)).await? == attempt {
                return Ok(ReplayLock::Ours(name + 1));
            }
            match self.send(key, name + 1, recall(key.scope)).await {
                Ok(reply) if !reply.is_empty() => return Ok(ReplayLock::Replied(reply)),
                Err(_) if !self.is_repeatable => {
                    return Err(OUTCOME_UNKNOWN.because(
                        "The first request with this Idempotency-Key has not replied. Repeat it later. If this \
                         stays, check whether it took effect, and use a new key.",
                    ));
                }
                Ok(_) | Err(_) => {}
            }
        }
        let detail = format!("{ATTEMPTS_MAX} attempts with this key have failed. Use a new key.");
        Err(ShardFailure::KeyReused.class().because(detail))
    }

    /// The command that stores a text. A full disk accepts it from operators, whose actions it does not refuse.
    fn keep(&self, key: &IdempotencyKey, text: &str) -> StepRequest {
        let is_always = self.caller == Caller::Operator && self.is_finalized;
        if is_always { keep_always(key.scope, text) } else { keep(key.scope, text) }
    }

    /// Returns the first text that was sent under a request id.
    async fn send(
        &self,
        key: &IdempotencyKey,
        name: usize,
        command: StepRequest,
    ) -> Result<String, Problem> {
        let name = Some(key.command(name));
        let sending = self.gateway.client.command(self.caller.clone(), name, command);
        let wait = if self.is_repeatable { WAIT_MAX } else { self.gateway.request_timeout };
        match timeout(wait, sending).await.unwrap_or(ShardResponse::Failure(ShardFailure::Unknown))
        {
            ShardResponse::Outcome(
                EncodedOutcome::Reply(bytes) | EncodedOutcome::Refusal(bytes),
            ) => {
                let unread = |_| INTERNAL.because("The kept reply cannot be read. Report it.");
                <Keep as Data>::decode(&bytes).map(|it| it.text).map_err(unread)
            }
            ShardResponse::Failure(failure) => Err(failure.problem()),
        }
    }
}
