//! Watches configuration that an entity holds for all nodes.

use std::time::Duration;

use cluster::stream::StreamId;
use entity::Offset;
use runtime::client::Client;
use runtime::follow::StreamReaderEvent;
use tokio::time::timeout;

/// Delay before resubscribing to the stream, or querying the entity again.
const RETRY: Duration = Duration::from_millis(200);

/// Delay before reloading an entity that has a locked credential.
const RETRY_LOCKED: Duration = Duration::from_secs(10);

/// The outcome of loading an entity's state.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum StateLoadOutcome {
    Whole,
    /// A credential cannot be decrypted. That resolves without a change event, once a node that has the key leads the
    /// shard.
    Locked,
    /// The entity has not answered.
    Failed,
}

/// Runs `load` after each new item of a stream, and retries until it succeeds. Never returns.
pub async fn on_change<F: Future<Output = StateLoadOutcome>>(
    client: &Client,
    stream: StreamId,
    load: impl Fn() -> F,
) {
    let (context, mut known) = (client.router().peers().context(), Offset(0));
    let mut loaded = StateLoadOutcome::Whole;
    loop {
        // Subscribing fails until the node has the cluster metadata.
        if let Ok(mut events) = client.follower().read_changes(&stream) {
            loop {
                match timeout(RETRY_LOCKED, events.recv()).await {
                    Ok(None) => break,
                    Ok(Some(
                        StreamReaderEvent::Begin(at)
                        | StreamReaderEvent::Gap(at)
                        | StreamReaderEvent::Item(at, _),
                    )) if at != known => {
                        known = at;
                    }
                    Err(_) if loaded == StateLoadOutcome::Locked => {}
                    Ok(Some(_)) | Err(_) => continue,
                }
                loaded = load().await;
                while loaded == StateLoadOutcome::Failed {
                    context.sleep(RETRY).await;
                    loaded = load().await;
                }
            }
        }
        context.sleep(RETRY).await;
    }
}
