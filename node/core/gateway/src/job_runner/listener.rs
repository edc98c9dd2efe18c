//! Listener of a partition: follows its events, so that the pool need not poll.

use std::sync::Arc;
use std::time::Duration;

use base::jobs::api::{Partitions, QueueEvent};
use base::jobs::partition::Events;
use cluster::stream::StreamId;
use entity::{Data, Stream};
use runtime::calls::address;
use runtime::client::Client;
use runtime::follow::Event;

use crate::job_runner::partition::PartitionState;

/// Before a stream is followed again.
const RETRY: Duration = Duration::from_millis(200);

/// Listens until the node ends.
pub(crate) async fn listen(client: Client, partition: Arc<PartitionState>) -> Result<(), String> {
    let context = client.router().peers().context().clone();
    let stream = StreamId { entity: address::<Partitions>(&partition.id), stream: Events::TAG };
    loop {
        // While the node does not know the cluster there is nothing to follow.
        if let Ok(mut events) = client.follower().read_in_background(&stream) {
            while let Some(event) = events.recv().await {
                match event {
                    Event::Item(_, item) => match QueueEvent::decode(&item) {
                        Ok(QueueEvent::Cancelled(job)) => partition.cancel(job),
                        Ok(QueueEvent::Ready) | Err(_) => partition.wake(),
                    },
                    // A missed item may have announced jobs.
                    Event::Begin(_) | Event::Gap(_) => partition.wake(),
                    Event::Silence => {}
                }
            }
        }
        context.sleep(RETRY).await;
    }
}
