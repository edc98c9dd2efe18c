//! Nodes restart in turn while sockets follow a channel: lost and repeated posts, and how soon the sockets resume.

use std::collections::BTreeSet;
use std::time::Duration;

use axum::http::Method;
use boot::world;
use clap::Args;
use client::api::{ApiCall, ApiClient};
use rustix::process::Signal;
use serde_json::json;
use tokio::sync::watch;
use tokio::time::Instant;

use super::load::{Latencies, SendSchedule};
use super::operator::{ReportedShardMap, ServedError, SettleCondition};
use super::realtime::{BroadcastAudience, SubscriberPool};
use super::spawned::SpawnedCluster;
use super::subscriber::ReceivedPosts;
use super::target::TargetOptions;
use crate::figure::{BenchFigure, as_float};
use crate::progress::BenchProgress;

/// How long posts are published before each restart, and after the last one.
const CALM: Duration = Duration::from_secs(2);

/// Restarts one node after the other while an author publishes. All sockets begin on the node that restarts first, and
/// resume from their positions on any node.
#[derive(Args, Clone, Debug)]
pub(crate) struct RollingBench {
    #[command(flatten)]
    target: TargetOptions,
    /// Number of WebSocket connections, each with an account of its own.
    #[arg(long, value_name = "NUMBER", default_value_t = 2_000,
          value_parser = clap::value_parser!(u16).range(1..=15_000))]
    sockets: u16,
    /// Channels that they subscribe to.
    #[arg(long, value_enum, default_value = "channel")]
    by: BroadcastAudience,
    /// Posts per second.
    #[arg(long, value_name = "NUMBER", default_value_t = 5,
          value_parser = clap::value_parser!(u64).range(1..=100))]
    rate: u64,
    /// Number of restarts.
    #[arg(long, value_name = "NUMBER", default_value_t = 3,
          value_parser = clap::value_parser!(u8).range(1..=100))]
    restarts: u8,
    /// Kills the nodes (SIGKILL) instead of stopping them (SIGTERM).
    #[arg(long)]
    kill: bool,
}

impl RollingBench {
    pub(crate) async fn run(
        &self,
        progress: &BenchProgress,
    ) -> Result<Vec<BenchFigure>, ServedError> {
        world::raise_files();
        let (cluster, mut spawned) = self.target.spawn("its nodes are restarted", progress).await?;
        let (author, people) = self.by.people(self.sockets.into(), &cluster, progress).await?;
        let (urls, known) = watch::channel(spawned.urls());
        let channel = |of: &_| self.by.channel(&author, of);
        let first = &spawned.urls()[..1];
        let audience =
            SubscriberPool::open_at(first, Some(&known), &people, channel, progress).await?;
        let pace = SendSchedule::until_stopped(Some(self.rate), Duration::ZERO);
        let restart = async {
            let signals = self.restart(&mut spawned, &cluster.token, &urls, progress).await;
            pace.stop();
            signals
        };
        let (signals, posts) = tokio::try_join!(restart, publish(&author.token, &known, &pace))?;
        progress.begin("waiting until everything has arrived");
        audience.wait_for(posts * u64::from(self.sockets)).await;
        Ok(figures(&signals, posts, &audience.leave().await))
    }

    /// Restarts the nodes, each when all shards serve again. Returns when each got its signal.
    async fn restart(
        &self,
        spawned: &mut SpawnedCluster,
        token: &str,
        urls: &watch::Sender<Vec<String>>,
        progress: &BenchProgress,
    ) -> Result<Vec<Instant>, ServedError> {
        let mut signals = Vec::new();
        for name in spawned.names().iter().cycle().take(self.restarts.into()) {
            progress.sleep("publishing", CALM).await;
            progress.begin(format!("restarting {name}"));
            signals.push(Instant::now());
            spawned.end(name, if self.kill { Signal::KILL } else { Signal::TERM })?;
            urls.send_replace(spawned.urls());
            spawned.wait_for_all().await?;
            urls.send_replace(spawned.urls());
            ReportedShardMap::settled(&spawned.urls(), token, SettleCondition::AtRest).await?;
        }
        progress.sleep("publishing", CALM).await;
        Ok(signals)
    }
}

/// Publishes numbered posts, each until it is acknowledged. Returns how many.
async fn publish(
    token: &str,
    urls: &watch::Receiver<Vec<String>>,
    pace: &SendSchedule,
) -> Result<u64, ServedError> {
    let mut number = 0;
    while pace.due().await.is_some() {
        let api = ApiClient::any(&urls.borrow())?;
        let (path, token) = ("/v2/posts".to_owned(), Some(token.to_owned()));
        let (key, body) = (number.to_string(), Some(json!({ "body": number.to_string() })));
        api.send(&ApiCall { method: Method::POST, path, token, key, body }).await?;
        number += 1;
    }
    Ok(number)
}

fn figures(signals: &[Instant], posts: u64, all: &[ReceivedPosts]) -> Vec<BenchFigure> {
    let (mut lost, mut duplicates, mut took) = (0, 0, Latencies::default());
    for received in all {
        let distinct = received.posts.iter().map(|it| it.0).collect::<BTreeSet<_>>().len() as u64;
        lost += posts.saturating_sub(distinct);
        duplicates += received.duplicates + received.posts.len() as u64 - distinct;
        for away in &received.away {
            let cause = signals.iter().rfind(|it| **it <= away.start);
            took.push(away.end - *cause.unwrap_or(&away.start));
        }
    }
    let (resumed, took) = (took.len(), took.sorted());
    let count = |metric, value| BenchFigure::new("rolling", metric, as_float(value), "1");
    vec![
        count("deliveries", all.iter().map(|it| it.posts.len() as u64).sum()),
        count("lost", lost),
        count("duplicates", duplicates),
        count("errors", all.iter().filter(|it| it.is_broken).count() as u64),
        count("resumed", resumed),
        BenchFigure::new("rolling", "resumed_p50_ms", took.ms(500), "ms"),
        BenchFigure::new("rolling", "resumed_max_ms", took.ms(1_000), "ms"),
    ]
}
