//! Answers of a node about the copies on its disk.

use std::io::{self, ErrorKind};
use std::ops::Range;

use bytes::Bytes;

use crate::replication::files::{BLOCK_BYTES, ReplicaDir};
use crate::replication::name::Name;
use crate::replication::node::Replicas;
use crate::replication::wire::{CHUNK_BYTES, Facts, Listed, Request, Response, decode, encode};

/// Room for the head of a response with bytes of a copy.
const HEAD_BYTES: usize = 256;

impl Replicas {
    /// Answers the request of any node.
    pub async fn answer(self, request: Bytes) -> Vec<u8> {
        match self.handle(request).await {
            Ok(response) => response,
            Err(error) if error.kind() == ErrorKind::StorageFull => encode(&Response::Full, &[]),
            Err(error) => encode(&Response::Failed(error.to_string()), &[]),
        }
    }

    async fn handle(&self, request: Bytes) -> io::Result<Vec<u8>> {
        let (request, bytes) = decode(request).ok_or(ErrorKind::InvalidInput)?;
        let response = match request {
            Request::Write { name, .. }
            | Request::Read { name, .. }
            | Request::Delete { name }
            | Request::Keep { name }
                if !name.is_valid() =>
            {
                return Err(ErrorKind::InvalidFilename.into());
            }
            Request::Write { upload, name, from, facts } => {
                let written = self.write(upload, name, (from, bytes), facts).await;
                if written.is_err() {
                    self.abort(upload).await?;
                }
                written.map(|()| Response::Done)?
            }
            Request::Abort { upload } => self.abort(upload).await.map(|()| Response::Done)?,
            Request::Read { name, from, to } => {
                let range = from..to.min(from.saturating_add(CHUNK_BYTES as u64));
                match self.read(&name, range).await {
                    Err(error) if error.kind() == ErrorKind::NotFound => Response::Missing,
                    read => return read,
                }
            }
            Request::Delete { name } => self.remove(name).await.map(|()| Response::Done)?,
            Request::Keep { name } => self.keep(name).await.map(|()| Response::Done)?,
            Request::Partitions => Response::Partitions(self.disk(ReplicaDir::partitions).await?),
            Request::List { partition } => Response::Copies(self.list_here(partition).await?),
            Request::Repair => {
                self.0.state.with(|it| it.is_due = true);
                Response::Done
            }
        };
        Ok(encode(&response, &[]))
    }

    async fn write(
        &self,
        upload: u64,
        name: Name,
        (from, bytes): (u64, Bytes),
        facts: Option<Facts>,
    ) -> io::Result<()> {
        if self.0.cluster.is_full() {
            return Err(ErrorKind::StorageFull.into());
        }
        if !bytes.is_empty() {
            if !from.is_multiple_of(BLOCK_BYTES as u64) {
                return Err(io::Error::new(
                    ErrorKind::InvalidInput,
                    "a part begins within a block",
                ));
            }
            let (length, name, block) =
                (bytes.len() as u64, name.clone(), from / BLOCK_BYTES as u64);
            self.disk(move |files| files.write(upload, &name, block, &bytes)).await?;
            let now = self.0.context.now();
            self.0.state.with(|state| {
                let staged = state.uploads.entry(upload).or_insert((0, now));
                *staged = (staged.0 + length, now);
            });
        }
        match facts {
            Some(facts) => self.commit(upload, name, facts).await,
            None => Ok(()),
        }
    }

