//! Rendering of stream items into publications.
//!
//! A post comes to many channels at the same moment. What they show is found out together, and once for each
//! item: most of what that costs is asking, however much is asked at once.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use bytes::Bytes;
use cluster::request::Trace;
use entity::channel::{READERS_MAX, SHOWN_MAX, View};
use entity::{Caller, ChannelType, Id, Offset, Problem};
use futures::future::try_join_all;
use gateway::driver::{Driver, RequestScope};
use serde_json::value::RawValue;
use tasks::Shared;
use tokio::sync::oneshot;
use tokio::task::yield_now;
use tokio::time::{Instant, sleep};

use super::outbox::ChannelPush;
use super::publication::Publication;
use super::topic::Topic;

/// How long items may take to be shown.
const SHOW_MAX: Duration = Duration::from_secs(5);

/// How long items of several channels may take that are shown together: one that cannot be shown now would hold up
/// the others.
const TOGETHER_MAX: Duration = Duration::from_secs(1);

/// Pause before items that could not be shown are tried again.
const SHOW_PAUSE: Duration = Duration::from_millis(100);

/// An encoded item and its position.
pub(super) type Item = (Offset, Bytes);

/// Shows items.
#[derive(Debug)]
pub(super) struct PublicationRenderer {
    driver: Driver,
    /// By the kind of their channel.
    waiting: Shared<BTreeMap<&'static str, Vec<PendingRender>>>,
}

/// Items of one channel that are to be shown together with those of others.
struct PendingRender {
    items: Vec<Item>,
    sender: oneshot::Sender<Vec<Publication>>,
}

impl PublicationRenderer {
    pub(super) fn new(driver: Driver) -> Self {
        Self { driver, waiting: Shared::default() }
    }

    /// Shows live items, and hands them to the members of a topic. `owner` is the reader of an owned channel. None if the
    /// topic ends first.
    pub(super) async fn publish(
        &self,
        topic: &Topic,
        channel: &ChannelType,
        owner: Option<Id>,
        items: &[Item],
    ) -> Option<()> {
        let common = match self.show_together(channel, items).await {
            Some(shown) => shown,
            None => retry(topic, || self.show(channel, items, None)).await?,
        };
        let (last_member, mut readers) = topic.reserve(items.last()?.0);
        readers.extend(owner);
        let mut own = retry(topic, || self.show_differing(channel, items, &readers)).await?;
        let pushes = |shown: Vec<Publication>| -> Vec<ChannelPush> {
            shown.into_iter().map(|it| ChannelPush::Item(it.line(&topic.name).into())).collect()
        };
        let common = pushes(owner.and_then(|it| own.remove(&it)).unwrap_or(common));
        let own = own.into_iter().map(|(reader, shown)| (reader, pushes(shown))).collect();
        topic.publish_reserved(last_member, &common, &own);
        Some(())
    }

    /// Shows items of one channel, for an account or for everybody.
    pub(super) async fn show(
        &self,
        channel: &ChannelType,
        items: &[Item],
        reader: Option<Id>,
    ) -> Result<Vec<Publication>, Problem> {
        let encoded: Vec<&[u8]> = items.iter().map(|(_, item)| &**item).collect();
        let shown = self.run(channel, &encoded, reader, SHOW_MAX).await?;
        let offsets = items.iter().map(|(offset, _)| *offset);
        Ok(offsets.zip(shown).map(|(offset, data)| Publication::new(offset, data)).collect())
    }

    /// Shows items of one channel, and with them what has come to others of its kind. None if something of it all
    /// cannot be shown now.
    async fn show_together(
        &self,
        channel: &ChannelType,
        items: &[Item],
    ) -> Option<Vec<Publication>> {
        let (sender, shown) = oneshot::channel();
        let waiting = PendingRender { items: items.to_vec(), sender };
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

    /// Shows live items for each of the readers who do not get what everybody gets.
    async fn show_differing(
        &self,
        channel: &ChannelType,
        items: &[Item],
        readers: &[Id],
    ) -> Result<BTreeMap<Id, Vec<Publication>>, Problem> {
        let encoded: Vec<&[u8]> = items.iter().map(|(_, item)| &**item).collect();
        let (drive, mut shown) = (drive(Caller::Anyone, SHOW_MAX), BTreeMap::new());
        for readers in readers.chunks(READERS_MAX).filter(|_| !probe::mutant!(LiveItemsUnchecked)) {
            let differing =
                self.driver.run(&drive, |cx| channel.differing(&encoded, readers, cx)).await?;
            let each = differing.iter().map(|it| self.show(channel, items, Some(*it)));
            let each = try_join_all(each).await?;
            shown.extend(differing.into_iter().zip(each));
        }
        Ok(shown)
    }

    async fn show_all(&self, channel: &ChannelType, all: Vec<PendingRender>) {
        let items: BTreeSet<&[u8]> =
            all.iter().flat_map(|it| &it.items).map(|(_, item)| &**item).collect();
        let items: Vec<&[u8]> = items.into_iter().collect();
        let parts = items.chunks(SHOWN_MAX).map(|it| self.run(channel, it, None, TOGETHER_MAX));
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
        reader: Option<Id>,
        timeout: Duration,
    ) -> Result<Vec<Box<RawValue>>, Problem> {
        let caller = match channel.view {
            View::Shared => Caller::Operator,
            View::PerReader => reader.map_or(Caller::Anyone, Caller::Account),
        };
        let drive = drive(caller, timeout);
        let shown = self.driver.run(&drive, |cx| channel.show(items, cx)).await;
        shown.inspect_err(|problem| {
            tracing::debug!(channel.name, problem.detail, "rendering channel items failed");
        })
    }
}

/// Tries until it succeeds. None if the topic ends first, which it does when items cannot be shown for long.
async fn retry<T, F>(topic: &Topic, attempt: impl Fn() -> F) -> Option<T>
where
    F: Future<Output = Result<T, Problem>>,
{
    let begun = Instant::now();
    loop {
        if let Ok(done) = attempt().await {
            return Some(done);
        }
        if begun.elapsed() > SHOW_MAX {
            topic.silence();
        }
        if topic.end() {
            return None;
        }
        sleep(SHOW_PAUSE).await;
    }
}

fn drive(caller: Caller, timeout: Duration) -> RequestScope {
    let (deadline, trace) = (Instant::now() + timeout, Trace::default());
    RequestScope { caller, key: None, deadline, trace, is_counted: false }
}
