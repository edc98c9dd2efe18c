//! The drive: many small files beside rclone and Syncthing, a changed byte of a large file, and pages of a large folder.

use std::fs::{self, File};
use std::io::{self, Read, Write};
use std::net::TcpListener;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use axum::http::Method;
use boot::world;
use clap::Args;
use client::access::ClusterAccess;
use client::api::{ApiCall, ApiClient};
use drive_sync::{SyncOptions, SyncedFolder};
use futures::{StreamExt, TryStreamExt, stream};
use indicatif::ProgressBar;
use serde_json::{Value, json};
use tokio::net::TcpStream;
use tokio::process::Command;
use tokio::time::{Instant, sleep};

use super::load::Latencies;
use super::operator::ServedError;
use super::program::locate;
use super::spawned::SpawnedCluster;
use super::target::{TargetCluster, TargetOptions, register};
use super::watching::DevicePair;
use crate::figure::{BenchFigure, as_float};
use crate::progress::BenchProgress;
use crate::scratch::BenchFolder;

/// Bytes of a small file.
const SMALL_BYTES: u64 = 10 << 10;

/// Small files of a folder, and files of a commit.
const GROUP: u64 = 100;

/// Poll interval for the start of rclone's server, which gets a hundred of them.
const START_PERIOD: Duration = Duration::from_millis(100);

/// Synchronizes folders as `roost sync` does.
#[derive(Args, Clone, Debug)]
pub(crate) struct DriveBench {
    #[command(flatten)]
    target: TargetOptions,
    /// Number of small files (10 KiB).
    #[arg(long, value_name = "NUMBER", default_value_t = 10_000,
          value_parser = clap::value_parser!(u64).range(1..=1_000_000))]
    small: u64,
    /// Size of the large file, in MiB.
    #[arg(long, value_name = "MIB", default_value_t = 1_024,
          value_parser = clap::value_parser!(u64).range(1..=1_048_576))]
    large: u64,
    /// Number of entries of the large folder.
    #[arg(long, value_name = "NUMBER", default_value_t = 100_000,
          value_parser = clap::value_parser!(u64).range(1..=10_000_000))]
    listed: u64,
    /// How often the small files are measured, in turns.
    #[arg(long, value_name = "NUMBER", default_value_t = 3,
          value_parser = clap::value_parser!(u32).range(1..=100))]
    rounds: u32,
    /// The program rclone. It then copies the small files to a `WebDAV` server of its own too.
    #[arg(long, value_name = "FILE")]
    rclone: Option<PathBuf>,
    /// Also sends the small files, and then single changes, between two devices that run `roost sync --watch`.
    #[arg(long)]
    watch: bool,
    /// The program syncthing. Two of it then do the same, on loopback addresses only.
    #[arg(long, value_name = "FILE", requires = "watch")]
    syncthing: Option<PathBuf>,
    /// How long the CPU time of resting devices is measured.
    #[arg(long, value_name = "SECONDS", default_value_t = 10, requires = "watch",
          value_parser = clap::value_parser!(u64).range(1..=86_400))]
    rest: u64,
}

/// An account on a cluster.
struct DriveAccount {
    urls: Vec<String>,
    api: ApiClient,
    token: String,
}

impl DriveBench {
    pub(crate) async fn run(
        &self,
        progress: &BenchProgress,
    ) -> Result<Vec<BenchFigure>, ServedError> {
        let (cluster, mut figures) = (self.target.open(progress).await?, Vec::new());
        for round in 1..=self.rounds {
            progress.begin(format!("round {round}: small files"));
            figures.extend(self.measure_small(&DriveAccount::new(&cluster).await?, round).await?);
            if self.watch {
                progress.begin(format!("round {round}: watching devices"));
                figures.extend(
                    self.measure_watching(&DriveAccount::new(&cluster).await?, round).await?,
                );
            }
        }
        progress.begin("a large file");
        figures.extend(self.measure_large(&DriveAccount::new(&cluster).await?).await?);
        let memory = cluster.spawned.as_ref().map(SpawnedCluster::resident_bytes);
        figures.extend(memory.map(|it| figure("large", "memory_of_nodes", mebibytes(it), "MiB")));
        progress.begin("a large folder");
        figures.extend(self.measure_pages(&DriveAccount::new(&cluster).await?).await?);
        Ok(figures)
    }

