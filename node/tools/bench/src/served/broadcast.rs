//! One publication that reaches many sockets.

use std::time::Duration;

use boot::world;
use clap::{Args, ValueEnum};

use super::audience::SubscriberPool;
use super::publishing::{BenchPublisher, PublishingOptions, people};
use super::target::{ServedError, Target, TargetCluster};
use crate::figure::Figure;
use crate::import::{Account, Graph};
use crate::progress::BenchProgress;

/// Concurrent publishers, each sending one post after the other: enough to publish posts when they
/// are due.
const BROADCAST_IN_FLIGHT: u64 = 16;

/// Opens sockets on all nodes that get whatever one author publishes, and publishes at fixed times.
#[derive(Args, Clone, Debug)]
pub(crate) struct Broadcast {
    #[command(flatten)]
    target: Target,
    /// Number of WebSocket connections, spread over all nodes.
    #[arg(long, value_name = "NUMBER", default_value_t = 1_000,
          value_parser = clap::value_parser!(u16).range(1..=15_000))]
    subscribers: u16,
    /// Channels that they subscribe to.
    #[arg(long, value_enum, default_value = "channel")]
    by: By,
    /// Posts per second.
    #[arg(long, value_name = "NUMBER", default_value_t = 20,
          value_parser = clap::value_parser!(u64).range(1..=10_000))]
    rate: u64,
    /// Duration of the measurement.
    #[arg(long, value_name = "SECONDS", default_value_t = 15,
          value_parser = clap::value_parser!(u64).range(1..=86_400))]
    seconds: u64,
}

/// Where sockets listen.
#[derive(Clone, Copy, Debug, Eq, PartialEq, ValueEnum)]
pub(super) enum By {
    /// All to one channel: the author's posts.
    Channel,
    /// Each to a channel of its own: the feed of a follower of the author.
    Followers,
}

impl By {
    /// Registers an author and `count` subscribers.
    pub(super) async fn people(
        self,
        count: u16,
        cluster: &TargetCluster,
        progress: &BenchProgress,
    ) -> Result<(Account, Vec<Account>), ServedError> {
        // The first one is the author.
        let follows = match self {
            Self::Channel => Vec::new(),
            Self::Followers => (1..=usize::from(count)).map(|it| (it, 0)).collect(),
        };
        let graph = Graph { people: (0..=u64::from(count)).collect(), follows };
        let mut people = people(&graph, cluster, progress).await?;
        Ok((people.remove(0), people))
    }

    /// The channel on which a subscriber gets the posts of the author.
    pub(super) fn channel(self, author: &Account, subscriber: &Account) -> String {
        match self {
            Self::Channel => format!("posts:{}", author.user),
            Self::Followers => format!("feed:{}", subscriber.user),
        }
    }
}

impl Broadcast {
    /// Measures.
    pub(crate) async fn run(&self, progress: &BenchProgress) -> Result<Vec<Figure>, ServedError> {
        world::raise_files();
        let cluster = self.target.open(progress).await?;
        let (author, people) = self.by.people(self.subscribers, &cluster, progress).await?;
        let feed = |of: &Account| By::Followers.channel(&author, of);
        let channel = |of: &Account| self.by.channel(&author, of);
        let alone =
            SubscriberPool::open(&cluster, std::slice::from_ref(&author), feed, progress).await?;
        let voice = alone.voices()[0].clone();
        let audience = SubscriberPool::open(&cluster, &people, channel, progress).await?;
        let publishing = PublishingOptions {
            bench: "broadcast",
            case: "",
            rate: Some(self.rate),
            in_flight: BROADCAST_IN_FLIGHT,
            duration: Duration::from_secs(self.seconds),
        };
        let authors = vec![BenchPublisher { voice, reach: self.subscribers.into() }];
        publishing.measure(&cluster, authors, audience, progress).await
    }
}