    async fn commit(&self, upload: u64, name: Name, facts: Facts) -> io::Result<()> {
        // After a restart in the middle of an upload, the file has holes.
        let staged = self.0.state.with(|it| it.uploads.remove(&upload)).map_or(0, |it| it.0);
        if staged != facts.size {
            return Err(io::Error::other(format!("{staged} of {} bytes have come", facts.size)));
        }
        self.check_weight()?;
        let (copy, _locked) = (name.clone(), self.lock(name.partition()).await);
        let replaced = self.disk(move |files| files.commit(upload, &copy, facts)).await?;
        let view = self.0.cluster.view();
        let is_home = view.homes(name.partition()).contains(&view.me);
        self.0.state.with(|state| {
            let tally = state.tallies.entry(name.partition()).or_default();
            tally.subtract(replaced);
            tally.add(facts.size);
            state.damaged.remove(&name);
            // The view may change back before the repair sees it.
            state.is_due |= !is_home || state.is_new(&view);
        });
        // A drain that began meanwhile may have found the node empty, so this copy must not count for a quorum.
        self.check_weight()
    }

    fn check_weight(&self) -> io::Result<()> {
        let takes_copies = self.0.cluster.view().takes_copies();
        takes_copies.then_some(()).ok_or_else(|| io::Error::other("the node takes no copies"))
    }

    pub(crate) async fn abort(&self, upload: u64) -> io::Result<()> {
        self.0.state.with(|it| it.uploads.remove(&upload));
        self.disk(move |files| files.abort(upload)).await
    }

    /// The response with a range of a copy. Damage that it finds is repaired soon.
    async fn read(&self, name: &Name, range: Range<u64>) -> io::Result<Vec<u8>> {
        let copy = name.clone();
        // Allocated here: each of the many threads for the disk would keep megabytes of large buffers to itself. The
        // allocator does so for each size too, so there are few sizes.
        let length = usize::try_from(range.end.saturating_sub(range.start)).unwrap_or(usize::MAX);
        let room = length.min(CHUNK_BYTES).next_power_of_two();
        let mut response = Vec::with_capacity(HEAD_BYTES + room);
        let read = self.disk(move |files| {
            let opened = files.open(&copy)?;
            response.extend(encode(&Response::Found(opened.facts), &[]));
            opened.read(range, &mut response)?;
            if response.len() < room / 2 {
                response.shrink_to_fit();
            }
            Ok(response)
        });
        read.await.inspect_err(|error| {
            if error.kind() == ErrorKind::InvalidData && self.0.state.with(|it| it.damaged.insert(name.clone())) {
                tracing::error!(blob = %name.path(), %error, "blob copy damaged; repairing it from other copies");
                self.call_for_repair();
            }
        })
    }

    /// Reads all of a copy.
    pub(crate) async fn verify(&self, name: &Name) -> io::Result<()> {
        for from in (0..u64::MAX).step_by(CHUNK_BYTES) {
            let response = self.read(name, from..from + CHUNK_BYTES as u64).await?;
            if response.len() < CHUNK_BYTES {
                break;
            }
        }
        Ok(())
    }

    /// Confirms a copy to a node that wants to remove its own. That node has marked its copy as leaving, so of two nodes
    /// that ask each other one is refused, whatever their views.
    async fn keep(&self, name: Name) -> io::Result<()> {
        let view = self.0.cluster.view();
        let is_leaving = self.0.state.with(|it| it.leaving.contains(&name));
        if is_leaving || !view.homes(name.partition()).contains(&view.me) {
            return Err(io::Error::other("the copy is leaving this node"));
        }
        self.verify(&name).await?;
        self.disk(move |files| files.sync_name(&name)).await
    }

    pub(crate) async fn remove(&self, name: Name) -> io::Result<()> {
        let (copy, _locked) = (name.clone(), self.lock(name.partition()).await);
        let removed = self.disk(move |files| files.remove(&copy)).await?;
        self.0.state.with(|state| {
            state.damaged.remove(&name);
            state.tallies.entry(name.partition()).or_default().subtract(removed);
        });
        Ok(())
    }

    pub(crate) async fn list_here(&self, partition: u16) -> io::Result<Vec<Listed>> {
        let copies = self.disk(move |files| files.list(partition)).await?.into_iter();
        Ok(self.0.state.with(|state| {
            let listed =
                |(name, facts)| Listed { is_damaged: state.damaged.contains(&name), name, facts };
            copies.map(listed).collect()
        }))
    }
}
