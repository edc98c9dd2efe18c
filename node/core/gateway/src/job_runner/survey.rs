//! Metrics survey of the system queues, over the partitions that this node leads.

use std::collections::BTreeMap;

use base::jobs::api::{Counts, ListQueues, QueueId, QueueOwnerId, ReadPartition};
use base::page::PageLimit;
use entity::Time;
use futures::future::join_all;
use runtime::client::Client;

use crate::job_runner::feeder::is_led_here;

/// Jobs of the partitions of a queue that a node leads.
#[derive(Clone, Copy, Debug, Default)]
pub struct QueueSurvey {
    pub counts: Counts,
    /// When the oldest ready job became ready.
    pub oldest_ready_at: Option<Time>,
}

/// Surveys all system queues. Partitions that do not answer are omitted.
pub async fn survey(client: &Client) -> BTreeMap<QueueId, QueueSurvey> {
    let mut surveyed: BTreeMap<QueueId, QueueSurvey> = BTreeMap::new();
    let (cx, mut cursor) = (&client.context(), None);
    loop {
        let list = ListQueues { prefix: String::new(), cursor, limit: PageLimit::MAX };
        let Ok(list) = cx.ask(&QueueOwnerId::SYSTEM, &list).await else { break };
        let partitions = list.queues.iter().flat_map(QueueId::partitions);
        let led = partitions.filter(|it| is_led_here(client, it));
        let views = led.map(|it| async move {
            let view = cx.ask(&it, &ReadPartition {}).await;
            Some((it.queue().clone(), view.ok()?))
        });
        for (queue, view) in join_all(views).await.into_iter().flatten() {
            let queue = surveyed.entry(queue).or_default();
            queue.counts = queue.counts.plus(view.counts);
            let oldest = [queue.oldest_ready_at, view.oldest_ready_at];
            queue.oldest_ready_at = oldest.into_iter().flatten().min();
        }
        cursor = list.next;
        if cursor.is_none() {
            break;
        }
    }
    surveyed
}