    async fn measure_small(
        &self,
        account: &DriveAccount,
        round: u32,
    ) -> Result<Vec<BenchFigure>, ServedError> {
        let (files, other) = (BenchFolder::new()?, BenchFolder::new()?);
        self.write_small(files.path(), round)?;
        let mut figures = Vec::new();
        if let Some(rclone) = &self.rclone {
            figures.push(figure(
                "rclone",
                "upload",
                copy_by_rclone(rclone, files.path()).await?,
                "s",
            ));
        }
        let (mut first, mut second) =
            (account.device(files.path())?, account.device(other.path())?);
        figures.push(figure("small", "upload", sync(&mut first).await?, "s"));
        figures.push(figure("small", "download", sync(&mut second).await?, "s"));
        let before = second.traffic().requests.load(Relaxed);
        figures.push(figure("unchanged", "run", sync(&mut second).await?, "s"));
        let requests = second.traffic().requests.load(Relaxed) - before;
        figures.push(figure("unchanged", "requests", as_float(requests), ""));
        Ok(figures)
    }

    async fn measure_watching(
        &self,
        account: &DriveAccount,
        round: u32,
    ) -> io::Result<Vec<BenchFigure>> {
        let mut peers = vec![None];
        peers.extend(self.syncthing.as_deref().map(Some));
        if round.is_multiple_of(2) {
            peers.reverse();
        }
        let mut figures = Vec::new();
        for peer in peers {
            let scratch = BenchFolder::new()?;
            let tree = scratch.path().join("tree");
            let files = self.write_small(&tree, round)?;
            let (case, pair) = match peer {
                None => ("watch", DevicePair::of_roost(&account.urls, &account.token)?),
                Some(program) => ("syncthing", DevicePair::of_syncthing(program)?),
            };
            let measured = pair.measure(&tree, &files, Duration::from_secs(self.rest)).await?;
            figures.extend(measured.into_iter().map(|it| figure(case, it.0, it.1, it.2)));
        }
        Ok(figures)
    }

    /// Writes the small files, and returns their paths within the folder.
    fn write_small(&self, folder: &Path, round: u32) -> io::Result<Vec<PathBuf>> {
        let mut noise = noise(round);
        let write = |number| {
            let path = PathBuf::from(format!("{}/{number}.bin", number / GROUP));
            let file = folder.join(&path);
            fs::create_dir_all(file.with_file_name(""))?;
            io::copy(&mut (&mut noise).take(SMALL_BYTES), &mut File::create(file)?).map(|_| path)
        };
        let paths = (0..self.small).map(write).collect::<io::Result<_>>()?;
        // The kernel would write them out during a long measurement, and after a short one.
        rustix::fs::syncfs(File::open(folder)?)?;
        Ok(paths)
    }

    async fn measure_large(&self, account: &DriveAccount) -> Result<Vec<BenchFigure>, ServedError> {
        let (files, other, size) = (BenchFolder::new()?, BenchFolder::new()?, self.large << 20);
        let write = |inserted: &[u8]| {
            let (mut file, mut noise) = (File::create(files.path().join("large.bin"))?, noise(0));
            io::copy(&mut (&mut noise).take(size / 2), &mut file)?;
            file.write_all(inserted)?;
            io::copy(&mut noise.take(size / 2), &mut file).and_then(|_| file.sync_all())
        };
        write(b"")?;
        let (mut first, mut second) =
            (account.device(files.path())?, account.device(other.path())?);
        let (up, down) = (sync(&mut first).await?, sync(&mut second).await?);

        write(b"!")?;
        let before = first.traffic().sent_bytes.load(Relaxed);
        sync(&mut first).await?;
        let whole = sync(&mut second).await?;
        let entry = account.send(Method::GET, "entry?path=/large.bin", None).await?;
        let stored_at: entity::Time = serde_json::from_value(entry["file"]["created_at"].clone())?;
        let arrived = entity::Time(second.traffic().fetched_at.load(Relaxed)).since(stored_at);
        Ok(vec![
            figure("large", "upload", mebibytes(size) / up, "MiB/s"),
            figure("large", "download", mebibytes(size) / down, "MiB/s"),
            figure(
                "one byte",
                "sent",
                mebibytes(first.traffic().sent_bytes.load(Relaxed) - before),
                "MiB",
            ),
            figure("one byte", "commit_to_blocks", arrived.as_secs_f64(), "s"),
            figure("one byte", "rewritten", whole, "s"),
        ])
    }

