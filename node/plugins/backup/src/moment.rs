//! A moment that a target can restore, and the chunks that lead to it.

use std::cell::Cell;
use std::path::Path;
use std::time::Duration;

use cluster::record::Record;
use cluster::recovery::ADVICE;
use cluster::slots::ShardId;
use entity::{Problem, Time};
use futures::{Stream, StreamExt, TryStreamExt, stream};
use tokio::time::Instant;

use crate::archive::{Archive, CHUNKS_AT_ONCE};
use crate::manifest::Manifest;
use crate::problems::{DAMAGED, NOT_FOUND};

/// Least time between two reports of progress.
const REPORT_PERIOD: Duration = Duration::from_secs(1);

/// The backup of a moment.
pub struct RestorePoint {
    /// Its time.
    pub at: Time,
    /// It reads the chunks and blobs of the chain.
    pub archive: Archive,
    /// The first one that reaches the moment.
    pub(crate) manifest: Manifest,
    /// The chunks of each shard, in order.
    pub(crate) shards: Vec<Vec<String>>,
    /// The chunks of the last extras up to the moment.
    pub(crate) extras: Vec<String>,
}

/// Counts the steps of some work, and reports them as `WHAT: N of M`.
pub struct ProgressReporter<'a> {
    report: &'a dyn Fn(&str),
    what: &'a str,
    total: usize,
    done: Cell<usize>,
    due: Cell<Instant>,
}

impl RestorePoint {
    /// The latest time up to `until` that an archive can restore.
    ///
    /// # Errors
    ///
    /// There is none, or the target cannot be read.
    pub async fn latest(
        archive: &Archive,
        target: &str,
        until: Option<Time>,
    ) -> Result<Time, Problem> {
        let (chains, until) = (archive.chains().await?, until.unwrap_or(Time::MAX));
        let reached = chains.range(..=until).next_back().and_then(|(_, untils)| untils.last());
        reached.map(|it| until.min(*it)).ok_or_else(|| {
            NOT_FOUND.because(match chains.keys().next() {
                Some(oldest) => format!("The oldest moment that {target} can restore is {oldest}."),
                None if Path::new(target).join("stamp.json").exists() => {
                    format!("{target} is the data folder of a node, not a backup. {ADVICE}")
                }
                None => format!("{target} has no complete backup."),
            })
        })
    }

    /// Reads the manifests up to a time.
    ///
    /// # Errors
    ///
    /// One of them is damaged or missing, or no identity decrypts the backup.
    pub async fn open(archive: &Archive, at: Time) -> Result<Self, Problem> {
        let (chains, mut reached) = (archive.chains().await?, None);
        let (mut shards, mut extras) = (Vec::<Vec<String>>::new(), Vec::new());
        let chain = chains.range(..=at).next_back().into_iter();
        for (from, until) in chain.flat_map(|(from, all)| all.iter().map(|it| (*from, *it))) {
            let manifest = archive.manifest(from, until).await?;
            if manifest.previous != reached {
                break;
            }
            shards.resize(manifest.shards.len(), Vec::new());
            for (chunks, added) in shards.iter_mut().zip(&manifest.shards) {
                chunks.extend(added.chunks().cloned());
            }
            if until <= at || extras.is_empty() {
                extras.clone_from(&manifest.extras);
            }
            if until >= at {
                let archive = archive.unlock(&manifest)?;
                return Ok(Self { at, archive, manifest, shards, extras });
            }
            reached = Some(until);
        }
        Err(DAMAGED.because(format!("A manifest on the way to {at} is missing.")))
    }

    /// How many shards its cluster was founded with.
    pub fn founded(&self) -> u32 {
        u32::try_from(self.shards.len() - self.manifest.splits.len()).expect("a cluster had them")
    }

    /// The parent of each split since then, in order.
    pub fn splits(&self) -> &[ShardId] {
        &self.manifest.splits
    }

    pub(crate) fn shard_ids(&self) -> impl Iterator<Item = ShardId> + use<> {
        (0..).map(ShardId).take(self.shards.len())
    }

    /// How many chunks some shards have.
    pub fn chunk_count(&self, shards: impl Iterator<Item = ShardId>) -> usize {
        shards.map(|it| self.shards[it.0 as usize].len()).sum()
    }

    /// The records of a shard; the last ones may be later than the moment. Each chunk is a step of `progress`.
    pub fn records<'a>(
        &'a self,
        shard: ShardId,
        progress: &'a ProgressReporter<'a>,
    ) -> impl Stream<Item = Result<Record, Problem>> + Unpin {
        let chunks = stream::iter(&self.shards[shard.0 as usize]).map(|it| self.archive.chunk(it));
        let chunks = chunks.buffered(CHUNKS_AT_ONCE).inspect_ok(|_| progress.add(1));
        chunks.map_ok(|it| stream::iter(it).map(Ok)).try_flatten()
    }
}

impl<'a> ProgressReporter<'a> {
    /// Begins work of `total` steps.
    pub fn new(report: &'a dyn Fn(&str), what: &'a str, total: usize) -> Self {
        Self { report, what, total, done: Cell::new(0), due: Cell::new(Instant::now()) }
    }

    /// Counts steps that are done.
    pub fn add(&self, steps: usize) {
        let done = self.done.get() + steps;
        self.done.set(done);
        if done == self.total || self.due.get() <= Instant::now() {
            self.due.set(Instant::now() + REPORT_PERIOD);
            (self.report)(&format!("{}: {done} of {}", self.what, self.total));
        }
    }
}
