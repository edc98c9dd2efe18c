//! Throughput during a backup and during the join of a node, in turn with the throughput without either.

use std::time::Duration;

use clap::Args;
use client::api::ApiClient;
use tokio::sync::watch;

use super::failover::NodeEndpoints;
use super::files::parts;
use super::operator::{BenchOperatorClient, ServedError};
use super::phases::PhasedWriters;
use super::restart::fill;
use super::spawned::stop;
use super::target::{TargetOptions, register};
use super::tus;
use crate::figure::BenchFigure;
use crate::progress::BenchProgress;
use crate::scratch::BenchFolder;

/// Stores rows and a file. Then, in each round, makes a full backup and has a new node join, while clients write as fast as
/// they are answered.
#[derive(Args, Clone, Debug)]
pub(crate) struct BackupBench {
    #[command(flatten)]
    target: TargetOptions,
    /// Rows written before the measurement, in MiB.
    #[arg(long, value_name = "MIB", default_value_t = 128,
          value_parser = clap::value_parser!(u64).range(1..=65_536))]
    rows: u64,
    /// Size of the file that is uploaded before the measurement, in MiB.
    #[arg(long, value_name = "MIB", default_value_t = 256,
          value_parser = clap::value_parser!(u64).range(1..=1_024))]
    blobs: u64,
    /// Concurrent clients, each with one command in flight.
    #[arg(long, value_name = "NUMBER", default_value_t = 64,
          value_parser = clap::value_parser!(u16).range(1..=8192))]
    in_flight: u16,
    /// Number of backups, and of joins.
    #[arg(long, value_name = "NUMBER", default_value_t = 3,
          value_parser = clap::value_parser!(u8).range(1..=100))]
    rounds: u8,
    /// Duration of the measurement before each backup and each join, to compare with.
    #[arg(long, value_name = "SECONDS", default_value_t = 5,
          value_parser = clap::value_parser!(u64).range(1..=3_600))]
    seconds: u64,
}

impl BackupBench {
    pub(crate) async fn run(
        &self,
        progress: &BenchProgress,
    ) -> Result<Vec<BenchFigure>, ServedError> {
        // As many groups as four nodes have. Else shards would migrate after each join and removal, far into the next round.
        let target = self.target.with_variable("ROOST_SETTINGS", "shards.groups=4");
        let (cluster, mut spawned) = target.spawn("nodes are added to it", progress).await?;
        let (url, token) = (&spawned.urls()[0], &cluster.token);
        let nodes = NodeEndpoints { token: token.clone(), urls: watch::channel(spawned.urls()).1 };
        fill(&nodes, self.rows << 20, progress).await?;
        progress.begin("uploading a file");
        let owner = register(&ApiClient::new(url)?, &cluster).await?;
        let uploaded = tus::upload(url, &owner, self.blobs << 20, parts(self.blobs)).await;
        uploaded.map_err(|error| ServedError::Other(error.to_string()))?;

        let (operator, calm) =
            (BenchOperatorClient::new(url, token)?, Duration::from_secs(self.seconds));
        let mut phases = PhasedWriters::start(&cluster, None, self.in_flight, progress).await;
        for round in 1..=self.rounds {
            progress.within(format!("round {round} of {}: ", self.rounds));
            let (target, name) = (BenchFolder::new()?, format!("new{round}"));
            phases.calm(calm).await;
            phases.during("backup", operator.back_up(target.path())).await?;
            phases.calm(calm).await;
            let join = async {
                let (process, url) = spawned.join(&name).await?;
                BenchOperatorClient::new(&url, token)?.rebalanced(&name).await?;
                Ok(process)
            };
            let process = phases.during("join", join).await?;
            progress.begin("removing the new node");
            operator.drain(&name).await?;
            stop(process).await?;
            operator.remove(&name).await?;
        }
        Ok(phases.figures("backup").await)
    }
}
