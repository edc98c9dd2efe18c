//! Objects: large uploads over S3 and tus, downloads, small objects, and lists. Another S3 service can be measured in turns.

use std::fs::File;
use std::io::Write;
use std::pin::pin;
use std::time::Duration;

use axum::http::Method;
use blobs::s3_client;
use boot::world;
use bytes::Bytes;
use clap::Args;
use client::api::{ApiCall, ApiClient};
use futures::{StreamExt, TryFutureExt, TryStreamExt, stream};
use object_store::aws::AmazonS3;
use object_store::path::Path;
use object_store::{ObjectStore, ObjectStoreExt, PutPayload, WriteMultipart};
use serde_json::json;
use tokio::time::{Instant, timeout};

use super::operator::{BenchOperatorClient, ServedError};
use super::spawned::SpawnedCluster;
use super::target::{TargetCluster, TargetOptions, register};
use super::tus;
use crate::figure::{BenchFigure, as_float};
use crate::progress::BenchProgress;
use crate::scratch::BenchFolder;

pub(super) const BUCKET: &str = "bench";

/// Bytes of a small object.
const SMALL_BYTES: usize = 4 * 1024;

/// Size of one part of a large object, in bytes.
const PART_BYTES: usize = 8 << 20;

/// Parts in flight.
const PARTS_AHEAD: usize = 4;

/// Largest file that tus takes, in MiB.
const TUS_MIB_MAX: u64 = 1_024;

/// Objects of a page of a list. Source: S3.
const PAGE_OBJECTS: u64 = 1_000;

/// Pages at each end of a list whose median is reported.
const END_PAGES: usize = 20;

/// Poll interval for the memory of the nodes.
const MEMORY_PERIOD: Duration = Duration::from_millis(5);

/// Stores and reads objects with a client of S3.
#[derive(Args, Clone, Debug)]
pub(crate) struct FilesBench {
    #[command(flatten)]
    target: TargetOptions,
    /// Size of the large object, in MiB. At most 1024 of them go through tus.
    #[arg(long, value_name = "MIB", default_value_t = 256,
          value_parser = clap::value_parser!(u64).range(1..=1_048_576))]
    large: u64,
    /// Number of small objects (4 KiB).
    #[arg(long, value_name = "NUMBER", default_value_t = 2_000,
          value_parser = clap::value_parser!(u64).range(1..=10_000_000))]
    small: u64,
    /// Stores so many empty objects in the end, compares the first pages of their list with the last, and deletes them.
    #[arg(long, value_name = "NUMBER", value_parser = clap::value_parser!(u64).range(2 * PAGE_OBJECTS..=10_000_000))]
    listed: Option<u64>,
    /// How often each case is measured, in turns.
    #[arg(long, value_name = "NUMBER", default_value_t = 3,
          value_parser = clap::value_parser!(u32).range(1..=100))]
    rounds: u32,
    /// Concurrent requests for small objects.
    #[arg(long, value_name = "NUMBER", default_value_t = 16,
          value_parser = clap::value_parser!(u16).range(1..=1_024))]
    in_flight: u16,
    /// URL of another S3 service, measured in turns with this one. It has to have a bucket `bench`.
    #[arg(long, value_name = "URL", requires_all = ["rival_key", "rival_secret"])]
    rival: Option<String>,
    /// Access key id for it.
    #[arg(long, value_name = "ID")]
    rival_key: Option<String>,
    /// Secret access key for it.
    #[arg(long, value_name = "SECRET")]
    rival_secret: Option<String>,
}

/// A service that is measured.
pub(super) struct ObjectService {
    name: &'static str,
    pub(super) store: AmazonS3,
}

pub(super) fn failed(error: impl std::fmt::Display) -> ServedError {
    ServedError::Other(error.to_string())
}

