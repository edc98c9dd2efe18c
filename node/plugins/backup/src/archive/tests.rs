//! Archives in real folders: their layout, and what checks, verification and retention make of damage.

use std::fs;
use std::path::PathBuf;

use boot::secret::ClusterSecret;
use cluster::record::{Fence, RowWrite};
use entity::transaction::EntityRowType;
use entity::{Id, Kind, Table};
use files::objects::api::{AccountStorage, Blobs};

use super::*;
use crate::chain::{BackupChain, collect_garbage, expire};
use crate::encryption::{KeyPair, Recipients};
use crate::manifest::ShardBackup;
use crate::problems::{RECIPIENTS_MISSING, TARGET_FOREIGN};
use crate::verification::{verify, with_alternative};

const CLUSTER: Id = Id(9);

const CONTENT: &str = "a private message";

async fn target(name: &str) -> (Archive, PathBuf) {
    let folder = testkit::folder(&format!("archive-{name}"));
    let place =
        BlobStoreLocation { place: folder.display().to_string(), ..BlobStoreLocation::default() };
    let archive = Archive::open(&place).unwrap();
    archive.claim(CLUSTER).await.unwrap();
    (archive, folder)
}

fn encrypting(archive: &Archive, pair: &KeyPair, secret: &str) -> Archive {
    let recipients = Recipients::try_from(vec![pair.recipient.clone()]).unwrap();
    archive.clone().encrypting(&recipients, &ClusterSecret::of(secret.as_bytes()))
}

fn blob(number: u128) -> BlobName {
    BlobName { owner: Id(1), blob: Id(number) }
}

/// A chunk with the row that names a blob.
fn chunk(number: u128) -> Vec<u8> {
    let (kind, owner, table) = (
        AccountStorage::TAG.to_be_bytes(),
        1_u128.to_be_bytes(),
        [EntityRowType::Row as u8, Blobs::TAG],
    );
    let key = [&[0, 0][..], &kind, &[16], &owner, &table, &number.to_be_bytes()].concat();
    let (writes, mut chunk) =
        (vec![RowWrite { key: key.into(), value: Some(CONTENT.into()) }], Vec::new());
    append(&mut chunk, &Record { fence: Fence::default(), time: Time(0), writes }.encode());
    chunk
}

/// Writes a manifest without an inventory, as older backups have it.
async fn put_old_manifest(archive: &Archive, manifest: &Manifest) {
    let path = BackupObject::Manifest { from: manifest.from, until: manifest.until }.path();
    archive.put(&path, serde_json::to_vec(manifest).unwrap()).await.unwrap();
}

/// Writes a chain with a backup for each of the blobs. Returns the manifest, chunk and blob of each.
async fn write_chain(
    archive: &Archive,
    release: u16,
    from: u64,
    blobs: &[u128],
) -> Vec<BackupObject> {
    let (mut objects, mut previous) = (Vec::new(), None);
    for (&number, until) in blobs.iter().zip((from..).map(Time)) {
        let (hash, _) = archive.put_chunk(&chunk(number)).await.unwrap();
        if !archive.reuse_blob(blob(number)).await.unwrap() {
            archive.put_blob(blob(number), 17, single(CONTENT.into())).await.unwrap();
        }
        let shards = vec![ShardBackup { log: vec![hash], ..ShardBackup::default() }];
        let (from, previous) = (Time(from), previous.replace(until));
        let manifest = Manifest { release, from, until, previous, shards, ..Manifest::default() };
        if release < 4 {
            put_old_manifest(archive, &manifest).await;
        } else {
            objects.extend(archive.put_manifest(&manifest).await.unwrap().into_keys());
        }
    }
    objects
}

/// The damaged objects that a scheduled backup detects.
async fn checked(chain: &mut BackupChain, archive: &Archive, count: usize) -> Vec<BackupObject> {
    chain.refresh(archive).await.unwrap();
    chain.check(archive, count).await.unwrap();
    chain.damaged.iter().cloned().collect()
}

/// Writes a file with another modification time, however coarse the clock is.
fn overwrite(file: &FolderPath, bytes: &[u8]) {
    fs::write(file, bytes).unwrap();
    File::open(file).unwrap().set_modified(std::time::UNIX_EPOCH).unwrap();
}

#[tokio::test]
async fn each_missing_cut_or_changed_object_is_found_without_an_identity() {
    let (archive, folder) = target("damage").await;
    let archive = encrypting(&archive, &KeyPair::classic(), "secret");
    let objects = write_chain(&archive, 4, 10, &[1, 2, 3]).await;
    for (at, object) in objects[..6].iter().enumerate() {
        let (path, expected) = (archive.location(&object.path()), [object.clone()]);
        let (file, mut changed) = (folder.join(&path), fs::read(folder.join(&path)).unwrap());
        let sound = changed.clone();
        changed[5] ^= 1;
        for bytes in [None, Some(&sound[..0]), Some(&sound[..sound.len() - 1]), Some(&changed[..])]
        {
            let mut running = BackupChain::default();
            assert_eq!(checked(&mut running, &archive, 99).await, [], "a sound copy is no damage");
            bytes.map_or_else(|| fs::remove_file(&file).unwrap(), |it| overwrite(&file, it));
            assert_eq!(checked(&mut running, &archive, 99).await, expected);
            assert_eq!(running.stamp(object), None);
            assert_eq!(
                checked(&mut BackupChain::default(), &archive, 99).await,
                expected,
                "restarted"
            );
            let found = verify(&archive, async |_| {}).await.unwrap();
            assert_eq!(found.damage.keys().collect::<Vec<_>>(), [&path]);
            assert_eq!(found.sound_until[&Time(10)], (at >= 3).then_some(Time(10)), "{path}");
            fs::write(&file, &sound).unwrap();
        }
    }
}