    async fn measure_pages(&self, account: &DriveAccount) -> Result<Vec<BenchFigure>, ServedError> {
        let empty = blake3::hash(&[]).to_string();
        let commit = |group: u64| {
            let numbers = group * GROUP..self.listed.min((group + 1) * GROUP);
            let files: Vec<_> = numbers
                .map(|it| json!({ "path": format!("/all/{it}.txt"), "content": empty }))
                .collect();
            account.send(Method::POST, "commits", Some(json!({ "files": files })))
        };
        let commits = stream::iter(0..self.listed.div_ceil(GROUP)).map(commit).buffer_unordered(4);
        commits.map_ok(drop).try_collect::<()>().await?;
        let mut figures = Vec::new();
        for limit in [100, 1_000] {
            let (mut latencies, mut cursor) = (Latencies::default(), Some(String::new()));
            while let Some(behind) = cursor {
                let began = Instant::now();
                let page = account
                    .send(Method::GET, &format!("entries?path=/all&limit={limit}{behind}"), None)
                    .await?;
                latencies.push(began.elapsed());
                cursor = page["next"].as_str().map(|it| format!("&cursor={it}"));
            }
            let (case, sorted) = (format!("pages of {limit}"), latencies.sorted());
            let shares = [("p50_ms", 500), ("p99_ms", 990), ("max_ms", 1_000)];
            figures.extend(shares.map(|(name, share)| figure(&case, name, sorted.ms(share), "ms")));
        }
        Ok(figures)
    }
}

impl DriveAccount {
    async fn new(cluster: &TargetCluster) -> Result<Self, ServedError> {
        let urls: Vec<_> = cluster.map.urls.values().cloned().collect();
        let api = ApiClient::any(&urls)?;
        Ok(Self { token: register(&api, cluster).await?, urls, api })
    }

    fn device(&self, folder: &Path) -> Result<SyncedFolder, ServedError> {
        let (folder, to, token) = (folder.to_owned(), self.urls.clone(), self.token.clone());
        let access = ClusterAccess { to, authorities: String::new(), token };
        let options = SyncOptions {
            folder,
            path: None,
            share: None,
            access,
            ignored: Vec::new(),
            confirm: |_, _| false,
        };
        SyncedFolder::open(options, ProgressBar::hidden())
            .map_err(|it| ServedError::Other(it.to_string()))
    }

    async fn send(
        &self,
        method: Method,
        route: &str,
        body: Option<Value>,
    ) -> Result<Value, ServedError> {
        let (path, token, key) =
            (format!("/v2/drive/{route}"), Some(self.token.clone()), world::id().to_string());
        Ok(self.api.send(&ApiCall { method, path, token, key, body }).await?)
    }
}

/// One run, in seconds.
async fn sync(device: &mut SyncedFolder) -> Result<f64, ServedError> {
    let began = Instant::now();
    let summary = device.sync().await.map_err(|it| ServedError::Other(it.to_string()))?;
    match summary.failed.first_key_value() {
        None => Ok(began.elapsed().as_secs_f64()),
        Some((path, why)) => Err(ServedError::Other(format!("{path} is not synchronized: {why}"))),
    }
}

/// Has rclone copy a folder to its own server with default settings, and returns the seconds.
async fn copy_by_rclone(program: &Path, folder: &Path) -> Result<f64, ServedError> {
    let (served, address) =
        (BenchFolder::new()?, TcpListener::bind("127.0.0.1:0")?.local_addr()?.to_string());
    let program = locate(program)?;
    let rclone = |arguments: &[&str], folder: &Path| {
        let mut command = Command::new(&program);
        command
            .args(["--config", ""])
            .args(arguments)
            .arg(folder)
            .stderr(Stdio::null())
            .kill_on_drop(true);
        command
    };
    let _server = rclone(&["serve", "webdav", "--addr", &address], served.path()).spawn()?;
    for _ in 0..100 {
        if TcpStream::connect(&address).await.is_ok() {
            break;
        }
        sleep(START_PERIOD).await;
    }
    let (url, began) = (format!("http://{address}"), Instant::now());
    let status = rclone(&["copy", "--webdav-url", &url], folder).arg(":webdav:").status().await?;
    let failed = || ServedError::Other(format!("rclone has ended with {status}"));
    status.success().then(|| began.elapsed().as_secs_f64()).ok_or_else(failed)
}

/// Bytes that do not compress, the same for a seed.
fn noise(seed: u32) -> blake3::OutputReader {
    blake3::Hasher::new().update(&seed.to_be_bytes()).finalize_xof()
}

fn mebibytes(bytes: u64) -> f64 {
    as_float(bytes) / f64::from(1 << 20)
}

fn figure(case: &str, metric: &'static str, value: f64, unit: &'static str) -> BenchFigure {
    BenchFigure { case: case.to_owned(), ..BenchFigure::new("drive", metric, value, unit) }
}
