//! Backups of a cluster that serves, and the clusters that are founded from them.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::Relaxed};
use std::thread;

use axum::http::Method;
use boot::world::SystemClock;
use entity::Time;
use futures::future::join_all;
use runtime::clock::WallClock;
use serde_json::{Value, json};
use testkit::wait_until;
use tokio::runtime::Runtime;
use tokio::sync::watch;

use crate::author::Author;
use crate::client::Client;
use crate::cluster::Cluster;
use crate::machines::{Machines, url};
use crate::s3_blobs::{place, register};

/// Sizes of objects: one request, and several parts.
const SIZES: [usize; 2] = [20_000, 9_000_000];

const TRACE: &str = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01";

pub(crate) fn client(nodes: &str) -> Client {
    Client::new(&watch::channel(nodes.chars().map(url).collect()).1)
}

/// A cluster of one node, `a`.
pub(crate) fn alone(name: &str) -> Machines {
    let mut machines = Machines::without_nodes(name);
    machines.peers = "a";
    machines.start("a");
    machines.open_account();
    machines
}

/// Loses nodes with their disks. Those that start next belong to another cluster, and have these flags.
pub(crate) fn lose(machines: &mut Machines, nodes: &str, flags: &str) {
    for name in nodes.chars() {
        machines.kill(name);
        fs::remove_dir_all(machines.folder.join(name.to_string())).expect("it has data");
    }
    machines.settings.push(("ROOST_CLUSTER", "restored"));
    set_flags(machines, flags);
}

pub(crate) fn set_flags(machines: &mut Machines, flags: &str) {
    machines.flags = flags.split_whitespace().map(str::to_owned).collect();
}

#[track_caller]
pub(crate) fn assert_refused(machines: &mut Machines, node: char, flags: &str, code: &str) {
    set_flags(machines, flags);
    machines.spawn(node);
    let said = machines.failure(node);
    assert!(said.contains(code), "{flags}: {said}");
}

/// All files below a folder.
pub(crate) fn files(folder: &Path) -> Vec<PathBuf> {
    let entries =
        fs::read_dir(folder).into_iter().flatten().map(|it| it.expect("it is ours").path());
    let mut files: Vec<_> =
        entries.flat_map(|it| if it.is_dir() { files(&it) } else { vec![it] }).collect();
    files.sort();
    files
}

pub(crate) fn flip(file: &Path) {
    let mut bytes = fs::read(file).expect("it is ours");
    let middle = bytes.len() / 2;
    bytes[middle] ^= 1;
    fs::write(file, bytes).expect("it is ours");
}

/// The bodies of all items of a list, sorted. The path has a query.
async fn bodies(client: &Client, path: &str) -> Vec<String> {
    let (mut bodies, mut cursor) = (Vec::new(), Some(String::new()));
    while let Some(next) = cursor {
        let page = client.send(Method::GET, &format!("{path}{next}"), "", &Value::Null).await.body;
        let items = page["items"].as_array().unwrap_or_else(|| panic!("{page}"));
        bodies.extend(items.iter().map(|it| it["body"].as_str().expect("a text").to_owned()));
        cursor = page["next"].as_str().map(|it| format!("&cursor={it}"));
    }
    bodies.sort();
    bodies
}

/// The epoch of a node's answers.
async fn epoch(node: char) -> Option<String> {
    let (head, _) = client("a").ask(&(url(node) + "/v2/site"), TRACE).await;
    Some(head.headers.get("roost-epoch")?.to_str().expect("digits").to_owned())
}

/// Makes two backups while authors publish, and kills `c` in the first. Returns how many posts the second must have.
pub(crate) fn back_up_under_load(
    machines: &mut Machines,
    runtime: &Runtime,
    authors: &[Author],
) -> usize {
    let (is_over, count) = (AtomicBool::new(false), AtomicUsize::new(0));
    let publish =
        || runtime.block_on(join_all(authors.iter().map(|it| it.publish_until(&is_over, &count))));
    let back_up = || {
        wait_until("posts are published", || count.load(Relaxed) > 40);
        machines.roost("backups create target --no-wait").expect("it begins");
        machines.kill('c');
        wait_until("the backup ends", || machines.operator("backups")["running"] == false);
        assert_eq!(machines.operator("backups")["failure"], Value::Null);
        let acknowledged = count.load(Relaxed);
        let second = machines.json("backups create target");
        assert!(
            second["last"]["written_bytes"].as_u64() < Some(1_000_000),
            "blobs are written once: {second}"
        );
        acknowledged
    };
    thread::scope(|scope| {
        scope.spawn(publish);
        // On a thread, so that the authors end also if it panics.
        let acknowledged = scope.spawn(back_up).join();
        is_over.store(true, Relaxed);
        acknowledged.expect("the backups succeed")
    })
}

