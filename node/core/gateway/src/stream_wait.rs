//! The gateway's side of `RequestContext::wait_for_item`.

use std::time::Duration;

use bytes::Bytes;
use cluster::stream::StreamId;
use entity::operation::StreamWait;
use entity::{Data, Release};
use runtime::client::Client;
use runtime::follow::StreamReaderEvent;
use tokio::time::{Instant, timeout};

/// A wait leaves its request a quarter of the remaining time for further steps, and at most this.
const RESERVE_MAX: Duration = Duration::from_secs(1);

/// Answers an encoded [`StreamWait`] once the stream has the item. None if it has none in time, or the node stops.
pub(crate) async fn await_item(
    client: &Client,
    deadline: Instant,
    question: &[u8],
) -> Option<Bytes> {
    let StreamWait { entity, stream, after, millis_max } = StreamWait::decode(question).ok()?;
    let left = deadline.saturating_duration_since(Instant::now());
    let limit =
        Duration::from_millis(millis_max).min(left.saturating_sub(RESERVE_MAX.min(left / 4)));
    let mut events = client.follower().read(&StreamId { entity, stream }).ok()?;
    let following = async {
        loop {
            if let StreamReaderEvent::Begin(last) | StreamReaderEvent::Item(last, _) =
                events.recv().await?
                && last.0 > after
            {
                return Some(true.encoded(Release::NEWEST));
            }
        }
    };
    timeout(limit, following).await.ok()?
}