#[tokio::test]
async fn a_chain_that_was_cut_at_its_end_is_damaged_until_it_expires() {
    let (archive, _) = target("cut").await;
    for from in [10, 20, 30] {
        write_chain(&archive, 5, from, &[1, 2]).await;
    }
    let damage = async || {
        verify(&archive, async |_| {}).await.unwrap().damage.into_keys().collect::<Vec<_>>()
    };
    let remove = async |from, until| {
        archive
            .remove(&BackupObject::Manifest { from: Time(from), until: Time(until) })
            .await
            .unwrap();
    };
    assert_eq!(damage().await, [""; 0]);
    remove(10, 11).await;
    assert_eq!(damage().await, ["backups/10/11"]);
    assert!(expire(&archive, Time(15)).await.unwrap());
    assert_eq!(damage().await, [""; 0]);
    for until in [31, 30] {
        remove(30, until).await;
        assert_eq!(damage().await, ["backups/30/31"]);
    }
}

#[tokio::test]
async fn a_long_listing_is_spread_over_backups() {
    let ((archive, _), mut chain) = (target("listing").await, BackupChain::default());
    let objects = write_chain(&archive, 4, 10, &[1, 2, 3, 4, 5, 6]).await;
    for _ in 0..4 {
        assert_eq!(checked(&mut chain, &archive, 2).await, []);
    }
    archive.remove(&BackupObject::Blob(blob(4))).await.unwrap();
    for expected in [&[][..], &[], &[BackupObject::Blob(blob(4))]] {
        assert_eq!(checked(&mut chain, &archive, 2).await, expected);
    }
    archive.remove(&objects[12]).await.unwrap();
    assert!(checked(&mut chain, &archive, 0).await.contains(&objects[12]), "a manifest is missing");
    archive.remove(&objects[1]).await.unwrap();
    assert!(
        checked(&mut chain, &archive, 0).await.contains(&objects[1]),
        "the oldest show at once"
    );
}

#[tokio::test]
async fn a_damaged_page_of_an_inventory_costs_no_blob() {
    let ((archive, _), mut chain) = (target("pages").await, BackupChain::default());
    for number in 100..10_100 {
        archive.note(BackupObject::Blob(blob(number)), ObjectStamp(0));
    }
    write_chain(&archive, 4, 20, &[20_000]).await;
    let (last, page) = (
        BackupObject::Blob(blob(20_000)),
        BackupObject::Page { from: Time(20), until: Time(20), number: 1 },
    );
    chain.refresh(&archive).await.unwrap();
    assert!(chain.stamp(&last).is_some() && chain.stamp(&page).is_some());

    archive.remove(&page).await.unwrap();
    assert_eq!(checked(&mut BackupChain::default(), &archive, 0).await, [page]);
    assert_eq!(collect_garbage(&archive).await.unwrap_err().class, DAMAGED);
    assert!(archive.has(&last).await.unwrap());
}

#[tokio::test]
async fn retention_keeps_what_chains_of_any_release_and_recipients_need() {
    let (plain, _) = target("retention").await;
    let [old, new] = [(); 2].map(|()| encrypting(&plain, &KeyPair::classic(), "secret"));
    let written = [(&plain, 3), (&plain, 3), (&old, 4), (&old, 4), (&new, 4)];
    for ((archive, release), number) in written.into_iter().zip(1..) {
        write_chain(archive, release, number * 10, &[0, number.into()]).await;
    }
    for (before, expected) in [(11, [3, 3, 2]), (15, [2, 3, 2]), (35, [0, 2, 2]), (99, [0, 0, 2])] {
        expire(&new, Time(before)).await.unwrap();
        collect_garbage(&new).await.unwrap();
        for (archive, expected) in [&plain, &old, &new].into_iter().zip(expected) {
            let counts = [archive.list(CHUNKS).count().await, archive.list(BLOBS).count().await];
            assert_eq!(counts, [expected; 2], "{before}");
        }
        assert_eq!(verify(&new, async |_| {}).await.unwrap().damage, BTreeMap::new());
    }
    assert_eq!(plain.claim(CLUSTER).await.unwrap_err().class, RECIPIENTS_MISSING);
}

