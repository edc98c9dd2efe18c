//! Shards are split while clients write at a fixed rate: failed requests, and how long a request waits.

use std::time::Duration;

use clap::Args;

use super::operator::BenchOperatorClient;
use super::phases::PhasedWriters;
use super::target::{ServedError, Target};
use crate::figure::Figure;
use crate::progress::BenchProgress;

/// Concurrent clients: enough that a shard that pauses does not hold up the writes to the others.
const SPLIT_IN_FLIGHT: u16 = 512;

/// Splits each shard once. Clients keep writing to all nodes, and retry nothing.
#[derive(Args, Clone, Debug)]
pub(crate) struct Split {
    #[command(flatten)]
    target: Target,
    /// Requests per second, at fixed times.
    #[arg(long, value_name = "NUMBER", default_value_t = 2_000,
          value_parser = clap::value_parser!(u64).range(1..=100_000))]
    rate: u64,
    /// Duration of the measurement before each split, to compare with.
    #[arg(long, value_name = "SECONDS", default_value_t = 3,
          value_parser = clap::value_parser!(u64).range(1..=3_600))]
    seconds: u64,
}

impl Split {
    /// Measures.
    pub(crate) async fn run(&self, progress: &BenchProgress) -> Result<Vec<Figure>, ServedError> {
        let (cluster, _spawned) = self.target.spawn("its shards are split", progress).await?;
        let mut phases =
            PhasedWriters::start(&cluster, Some(self.rate), SPLIT_IN_FLIGHT, progress).await;
        let nodes = cluster.map.names.values().zip(cluster.map.urls.values());
        for (shard, (name, url)) in cluster.map.leaders.keys().zip(nodes.cycle()) {
            progress.within(format!("shard {}: ", shard.0));
            phases.calm(Duration::from_secs(self.seconds)).await;
            let operator = BenchOperatorClient::new(url, &cluster.token)?;
            phases.during("split", operator.split(*shard)).await?;
            // The new shard joins a shared group, which must not count as calm.
            phases.during("migration", operator.rebalanced(name)).await?;
        }
        Ok(phases.figures("split").await)
    }
}
