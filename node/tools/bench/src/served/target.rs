//! Target cluster of a benchmark: a running one, or a temporary one.

use std::path::{Path, PathBuf};

use axum::http::Method;
use boot::world;
use clap::Args;
use client::api::{ApiCall, ApiClient};
use client::operate::options::OperatorCredentials;
use serde_json::json;

use super::connection::{BaselineProcesses, start_etcd};
use super::operator::{ReportedShardMap, ServedError, SettleCondition};
use super::program::roost;
use super::restate::start_restate;
use super::spawned::SpawnedCluster;
use crate::figure::BenchFigure;
use crate::progress::BenchProgress;

/// Which cluster is measured.
#[derive(Args, Clone, Debug)]
pub(super) struct TargetOptions {
    /// Addresses of the nodes of a running cluster, in any order.
    #[arg(
        long,
        value_name = "URL,...",
        value_delimiter = ',',
        value_parser = plain_address,
        conflicts_with = "spawn",
        default_value = "http://127.0.0.1:8080"
    )]
    to: Vec<String>,
    #[command(flatten)]
    proof: OperatorCredentials,
    /// Starts a temporary cluster of this many nodes on this machine, 1 to 9.
    #[arg(long, value_name = "NUMBER", value_parser = clap::value_parser!(u16).range(1..=9))]
    spawn: Option<u16>,
    /// Number of shards of the temporary cluster, 1 to 256.
    #[arg(long, value_name = "NUMBER", default_value_t = 8, requires = "spawn",
          value_parser = clap::value_parser!(u32).range(1..=256))]
    shards: u32,
    /// The roost program that the temporary cluster runs, to compare builds. `durable`, `feed`, `chat` and `broadcast`
    /// take several, and measure them in turn [default: the one beside this program]
    #[arg(long, value_name = "FILE", requires = "spawn")]
    program: Vec<PathBuf>,
    /// Environment variables of the temporary cluster.
    #[arg(skip)]
    variables: Vec<(&'static str, &'static str)>,
}

/// A cluster that is ready for a benchmark.
pub(super) struct TargetCluster {
    /// The processes, if they were started for this.
    pub(super) spawned: Option<SpawnedCluster>,
    /// The operator's token.
    pub(super) token: String,
    /// The leader of each shard.
    pub(super) map: ReportedShardMap,
}

impl TargetOptions {
    /// Adds an environment variable for the temporary cluster.
    pub(super) fn with_variable(&self, name: &'static str, value: &'static str) -> Self {
        let mut target = self.clone();
        target.variables.push((name, value));
        target
    }

    /// Measures each program in turn. If there are several, the name of each case ends with its program.
    pub(super) async fn each_program(
        &self,
        measure: impl AsyncFn(&Self) -> Result<Vec<BenchFigure>, ServedError>,
    ) -> Result<Vec<BenchFigure>, ServedError> {
        if self.program.len() <= 1 {
            return measure(self).await;
        }
        let mut figures = Vec::new();
        for program in &self.program {
            let target = Self { program: vec![program.clone()], ..self.clone() };
            for figure in measure(&target).await? {
                let case = format!("{} {}", figure.case, program.display());
                figures.push(BenchFigure { case: case.trim_start().to_owned(), ..figure });
            }
        }
        Ok(figures)
    }

    /// Starts an etcd cluster instead, if one is to be started, and returns where it serves.
    pub(super) async fn open_etcd(
        &self,
        progress: &BenchProgress,
    ) -> Result<(Option<BaselineProcesses>, Vec<String>), ServedError> {
        let Some(count) = self.spawn else { return Ok((None, self.to.clone())) };
        progress.begin(format!("starting etcd with {}", nodes(count)));
        let members = start_etcd(count).await?;
        let urls = members.urls.clone();
        Ok((Some(members), urls))
    }

    /// Starts a cluster of Restate instead, with a partition for each shard.
    pub(super) async fn open_restate(
        &self,
        packages: &Path,
        progress: &BenchProgress,
    ) -> Result<BaselineProcesses, ServedError> {
        let missing = "name a number of nodes with --spawn: the benchmark starts Restate itself";
        let count = self.spawn.ok_or_else(|| ServedError::Other(missing.to_owned()))?;
        progress.begin(format!("starting Restate with {}", nodes(count)));
        start_restate(packages, count, self.shards).await
    }

    /// Starts a cluster for a benchmark that cannot use a running one; `why` is the reason for that.
    pub(super) async fn spawn(
        &self,
        why: &str,
        progress: &BenchProgress,
    ) -> Result<(TargetCluster, SpawnedCluster), ServedError> {
        if self.spawn.is_none() {
            return Err(ServedError::Other(format!("name a number of nodes with --spawn: {why}")));
        }
        let mut cluster = self.open(progress).await?;
        let spawned = cluster.spawned.take().expect("it was asked for");
        Ok((cluster, spawned))
    }

    /// Starts the cluster, if that was requested, and fetches its leaders.
    pub(super) async fn open(
        &self,
        progress: &BenchProgress,
    ) -> Result<TargetCluster, ServedError> {
        let spawned = match self.spawn {
            Some(count) => {
                progress.begin(format!("starting {}", nodes(count)));
                let program = match &self.program[..] {
                    [] => roost()?,
                    [program] => program.clone(),
                    _ => return Err(ServedError::Other("name only one --program".to_owned())),
                };
                Some(SpawnedCluster::start(&program, count, self.shards, &self.variables).await?)
            }
            None => None,
        };
        let (urls, proof) = match &spawned {
            Some(spawned) => (spawned.urls(), OperatorCredentials::of(spawned.secret())),
            None => (self.to.clone(), self.proof.clone()),
        };
        let token = proof.token()?.text().to_owned();
        let (until, waiting) = match &spawned {
            Some(_) => (SettleCondition::AtRest, "waiting until leaders are spread as planned"),
            None => (SettleCondition::Serving, "waiting until every shard has a leader"),
        };
        progress.begin(waiting);
        let map = ReportedShardMap::settled(&urls, &token, until).await?;
        Ok(TargetCluster { spawned, token, map })
    }
}

/// Registers an account as the operator, and returns its token.
pub(super) async fn register(
    api: &ApiClient,
    cluster: &TargetCluster,
) -> Result<String, ServedError> {
    let name = world::id().to_string();
    let body = Some(json!({ "handle": format!("b{}", &name[10..]), "password": name }));
    let (method, path, key) = (Method::POST, "/v2/operator/accounts".to_owned(), name);
    let token = Some(cluster.token.clone());
    let account = api.send(&ApiCall { method, path, token, key, body }).await?;
    let token = account["token"].as_str().map(str::to_owned);
    token.ok_or_else(|| ServedError::Other("the new account has no token".to_owned()))
}

fn plain_address(to: &str) -> Result<String, &'static str> {
    let plain = to.starts_with("http://").then(|| to.to_owned());
    plain.ok_or("load generators need an address such as http://127.0.0.1:8080")
}

/// A number of nodes as text.
fn nodes(count: u16) -> String {
    if count == 1 { "a node".to_owned() } else { format!("{count} nodes") }
}