pub(super) fn service(
    name: &'static str,
    url: &str,
    key: &str,
    secret: &str,
) -> Result<ObjectService, ServedError> {
    let builder = s3_client()
        .with_endpoint(url)
        .with_allow_http(true)
        .with_disable_bulk_delete(false)
        .with_region("us-east-1")
        .with_bucket_name(BUCKET)
        .with_access_key_id(key)
        .with_secret_access_key(secret);
    Ok(ObjectService { name, store: builder.build().map_err(failed)? })
}

impl FilesBench {
    /// Measures each case in turns.
    pub(crate) async fn run(
        &self,
        progress: &BenchProgress,
    ) -> Result<Vec<BenchFigure>, ServedError> {
        let cluster = self.target.open(progress).await?;
        let url = cluster.map.urls.values().next().expect("a cluster has nodes");
        let token = open(url, &cluster).await?;
        let mut services = vec![service("roost", url, &token, &token)?];
        if let (Some(url), Some(key), Some(secret)) =
            (&self.rival, &self.rival_key, &self.rival_secret)
        {
            services.push(service("rival", url, key, secret)?);
        }
        let idle = cluster.spawned.as_ref().map(SpawnedCluster::resident_bytes);
        let mut figures = Vec::from_iter(idle.map(|it| memory("roost", "idle_memory", it)));
        let name = cluster.map.names.values().next().expect("a cluster has nodes");
        let copies = BenchOperatorClient::new(url, &cluster.token)?.copies(name).await?;
        for round in 1..=self.rounds {
            progress.begin(format!("round {round}: writing to the disk"));
            let (disk, first) = (rate(self.write(copies)?, self.large), figures.len());
            figures.push(figure("disk", "write", disk, "MiB/s"));
            progress.begin(format!("round {round}: tus"));
            let mebibytes = self.large.min(TUS_MIB_MAX);
            let upload =
                tus::upload(url, &token, mebibytes << 20, parts(mebibytes)).map_err(failed);
            figures
                .extend(measure_upload("tus", mebibytes, cluster.spawned.as_ref(), upload).await?);
            for (service, nodes) in services.iter().zip([cluster.spawned.as_ref(), None]) {
                progress.begin(format!("round {round}: a large object, {}", service.name));
                figures.extend(self.measure_large(service, nodes, round).await?);
            }
            figures.extend(compare(&figures[first..], disk, idle));
        }
        // Measured after all uploads, because the rows of small objects stay in memory.
        for round in 1..=self.rounds {
            for service in &services {
                progress.begin(format!("round {round}: small objects, {}", service.name));
                figures.extend(self.measure_small(service, round).await?);
            }
        }
        if let Some(count) = self.listed {
            progress.begin(format!("storing and listing {count} objects"));
            figures.extend(self.measure_pages(&services[0], count).await?);
            progress.begin("deleting them");
            figures.extend(measure_emptying(&services[0], cluster.spawned.as_ref(), count).await?);
        }
        Ok(figures)
    }

    /// The disk baseline: hashes and writes the bytes of an upload, once for each copy.
    fn write(&self, copies: usize) -> std::io::Result<Duration> {
        let scratch = BenchFolder::new()?;
        let files = (0..copies).map(|it| File::create(scratch.path().join(it.to_string())));
        let files: Vec<_> = files.collect::<Result<_, _>>()?;
        let (parts, began) = (parts(self.large), Instant::now());
        let mut hash = blake3::Hasher::new();
        for part in parts {
            hash.update(&part);
            files.iter().try_for_each(|mut it| it.write_all(&part))?;
        }
        files.iter().try_for_each(File::sync_all)?;
        Ok(began.elapsed())
    }

