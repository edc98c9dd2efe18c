//! Sockets that follow channels, spread over all nodes.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use futures::future::join_all;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

use super::reader::{ChannelSubscriber, NodeUrls, PublishHandle, ReceivedPosts};
use super::target::{ServedError, TargetCluster};
use crate::import::Account;
use crate::progress::BenchProgress;

/// How many are opened at the same time, on one node.
const OPENING: usize = 64;

/// How long deliveries may take that are under way in the end.
const REST_MAX: Duration = Duration::from_mins(1);

/// Poll interval for whether all posts have arrived.
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// Sockets that follow channels.
pub(super) struct SubscriberPool {
    readers: JoinSet<ReceivedPosts>,
    received: Arc<AtomicU64>,
    voices: Vec<PublishHandle>,
}

impl SubscriberPool {
    /// Opens a socket for each of these people, that follows a channel.
    pub(super) async fn open(
        cluster: &TargetCluster,
        people: &[Account],
        channel: impl Fn(&Account) -> String,
        progress: &BenchProgress,
    ) -> Result<Self, ServedError> {
        let urls: Vec<_> = cluster.map.urls.values().cloned().collect();
        Self::open_at(&urls, None, people, channel, progress).await
    }

    /// Opens the sockets on the nodes at `urls`. With `resume_at`, one that ends resumes on one of those nodes.
    pub(super) async fn open_at(
        urls: &[String],
        resume_at: Option<&NodeUrls>,
        people: &[Account],
        channel: impl Fn(&Account) -> String,
        progress: &BenchProgress,
    ) -> Result<Self, ServedError> {
        progress.begin_items("opening sockets", people.len() as u64);
        let (received, voices) = (Arc::default(), Vec::new());
        let mut audience = Self { readers: JoinSet::new(), received, voices };
        for (some, url) in people.chunks(OPENING).zip(urls.iter().cycle()) {
            let opening =
                some.iter().map(|it| {
                    let channel = channel(it);
                    async move {
                        ChannelSubscriber::open(url, &it.token, channel, resume_at.cloned()).await
                    }
                });
            for reader in join_all(opening).await {
                let reader = reader.map_err(ServedError::Other)?;
                let (voice, said) = PublishHandle::new();
                audience.voices.push(voice);
                audience.readers.spawn(reader.read(Arc::clone(&audience.received), said));
                progress.advance();
            }
        }
        Ok(audience)
    }

    /// How much has come.
    pub(super) fn received(&self) -> u64 {
        self.received.load(Ordering::Relaxed)
    }

    /// Waits until so much has come, for a minute at most.
    pub(super) async fn wait_for(&self, count: u64) {
        let deadline = Instant::now() + REST_MAX;
        while self.received() < count && Instant::now() < deadline {
            sleep(POLL_INTERVAL).await;
        }
    }

    /// Publishes on the socket of each, in their order.
    pub(super) fn voices(&self) -> &[PublishHandle] {
        &self.voices
    }

    /// Closes all sockets, once every other `PublishHandle` is dropped; returns what each has received.
    pub(super) async fn leave(self) -> Vec<ReceivedPosts> {
        drop(self.voices);
        self.readers.join_all().await
    }
}
