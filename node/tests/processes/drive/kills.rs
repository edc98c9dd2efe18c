//! Two folders are synchronized while their clients and the nodes are killed. They end equal, with every edit.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::thread::sleep;

use actors::drive::api::BlockHash;
use testkit::local_cluster::OwnedProcess;
use testkit::program;
use tokio::runtime::Builder;
use tokio::sync::watch;
use workload::chance::Rng;

use crate::author::Author;
use crate::client::Client;
use crate::cluster::Cluster;

const ROUNDS: usize = 6;

/// How long a client runs before it is killed.
const LIFETIME_MICROS: RangeInclusive<u64> = 20_000..=600_000;

/// The content of each file below a folder.
fn tree(root: &Path, folder: &Path) -> BTreeMap<PathBuf, BlockHash> {
    let paths = fs::read_dir(folder).expect("it is ours").map(|it| it.expect("it is ours").path());
    let files = |path: PathBuf| match fs::read(&path) {
        Ok(bytes) => {
            [(path.strip_prefix(root).expect("it is below").to_owned(), BlockHash::of(&bytes))]
                .into()
        }
        Err(_) => tree(root, &path),
    };
    paths.filter(|it| !it.ends_with(".roost")).flat_map(files).collect()
}

/// Writes, renames and deletes files, and notes which contents their user has not discarded.
fn edit(root: &Path, precious: &mut BTreeSet<BlockHash>, chance: &mut Rng) {
    for number in 0..40 {
        let mut path = || root.join(format!("{}/{}", chance.below(4), chance.below(30)));
        let (file, other) = (path(), path());
        fs::create_dir_all(file.with_file_name("")).expect("it is ours");
        precious.remove(&BlockHash::of(&fs::read(&file).unwrap_or_default()));
        match chance.below(8) {
            0 if file.exists() => fs::remove_file(&file),
            1 if other.exists() => fs::rename(&other, &file),
            _ => {
                let words = if number == 0 { 400_000 } else { chance.within(1..=2_000) };
                let bytes: Vec<u8> = (0..words).flat_map(|_| chance.draw().to_le_bytes()).collect();
                precious.insert(BlockHash::of(&bytes));
                fs::write(&file, bytes)
            }
        }
        .expect("it is ours");
    }
}

#[test]
fn two_folders_end_equal_while_clients_and_nodes_are_killed() {
    let runtime = Builder::new_multi_thread().enable_all().build().expect("the system has threads");
    let mut cluster = Cluster::new("drive", 3);
    let (urls, mut chance, mut precious) = (cluster.urls(), Rng::of(7, "drive"), BTreeSet::new());
    let (_urls, watched) = watch::channel(urls.clone());
    let (token, folders) =
        (cluster.data("token"), ["one", "two"].map(|it| PathBuf::from(cluster.data(it))));
    fs::write(&token, runtime.block_on(Author::register(&Client::new(&watched), 0)).token())
        .unwrap();
    let sync = |folder: &Path, urls: Vec<String>| {
        let mut command = Command::new(program("roost"));
        command.arg("sync").arg(folder).args([
            "--allow-deletes",
            "--token-file",
            &token,
            "--to",
            &urls.join(","),
        ]);
        command.stdout(Stdio::null()).spawn().map(OwnedProcess).expect("it starts")
    };

    for round in 0..ROUNDS {
        for it in &folders {
            edit(it, &mut precious, &mut chance);
        }
        for attempt in 0..3 {
            let clients = folders.each_ref().map(|it| sync(it, cluster.urls()));
            sleep(chance.duration(LIFETIME_MICROS));
            if (round % 2, attempt) == (1, 2) {
                cluster.kill(&format!("n{}", round / 2 + 1));
            }
            drop(clients);
        }
    }
    for folder in [&folders[0], &folders[1], &folders[0]] {
        assert!(sync(folder, cluster.urls()).0.wait().unwrap().success());
    }
    let [one, two] = folders.map(|it| tree(&it, &it));
    assert_eq!(one, two);
    let lost: Vec<_> = precious.difference(&one.into_values().collect()).copied().collect();
    assert!(precious.len() > 100 && lost.is_empty(), "{lost:?} of {}", precious.len());
}
