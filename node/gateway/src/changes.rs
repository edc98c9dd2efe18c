//! Follower of configuration that an entity holds for all nodes.

use std::time::Duration;

use cluster::stream::StreamId;
use entity::Offset;
use runtime::client::Client;
use runtime::follow::Event;

/// Before the stream is followed, or the entity asked, again.
const RETRY: Duration = Duration::from_millis(200);

/// Runs `load` whenever a stream has grown, until it says that it has succeeded. It never ends.
pub async fn on_change<F: Future<Output = bool>>(
    client: &Client,
    stream: StreamId,
    load: impl Fn() -> F,
) {
    let (context, mut known) = (client.router().peers().context(), Offset(0));
    loop {
        // While the node does not know the cluster there is nothing to follow.
        if let Ok(mut events) = client.follower().read(&stream) {
            while let Some(event) = events.recv().await {
                let (Event::Begin(at) | Event::Gap(at) | Event::Item(at, _)) = event else {
                    continue;
                };
                while known != at && !load().await {
                    context.sleep(RETRY).await;
                }
                known = at;
            }
        }
        context.sleep(RETRY).await;
    }
}
