//! `roost node`: one node of a cluster.

use std::io::{self, Write};
use std::net::SocketAddr;
use std::path::PathBuf;
use std::pin::pin;
use std::sync::Arc;
use std::thread::Builder;
use std::time::Duration;

use backup::RestoreRequest;
use boot::open_files::OpenFileBudget;
use boot::secret::ClusterSecret;
use boot::world;
use clap::Args;
use client::operate::backup::absolute;
use client::operate::status::TWO_NODES;
use config::Config;
use entity::Time;
use runtime::meta::finalize_application;
use tokio::sync::{oneshot, watch};
use tokio::task::spawn_blocking;

use super::error::CommandError;
use super::lag::{self, APPLIED, hold_writes};
use super::log::{LogOutputs, QueuedOutput, log};
use super::process::{check, ignore_hangups, resolve_memory_budget, stop_signal};
use super::progress::RecoveryProgressBar;
use crate::launch::{self, Program, ServingNode, StartMode};
use gateway::Server;
use operator::waiting;

/// Starts a node. The same line starts every node of a cluster.
///
/// The first of the peers founds the cluster once all of them are there; a node that comes later
/// joins. A node that was there before goes on with its data, without waiting for others.
#[derive(Args, Clone, Debug)]
#[command(after_help = EXAMPLES)]
#[expect(clippy::struct_excessive_bools, reason = "they are flags of the command line")]
pub struct NodeArgs {
    /// Addresses of the initial nodes, the same list in the same order on all. Without it: a single-node cluster.
    #[arg(long, value_name = "HOST:PORT,...")]
    peers: Option<String>,
    /// Cluster name [default: roost]
    #[arg(long, value_name = "NAME")]
    cluster: Option<String>,
    /// File with the cluster secret that all nodes share: at least 16 random bytes.
    #[arg(long, value_name = "FILE")]
    secret_file: Option<PathBuf>,
    /// Data folder [default: roost-data]
    #[arg(long, value_name = "DIR")]
    data: Option<PathBuf>,
    /// Node name [default: the host name]
    #[arg(long, value_name = "NAME")]
    name: Option<String>,
    /// Availability zone of the node, as ZONE or REGION/ZONE: replicas of a shard are placed in different ones.
    #[arg(long, value_name = "NAME")]
    zone: Option<String>,
    /// Bind address for traffic between nodes (QUIC, UDP) [default: 0.0.0.0:7400]
    #[arg(long, value_name = "ADDRESS")]
    bind: Option<SocketAddr>,
    /// Address that other nodes use to reach this one [default: its entry in --peers]
    #[arg(long, value_name = "HOST:PORT")]
    advertise: Option<String>,
    /// Client address (HTTP, WebSocket). Port 0 lets the system choose one [default: 127.0.0.1:8080]
    #[arg(long, value_name = "ADDRESS")]
    listen: Option<SocketAddr>,
    /// TLS certificate chain for clients, as PEM file. Without it there is no TLS.
    #[arg(long, value_name = "FILE")]
    tls_cert: Option<PathBuf>,
    /// Private key of the TLS certificate, as PEM file.
    #[arg(long, value_name = "FILE")]
    tls_key: Option<PathBuf>,
    /// Number of shards of a new cluster, 1 to 256 [default: 8]
    #[arg(long, value_name = "NUMBER")]
    shards: Option<u32>,
    /// Configuration file; see config/roost.toml for all settings.
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
    /// Founds the cluster from a backup: a folder on the first peer, or `s3://bucket/prefix`. All data folders must be empty.
    #[arg(long, value_name = "TARGET")]
    restore: Option<String>,
    /// Restores the latest moment up to this one, such as 2027-01-31T12:00:00Z [default: the newest]
    #[arg(long, value_name = "TIME", requires = "restore")]
    until: Option<Time>,
    /// Also brings back the accounts and keys that were deleted after that moment.
    #[arg(long, requires = "until")]
    undo_deletions: bool,
    /// Restores without the blobs that are damaged or missing in the backup.
    #[arg(long, requires = "restore")]
    skip_lost_blobs: bool,
    /// File with the age identity of an encrypted backup. Only the first peer reads it.
    #[arg(long, value_name = "FILE", requires = "restore")]
    identity: Option<PathBuf>,
    /// For a drill: schedules, queues, functions, crawls and notifications of alerts wait for `roost resume`.
    #[arg(long, requires = "restore")]
    paused: bool,
    /// Ends when the standard input does: the parent process is gone then. Such a node has no safe defaults.
    #[arg(long, hide = true)]
    leashed: bool,
    /// How far the clock is set back at the start. Each line of the standard input has a new value.
    #[arg(long, hide = true, requires = "leashed")]
    lag_seconds: Option<u64>,
    /// Finalizes this release of the application before the node says that it serves.
    #[arg(long, hide = true, requires = "leashed")]
    finalize: Option<u16>,
    /// Accepts commands, queries and replies whose types have changed without a new version.
    #[arg(long, hide = true, requires = "leashed")]
    development: bool,
}

