//! Tests of cold storage, with plain and compressed blobs.

use std::future::poll_fn;
use std::path::PathBuf;
use std::pin::pin;
use std::task::Poll;
use std::time::Duration;
use std::{fs, io};

use blob_store::cold::ColdAgreement;
use blob_store::copy::PART_BYTES;
use blob_store::store::ColdStorage;
use blob_store::{BlobName, BlobStore};
use bytes::Bytes;
use entity::Id;
use files::objects::api::StoredBlob;
use futures::TryStreamExt;

use crate::reader;
use crate::writer::BlobWriter;

/// Steps after which every move has ended.
const STEPS_MAX: usize = 10_000;

/// Two temporary folders, which are removed on drop.
struct Folders(PathBuf);

impl Drop for Folders {
    fn drop(&mut self) {
        fs::remove_dir_all(&self.0).ok();
    }
}

fn stores(name: &str) -> (BlobStore, Folders) {
    let folder = std::env::temp_dir().join(format!("roost-cold-{}-{name}", std::process::id()));
    let open = |name| {
        let folder = folder.join(name);
        fs::create_dir_all(&folder).unwrap();
        BlobStore::in_folder(&folder).unwrap()
    };
    let cold = ColdStorage { store: open("cold"), after: Duration::from_hours(24) };
    (open("first").with_cold(cold), Folders(folder))
}

/// Content that cannot be compressed.
fn noise(bytes: usize) -> Bytes {
    let pieces = (0..).flat_map(|it: u64| *blake3::hash(&it.to_le_bytes()).as_bytes());
    pieces.take(bytes).collect()
}

async fn write(store: &BlobStore, blob: u128, content: &Bytes) -> StoredBlob {
    let name = BlobName { owner: Id(1), blob: Id(blob) };
    let mut writer = BlobWriter::new(store.clone(), name);
    writer.write(content.clone()).await.unwrap();
    writer.finish().await.unwrap()
}

async fn read(store: &BlobStore, stored: StoredBlob) -> Vec<u8> {
    let bytes = reader::read(store.clone(), Id(1), stored.blob, 0..stored.blob.size);
    bytes.try_collect::<Vec<_>>().await.unwrap().concat()
}

async fn count(store: &BlobStore) -> usize {
    store.list(Duration::ZERO).try_collect::<Vec<_>>().await.unwrap().len()
}

/// Cancels `work` after `steps` steps, as a crash would. Returns whether it finished before.
async fn is_done_in(steps: usize, work: impl Future<Output = io::Result<()>>) -> bool {
    let (mut work, mut left) = (pin!(work), steps);
    let step = poll_fn(|cx| {
        if left == 0 {
            return Poll::Ready(false);
        }
        left -= 1;
        work.as_mut().poll(cx).map(|it| it.is_ok())
    });
    step.await
}

#[tokio::test]
async fn a_crash_while_a_blob_moves_loses_nothing() {
    let (store, _folders) = stores("crash");
    let contents = [noise(20_000), noise(2 * PART_BYTES + 5), vec![7; 3 << 20].into()];
    for (blob, content) in (1..).zip(&contents) {
        let stored = write(&store, blob, content).await;
        let name = BlobName { owner: Id(1), blob: Id(blob) };
        let mut steps = 0;
        while !is_done_in(steps, store.cool(name)).await {
            steps += 1;
            assert!(steps < STEPS_MAX, "the move does not end");
            assert!(read(&store, stored).await == *content, "lost after {steps} steps");
        }
        assert!(read(&store, stored).await == *content, "lost when it had moved");
        let cold = &store.cold().unwrap().store;
        assert_eq!((count(&store).await, count(cold).await), (0, usize::try_from(blob).unwrap()));
    }
    let names = (1..=3).map(|blob| BlobName { owner: Id(1), blob: Id(blob) });
    store.remove(names.collect()).await.unwrap();
    assert_eq!(count(&store.cold().unwrap().store).await, 0, "removed from both places");
}

#[tokio::test]
async fn nodes_need_the_same_cold_storage() {
    let (store, _folders) = stores("agree");
    let (other, _others) = stores("agree-other");
    let alone = || BlobStore::new(store.objects().clone(), "alone");
    let drawn = std::sync::atomic::AtomicU64::new(0);
    let draw = || Id(u128::from(drawn.fetch_add(1, std::sync::atomic::Ordering::Relaxed)) + 1);
    let cold = |of: &BlobStore| {
        alone().with_cold(ColdStorage { store: of.clone(), ..*store.cold().unwrap() })
    };
    let cases = [
        (alone(), ColdAgreement::Same),
        (cold(&store), ColdAgreement::Other),
        (alone(), ColdAgreement::Same),
        (store.clone(), ColdAgreement::Same),
        (store.clone(), ColdAgreement::Same),
        (alone(), ColdAgreement::Missing),
        (cold(&other), ColdAgreement::Other),
    ];
    for (number, (node, expected)) in cases.iter().enumerate() {
        assert_eq!(node.agree_on_cold(&draw).await.unwrap(), *expected, "case {number}");
    }
}
