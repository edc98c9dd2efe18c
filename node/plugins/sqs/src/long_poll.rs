//! Long polls for jobs of a partition. Those of one node take turns: an event costs few commands, however many wait.

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};

use base::jobs::api::{JobQueueEvents, QueuePartition, QueuePartitionId};
use cluster::request::ShardFailure;
use cluster::stream::StreamId;
use entity::{Offset, Stream};
use runtime::client::{Client, address};
use runtime::follow::StreamReaderEvent;
use tasks::Shared;
use tokio::sync::mpsc::Receiver;
use tokio::sync::{Mutex, OwnedMutexGuard};

/// The last event after which nothing was left to take.
type LastDrainedOffset = Mutex<Option<Offset>>;

/// Long polls of a node.
#[derive(Debug, Default)]
pub(crate) struct LongPolls(Shared<BTreeMap<QueuePartitionId, Weak<LastDrainedOffset>>>);

/// A client that waits for jobs of a partition.
#[derive(Debug)]
pub(crate) struct LongPoll {
    events: Receiver<StreamReaderEvent>,
    drained: Arc<LastDrainedOffset>,
}

/// The right to take jobs after an event, before the others that wait.
#[derive(Debug)]
pub(crate) struct PollTurn {
    event: Offset,
    drained: OwnedMutexGuard<Option<Offset>>,
}

impl LongPolls {
    /// Begins to wait for jobs.
    pub(crate) fn begin(
        &self,
        partition: &QueuePartitionId,
        client: &Client,
    ) -> Result<LongPoll, ShardFailure> {
        let entity = address::<QueuePartition>(partition);
        let events = client.follower().read(&StreamId { entity, stream: JobQueueEvents::TAG })?;
        let drained = self.0.with(|polls| {
            if let Some(drained) = polls.get(partition).and_then(Weak::upgrade) {
                return drained;
            }
            polls.retain(|_, it| it.strong_count() > 0);
            let drained = Arc::new(LastDrainedOffset::default());
            polls.insert(partition.clone(), Arc::downgrade(&drained));
            drained
        });
        Ok(LongPoll { events, drained })
    }
}

impl LongPoll {
    /// Waits until there may be jobs. None when that cannot be known any more.
    pub(crate) async fn turn(&mut self) -> Option<PollTurn> {
        loop {
            let event = match self.events.recv().await? {
                StreamReaderEvent::Begin(event)
                | StreamReaderEvent::Item(event, _)
                | StreamReaderEvent::Gap(event) => event,
                StreamReaderEvent::Silence => continue,
            };
            let drained = Arc::clone(&self.drained).lock_owned().await;
            if drained.is_none_or(|it| it < event) {
                return Some(PollTurn { event, drained });
            }
        }
    }
}

impl PollTurn {
    /// There was nothing to take: the others need not try before the next event.
    pub(crate) fn end_empty(mut self) {
        *self.drained = Some(self.event);
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use futures::FutureExt;
    use tokio::sync::mpsc::channel;

    use super::*;

    #[test]
    fn one_poll_finds_out_that_nothing_is_left() {
        let drained = Arc::new(LastDrainedOffset::default());
        let begin = || {
            let (sender, events) = channel(4);
            sender.try_send(StreamReaderEvent::Begin(Offset(3))).unwrap();
            (sender, LongPoll { events, drained: Arc::clone(&drained) })
        };
        let ((sender, mut first), (other_sender, mut second)) = (begin(), begin());
        let turn = first.turn().now_or_never().flatten().expect("nothing is known yet");
        assert!(second.turn().now_or_never().is_none(), "it waits for the first");
        turn.end_empty();
        let (_third_sender, mut third) = begin();
        assert!(third.turn().now_or_never().is_none(), "it need not try");

        for sender in [sender, other_sender] {
            sender.try_send(StreamReaderEvent::Item(Offset(4), Bytes::new())).unwrap();
        }
        let turn = first.turn().now_or_never().flatten().expect("something has come");
        drop(turn);
        let turn = second.turn().now_or_never().flatten();
        assert!(turn.is_some(), "the first may have left something");
    }
}
