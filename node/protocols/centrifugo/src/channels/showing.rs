//! Rendering of stream items into publications.
//!
//! A post comes to many channels at the same moment. What they show is found out together, and once for each
//! item: most of what that costs is asking, however much is asked at once.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use bytes::Bytes;
use cluster::request::Trace;
use entity::channel::SHOWN_MAX;
use entity::{Caller, ChannelType, Offset, Problem};
use futures::future::try_join_all;
use gateway::driver::{Drive, Driver};
use serde_json::value::RawValue;
use tasks::Shared;
use tokio::sync::oneshot;
use tokio::task::yield_now;
use tokio::time::Instant;

use super::publication::Publication;

/// How long items may take to be shown.
pub(super) const SHOW_MAX: Duration = Duration::from_secs(5);

/// How long items of several channels may take that are shown together: one that cannot be shown now would hold up
/// the others.
const TOGETHER_MAX: Duration = Duration::from_secs(1);

/// An encoded item and its position.
pub(super) type Item = (Offset, Bytes);

/// Shows items.
#[derive(Debug)]
pub(super) struct Showing {
    driver: Driver,
    /// By the kind of their channel.
    waiting: Shared<BTreeMap<&'static str, Vec<Waiting>>>,
}

/// Items of one channel that are to be shown together with those of others.
struct Waiting {
    items: Vec<Item>,
    sender: oneshot::Sender<Vec<Publication>>,
}

impl Showing {
    pub(super) fn new(driver: Driver) -> Self {
        Self { driver, waiting: Shared::default() }
    }

    /// Shows items of one channel.
    pub(super) async fn show(
        &self,
        channel: &ChannelType,
        items: &[Item],
    ) -> Result<Vec<Publication>, Problem> {
        let encoded: Vec<&[u8]> = items.iter().map(|(_, item)| &**item).collect();
        let shown = self.run(channel, &encoded, SHOW_MAX).await?;
        let offsets = items.iter().map(|(offset, _)| *offset);
        Ok(offsets.zip(shown).map(|(offset, data)| Publication::new(offset, data)).collect())
    }

    /// Shows items of one channel, and with them what has come to others of its kind. None if something of it all
    /// cannot be shown now.
    pub(super) async fn show_together(
        &self,
        channel: &ChannelType,
        items: &[Item],
    ) -> Option<Vec<Publication>> {
        let (sender, shown) = oneshot::channel();
        let waiting = Waiting { items: items.to_vec(), sender };
        let is_first = self.waiting.with(|all| {
            let all = all.entry(channel.name).or_default();
            all.push(waiting);
            all.len() == 1
        });
        if is_first {
            // The other topics wait for the first one, which is never dropped alone: the tasks of all topics end
            // with the node. Those that have something from the same frame get their turn before this goes on.
            yield_now().await;
            let all = self.waiting.with(|all| all.remove(channel.name)).unwrap_or_default();
            self.show_all(channel, all).await;
        }
        shown.await.ok()
    }

    async fn show_all(&self, channel: &ChannelType, all: Vec<Waiting>) {
        let items: BTreeSet<&[u8]> =
            all.iter().flat_map(|it| &it.items).map(|(_, item)| &**item).collect();
        let items: Vec<&[u8]> = items.into_iter().collect();
        let parts = items.chunks(SHOWN_MAX).map(|it| self.run(channel, it, TOGETHER_MAX));
        let Ok(shown) = try_join_all(parts).await else { return };
        let shown: BTreeMap<_, _> =
            items.iter().copied().zip(shown.into_iter().flatten()).collect();
        let publication = |(offset, item): &Item| {
            let data = shown[&**item].clone();
            Publication::new(*offset, data)
        };
        let results: Vec<Vec<_>> =
            all.iter().map(|it| it.items.iter().map(publication).collect()).collect();
        for (waiting, publications) in all.into_iter().zip(results) {
            // The receiver may have gone.
            waiting.sender.send(publications).ok();
        }
    }

    async fn run(
        &self,
        channel: &ChannelType,
        items: &[&[u8]],
        timeout: Duration,
    ) -> Result<Vec<Box<RawValue>>, Problem> {
        let deadline = Instant::now() + timeout;
        let (caller, key, trace) = (Caller::Operator, None, Trace::default());
        let drive = Drive { caller, key, deadline, trace, is_counted: false };
        let shown = self.driver.run(&drive, |cx| channel.show(items, cx)).await;
        shown.inspect_err(|problem| {
            tracing::debug!(channel.name, problem.detail, "rendering channel items failed");
        })
    }
}