#[test]
fn a_backup_under_load_founds_a_cluster_of_another_size() {
    let (runtime, mut machines) = (Runtime::new().unwrap(), Machines::without_nodes("backed-up"));
    machines.shards = "4";
    // So the node that is killed leads shards too. The restored cluster has one group.
    machines.settings = vec![("ROOST_SETTINGS", "shards.groups=3")];
    machines.start("abc");
    machines.open_account();
    for bytes in SIZES {
        machines.put('b', bytes);
    }
    let anybody = client("ab");
    let mut authors = runtime.block_on(join_all((0..5).map(|it| Author::register(&anybody, it))));
    let reader = anybody.with(authors.pop().unwrap().token());
    for user in authors.iter().map(Author::user) {
        let (path, follow) = (format!("/v2/me/following/{user}"), json!({}));
        assert!(runtime.block_on(reader.send(Method::PUT, &path, user, &follow)).status < 300);
    }
    assert_eq!(runtime.block_on(epoch('a')), None);

    let acknowledged = back_up_under_load(&mut machines, &runtime, &authors);

    fs::remove_dir_all(machines.folder.join("c")).unwrap();
    assert_refused(&mut machines, 'c', "--restore target", "restore_cluster_exists");
    fs::remove_dir_all(machines.folder.join("c")).unwrap();
    machines.settings.clear();
    lose(&mut machines, "ab", "--restore target");
    machines.peers = "ab";
    machines.start("ab");
    machines.check(&SIZES);
    machines.wait_for_copies(4, 0);
    let posts = authors.iter().map(|it| format!("/v2/posts?author={}&limit=100", it.user()));
    let mut posts: Vec<_> = posts.flat_map(|it| runtime.block_on(bodies(&reader, &it))).collect();
    posts.sort();
    assert!(posts.len() >= acknowledged, "{} of {acknowledged}", posts.len());
    wait_until("the feed has each post once", || {
        runtime.block_on(bodies(&reader, "/v2/me/feed?limit=100")) == posts
    });
    runtime.block_on(authors[0].publish(1_000_000));
    assert!(
        runtime.block_on(epoch('a')).is_some_and(|it| Some(it) == runtime.block_on(epoch('b')))
    );
    machines.refuses("backups create target", "backup_target_foreign");

    machines.stop('a');
    assert_refused(&mut machines, 'a', "--restore elsewhere", "restore_cluster_exists");
    set_flags(&mut machines, "--restore target");
    machines.start("a");
    wait_until("a restart restores nothing", || {
        runtime.block_on(bodies(&reader, "/v2/me/feed?limit=100")).len() == posts.len() + 1
    });
}