const EXAMPLES: &str = "\
Examples:
  roost node --secret-file secret --data /var/lib/roost
  roost node --peers a:7400,b:7400,c:7400 --cluster home --secret-file secret --data /var/lib/roost
  roost node --secret-file secret --listen 0.0.0.0:443 --tls-cert chain.pem --tls-key key.pem
  roost node --config roost.toml --restore /mnt/backup --until 2027-01-31T12:00:00Z
  ROOST_PEERS=a:7400,b:7400,c:7400 roost node --config roost.toml --listen 0.0.0.0:8080";

impl NodeArgs {
    /// Runs until Ctrl-C or SIGTERM.
    pub async fn run(self, mut program: Program) -> Result<(), CommandError> {
        let (set_lag, lag) = watch::channel(Duration::from_secs(self.lag_seconds.unwrap_or(0)));
        world::set_lag(*lag.borrow());
        (program.is_development, program.is_production) = (self.development, !self.leashed);
        let mut config = self.config(&program)?;
        check(&config, &mut program)?;
        let layers = std::mem::take(&mut program.plugins.log_layers);
        let outputs = log(&config, &launch::name(&config)?, layers)?;
        resolve_memory_budget(&mut config);
        world::raise_files();
        let OpenFileBudget { connections, .. } = OpenFileBudget::share(world::files_max());
        if config.memory_shares().connections_max > connections {
            tracing::info!(connections, "connections_max lowered to fit the limit on open files");
            config.connections_max = Some(connections);
        }
        if config.secret_file.as_os_str().is_empty() {
            return Err(CommandError::NoSecret);
        }
        let mut secret = ClusterSecret::read(&config.secret_file)?;
        if !config.second_secret_file.as_os_str().is_empty() {
            secret = secret.accepting(ClusterSecret::read(&config.second_secret_file)?);
            tracing::warn!("two secrets are accepted; remove second_secret_file to end one");
        }
        let (stop, hangups, leash) = (stop_signal()?, ignore_hangups()?, leash(&self, set_lag));
        let stop = async move {
            tokio::select! {
                () = stop => {}
                () = hangups => {}
                leash = leash => if let Err(error) = leash {
                    tracing::error!(%error, "watching the parent process failed");
                },
            }
        };
        let Self { restore, until, skip_lost_blobs, identity, paused: is_paused, .. } =
            self.clone();
        let restore = restore.map(|it| RestoreRequest {
            target: absolute(it),
            until,
            skip_lost_blobs,
            identity,
            is_paused,
            undoes_deletions: self.undo_deletions,
        });
        serve(
            config,
            secret,
            program,
            NodeStartOptions { restore, finalize: self.finalize, lag },
            outputs,
            stop,
        )
        .await
    }

    /// The configuration, with the overrides of the command line.
    pub(super) fn config(&self, program: &Program) -> Result<Config, CommandError> {
        let mut config = program.load(self.config.as_deref())?;
        let path = |it: &Option<PathBuf>| it.as_ref().map(|it| it.display().to_string());
        let flags = [
            ("peers", self.peers.clone()),
            ("cluster", self.cluster.clone()),
            ("secret_file", path(&self.secret_file)),
            ("data", path(&self.data)),
            ("name", self.name.clone()),
            ("zone", self.zone.clone()),
            ("bind", self.bind.map(|it| it.to_string())),
            ("advertise", self.advertise.clone()),
            ("listen", self.listen.map(|it| it.to_string())),
            ("tls_cert_file", path(&self.tls_cert)),
            ("tls_key_file", path(&self.tls_key)),
            ("shards", self.shards.map(|it| it.to_string())),
        ];
        for (name, value) in flags {
            if let Some(value) = value {
                config::merge(&mut config, name, &value)?;
            }
        }
        Ok(config)
    }
}