    async fn measure_large(
        &self,
        service: &ObjectService,
        nodes: Option<&SpawnedCluster>,
        round: u32,
    ) -> Result<Vec<BenchFigure>, ServedError> {
        let ObjectService { name, store } = service;
        let (path, parts) = (Path::from(format!("large-{round}")), parts(self.large));
        let upload = async {
            let upload = store.put_multipart(&path).await?;
            let mut upload = WriteMultipart::new_with_chunk_size(upload, PART_BYTES);
            for part in parts {
                upload.wait_for_capacity(PARTS_AHEAD).await?;
                upload.put(part);
            }
            upload.finish().await.map(drop)
        };
        let mut figures = measure_upload(name, self.large, nodes, upload.map_err(failed)).await?;

        let began = Instant::now();
        let mut read = store.get(&path).await.map_err(failed)?.into_stream();
        while read.try_next().await.map_err(failed)?.is_some() {}
        figures.push(figure(name, "get", rate(began.elapsed(), self.large), "MiB/s"));
        Ok(figures)
    }

    async fn measure_pages(
        &self,
        service: &ObjectService,
        count: u64,
    ) -> Result<Vec<BenchFigure>, ServedError> {
        let ObjectService { name, store } = service;
        let puts = stream::iter(0..count).map(|number| async move {
            store.put(&Path::from(format!("listed/{number:08}")), PutPayload::new()).await.map(drop)
        });
        puts.buffer_unordered(self.in_flight.into()).try_collect::<()>().await.map_err(failed)?;

        let mut figures = Vec::new();
        for _ in 0..self.rounds {
            let mut objects = store.list(Some(&Path::from("listed")));
            let (mut pages, mut listed, mut began) = (Vec::new(), 0, Instant::now());
            while objects.try_next().await.map_err(failed)?.is_some() {
                listed += 1;
                if listed % PAGE_OBJECTS == 0 {
                    pages.push(began.elapsed());
                    began = Instant::now();
                }
            }
            if listed != count {
                return Err(failed(format!("{listed} of {count} objects were listed")));
            }
            let end = END_PAGES.min(pages.len() / 2);
            for (metric, from) in [("first_pages", 0), ("last_pages", pages.len() - end)] {
                let (_, median, _) = pages[from..from + end].select_nth_unstable(end / 2);
                figures.push(figure(name, metric, median.as_secs_f64() * 1e3, "ms"));
            }
        }
        Ok(figures)
    }

    async fn measure_small(
        &self,
        service: &ObjectService,
        round: u32,
    ) -> Result<Vec<BenchFigure>, ServedError> {
        let ObjectService { name, store } = service;
        let small_puts = self.small(round, |path, content| async move {
            store.put(&path, PutPayload::from(content)).await.map(drop).map_err(failed)
        });
        let small_puts = small_puts.await?;
        let small_gets = self.small(round, |path, _| async move {
            store.get(&path).await.map_err(failed)?.bytes().await.map(drop).map_err(failed)
        });
        let small_gets = small_gets.await?;

        let began = Instant::now();
        let prefix = Path::from(format!("small-{round}"));
        let listed: Vec<_> = store.list(Some(&prefix)).try_collect().await.map_err(failed)?;
        let (listed, listing) = (as_float(listed.len() as u64), began.elapsed());
        Ok(vec![
            figure(name, "small_puts", as_float(self.small) / small_puts.as_secs_f64(), "1/s"),
            figure(name, "small_gets", as_float(self.small) / small_gets.as_secs_f64(), "1/s"),
            figure(name, "listed", listed / listing.as_secs_f64(), "1/s"),
        ])
    }

    /// Runs an action for each small object, and returns the total time.
    async fn small<F: Future<Output = Result<(), ServedError>>>(
        &self,
        round: u32,
        act: impl Fn(Path, Bytes) -> F,
    ) -> Result<Duration, ServedError> {
        let began = Instant::now();
        let all = stream::iter(0..self.small).map(|number| {
            let mut content = vec![7; SMALL_BYTES];
            content[..8].copy_from_slice(&number.to_le_bytes());
            act(Path::from(format!("small-{round}/{number:08}")), content.into())
        });
        all.buffer_unordered(self.in_flight.into()).try_collect::<()>().await?;
        Ok(began.elapsed())
    }
}

