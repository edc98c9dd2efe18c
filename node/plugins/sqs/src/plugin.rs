//! The plugin of this crate.

use gateway::Plugin;

/// Adds the API of SQS to the job queues.
pub fn plugin() -> Plugin {
    Plugin::new("sqs").part::<crate::Sqs>()
}
