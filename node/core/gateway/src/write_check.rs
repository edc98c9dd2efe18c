//! The operation step that checks a draft before it is written. A part provides the check.

use std::fmt;

use base::write_check::WriteDraft;
use entity::operation::StepResponse;
use entity::{Caller, Data, Problem};
use futures::future::BoxFuture;
use tokio::time::Instant;

use crate::driver::OperationDriver;
use crate::idempotency::IdempotencyKey;

/// A node's check of drafts.
pub struct WriteChecker {
    /// Whether any check may be set. Otherwise operations skip the step.
    pub is_needed: Box<dyn Fn() -> bool + Send + Sync>,
    /// Accepts or refuses a draft, given the deadline of its request.
    pub run: Box<RunCheck>,
}

/// See [`WriteChecker::run`].
pub type RunCheck =
    dyn Fn(WriteDraft, Instant) -> BoxFuture<'static, Result<(), Problem>> + Send + Sync;

impl OperationDriver {
    pub(crate) fn checks_writes(&self) -> bool {
        self.write_checker.get().is_some_and(|it| (it.is_needed)())
    }

    /// `key` is that of a request that has sent no command yet. If it is known, an earlier attempt has passed the check
    /// and may have written, so its retry must not be refused.
    pub(crate) async fn check_write(
        &self,
        draft: &[u8],
        caller: &Caller,
        key: Option<&IdempotencyKey>,
        deadline: Instant,
    ) -> Result<StepResponse, Problem> {
        crate::scheduler::rest();
        let checker = self.write_checker.get().expect("it was needed");
        let draft = WriteDraft::decode(draft).expect("encoded by this program");
        if let Err(problem) = (checker.run)(draft, deadline).await {
            let Some(key) = key else { return Err(problem) };
            if !self.knows(caller, key).await? {
                return Err(problem);
            }
        }
        Ok(StepResponse::Viewed(None))
    }
}

impl fmt::Debug for WriteChecker {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("WriteChecker(..)")
    }
}