#[tokio::test]
async fn encrypted_objects_are_files_of_age_under_names_that_confirm_nothing() {
    let ((plain, folder), pair) = (target("encrypted").await, KeyPair::classic());
    let archive = encrypting(&plain, &pair, "secret");
    write_chain(&archive, 4, 10, &[1]).await;
    let (hash, written) = archive.put_chunk(&chunk(1)).await.unwrap();
    assert_eq!(written, 0, "equal chunks are stored once");
    for guesser in [&plain, &encrypting(&plain, &pair, "guess")] {
        assert_ne!(guesser.put_chunk(&chunk(1)).await.unwrap().0, hash);
    }

    // Later releases have to find and open it in this way.
    let id = blake3::hash(&pair.recipient.as_bytes()[..24]).to_string();
    let stored =
        fs::read(folder.join(format!("encrypted/{}/{}", &id[..16], blob(1).path()))).unwrap();
    let identity: age::x25519::Identity = pair.identity.parse().unwrap();
    assert_eq!(age::decrypt(&identity, &stored[..stored.len() - 32]).unwrap(), CONTENT.as_bytes());
    let (json, _) = plain.json::<serde_json::Value>(&"backups/10/10".into()).await.unwrap();
    assert!(json["inventory"][format!("rows/{hash}")].is_u64(), "{json}");
    assert_eq!(json["recipients"][0], pair.recipient[..24]);
}

#[tokio::test]
async fn a_restore_is_advised_only_an_earlier_chain_that_is_sound() {
    let (archive, _) = target("advice").await;
    let oldest = write_chain(&archive, 4, 10, &[1, 2]).await;
    let shared = write_chain(&archive, 4, 20, &[3]).await;
    write_chain(&archive, 4, 30, &[3, 4, 5]).await;
    let advice = async || with_alternative(&archive, Time(32), DAMAGED.because("")).await.detail;
    archive.remove(&shared[1]).await.unwrap();
    assert!(advice().await.contains(&format!("--until {}", Time(11))));
    archive.remove(&oldest[0]).await.unwrap();
    assert!(!advice().await.contains("--until"));
}

#[tokio::test]
async fn only_its_own_cluster_mends_the_owner_of_a_target() {
    let (archive, folder) = target("owner").await;
    write_chain(&archive, 4, 10, &[1]).await;
    let file = folder.join("cluster-id");
    for text in [None, Some("cut")] {
        text.map_or_else(|| fs::remove_file(&file), |it| fs::write(&file, it)).unwrap();
        assert_eq!(archive.claim(Id(8)).await.unwrap_err().class, TARGET_FOREIGN);
        archive.claim(CLUSTER).await.unwrap();
        assert_eq!(fs::read_to_string(&file).unwrap(), CLUSTER.to_string());
    }
}

/// The oldest backups have to be restored by all later releases.
#[tokio::test]
async fn stored_bytes_do_not_change() {
    let (archive, folder) = target("golden").await;
    let writes = vec![RowWrite { key: "key".into(), value: Some("row".into()) }];
    let (record, mut chunk) =
        (Record { fence: Fence::default(), time: Time(3), writes }, Vec::new());
    append(&mut chunk, &record.encode());
    let (hash, _) = archive.put_chunk(&chunk).await.unwrap();
    assert_eq!(archive.chunk(&hash).await.unwrap(), std::slice::from_ref(&record));
    let shards = vec![ShardBackup { log: vec![hash.clone()], ..ShardBackup::default() }];
    put_old_manifest(
        &archive,
        &Manifest { release: 3, until: Time(3), shards, ..Manifest::default() },
    )
    .await;
    let blob = BlobName { owner: Id(1), blob: Id(2) };
    archive.put_blob(blob, 4, stream::iter([Ok("blob".into())]).boxed()).await.unwrap();

    let paths = [
        BackupObject::Manifest { from: Time(0), until: Time(3) }.path(),
        BackupObject::Chunk(hash.clone()).path(),
        blob.path(),
    ];
    let stored = paths
        .each_ref()
        .map(|it| format!("{it} {}\n", hex(&fs::read(folder.join(it.as_ref())).unwrap())));
    let golden = FolderPath::new(env!("CARGO_MANIFEST_DIR")).join("golden/archive.hex");
    if std::env::var_os("UPDATE_GOLDEN").is_some() {
        fs::write(&golden, stored.concat()).unwrap();
    }
    let golden = fs::read_to_string(golden).unwrap();
    let [manifest, chunk, blob] = golden.split_inclusive('\n').collect::<Vec<_>>()[..] else {
        panic!("expected three files in {golden}");
    };
    assert_eq!([manifest, blob], [&stored[0], &stored[2]], "write a new layout instead");

    // A compressor may choose other matches in the same format, so the released chunk is read instead.
    let (path, digits) = chunk.trim_end().split_once(' ').unwrap();
    assert_eq!(path, paths[1].as_ref());
    let byte = |at: usize| u8::from_str_radix(&digits[at..at + 2], 16).unwrap();
    fs::write(folder.join(path), (0..digits.len()).step_by(2).map(byte).collect::<Vec<_>>())
        .unwrap();
    assert_eq!(archive.chunk(&hash).await.unwrap(), [record]);
}
