//! Posts that reach the sockets of all followers.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

use boot::world;
use clap::Args;

use super::audience::SubscriberPool;
use super::publishing::{BenchPublisher, POSTS, PublishingOptions, people};
use super::target::{ServedError, Target, TargetCluster};
use crate::figure::{Figure, as_count};
use crate::import::{Account, Graph};
use crate::progress::BenchProgress;

/// Makes people who follow each other in a cluster that is started for it, opens a socket for each of them, and
/// publishes over these.
#[derive(Args, Clone, Debug)]
pub(crate) struct Feed {
    #[command(flatten)]
    target: Target,
    /// File with the follows: two numbers per line, who follow each other.
    #[arg(long, value_name = "EDGES")]
    follows: PathBuf,
    /// Maximum number of people, those with the smallest numbers.
    #[arg(long, value_name = "NUMBER", default_value_t = 1_000)]
    people_max: usize,
    /// Open-loop load: posts per second at fixed times. The default is a closed loop: publish, await the reply, repeat.
    #[arg(long, value_name = "NUMBER", value_parser = clap::value_parser!(u64).range(1..=100_000))]
    rate: Option<u64>,
    /// Measures once more afterwards, at half the rate that was reached: how quickly posts arrive when there is
    /// something left to do it with.
    #[arg(long, conflicts_with = "rate")]
    half: bool,
    /// Concurrent publishers. With `--rate` choose so many that one of them is always free.
    #[arg(long, value_name = "NUMBER", default_value_t = 16,
          value_parser = clap::value_parser!(u64).range(1..=1024))]
    in_flight: u64,
    /// Duration of the measurement.
    #[arg(long, value_name = "SECONDS", default_value_t = 15,
          value_parser = clap::value_parser!(u64).range(1..=86_400))]
    seconds: u64,
}

impl Feed {
    /// Measures.
    pub(crate) async fn run(&self, progress: &BenchProgress) -> Result<Vec<Figure>, ServedError> {
        world::raise_files();
        let graph = Graph::read(&self.follows, self.people_max)?;
        let cluster = self.target.open(progress).await?;
        let people = people(&graph, &cluster, progress).await?;
        let mut followers: BTreeMap<usize, u64> = BTreeMap::new();
        for (_, author) in &graph.follows {
            *followers.entry(*author).or_default() += 1;
        }
        // To each follower, and to the author.
        let reach = |place| 1 + followers.get(&place).copied().unwrap_or_default();
        let people: Vec<_> = (0..).map(reach).zip(people).collect();
        let publishing = PublishingOptions {
            bench: "feed",
            case: if self.half { "reached" } else { "" },
            rate: self.rate,
            in_flight: self.in_flight,
            duration: Duration::from_secs(self.seconds),
        };
        let mut figures = publish(&publishing, &cluster, &people, progress).await?;
        if self.half {
            let reached = figures.iter().find(|it| it.metric == POSTS).map_or(0.0, |it| it.value);
            let rate = Some(as_count(reached / 2.0).max(1));
            let publishing = PublishingOptions { case: "half", rate, ..publishing };
            figures.extend(publish(&publishing, &cluster, &people, progress).await?);
        }
        Ok(figures)
    }
}

/// Opens a socket for each of these people, whose audience sizes are known, and publishes.
async fn publish(
    publishing: &PublishingOptions,
    cluster: &TargetCluster,
    people: &[(u64, Account)],
    progress: &BenchProgress,
) -> Result<Vec<Figure>, ServedError> {
    let accounts: Vec<_> = people.iter().map(|(_, account)| account.clone()).collect();
    let channel = |it: &Account| format!("feed:{}", it.user);
    let audience = SubscriberPool::open(cluster, &accounts, channel, progress).await?;
    let voices = audience.voices().iter().cloned();
    let authors = people
        .iter()
        .zip(voices)
        .map(|((reach, _), voice)| BenchPublisher { voice, reach: *reach });
    let authors = authors.collect();
    publishing.measure(cluster, authors, audience, progress).await
}
