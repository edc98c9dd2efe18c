//! The cost of idle WebSocket connections.

use std::time::Duration;

use boot::world::{self, TimeUsage};
use clap::Args;
use tokio::task::JoinSet;
use tokio::time::Instant;
use tokio_rustls::TlsConnector;

use super::connection::{MultiplexedSocket, ProbeOutcome, ProbeWrite};
use super::load::Latencies;
use super::operator::ServedError;
use super::spawned::SpawnedCluster;
use super::target::{TargetCluster, TargetOptions};
use super::wire::trust;
use crate::figure::{BenchFigure, as_float};
use crate::progress::BenchProgress;

/// Sockets that are opened concurrently.
const OPENING: u64 = 64;

/// Idle time before the memory of the nodes is read.
const REST: Duration = Duration::from_secs(3);

/// Measures idle WebSocket connections.
#[derive(Args, Clone, Debug)]
pub(crate) struct SocketsBench {
    #[command(flatten)]
    target: TargetOptions,
    /// Number of connections, spread over all nodes. This process needs as many open files, each node its share.
    #[arg(long, value_name = "NUMBER", default_value_t = 6_000,
          value_parser = clap::value_parser!(u64).range(1..=60_000))]
    count: u64,
    /// Uses TLS, with the certificate of the cluster that is started.
    #[arg(long, requires = "spawn")]
    tls: bool,
    /// Duration of the measurement. Nodes ping every 25 seconds.
    #[arg(long, value_name = "SECONDS", default_value_t = 40,
          value_parser = clap::value_parser!(u64).range(0..=86_400))]
    seconds: u64,
}

/// The result of opening the sockets.
#[derive(Default)]
struct OpenedSockets {
    sockets: Vec<MultiplexedSocket>,
    took: Latencies,
    errors: u64,
}

impl SocketsBench {
    /// Opens the sockets, waits, and sends a write on each.
    pub(crate) async fn run(
        &self,
        progress: &BenchProgress,
    ) -> Result<Vec<BenchFigure>, ServedError> {
        world::raise_files();
        let cluster = self.target.open(progress).await?;
        progress.sleep("letting nodes rest", REST).await;
        let (used, resident) = (
            || cluster.spawned.as_ref().map(SpawnedCluster::used),
            || cluster.spawned.as_ref().map(SpawnedCluster::resident_bytes),
        );
        let tls = cluster.spawned.as_ref().filter(|_| self.tls);
        let tls = tls.map(|it| trust(&it.certificate())).transpose()?;
        let (began, before, bytes_before) = (TimeUsage::now(), used(), resident());
        progress.begin_items("opening sockets", self.count);
        let OpenedSockets { sockets, took, errors } =
            self.open(&cluster, tls.as_ref(), progress).await;
        let lasted = TimeUsage::now().since(began).wall;
        let spent = before.zip(used()).map(|(before, after)| after.since(before).cpu);
        progress.sleep("letting nodes rest", REST).await;
        let bytes = bytes_before.zip(resident());
        progress.sleep("saying nothing", Duration::from_secs(self.seconds)).await;
        let count = sockets.len() as u64;
        let lost = lost(sockets, progress).await;
        let took = took.sorted();
        let figure = |metric, value, unit| BenchFigure {
            case: format!("{count}{}", if self.tls { " tls" } else { "" }),
            ..BenchFigure::new("sockets", metric, value, unit)
        };
        let mut figures = vec![
            figure("rate", as_float(count) / lasted.as_secs_f64(), "1/s"),
            figure("p50_ms", took.ms(500), "ms"),
            figure("p99_ms", took.ms(990), "ms"),
            figure("errors", as_float(errors), "1"),
            figure("lost", as_float(lost), "1"),
        ];
        if let Some((before, after)) = bytes {
            let each = as_float(after.saturating_sub(before)) / as_float(count.max(1));
            figures.push(figure("bytes_per_socket", each, "B"));
        }
        if let Some(cpu) = spent {
            let each = cpu.as_secs_f64() * 1e6 / as_float(count.max(1));
            figures.push(figure("cpu_us_per_op", each, "us"));
        }
        Ok(figures)
    }

    async fn open(
        &self,
        cluster: &TargetCluster,
        tls: Option<&TlsConnector>,
        progress: &BenchProgress,
    ) -> OpenedSockets {
        let mut urls = cluster.map.urls.values().cycle();
        let mut left = self.count;
        let (mut opening, mut all) = (JoinSet::new(), OpenedSockets::default());
        loop {
            while left > 0 && (opening.len() as u64) < OPENING {
                let Some(url) = urls.next().cloned() else { return all };
                let (token, tls) = (cluster.token.clone(), tls.cloned());
                left -= 1;
                opening.spawn(async move {
                    let began = Instant::now();
                    (MultiplexedSocket::open(&url, &token, tls.as_ref()).await, began.elapsed())
                });
            }
            let opened = opening.join_next().await;
            progress.advance();
            match opened {
                Some(Ok((Ok(socket), took))) => {
                    all.took.push(took);
                    all.sockets.push(socket);
                }
                Some(Ok((Err(error), _))) => {
                    tracing::warn!(error, "connecting failed");
                    all.errors += 1;
                }
                Some(Err(error)) => {
                    tracing::warn!(%error, "connecting failed");
                    all.errors += 1;
                }
                None => return all,
            }
        }
    }
}

/// Counts the sockets on which a write fails.
async fn lost(sockets: Vec<MultiplexedSocket>, progress: &BenchProgress) -> u64 {
    progress.begin_items("writing through each socket", sockets.len() as u64);
    let mut lost = 0;
    for (probe, socket) in (0..).zip(sockets) {
        let write = ProbeWrite { probe, value: "".into(), key: String::new() };
        if !matches!(socket.write(&write).await, ProbeOutcome::Done(_)) {
            lost += 1;
        }
        progress.advance();
    }
    lost
}
