//! Command batching: mergeable commands, such as visits of a link, are merged for a second and sent as
//! one.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use cluster::request::ShardResponse;
use entity::gather::MergedCommand;
use entity::{Caller, EntityAddress};
use futures::StreamExt;
use futures::stream::iter;
use runtime::client::Client;
use tasks::Shared;

/// Batching window.
const PERIOD: Duration = Duration::from_secs(1);

/// Most entities with pending commands: about 20 MB. Commands for further entities are dropped and counted.
const PLACES_MAX: usize = 65_536;

const SENT_AT_ONCE: usize = 64;

/// An entity, and a command of its contract.
type BatchKey = (EntityAddress, u16);

/// Merges commands into batches. Clones share state.
#[derive(Clone)]
pub struct CommandBatcher(Arc<BatcherState>);

struct BatcherState {
    client: Client,
    waiting: Shared<BTreeMap<BatchKey, MergedCommand>>,
}

impl CommandBatcher {
    pub fn new(client: Client) -> Self {
        Self(Arc::new(BatcherState { client, waiting: Shared::default() }))
    }

    /// Adds commands. The first one schedules a flush.
    pub(crate) fn take(&self, commands: Vec<MergedCommand>) {
        if commands.is_empty() {
            return;
        }
        let (is_first, left_out) = self.0.waiting.with(|waiting| {
            let (is_first, mut left_out) = (waiting.is_empty(), 0);
            for command in commands {
                let place = command.place();
                if let Some(before) = waiting.get_mut(&place) {
                    before.gather(command);
                } else if waiting.len() < PLACES_MAX {
                    waiting.insert(place, command);
                } else {
                    left_out += 1;
                }
            }
            (is_first, left_out)
        });
        if left_out > 0 {
            tracing::warn!(left_out, "too many entities with gathered commands; commands dropped");
        }
        if is_first {
            let (client, batcher) = (&self.0.client, self.clone());
            let pause = client.router().peers().context().sleep(PERIOD);
            client.supervisor().spawn("batcher", async move {
                pause.await;
                batcher.flush().await;
            });
        }
    }

    /// Sends all pending commands. Those that certainly had no effect are requeued.
    pub async fn flush(&self) {
        let waiting = self.0.waiting.with(std::mem::take);
        let sending = iter(waiting.into_values()).map(|command| async move {
            let request = command.request();
            match self.0.client.command(Caller::Anyone, None, request).await {
                ShardResponse::Failure(failure) if failure.is_without_effect() => Some(command),
                ShardResponse::Outcome(_) | ShardResponse::Failure(_) => None,
            }
        });
        let unsent = sending.buffer_unordered(SENT_AT_ONCE).filter_map(std::future::ready);
        self.take(unsent.collect().await);
    }
}

impl fmt::Debug for CommandBatcher {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("CommandBatcher(..)")
    }
}