/// The rate of an upload, and the most memory that the nodes had in use meanwhile, if they were started for this.
async fn measure_upload(
    case: &str,
    mebibytes: u64,
    nodes: Option<&SpawnedCluster>,
    upload: impl Future<Output = Result<(), ServedError>>,
) -> Result<Vec<BenchFigure>, ServedError> {
    let (mut upload, mut peak, began) = (pin!(upload), None, Instant::now());
    loop {
        peak = peak.max(nodes.map(SpawnedCluster::resident_bytes));
        if let Ok(ended) = timeout(MEMORY_PERIOD, &mut upload).await {
            ended?;
            break;
        }
    }
    let mut figures = vec![figure(case, "put", rate(began.elapsed(), mebibytes), "MiB/s")];
    figures.extend(peak.map(|it| memory(case, "peak_memory", it)));
    Ok(figures)
}

/// Deletes the first page of the list until there is none. Returns the CPU time per object, if the nodes were started for this.
async fn measure_emptying(
    ObjectService { name, store }: &ObjectService,
    nodes: Option<&SpawnedCluster>,
    count: u64,
) -> Result<Option<BenchFigure>, ServedError> {
    let (idle, page) =
        (nodes.map(SpawnedCluster::used), usize::try_from(PAGE_OBJECTS).map_err(failed)?);
    loop {
        let paths = store.list(Some(&Path::from("listed"))).take(page).map_ok(|it| it.location);
        let deleted = store.delete_stream(paths.boxed()).try_collect::<Vec<_>>().await;
        if deleted.map_err(failed)?.is_empty() {
            break;
        }
    }
    let spent = idle.zip(nodes).map(|(idle, nodes)| nodes.used().since(idle).cpu.as_secs_f64());
    Ok(spent.map(|it| figure(name, "emptying_cpu", it * 1e6 / as_float(count), "us")))
}

/// The rate of each upload as a share of that of the disk, and its memory above that of idle nodes.
fn compare(uploads: &[BenchFigure], disk: f64, idle_bytes: Option<u64>) -> Vec<BenchFigure> {
    let compared = |it: &BenchFigure| match it.metric {
        "put" => Some(figure(&it.case, "share", 100.0 * it.value / disk, "%")),
        "peak_memory" => {
            Some(figure(&it.case, "upload_memory", it.value - as_float(idle_bytes? >> 20), "MiB"))
        }
        _ => None,
    };
    uploads.iter().filter_map(compared).collect()
}

/// Registers an account with a bucket. Returns its token, which is its access key.
async fn open(url: &str, cluster: &TargetCluster) -> Result<String, ServedError> {
    let api = ApiClient::new(url)?;
    let token = register(&api, cluster).await?;
    let (path, key) = (format!("/v2/me/buckets/{BUCKET}"), world::id().to_string());
    let (bucket, by) = (Some(json!({})), Some(token.clone()));
    api.send(&ApiCall { method: Method::PUT, path, token: by, key, body: bucket }).await?;
    Ok(token)
}

/// Parts for `mebibytes` MiB, each with other bytes: equal ones would be stored once.
pub(super) fn parts(mebibytes: u64) -> impl Iterator<Item = Bytes> {
    let bytes = usize::try_from(mebibytes << 20).expect("addresses have 64 bits");
    let mut noise = vec![0; PART_BYTES];
    world::fill(&mut noise);
    (0..bytes).step_by(PART_BYTES).map(move |at| {
        noise[..size_of::<usize>()].copy_from_slice(&at.to_le_bytes());
        Bytes::copy_from_slice(&noise[..PART_BYTES.min(bytes - at)])
    })
}

fn rate(took: Duration, mebibytes: u64) -> f64 {
    as_float(mebibytes) / took.as_secs_f64()
}

fn memory(case: &str, metric: &'static str, bytes: u64) -> BenchFigure {
    figure(case, metric, as_float(bytes >> 20), "MiB")
}

fn figure(case: &str, metric: &'static str, value: f64, unit: &'static str) -> BenchFigure {
    BenchFigure { case: case.to_owned(), ..BenchFigure::new("files", metric, value, unit) }
}
