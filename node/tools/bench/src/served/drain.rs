//! Nodes are drained while clients write at a fixed rate: failed requests, and how long each shard pauses.

use std::time::Duration;

use clap::Args;

use super::operator::BenchOperatorClient;
use super::phases::PhasedWriters;
use super::target::{ServedError, Target};
use crate::figure::Figure;
use crate::progress::BenchProgress;

/// Concurrent clients: enough that a shard that pauses does not hold up the writes to the others.
const DRAIN_IN_FLIGHT: u16 = 512;

/// Drains and undrains one node after the other. Clients keep writing to all nodes, and retry nothing.
#[derive(Args, Clone, Debug)]
pub(crate) struct Drain {
    #[command(flatten)]
    target: Target,
    /// Requests per second, at fixed times.
    #[arg(long, value_name = "NUMBER", default_value_t = 5_000,
          value_parser = clap::value_parser!(u64).range(1..=100_000))]
    rate: u64,
    /// Number of drains.
    #[arg(long, value_name = "NUMBER", default_value_t = 3,
          value_parser = clap::value_parser!(u8).range(1..=100))]
    rounds: u8,
    /// Duration of the measurement before each drain, to compare with.
    #[arg(long, value_name = "SECONDS", default_value_t = 3,
          value_parser = clap::value_parser!(u64).range(1..=3_600))]
    seconds: u64,
}

impl Drain {
    /// Measures.
    pub(crate) async fn run(&self, progress: &BenchProgress) -> Result<Vec<Figure>, ServedError> {
        let (cluster, _spawned) = self.target.spawn("its nodes are drained", progress).await?;
        let mut phases =
            PhasedWriters::start(&cluster, Some(self.rate), DRAIN_IN_FLIGHT, progress).await;
        let nodes = cluster.map.names.values().zip(cluster.map.urls.values());
        for (round, (name, url)) in (1..=self.rounds).zip(nodes.cycle()) {
            progress.within(format!("round {round} of {}, {name}: ", self.rounds));
            let operator = BenchOperatorClient::new(url, &cluster.token)?;
            phases.calm(Duration::from_secs(self.seconds)).await;
            phases.during("drain", operator.drain(name)).await?;
            phases.during("undrain", operator.undrain(name)).await?;
        }
        Ok(phases.figures("drain").await)
    }
}
