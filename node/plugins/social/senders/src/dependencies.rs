//! The dependencies of the channels on their node: tasks, the time and the addresses of hosts.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use entity::Time;
use outbound::{DnsLookup, system_lookup};
use tasks::NodeContext;

/// Timeout for a provider's response.
const DEADLINE: Duration = Duration::from_secs(20);

/// External dependencies of the channels. Clones share state.
#[derive(Clone)]
pub struct SenderDependencies {
    /// The node whose tasks they are.
    pub context: NodeContext,
    /// Source of the current time.
    pub clock: Arc<dyn Fn() -> Time + Send + Sync>,
    /// Finds the addresses of hosts.
    pub lookup: DnsLookup,
    /// Timeout for a provider's response.
    pub deadline: Duration,
}

impl SenderDependencies {
    /// The dependencies of a real machine.
    pub fn machine(context: NodeContext, clock: impl Fn() -> Time + Send + Sync + 'static) -> Self {
        Self { context, clock: Arc::new(clock), lookup: system_lookup(), deadline: DEADLINE }
    }
}

impl fmt::Debug for SenderDependencies {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Ports").field("deadline", &self.deadline).finish_non_exhaustive()
    }
}
