//! Follower of configuration that an entity holds for all nodes.

use std::time::Duration;

use cluster::stream::StreamId;
use entity::Offset;
use runtime::client::Client;
use runtime::follow::Event;
use tokio::time::timeout;

/// Before the stream is followed, or the entity asked, again.
const RETRY: Duration = Duration::from_millis(200);

/// Before an entity with a locked credential is asked again.
const RETRY_LOCKED: Duration = Duration::from_secs(10);

/// The outcome of loading an entity's state.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Loaded {
    /// All of it is in use.
    Whole,
    /// A credential is locked. It opens without a change, once a node that has its key leads the shard.
    Locked,
    /// The entity has not answered.
    Failed,
}

/// Runs `load` whenever a stream has grown, until it says that it has succeeded. It never ends.
pub async fn on_change<F: Future<Output = Loaded>>(
    client: &Client,
    stream: StreamId,
    load: impl Fn() -> F,
) {
    let (context, mut known) = (client.router().peers().context(), Offset(0));
    let mut loaded = Loaded::Whole;
    loop {
        // While the node does not know the cluster there is nothing to follow.
        if let Ok(mut events) = client.follower().read_changes(&stream) {
            loop {
                match timeout(RETRY_LOCKED, events.recv()).await {
                    Ok(None) => break,
                    Ok(Some(Event::Begin(at) | Event::Gap(at) | Event::Item(at, _)))
                        if at != known =>
                    {
                        known = at;
                    }
                    Err(_) if loaded == Loaded::Locked => {}
                    Ok(Some(_)) | Err(_) => continue,
                }
                loaded = load().await;
                while loaded == Loaded::Failed {
                    context.sleep(RETRY).await;
                    loaded = load().await;
                }
            }
        }
        context.sleep(RETRY).await;
    }
}
