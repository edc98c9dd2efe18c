//! Sockets that follow channels, spread over all nodes.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use futures::future::join_all;
use import::Account;
use tokio::task::JoinSet;

use super::reader::{Reader, Received, Voice};
use super::target::{Cluster, ServedError};
use crate::progress::Progress;

/// How many are opened at the same time, on one node.
const OPENING: usize = 64;

/// Sockets that follow channels.
pub(super) struct Audience {
    readers: JoinSet<Received>,
    received: Arc<AtomicU64>,
    voices: Vec<Voice>,
}

impl Audience {
    /// Opens a socket for each of these people, that follows a channel.
    pub(super) async fn open(
        cluster: &Cluster,
        people: &[Account],
        channel: impl Fn(&Account) -> String,
        progress: &Progress,
    ) -> Result<Self, ServedError> {
        progress.begin_items("opening sockets", people.len() as u64);
        let (received, voices) = (Arc::default(), Vec::new());
        let mut audience = Self { readers: JoinSet::new(), received, voices };
        for (some, url) in people.chunks(OPENING).zip(cluster.map.urls.values().cycle()) {
            let opening = some.iter().map(|it| {
                let channel = channel(it);
                async move { Reader::open(url, &it.token, &channel).await }
            });
            for reader in join_all(opening).await {
                let reader = reader.map_err(ServedError::Other)?;
                let (voice, said) = Voice::new();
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

    /// Publishes on the socket of each, in their order.
    pub(super) fn voices(&self) -> &[Voice] {
        &self.voices
    }

    /// Closes all sockets, once every other `Voice` is dropped; returns what each has received.
    pub(super) async fn leave(self) -> Vec<Received> {
        drop(self.voices);
        self.readers.join_all().await
    }
}