#[test]
fn a_schedule_on_s3_goes_back_to_the_moment_before_a_mistake() {
    let (runtime, service) = (Runtime::new().unwrap(), Cluster::new("scheduled-service", 1));
    let (owner, _urls) = runtime.block_on(register(&service));
    let section =
        place(&service, &owner, &runtime).replace("place =", "every_seconds = 1, target =");
    let mut machines = Machines::without_nodes("scheduled");
    (machines.peers, machines.settings) = ("a", vec![("ROOST_BACKUP", &*section.leak())]);
    machines.start("a");
    machines.open_account();
    let has_reached = |machines: &Machines, time: Time| {
        wait_until("the schedule gets there", || {
            let newest = serde_json::from_value::<Option<Time>>(
                machines.operator("backups")["newest"].take(),
            );
            newest.unwrap() > Some(time)
        });
    };
    has_reached(&machines, Time(0));
    let author = runtime.block_on(Author::register(&client("a"), 0));
    runtime.block_on(author.publish(0));
    machines.put('a', SIZES[0]);
    let before = SystemClock.now();
    runtime.block_on(author.publish(1));
    has_reached(&machines, SystemClock.now());
    assert!(machines.get("/metrics").contains("\nroost_backup_age_seconds "));
    assert!(
        machines
            .roost("backups status")
            .unwrap()
            .contains("a backs up to s3://blobs/roost by schedule")
    );

    lose(&mut machines, "a", "");
    let early = "--restore s3://blobs/roost --until 2020-01-01T00:00:00Z";
    assert_refused(&mut machines, 'a', early, "backup_not_found: The oldest moment");
    set_flags(&mut machines, &format!("--restore s3://blobs/roost --until {before}"));
    machines.peers = "abc";
    machines.start("abc");
    runtime.block_on(author.check(1));
    machines.check(&SIZES[..1]);
    wait_until("the schedule refuses the target of the old cluster", || {
        machines.operator("backups")["schedule"]["failure"]["code"] == "backup_target_foreign"
    });
}

#[test]
fn damage_is_repaired_while_the_cluster_lives_and_refused_afterwards() {
    let mut machines = alone("damaged-backup");
    let target = machines.folder.join("target");
    machines.put('a', SIZES[0]);
    machines.refuses("backups create a", "backup_target_foreign");
    machines.refuses("backups create secret/x", "backup_target_failed");
    machines.refuses("backups create unmounted/x", "backup_target_failed");
    machines.refuses("backups create s3:/typo", "invalid_input");
    assert_eq!(machines.operator("backups")["warnings"][1]["code"], "backup_manual_failed");
    assert!(!machines.json("backups create target").to_string().contains("backup_manual_failed"));

    // A target that fails half-way.
    machines.put('a', SIZES[1]);
    let blobs = files(&target.join("blobs"))[0].parent().unwrap().to_owned();
    fs::rename(&blobs, machines.folder.join("aside")).unwrap();
    fs::write(&blobs, "").unwrap();
    machines.refuses("backups create target", "backup_target_failed");
    assert_eq!(files(&target.join("backups")).len(), 1);
    fs::remove_file(&blobs).unwrap();
    fs::rename(machines.folder.join("aside"), &blobs).unwrap();

    flip(&files(&blobs)[0]);
    flip(&files(&target.join("backups"))[0]);
    assert_eq!(machines.json("backups create target --verify")["last"]["damaged"], 2);
    let report = machines.json("backups create target --keep-days 0")["last"].take();
    assert_eq!(report["oldest"], report["until"]);
    assert_eq!(machines.json("backups create target --verify --keep-days 0")["last"]["damaged"], 0);
    assert_eq!((files(&target.join("backups")).len(), files(&blobs).len()), (1, 2));

    lose(&mut machines, "a", "");
    assert_refused(&mut machines, 'a', "--restore target --cluster roost", "restore_name_in_use");
    fs::remove_dir_all(machines.folder.join("a")).unwrap();
    assert_refused(&mut machines, 'a', "--restore nowhere", "backup_not_found");
    assert_refused(&mut machines, 'a', "", "restore_not_begun");
    for file in files(&target.join("backups")).into_iter().chain(files(&target.join("rows"))) {
        flip(&file);
        assert_refused(&mut machines, 'a', "--restore target", "backup_damaged");
        flip(&file);
    }
    assert_eq!(files(&machines.folder.join("a")).len(), 1, "nothing was founded");
    machines.settings.push(("ROOST_BLOBS", "{cold_place = 'target'}"));
    assert_refused(&mut machines, 'a', "--restore target", "blob_store_in_use");
    machines.settings.pop();
    let large = files(&blobs).into_iter().max_by_key(|it| it.metadata().unwrap().len()).unwrap();
    flip(&large);
    assert_refused(&mut machines, 'a', "--restore target", "--skip-lost-blobs");
    set_flags(&mut machines, "--restore target --skip-lost-blobs");
    machines.start("a");
    machines.check(&SIZES[..1]);
    machines.wait_for_copies(1, 0);
    assert_eq!(machines.json("backups create another")["last"]["lost_blobs"], 1);
}