/// Resolves when standard input closes, if that is meant to stop the node.
async fn leash(node: &NodeArgs, lag: watch::Sender<Duration>) -> io::Result<()> {
    if !node.leashed {
        return std::future::pending().await;
    }
    let (sender, ended) = oneshot::channel::<()>();
    let has_lag = node.lag_seconds.is_some();
    let watch = move || {
        let lines = io::stdin().lines().map_while(Result::ok);
        for seconds in lines.filter_map(|it| it.parse().ok().filter(|_| has_lag)) {
            lag::apply(Duration::from_secs(seconds));
            lag.send_replace(Duration::from_secs(seconds));
            if writeln!(io::stdout(), "{APPLIED}").is_err() {
                break;
            }
        }
        drop(sender);
    };
    // A dedicated thread, so that the process does not wait for it when it exits for another reason.
    Builder::new().name("leash".to_owned()).spawn(watch)?;
    // The sender is only ever dropped.
    ended.await.or(Ok(()))
}

/// The parts of the command line that concern only this start.
struct NodeStartOptions {
    restore: Option<RestoreRequest>,
    finalize: Option<u16>,
    lag: watch::Receiver<Duration>,
}

/// Starts a node and serves until `stop` resolves.
async fn serve(
    config: Config,
    secret: ClusterSecret,
    program: Program,
    NodeStartOptions { restore, finalize, lag }: NodeStartOptions,
    outputs: LogOutputs,
    stop: impl Future<Output = ()>,
) -> Result<(), CommandError> {
    // Bind first: another process may have the port already.
    let server = Server::bind(&config)?;
    let (address, certificates) = (server.address()?, server.certificates());
    let (why, waits) = watch::channel("the node is starting".to_owned());
    let (pages, shown) = watch::channel(waiting(waits).into());
    let mut serve = pin!(server.run(shown, stop));
    let config = Arc::new(config);
    let launched = Arc::clone(&config);
    let starting = spawn_blocking(move || {
        let progress = RecoveryProgressBar::default();
        let waits = |what: &str| {
            if !progress.show(what) {
                progress.suspend(|| tracing::warn!(what, "not serving yet"));
            }
            why.send_replace(what.to_owned());
        };
        let begin = StartMode { restore: restore.as_ref(), waits: &waits };
        ServingNode::start(&launched, &secret, program, begin)
    });
    let serving = tokio::select! {
        started = starting => started.map_err(io::Error::other)??,
        // No request has been answered yet that could be lost.
        () = &mut serve => {
            drop(outputs);
            std::process::exit(0)
        }
    };
    serving.metrics().add(outputs.dropped.clone());
    certificates.set(serving.certificates());
    drop(pages.send_replace(hold_writes(serving.router(), lag)));
    let greet = async {
        serving.ready().await;
        if let Some(release) = finalize {
            finalize_application(serving.client().router(), release).await?;
        }
        greet(&outputs.stdout, &config, &serving, address);
        std::future::pending::<Result<(), String>>().await
    };
    let ended = tokio::select! {
        () = serve => Ok(()),
        failed = greet => failed,
    };
    serving.flush().await;
    spawn_blocking(move || serving.stop()).await.map_err(io::Error::other)?;
    ended.map_err(CommandError::Finalize)
}

fn greet(to: &QueuedOutput, config: &Config, serving: &ServingNode, address: SocketAddr) {
    let (cluster, number) = (&config.cluster, serving.number().0);
    let scheme = if config.tls_cert_file.as_os_str().is_empty() { "http" } else { "https" };
    let name = config::program::name();
    let mut lines = vec![format!(
        "{name} serves {scheme}://{address} as node {number} of the cluster {cluster}"
    )];
    if let Err(paused) = serving.client().router().metadata().check_not_paused() {
        lines.push(paused.detail);
    }
    if serving.founders() == 2 {
        lines.push(TWO_NODES.to_owned());
    }
    to.push(lines.join("\n") + "\n");
}
